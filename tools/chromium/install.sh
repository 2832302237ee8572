#!/bin/sh
# Prints the path of Chromium. If the machine does not have it, Debian's package is unpacked into the cache folder.
# That package is the headless build of the same browser, which needs no desktop libraries.
set -eu
command -v chromium && exit 0
target=${XDG_CACHE_HOME:-$HOME/.cache}/letterlock/chromium-$(uname -m)
mkdir -p "$(dirname "$target")"
# Several suites may need the browser at the same time, and the download is large.
exec 9>"$target.lock"
! command -v flock >/dev/null || flock 9
if [ ! -x "$target/chromium" ]; then
  echo "Unpacking Debian's Chromium into $target (first run only)" >&2
  folder=$(mktemp -d "$target.XXXXXX")
  trap 'rm -rf "$folder"' EXIT
  "$(dirname "$0")/../debian/unpack.sh" "$folder" chromium-headless-shell fonts-dejavu-core ||
    { echo "Install chromium" >&2; exit 1; }
  # Chromium crashes if it finds no font, and the machine may have neither fonts nor a configuration for them.
  cat >"$folder/fonts.conf" <<'END'
<fontconfig>
  <dir prefix="relative">root/usr/share/fonts</dir>
  <dir>/usr/share/fonts</dir>
  <cachedir prefix="xdg">fontconfig</cachedir>
</fontconfig>
END
  cat >"$folder/chromium" <<'END'
#!/bin/sh
here=$(dirname "$0")
libraries=$here/root/usr/lib/$(uname -m)-linux-gnu
export LD_LIBRARY_PATH="$libraries:$libraries/pulseaudio:$libraries/nss:$here/root/lib/$(uname -m)-linux-gnu"
export FONTCONFIG_FILE="$here/fonts.conf"
exec "$here/root/usr/lib/chromium/chromium-headless-shell" "$@"
END
  chmod +x "$folder/chromium"
  mv -T "$folder" "$target" || [ -x "$target/chromium" ]
fi
echo "$target/chromium"
