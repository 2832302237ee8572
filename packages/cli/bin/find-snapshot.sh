# shellcheck shell=sh
# Finds or creates the startup snapshot that fits a program and a Node (docs/adr/0027-startup-snapshot.md). Both
# launchers source this file. Its variables have a prefix, so that they cannot overwrite one that the caller exported.

# These options suit a short command: it exits before the baseline compilers, or more threads, repay their cost. They
# would make Node reject the code cache of its built-in modules, but a snapshot has a code cache of its own.
letterlock_tuning='--no-sparkplug --no-maglev --min-semi-space-size=4 --v8-pool-size=1'

# find_snapshot NODE CHECK OPTIONS PROGRAM CACHE ARGUMENT…
# Sets letterlock_snapshot to the path of a usable snapshot, or fails if the program must start without one. PROGRAM
# is the folder that contains lib/ and snapshot/. Snapshots are stored in CACHE/snapshots. The caller discards errors,
# and on success it must `exec` Node, because the start marker has this process's id.
# The command `CHECK NODE` must succeed if that Node is recent enough. It runs only before a snapshot is created,
# because asking Node for its version is the slowest step of the launcher. A current snapshot proves that Node passed.
find_snapshot() {
  letterlock_node=$1 letterlock_check=$2 letterlock_flags="$3 $letterlock_tuning" letterlock_program=$4
  letterlock_folder=$5
  shift 5
  # A server loads most of its code from disk anyway, and needs the compilers that the tuning turns off.
  if [ "${LETTERLOCK_SNAPSHOT-}" = off ] || is_server_command "$@"; then return 1; fi
  read -r letterlock_id <"$letterlock_program/snapshot/id" && prepare_private_folder "$letterlock_folder" || return 1

  # One file can hold Node for two architectures, as on macOS.
  identify_file "$letterlock_node"
  letterlock_snapshot=$letterlock_folder/snapshots/$letterlock_id-$(uname -m)-$letterlock_file
  discard_refused_snapshot
  is_snapshot_current || { "$letterlock_check" "$letterlock_node" && create_snapshot; } || return 1
  # The program removes this start marker once Node has loaded the snapshot. Unlike `:`, `true` does not exit the shell
  # if the folder is read-only.
  true >"$letterlock_snapshot.start-$$"
}

# Succeeds if the arguments start a server. tools/snapshot/select-program.ts has the same rule for the executable.
is_server_command() {
  letterlock_is_value=''
  for letterlock_word; do
    # record-caller.sh may have added the plus sign.
    case $letterlock_is_value${letterlock_word#+} in
      server | dev) return 0 ;;
      --profile | --address | --dial | --key | --trust | --output | -o | -qo) letterlock_is_value=value: ;;
      # A word with a colon is an option's value, or a further address after --address or --dial.
      -* | *:* | kubernetes) letterlock_is_value='' ;;
      *) return 1 ;;
    esac
  done
  return 1
}

# Creates the folder $1/snapshots, and fails if another user could change it. A snapshot runs with the user's keys.
prepare_private_folder() {
  # With a relative path, code would be loaded from the working folder.
  case $1 in /*) ;; *) return 1 ;; esac
  [ -d "$1/snapshots" ] || (umask 077 && mkdir -p "$1" && [ ! -L "$1" ] && [ -O "$1" ] && mkdir "$1/snapshots") || return 1
  [ ! -L "$1" ] && [ -O "$1" ] && [ -O "$1/snapshots" ] || return 1
  { read -r letterlock_outer && read -r letterlock_inner; } <<END || return 1
$(ls -ldn "$1" "$1/snapshots")
END
  case $letterlock_inner in d???--[-S]---*) ;; *) return 1 ;; esac
  case $letterlock_outer in d????-??-*) return 0 ;; esac
  # Node's compile cache creates the outer folder with the user's umask, which often lets the group write. Another user
  # may have replaced the inner folder in the meantime, so the checks run once more.
  [ $# = 1 ] && chmod go-w "$1" && prepare_private_folder "$1" again
}

# Sets letterlock_file to a file's inode number and size. An upgrade changes these, even if it backdates the file.
identify_file() {
  # shellcheck disable=SC2034 # Only two fields are needed.
  read -r letterlock_inode letterlock_ letterlock_ letterlock_ letterlock_ letterlock_size letterlock_ <<END
$(LS_BLOCK_SIZE=1 ls -iLln "$1")
END
  letterlock_file=$letterlock_inode-$letterlock_size
}

# A start marker whose process is gone means that Node may have refused the snapshot, or crashed on it. The process may
# also have been interrupted, or run on another machine, so a trial run decides.
discard_refused_snapshot() {
  for letterlock_marker in "$letterlock_snapshot".start-*; do
    # In a container, every command may get the same process id.
    if [ "${letterlock_marker##*-}" != $$ ] && kill -0 "${letterlock_marker##*-}"; then continue; fi
    [ -e "$letterlock_marker" ] && [ -w "$letterlock_folder/snapshots" ] || continue
    # shellcheck disable=SC2086 # several options, none with a space
    if is_snapshot_current && ! "$letterlock_node" $letterlock_flags --snapshot-blob="$letterlock_snapshot" \
      -- "$letterlock_program/lib/letterlock.js" --version </dev/null >/dev/null; then
      rm -f "$letterlock_snapshot"
    fi
    rm -f "$letterlock_marker"
  done
}

# Compares the snapshot, Node's options and Node's files with the record that tools/snapshot/create-main.ts wrote.
is_snapshot_current() {
  [ -O "$letterlock_snapshot" ] && [ -f "$letterlock_snapshot.record" ] || return 1
  # shellcheck disable=SC3013 # Every shell in use has -nt.
  [ ! "$letterlock_node" -nt "$letterlock_snapshot" ] || return 1
  identify_file "$letterlock_snapshot"
  {
    read -r letterlock_expected && [ "$letterlock_expected" = "$letterlock_size $letterlock_flags" ] || return 1
    while read -r letterlock_expected letterlock_library; do
      identify_file "$letterlock_library"
      # shellcheck disable=SC3013
      [ "$letterlock_file" = "$letterlock_expected" ] && [ ! "$letterlock_library" -nt "$letterlock_snapshot" ] || return 1
    done
  } <"$letterlock_snapshot.record"
}

# Only the process that creates the lock builds the snapshot. A failure leaves the lock, which expires after an hour.
create_snapshot() {
  [ ! -d "$letterlock_snapshot.lock" ] || find "$letterlock_snapshot.lock" -prune -mmin +60 -exec rmdir {} \;
  # shellcheck disable=SC2086 # several options, none with a space
  mkdir "$letterlock_snapshot.lock" &&
    "$letterlock_node" -- "$letterlock_program/snapshot/create-main.cjs" "$letterlock_snapshot" "$letterlock_node" \
      $letterlock_flags </dev/null >/dev/null &&
    is_snapshot_current &&
    rmdir "$letterlock_snapshot.lock"
}
