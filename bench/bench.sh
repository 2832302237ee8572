#!/bin/sh
# Benchmarks one-time secrets at several sizes and concurrency levels, in memory, on SQLite and on etcd. A cycle stores
# (wraps), opens and acknowledges one secret. Arguments are passed to the load generator, bench/loadgen.
#
# Run everything, which takes about six minutes in memory and five on etcd with 1, 2 and 3 replicas:
#   bench/bench.sh
# Select the load or the store:
#   bench/bench.sh -concurrency 16 -sizes 1024 -repeat 3
#   bench/bench.sh -stores etcd,etcd-tmpfs -replicas 1,3 -concurrency 16
# Compare an empty installation with one that holds a million wraps:
#   bench/bench.sh -stored 1000000 -concurrency 1 -sizes 1024 -repeat 6
# Compare two builds, after running `make program` in both:
#   bench/bench.sh -before ../before/packages/cli/bin/letterlock -stores etcd -concurrency 16 -repeat 6
# On a busy machine, measure a fixed number of cycles instead of a fixed time:
#   bench/bench.sh -cycles 4000
set -eu
here=$(cd "$(dirname "$0")" && pwd)
. "$here/common.sh"
export PATH="$here/../node_modules/.bin:$PATH"
build_generator
build_etcd
isolate_network "$0" "$@"
run() { "$cache/bin/loadgen" -letterlock "$letterlock" -etcd "$etcd" -fill "$here/fill-store.ts" -work "$cache/work" "$@"; }
if [ $# -gt 0 ]; then
  run "$@"
else
  run -modes cycle,wrap,open
  run -stores sqlite,etcd,etcd-tmpfs -replicas 1,2,3 -concurrency 16
fi
