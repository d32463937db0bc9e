# shellcheck shell=sh disable=SC2006
# How the first process of a task starts the command's shell, and ends after it. Mesos then kills whatever is left.
# Names without a prefix are safe only once the command has its variables.
# Where a trap may be set, use backquotes: bash 5.2 loses a signal that arrives while it parses `$(...)`.

# Prints the id of this subshell, which becomes the shell of the command $1, with the output 3 and 4. Without a terminal,
# only setsid(1) can make it the leader of a process group.
aurora_become() {
    set -- "$1" /proc/self/task/*
    echo "${2##*/}"
    # shellcheck disable=SC2086 # the shell gets our name, unless it has that anyway
    exec $aurora_setsid /bin/sh -c "$1" ${0#/bin/sh} >&3 2>&4 3>&- 4>&- 5<&- 6>&- 7<&-
}
for aurora_setsid in /usr/bin/setsid /bin/setsid ''; do [ -x "$aurora_setsid" ] && break; done

# BEGIN optional
# Sets state, group and session to those of the process $1.
aurora_stat() {
    read -r line <"/proc/$1/stat" || return
    # shellcheck disable=SC2086 # the fields after the program's name
    set -- ${line##*) }
    # shellcheck disable=SC2034 # forward.sh uses the group
    state=$1 group=$3 session=$4
}

# Sets pids to the lines of the file $1, and tells whether we are among them.
aurora_list() {
    pids=
    while read -r pid; do pids="$pids $pid "; done <"$1"
    [ "${pids#* "$$" }" != "$pids" ]
}

# Sets `its` to the session of the command, and pids to the processes that may be in it.
# shellcheck disable=SC2154 # the caller sets `shell`
aurora_search() {
    its=$shell
    [ -n "$aurora_setsid" ] || { aurora_stat $$ && its=${aurora_runner:-$session}; }

    # mesos-local has no cgroups, and lists the processes before it signals them.
    aurora_list "$MESOS_SANDBOX.procs" && return

    # Mesos names a cgroup by the container's UUID. With an image, it is mounted in the place of the root.
    while IFS=: read -r _ kind path; do
        case $path in *-????-????-*)
            for path in "$path" ''; do aurora_list "/sys/fs/cgroup/$kind$path/cgroup.procs" && return; done
            ;;
        esac
    done </proc/self/cgroup

    # Under Docker these are only the container's. A shell reads a byte at a time, so grep selects them if it can.
    pids=`cd /proc && { command -p grep -lE " ($its|$shell) " [0-9]*/stat || [ $? != 127 ] || echo [0-9]*; }`
}

# Tells whether $1 of pids belongs to the command, and sets pid. In a task group, our parent may be in its session.
# A command that got no session from us may have started one.
aurora_has() {
    pid=${1%/*}
    [ "$pid" != $$ ] && [ "$pid" != $PPID ] && aurora_stat "$pid" && [ $((session == its || session == shell)) = 1 ]
}
# END optional

# Tells whether the command has a process left. Its group also shows newer ones, but counts zombies too.
aurora_left() {
    # BEGIN optional
    zombie=
    for pid in $pids; do
        aurora_has "$pid" || continue
        [ "$state" = Z ] || return 0
        zombie=1
    done
    [ -z "$zombie" ] || return
    # END optional
    kill -0 "-$shell"
}

# Waits for those processes, for at most $1 tenths of a second: no SIGKILL follows a signal that the command has sent.
# They are orphans in another session, which Mesos's SIGKILL misses. It also misses the reader of this pipe, which
# kills them when the writer has ended.
aurora_linger() {
    ticks=$1
    # BEGIN optional
    aurora_left || return
    # END optional
    while command -p sleep 0.1 && aurora_left && [ $((ticks -= 1)) -gt 0 ]; do :; done |
        ($aurora_setsid /bin/sh -c "read _; kill -KILL -$shell" <&5 &) 5<&0
}

# Ends as the command's shell has ended. $1 ends with its status. A status cannot tell `exit 137` from SIGKILL, but a
# shell prints a message about a child that a signal has killed, and that message precedes the status.
aurora_exit() {
    status=${1##*[!0-9]}
    # BEGIN optional
    if [ "$status" != "$1" ] && [ "$status" -gt 128 ]; then
        # shellcheck disable=SC3045 # dash, ash and bash have it; our core file must not replace the command's
        ulimit -c 0
        trap - $((status - 128))
        kill -$((status - 128)) $$
    fi
    # END optional
    exit "${status:-137}"
}
