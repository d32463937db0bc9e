# shellcheck shell=sh disable=SC2154 # dump_script.c sets aurora_data and aurora_warning
# Runs aurora_load in a loader, and aurora_check after its restart (core/platform/backup/transfer/README.md). Without Docker, it also
# runs the job's command meanwhile.

# $1: the file that the loader creates when its sandbox is complete. $2: the job's command.
aurora_start_server() {
    aurora_server=
    aurora_retry 600 test -e "$1" || aurora_fail "the sandbox is not complete after 10 minutes"
    : >"$1"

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

# $1: the seconds for which a port on the loopback does not count. Some images fill a new volume through such a server.
aurora_await_port() {
    [ "$1" = 0 ] || ! aurora_retry "$1" aurora_listens outward || return 0
    aurora_retry 600 aurora_listens || aurora_fail "the job has opened no TCP port within 10 minutes"
}

aurora_run_load() {
    (aurora_load) >/dev/null || exit
    if read -r aurora_line || [ -n "$aurora_line" ]; then aurora_fail "it has not read the whole dump"; fi
}

# For a preset: keeps a foreign dump in the server's directory $1, as aurora_spool, since it must be read twice.
aurora_spool_dump() {
    aurora_spool=${1%/}/.aurora-dump
    (umask 077 && cat >"$aurora_spool") || exit

    # A dump may have any encoding, and binary data.
    export LC_ALL=C
}

# For a preset: adds its arguments to the warning of its load.
aurora_note() {
    aurora_notes="${aurora_notes:+$aurora_notes; }$*"
}

# The warning must fit into DUMP_WARNING_BYTES of dump_script.h.
aurora_print_notes() {
    [ "${aurora_notes-}" ] || return 0
    [ ${#aurora_notes} -le 2000 ] || aurora_notes="$(printf %.1990s "$aurora_notes") and more"
    printf '%s%.2000s\n' "$aurora_warning" "$aurora_notes" >&2
}

# For a preset, after its load: notes what aurora_list prints, in the server's directory $1.
aurora_note_tables() {
    aurora_list >"$1/.aurora-loaded"
}

aurora_check_tables() {
    [ -s "$1/.aurora-loaded" ] || aurora_fail "the server has started empty, so its files are not on the volume"
    aurora_found=$(aurora_list) || exit
    if [ "$aurora_found" != "$(cat "$1/.aurora-loaded")" ]; then
        aurora_lost=$(printf '%s\n' "$aurora_found" | grep -vxF -f - "$1/.aurora-loaded" | head -n 5)
        [ -z "$aurora_lost" ] || aurora_fail "these databases or tables of the dump are gone: $aurora_lost"
    fi
    rm "$1/.aurora-loaded"
}

# Prints the text $1 if the script is failing, and the kernel has killed a process of this task for memory.
aurora_report_kill() {
    [ $? != 0 ] || return 0
    while IFS=: read -r _ aurora_controller aurora_group; do
        [ -z "$aurora_in_docker" ] || aurora_group=
        cat "/sys/fs/cgroup$aurora_group/memory.events" "/sys/fs/cgroup/$aurora_controller$aurora_group/memory.oom_control"
    done </proc/self/cgroup 2>/dev/null | grep -q '^oom_kill [1-9]' && echo "$1" >&2
}

aurora_sync() {
    sync -f "$aurora_data/" 2>/dev/null || sync
}
