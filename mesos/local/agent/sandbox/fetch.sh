# shellcheck shell=sh
# The fetcher of mesos-local. It takes three arguments for each URI, so that no text from a task is parsed as shell
# code: the URI, the name in the sandbox, and what to do with the file. Needs core/launch/scripts/extract.sh.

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
