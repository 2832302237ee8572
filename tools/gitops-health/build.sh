#!/bin/sh
# Builds the health checker if needed, and prints its path.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../go/build.sh"
build_once gitops-health "$here" .
