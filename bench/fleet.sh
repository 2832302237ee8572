#!/bin/sh
# Runs thousands of simulated agents against real servers and etcd on loopback. It needs Linux, and Go to build etcd.
#   bench/fleet.sh                      run every scenario at a small size
#   bench/fleet.sh scale --agents 10000
set -eu
here=$(cd "$(dirname "$0")" && pwd)
. "$here/common.sh"
export PATH="$here/../node_modules/.bin:$PATH"
make -s -C "$here/.." program
build_etcd
isolate_network "$0" "$@"
exec node --conditions=@letterlock/source --disable-warning=ExperimentalWarning "$here/fleet/main.ts" "$@"
