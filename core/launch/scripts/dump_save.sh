# shellcheck shell=sh
# Runs aurora_save until it exits, or until the input ends: Docker does not end a command whose client is gone.

# Kills the process $1 after its descendants, so that each is reaped by its own parent. PostgreSQL as process 1 would
# inherit an orphan, take its death for a crash, and close all connections. So reaper.sh is of no use here.
aurora_kill_tree() {
    for aurora_path in /proc/[0-9]*; do
        read -r aurora_line <"$aurora_path/stat" || continue
        case ${aurora_line##*) } in ?" $1 "*) aurora_kill_tree "${aurora_path##*/}" ;; esac
    done
    kill -KILL "$1" && sleep 1
}

aurora_run_save() {
    exec 3<&0
    aurora_save </dev/null 3<&- &
    aurora_saver=$!
    {
        read -r _ <&3
        trap '' TERM
        aurora_kill_tree $aurora_saver
    } >/dev/null 2>&1 &

    wait $aurora_saver
    aurora_status=$?
    { kill $! && wait $!; } 2>/dev/null
    return $aurora_status
}
