# shellcheck shell=sh
# Runs aurora_save until it exits, or until the input ends: Docker does not end a command whose client is gone. Its
# restart does not even end the input, so with AURORA_DUMP_HEARTBEAT set, a line must arrive every few seconds.

# Kills the process $1 after its descendants, so that each is reaped by its own parent. PostgreSQL as process 1 would
# inherit an orphan, take its death for a crash, and close all connections. So reaper.sh is of no use here.
aurora_kill_tree() {
    for aurora_path in /proc/[0-9]*; do
        read -r aurora_line <"$aurora_path/stat" || continue
        case ${aurora_line##*) } in ?" $1 "*) aurora_kill_tree "${aurora_path##*/}" ;; esac
    done
    kill -KILL "$1" && sleep 1
}

# Returns when it has had no SIGCONT for 20 seconds. It exits only between two sleeps, so that it leaves no orphan.
aurora_await_silence() {
    aurora_silent=0
    trap 'aurora_silent=0' CONT
    trap 'exit 0' TERM
    while [ $((aurora_silent += 1)) -le 20 ]; do sleep 1; done
}

aurora_stop_saver() {
    trap '' TERM
    aurora_kill_tree "$aurora_saver"
}

aurora_run_save() {
    exec 3<&0
    aurora_save </dev/null 3<&- &
    aurora_saver=$! aurora_timer=
    if [ "${AURORA_DUMP_HEARTBEAT-}" ]; then
        { aurora_await_silence; aurora_stop_saver; exit 3; } >/dev/null 2>&1 &
        aurora_timer=$!
    fi
    {
        while read -r _ <&3; do kill -CONT "$aurora_timer"; done
        aurora_stop_saver
    } >/dev/null 2>&1 &

    wait "$aurora_saver"
    aurora_status=$?
    { kill $! && wait $!; } 2>/dev/null
    [ "$aurora_timer" ] || return $aurora_status

    # The saver may have exited with 0 although a child was killed, and Docker may still deliver its output.
    { kill "$aurora_timer"; wait "$aurora_timer"; } 2>/dev/null
    [ $? != 3 ] || aurora_fail "Docker did not respond for 20 seconds"
    return $aurora_status
}
