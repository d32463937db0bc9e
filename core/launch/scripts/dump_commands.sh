# shellcheck shell=sh disable=SC2154 # dump_script.c sets aurora_warning, aurora_data and the options of a loader
# Checks a load with the job's own commands: after a restart, `save` must print more than on an empty volume.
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
    # Among several directories, the times of their files tell the load's work from that of the job's start.
    case $(aurora_cover) in *"
"*) date +%s && sleep 2 ;; esac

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

# Whether a dump of $1 bytes has anything that one of $2 bytes lacks. Those of the same data differ by a few bytes.
aurora_exceeds() {
    [ $(($1 - $2)) -gt 8 ]
}

# A dump without data is right only for a new database, whose volume had about what a new one has.
aurora_check_empty_dump() {
    aurora_kb=$(du -sk "$aurora_data/" 2>/dev/null)
    aurora_kb=${aurora_kb%%[!0-9]*}
    [ "$aurora_original_kb" -le $((2 * ${aurora_kb:-0} + 1024)) ] ||
        aurora_fail "the dump has no more than that of an empty volume. Its volume had $aurora_original_kb KB, and the" \
            "restored one has ${aurora_kb:-0} KB. Check that \"save\" reads the job's data"
}

# Whether a file below one of the directories $2... matches the pattern $1.
aurora_has_file() (
    aurora_pattern=$1
    shift
    for aurora_top; do
        for aurora_file in "$aurora_top"/$aurora_pattern; do
            [ ! -f "$aurora_file" ] || exit 0
        done
    done
    exit 1
)

# Prints the lines of the census (mesos/agent/transfer/census.h) that no file matches. A file weighs most if its
# subdirectory now has no file at all.
aurora_print_missing() {
    printf '%s\n' "$aurora_census" | while read -r aurora_weight aurora_pattern; do
        case $aurora_weight in
        ./*) aurora_directory=$aurora_weight && continue ;;
        [123]) ;;
        *) continue ;;
        esac
        case "
$aurora_copied" in *"
$aurora_directory
"*) continue ;; esac

        ! aurora_with_data aurora_has_file "$aurora_pattern" || continue
        case $aurora_pattern in */*) aurora_with_data aurora_has_file "${aurora_pattern%/*}/*" || aurora_weight=3 ;; esac
        printf '%s %s\n' "$aurora_weight" "$aurora_pattern"
    done
}

# A running server has a few small files that no dump needs, such as locks. So two of those may be missing.
aurora_check_files() {
    aurora_print_missing | {
        aurora_sum=0 aurora_names=''
        while read -r aurora_weight aurora_pattern; do
            aurora_sum=$((aurora_sum + aurora_weight))
            [ ${#aurora_names} -gt 80 ] || aurora_names=$aurora_names${aurora_names:+, }$aurora_pattern
        done
        [ "$aurora_sum" -le 2 ] ||
            aurora_fail "the volume had files that the restored one lacks: $aurora_names. Let \"save\" print them, give" \
                'their directory its own name in "data.mounts", or name them in "data.backup.exclude"'
    }
}

# Data may expire, so only the loss of all that the dump had is an error.
aurora_check_size() {
    command -v tee >/dev/null && command -v wc >/dev/null || return 0
    read -r aurora_empty aurora_loaded <"$aurora_sizes" && rm "$aurora_sizes" || exit
    aurora_saved=$(aurora_measure) || aurora_fail '"save" fails on the loaded data'

    if aurora_exceeds "$aurora_loaded" "$aurora_saved" && ! aurora_exceeds "$aurora_saved" "$aurora_empty" ||
        [ "$aurora_saved" = 0 ]; then
        aurora_fail "the dump has $aurora_loaded bytes, but \"save\" now prints $aurora_saved, as on an empty volume. So" \
            '"load" has written outside the volume, the server has overwritten its files, or all data has expired'
    fi
    [ "$aurora_empty" = 0 ] || aurora_exceeds "$aurora_loaded" "$aurora_empty" || aurora_check_empty_dump
}

aurora_check() {
    aurora_check_size || exit
    aurora_check_files
}
