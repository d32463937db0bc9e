# shellcheck shell=sh
# How the first process of a task ends, after the command's shell. Mesos then kills whatever is left.
# Names without a prefix are safe here, since the command already has its variables.

# Sets state, group and session to those of the process $1.
aurora_stat() {
    read -r line <"/proc/$1/stat" || return
    # shellcheck disable=SC2086 # the fields after the program's name
    set -- ${line##*) }
    # shellcheck disable=SC2034 # forward.sh uses the group
    state=$1 group=$3 session=$4
}

# Sets own_session, and paths to the stat files of the processes that may be in it. A shell reads a byte at a time, so
# it examines all processes of the machine only if there is no grep.
aurora_search() {
    aurora_stat $$
    own_session=$session
    paths=$(command -p grep -l " $session " /proc/[0-9]*/stat)
    paths=${paths:-/proc/[0-9]*/stat}
}

# Sets pid to that of the stat file $1, and tells whether it is a live process of the command. In a task group, our
# parent is in the session too, and waits for us.
aurora_left() {
    pid=${1#/proc/}
    pid=${pid%/*}
    aurora_stat "$pid" && [ "$session" = "$own_session" ] && [ "$state" != Z ] && [ "$pid" != $$ ] && [ "$pid" != $PPID ]
}

# Waits for those processes, for at most $1 tenths of a second: no SIGKILL follows a signal that the command has sent.
# The builtin `wait` would miss processes whose parent has died.
aurora_linger() {
    aurora_search
    ticks=$1
    for path in $paths; do
        while aurora_left "$path" && [ $((ticks -= 1)) -gt 0 ] && command -p sleep 0.1; do :; done
    done
}

# Ends as the command's shell has ended. $1 ends with its status. A status cannot tell `exit 137` from SIGKILL, but a
# shell prints a message about a child that a signal has killed, and that message precedes the status.
aurora_exit() {
    status=${1##*[!0-9]}
    if [ "$status" != "$1" ] && [ "$status" -gt 128 ]; then
        # shellcheck disable=SC3045 # dash, ash and bash have it; our core file must not replace the command's
        ulimit -c 0
        trap - $((status - 128))
        kill -$((status - 128)) $$
    fi
    exit "${status:-137}"
}
