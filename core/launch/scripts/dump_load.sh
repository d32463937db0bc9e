# shellcheck shell=sh
# Runs aurora_load in a loader (core/transfer/README.md). Without Docker, it also runs the job's command meanwhile.

# $1: the file that the loader creates when its sandbox is complete. $2: the job's command.
aurora_start_server() {
    aurora_retry 600 test -e "$1" || aurora_fail "the sandbox is not complete after 10 minutes"

    # A command in the background would ignore SIGINT. The job's PATH need not have these programs.
    command -p env --default-signal "$(command -pv setsid)" /bin/sh -c "echo \$\$ >$1; $2" >.aurora-server 2>&1 &
    aurora_retry 60 test -s "$1" || aurora_fail "cannot start the job's command: $(cat .aurora-server)"
    read -r aurora_server <"$1"
}

aurora_check_server() {
    kill -0 "$aurora_server" 2>/dev/null || aurora_fail "the job's command has exited: $(tail -n 2 .aurora-server)"
}

# $1: the signal. $2: the seconds that the server may take.
aurora_stop_server() {
    aurora_check_server
    kill "-$1" "-$aurora_server"
    aurora_seconds=$2
    while kill -0 "-$aurora_server" 2>/dev/null; do
        [ $((aurora_seconds -= 1)) -ge 0 ] || aurora_fail "the job's command has not stopped within $2 seconds"
        sleep 1
    done
}

aurora_await_port() {
    aurora_retry 600 aurora_listens || aurora_fail "the job has opened no TCP port within 10 minutes"
}

aurora_run_load() {
    (aurora_load) >/dev/null || exit
    if read -r aurora_line || [ -n "$aurora_line" ]; then aurora_fail "it has not read the whole dump"; fi
}

aurora_sync() {
    sync -f "$MESOS_SANDBOX/data/" 2>/dev/null || sync
}
