# shellcheck shell=sh
# Records the process state that this shell and Node are about to change, so that `letterlock run` can restore it for
# its program. Both launchers source this file before they set or unset any variable. src/run/caller-state.ts reads
# the record.

# The environment can hold credentials, so it travels in variables and never in arguments. /proc has it as the caller
# gave it, including the names that a shell drops.
if [ -r /proc/self/environ ]; then
  { letterlock_environment=$(base64 && echo .); } </proc/self/environ
  letterlock_descriptors=/proc/self/fd
  # bash and BusyBox ignore SIGQUIT for themselves, so only a child shows which signals the caller ignores.
  LETTERLOCK_CALLER=$(exec grep -E '^Sig(Blk|Ign):' /proc/self/status)
else
  letterlock_environment=$(env -0 >/dev/null 2>&1 && env -0 | base64 && echo .)
  letterlock_descriptors=/dev/fd
  # Without /proc, a child that survives a signal shows that the signal is ignored.
  letterlock_ignored=0
  for letterlock_each in 1 2 13 15; do
    if { /bin/sh -c "kill -$letterlock_each \$\$"; } 2>/dev/null; then
      letterlock_ignored=$((letterlock_ignored | 1 << (letterlock_each - 1)))
    fi
  done
  LETTERLOCK_CALLER=$(printf 'SigIgn: %x' "$letterlock_ignored")
fi

# Linux limits one variable to 128 KiB, and BusyBox limits fold to 10000 columns. The dot marks a complete copy.
letterlock_count=0
for letterlock_each in $(printf %s "$letterlock_environment" | tr -d '\r\n' | fold -w 8192); do
  export "LETTERLOCK_CALLER_$letterlock_count=$letterlock_each"
  letterlock_count=$((letterlock_count + 1))
done

letterlock_open=''
for letterlock_each in 0 1 2; do
  [ ! -e "$letterlock_descriptors/$letterlock_each" ] || letterlock_open="$letterlock_open $letterlock_each"
done
# A new shell lists the other descriptors, because this one also has its own scripts open.
# shellcheck disable=SC2016 # The new shell expands these variables.
letterlock_open=$letterlock_open$(/bin/sh -c 'for path in "$0"/*; do
  case ${path##*/} in [012]) ;; *) [ ! -e "$path" ] || printf " %s" "${path##*/}" ;; esac
done' "$letterlock_descriptors")

# shellcheck disable=SC3045 # Every shell in use has these options.
export LETTERLOCK_CALLER="$LETTERLOCK_CALLER
OpenFiles: $(ulimit -Sn)
Descriptors:$letterlock_open"

# Node acts on --experimental-config-file and its like even after `--`. A prefix hides them from Node.
case $* in *--experimental-*config-file*)
  for letterlock_each; do
    shift
    set -- "$@" "+$letterlock_each"
  done
  LETTERLOCK_CALLER="$LETTERLOCK_CALLER
Prefixed: yes"
  ;;
esac
