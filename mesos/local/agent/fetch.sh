# shellcheck shell=sh
# The fetcher of mesos-local. It takes three arguments for each URI, so that no text from a task is parsed as shell
# code: the URI, the name in the sandbox, and what to do with the file.

download() {
    case $1 in
    http://* | https://* | ftp://* | ftps://*) curl -qfsSLg --connect-timeout 60 --speed-time 60 --url "$1" >"$2" ;;
    file://localhost/*) cp "${1#file://localhost}" "$2" ;;
    file:///* | /*) cp "${1#file://}" "$2" ;;
    *)
        echo 'A URI must be an absolute path, or a file, http(s) or ftp(s) URL' >&2
        false
        ;;
    esac
}

# What unzip only warns of, such as the backslashes of Windows, is no failure.
unpack_zip() {
    said=$(unzip -qo "$1" 2>&1)
    status=$?

    # Info-ZIP fails on an entry that is named "/", so retry without it.
    case $status:$said in 2:*mapname:*)
        said=$(unzip -qo "$1" -x / 2>&1)
        status=$?
        ;;
    esac

    [ -z "$said" ] || printf '%s\n' "$said" >&2
    case $status:$said in 1:warning*) return 0 ;; esac
    return $status
}

unpack() {
    case $1 in
    *.tar | *.tgz | *.tar.gz | *.tbz2 | *.tar.bz2 | *.txz | *.tar.xz) tar --no-same-owner -xf "$1" ;;
    *.zip) unpack_zip "$1" ;;
    *.gz) gzip -dc "$1" >"$(basename "$1" .gz)" ;;
    esac
}

make_executable() {
    chmod 755 "$1"
}

while [ $# -gt 0 ]; do
    case /$2/ in //* | */../*)
        printf 'Not a file in the sandbox: "%s"\n' "$2" >&2
        exit 1
        ;;
    esac
    if ! { mkdir -p "$(dirname "./$2")" && download "$1" "./$2" && "$3" "./$2"; }; then
        printf 'Failed to fetch %s\n' "$2" >&2
        exit 1
    fi
    shift 3
done
