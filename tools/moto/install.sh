#!/bin/sh
# Prints the path of a Python that has moto, the AWS emulator for the tests of the unsealer's key.
# To update moto, edit requirements.in, and run the command in the first line of requirements.txt.
set -eu
here=$(dirname "$0")
exec "$here/../../e2e/interop/environment.sh" moto "$here/requirements.txt"
