# shellcheck shell=sh
# Verifies and unpacks fetched files, as the task's user and after everything has been mounted.
# The job's own PATH need not have the tools for that.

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
            printf 'Not unpacked, because the task has its own: %s\n' "$to" >&2
            continue
            ;;
        esac

        if [ -L "./$to" ] || [ ! -d "./$to" ]; then
            rm -f "./$to" && aurora_rename "$from" "./$to" || exit
        elif [ -d "$from" ] && [ ! -L "$from" ]; then
            aurora_move "$from" "$2" || exit
        else
            printf 'An archive cannot replace the directory %s\n' "$to" >&2
            exit 1
        fi
    done
)

# Info-ZIP exits with 1 after a mere warning, such as for the backslashes of Windows. BusyBox does so after an error.
aurora_unzip() {
    said=$(unzip -oq "$1" 2>&1)
    status=$?

    # Info-ZIP fails on an entry that is named "/", so retry without it.
    case $status:$said in 2:*mapname:*)
        said=$(unzip -oq "$1" -x / 2>&1)
        status=$?
        ;;
    esac

    [ -z "$said" ] || printf '%s\n' "$said" >&2
    case $status:$said in 1:warning*) return 0 ;; esac
    return $status
}

# $1: an archive in the sandbox, in one of the formats that Mesos's fetcher knows.
# $2: the paths that it must not write, such as volumes, each between two pairs of slashes.
aurora_unpack() (
    # shellcheck disable=SC2030,SC2031 # the command must not get it
    PATH=$PATH:/usr/bin:/bin
    cd "$MESOS_SANDBOX" && mkdir .aurora-unpacked && cd .aurora-unpacked || exit
    case $1 in
    *.zip) aurora_unzip "../$1" ;;
    *.tar | *.tgz | *.tar.gz | *.tbz2 | *.tar.bz2 | *.txz | *.tar.xz) tar -xof "../$1" ;;
    *) name=${1##*/} && gunzip <"../$1" >"./${name%.gz}" ;;
    esac || exit
    cd .. && aurora_move .aurora-unpacked "$2" || exit

    # What was left out may have read-only directories.
    rm -rf .aurora-unpacked 2>/dev/null || { chmod -R u+w .aurora-unpacked && rm -rf .aurora-unpacked; }
)
