# shellcheck shell=sh disable=SC2006,SC2016,SC2034,SC2154 # it shares its variables with ending.sh and forward.sh
# Follows stop_signal.sh where Mesos sends SIGTERM to our descendants and their sessions. The runner, which is an orphan,
# gets a session of its own, so Mesos finds neither it nor the command.
#
# Its SIGKILL misses them too. A watchdog therefore reads a pipe that only we can write to, and kills them at its end.

aurora_shelter=$aurora_setsid
aurora_open_pipe 2>/dev/null
exec 8<&5 9>&6

# Reports its own id, and then like the runner of forward.sh. mesos-local knows it by its first line.
# $1: the command. $2, $3: setsid(1) for it and for the watchdog. $4: the stop signal.
aurora_runner_script=': aurora_runner
echo $$
trap : HUP INT QUIT USR1 USR2 ALRM TERM "$4" 2>/dev/null
(
    set -- "$@" /proc/self/task/*
    ($3 /bin/sh -c "read _; kill -KILL -${5##*/}; kill -KILL -$$" <&8 >&- 2>&- &)
    echo "${5##*/}"
    exec $2 /bin/sh -c "$1" ${0#/bin/sh} >&3 2>&4 3>&- 4>&- 8<&-
)
printf "\n%s\n" $?'

aurora_start_runner() {
    (
        read -r aurora_between _ </proc/self/stat
        (
            kill -KILL "$aurora_between"
            exec >&6 2>&6 5<&- 6>&- 7<&- 9>&-
            exec $aurora_shelter /bin/sh -c "$aurora_runner_script" "$0" "$1" "$aurora_setsid" "$aurora_shelter" "$aurora_stop"
        )
        :
    )
    aurora_runner=`read -r line <&5 && echo "$line"`
}
