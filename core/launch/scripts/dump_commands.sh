# shellcheck shell=sh disable=SC2154 # dump_script.c sets aurora_warning and aurora_data
# Checks a load with the job's own commands: after a restart, `save` must print about as much as the dump has.
# Needs dump.sh and dump_load.sh.

aurora_sizes=$aurora_data/.aurora-loaded

# Prints the size of a dump that is made now.
aurora_measure() {
    aurora_result=$({ { (aurora_save) </dev/null 3>&- || echo failed >&3; } | wc -c; } 3>&1)
    case $aurora_result in *failed*) return 1 ;; esac
    echo $((aurora_result))
}

# Notes the size of an empty server's dump, and that of the loaded one.
aurora_run_measured_load() {
    if [ "${SKIP_DUMP_CHECK-}" = true ]; then
        echo "${aurora_warning}because of SKIP_DUMP_CHECK, nothing has checked the loaded data" >&2
        aurora_run_load
        return
    fi
    if ! command -v tee >/dev/null || ! command -v wc >/dev/null; then
        echo "${aurora_warning}without tee and wc in the job, nothing has checked the loaded data" >&2
        aurora_run_load
        return
    fi

    aurora_empty=$(aurora_measure 2>/dev/null) || aurora_empty=0
    aurora_result=$({ { tee /dev/fd/4 | { (aurora_run_load) 3>&- 4>&- || echo "status $? " >&3; }; } 4>&1 | wc -c; } 3>&1)
    case $aurora_result in status*)
        aurora_result=${aurora_result#status }
        exit "${aurora_result%% *}"
        ;;
    esac
    echo "$aurora_empty $((aurora_result))" >"$aurora_sizes" || exit
}

# Two dumps of the same data may differ, so it fails only if half of what the dump adds to an empty one is missing.
aurora_check() {
    [ "${SKIP_DUMP_CHECK-}" != true ] && command -v tee >/dev/null && command -v wc >/dev/null || return 0
    read -r aurora_empty aurora_loaded <"$aurora_sizes" && rm "$aurora_sizes" || exit
    aurora_saved=$(aurora_measure) || aurora_fail '"save" fails on the loaded data'

    # An empty server's dumps differ by a few bytes.
    [ "$aurora_empty" = 0 ] || [ $((aurora_loaded - aurora_saved)) -gt 8 ] || return 0
    [ "$aurora_loaded" -le "$aurora_empty" ] || [ $((2 * aurora_saved)) -ge $((aurora_loaded + aurora_empty)) ] ||
        aurora_fail "the dump has $aurora_loaded bytes, but \"save\" now prints $aurora_saved, and $aurora_empty on an" \
            'empty volume. So "load" has written outside the volume, or the server has overwritten its files. If the' \
            'data has only expired, set SKIP_DUMP_CHECK=true in "env"'
}
