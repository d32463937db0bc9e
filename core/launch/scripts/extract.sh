# shellcheck shell=sh
# Unpacks what Mesos's fetcher unpacks, for a task and for mesos-local. Needs read_zip.sh.

# Info-ZIP exits with 1 after a mere warning, such as for the backslashes of Windows. BusyBox does so after an error.
aurora_unzip() {
    said=$(unzip -oq "$1" 2>&1)
    status=$?
    # BEGIN optional
    case $status in 126 | 127)
        aurora_read_zip "$1"
        return
        ;;
    esac
    # END optional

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

# Unpacks the file $1 into the working directory. As in Mesos, its name tells whether to do so, and its content how.
aurora_extract() {
    case $1 in
    *.zip | *.tar | *.tgz | *.tar.gz | *.tbz2 | *.tar.bz2 | *.txz | *.tar.xz) ;;
    *.gz)
        name=${1##*/}
        gunzip <"$1" >"./${name%.gz}"
        return
        ;;
    *) return 0 ;;
    esac

    # Not every BusyBox detects the compression by itself.
    case $(od -An -tx1 -N4 "$1" 2>/dev/null):$1 in
    # BEGIN optional
    ' 1f 8b'*) tar -xzof "$1" ;;
    ' 42 5a 68'*) tar -xjof "$1" ;;
    ' fd 37 7a 58'*) tar -xJof "$1" ;;
    # END optional
    ' 50 4b 03 04'* | *.zip) aurora_unzip "$1" ;;
    *) tar -xof "$1" ;;
    esac
}
