#!/bin/sh
# Prints the folder of a checkout of the release that the benchmarks compare with. The first run extracts the release
# from this repository's history, installs its packages and bundles its command. Later runs reuse the folder.
#   "$(bench/baseline.sh)/packages/cli/bin/letterlock" --help
set -eu
commit=2488e399
root=$(cd "$(dirname "$0")/.." && pwd)
folder=${XDG_CACHE_HOME:-$HOME/.cache}/letterlock/baseline-$commit

mkdir -p "$(dirname "$folder")"
# If two runs start at once, the second waits here and then finds the finished checkout.
exec 9>"$folder.lock"
if command -v flock >/dev/null; then flock 9; fi

if [ ! -e "$folder/.ready" ]; then
  if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "Cannot prepare the baseline: this clone lacks commit $commit. Run \`git fetch --unshallow\`" >&2
    exit 1
  fi
  echo "Preparing release $commit in $folder (first run only)" >&2
  rm -rf "$folder"
  mkdir "$folder"
  git -C "$root" archive "$commit" | tar -x -C "$folder"
  # The release must not inherit the variables and flags of a make that runs this script.
  MAKEFLAGS='' make -s -C "$folder" program >&2 9>&-
  touch "$folder/.ready"
fi
echo "$folder"
