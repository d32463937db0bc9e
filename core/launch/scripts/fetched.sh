# shellcheck shell=sh
# Verifies and unpacks fetched files, as the task's user and after everything has been mounted.
# The job's own PATH need not have the tools for that. Needs extract.sh.

# $1: a file in the sandbox. $2: the sha256 that it must have.
aurora_verify() (
    # shellcheck disable=SC2030,SC2031 # the command must not get it
    PATH=$PATH:/usr/bin:/bin
    cd "$MESOS_SANDBOX" && sum=$(sha256sum <"./$1") || exit
    [ "${sum%% *}" != "$2" ] || exit 0
    printf '%s has the sha256 %s, not %s\n' "$1" "${sum%% *}" "$2" >&2
    exit 1
)

# Moves $1 to $2. Only root can move a directory that it may not write.
aurora_rename() {
    if [ -d "$1" ] && [ ! -L "$1" ] && [ ! -w "$1" ]; then
        chmod u+w "$1" && mv "$1" "$2" && chmod u-w "$2"
    else
        mv "$1" "$2"
    fi
}

# Moves the entries of the directory $1 into the sandbox, except for our files and the paths in $2.
# Directories are merged.
aurora_move() (
    [ -w "$1" ] || chmod u+w "$1" || exit
    for from in "$1"/* "$1"/.[!.]* "$1"/..?*; do
        [ -e "$from" ] || [ -L "$from" ] || continue
        to=${from#*/}
        case $to$2 in .aurora-* | *"//$to//"*)
            # BEGIN optional
            printf 'Not unpacked, because the task has its own: %s\n' "$to" >&2
            # END optional
            continue
            ;;
        esac

        if [ -L "./$to" ] || [ ! -d "./$to" ]; then
            rm -f "./$to" && aurora_rename "$from" "./$to" || exit
        elif [ -d "$from" ] && [ ! -L "$from" ]; then
            aurora_move "$from" "$2" || exit
        else
            # BEGIN optional
            printf 'An archive cannot replace the directory %s\n' "$to" >&2
            # END optional
            exit 1
        fi
    done
)

# BEGIN optional
# Tells whether the archive $1 lacks its program, and the agent's own fetcher can stand in. That is beside the executable
# of our parent, so a task with an image cannot reach it.
aurora_needs_fetcher() {
    case $1 in
    *.zip) tool=unzip ;;
    *bz2) tool=bzip2 ;;
    *xz) tool=xz ;;
    *) return 1 ;;
    esac
    ! command -v $tool >/dev/null || return

    # In a task group, only the parent's arguments can be read.
    parent=$({ readlink "/proc/$PPID/exe" || tr '\0' '\n' <"/proc/$PPID/cmdline" | head -n 1; } 2>/dev/null)
    for directory in "${parent%/*}" /usr/libexec/mesos /usr/local/libexec/mesos; do
        fetcher=$directory/mesos-fetcher
        [ ! -x "$fetcher" ] || return 0
    done
    return 1
}

# Unpacks $1 here. A second name keeps its own out of the JSON.
aurora_run_fetcher() {
    ln -f "$1" ../.aurora-archive || return
    item='"action":"BYPASS_CACHE","uri":{"value":"/proc/self/cwd/../.aurora-archive","output_file":".aurora-archive.tar"}'
    env -i PATH=/usr/bin:/bin LD_LIBRARY_PATH="$LD_LIBRARY_PATH" LIBPROCESS_IP=127.0.0.1 \
        MESOS_FETCHER_INFO="{\"sandbox_directory\":\"$PWD\",\"items\":[{$item}]}" "$fetcher" &&
        rm .aurora-archive.tar ../.aurora-archive
}
# END optional

# $1: an archive in the sandbox, in one of the formats that Mesos's fetcher knows.
# $2: the paths that it must not write, such as volumes, each between two pairs of slashes.
aurora_unpack() (
    # shellcheck disable=SC2030,SC2031 # the command must not get it
    PATH=$PATH:/usr/bin:/bin
    cd "$MESOS_SANDBOX" && mkdir .aurora-unpacked && cd .aurora-unpacked || exit
    unpack=aurora_extract
    # BEGIN optional
    ! aurora_needs_fetcher "$1" || unpack=aurora_run_fetcher
    # END optional
    $unpack "../$1" || exit
    cd .. && aurora_move .aurora-unpacked "$2" || exit

    # What was left out may have read-only directories.
    rm -rf .aurora-unpacked 2>/dev/null || { chmod -R u+w .aurora-unpacked && rm -rf .aurora-unpacked; }
)
