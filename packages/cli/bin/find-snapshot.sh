# shellcheck shell=sh
# Finds or creates the startup snapshot that fits a program and a Node (docs/adr/0027-startup-snapshot.md). Both
# launchers source this file. Its variables have a prefix, so that they cannot overwrite one that the caller exported.

# These options suit a short command: it exits before the baseline compilers, or more threads, repay their cost. They
# would make Node reject the code cache of its built-in modules, but a snapshot has a code cache of its own.
letterlock_tuning='--no-sparkplug --no-maglev --min-semi-space-size=4 --v8-pool-size=1'

# find_snapshot NODE VERSION OPTIONS PROGRAM CACHE COMMAND
# Sets letterlock_snapshot to the path of a verified snapshot, or fails if the program must start without one. PROGRAM
# is the folder that contains lib/ and snapshot/. Snapshots are stored in CACHE/snapshots. The caller discards errors.
find_snapshot() {
  # A server loads most of its code from disk anyway, and should not wait for a snapshot to be created.
  case $6 in server | dev) return 1 ;; esac
  # With a relative path, code would be loaded from the working folder.
  case $5 in /*) ;; *) return 1 ;; esac
  read -r letterlock_id <"$4/snapshot/id" || return 1

  # A snapshot is code that runs with the user's keys, so nobody else may be able to write it.
  [ -d "$5/snapshots" ] || (umask 077 && mkdir -p "$5" && [ -O "$5" ] && mkdir "$5/snapshots") || return 1
  [ -O "$5" ] && [ -O "$5/snapshots" ] || return 1
  case $(ls -ldn "$5/snapshots") in d???--[-S]---*) ;; *) return 1 ;; esac

  # The size distinguishes builds of one Node version, such as those for two processors that share a home folder.
  # shellcheck disable=SC2034 # Only the fifth field is needed.
  read -r letterlock_ letterlock_ letterlock_ letterlock_ letterlock_size letterlock_ <<END
$(ls -lLn "$1")
END
  letterlock_snapshot=$5/snapshots/$letterlock_id-$2-$letterlock_size
  is_snapshot_intact "$3 $letterlock_tuning" && return

  # Only the process that creates the lock builds the snapshot. A failure leaves the lock, which expires after an hour.
  [ ! -d "$letterlock_snapshot.lock" ] || find "$letterlock_snapshot.lock" -prune -mmin +60 -exec rmdir {} \;
  # shellcheck disable=SC2086 # several options, none with a space
  mkdir "$letterlock_snapshot.lock" &&
    "$1" -- "$4/snapshot/create-main.cjs" "$letterlock_snapshot" $3 $letterlock_tuning </dev/null >/dev/null &&
    is_snapshot_intact "$3 $letterlock_tuning" &&
    rmdir "$letterlock_snapshot.lock"
}

# Checks the snapshot's checksum and Node options. Node itself does not check a snapshot, and crashes on a damaged one.
is_snapshot_intact() {
  [ -O "$letterlock_snapshot" ] &&
    read -r letterlock_expected <"$letterlock_snapshot.sum" &&
    [ "$(cksum <"$letterlock_snapshot") $1" = "$letterlock_expected" ]
}
