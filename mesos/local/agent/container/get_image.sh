# shellcheck shell=sh
# engine_get_image(). It follows guarded_pull.sh and pulled_images.sh. $source is the image's name for a pull.
program=$1 image=$2 source=$3 pull=$4 logins=$5 wanted_id=$6 keeper=$7 empty_image=$8

is_podman() {
    [ "$image" != "$source" ]
}

# Sets $json. To inspect an image, Podman reads those that share its layers, and fails while a pull has stored only part
# of one. So the inspection of an image that exists is retried.
inspect() {
    for pause in 0 1 2 5; do
        sleep $pause
        json=$("$program" image inspect -- "$1") && return
        if ! is_podman || ! "$program" image exists -- "$1" 2>/dev/null; then break; fi
    done
    return 1
}

# Docker also finds its daemon through the directory of the logins, so it is asked for the address first.
download() {
    set -- guarded_pull "$(image_directory "$program")" "$program"
    if [ -z "$logins" ]; then
        "$@" pull --quiet -- "$source"
    elif is_podman; then
        "$@" pull --quiet --authfile "$logins/config.json" -- "$source"
    else
        host=$("$program" context inspect --format '{{.Endpoints.docker.Host}}') &&
            "$@" --host "$host" --config "$logins" pull --quiet -- "$source"
    fi
}

find_image() {
    if [ "$pull" != always ]; then
        [ -n "$wanted_id" ] && inspect "$wanted_id" 2>/dev/null && return
        inspect "$image" 2>/dev/null && return
    fi

    if [ "$pull" = never ]; then
        echo 'it is not on this machine' >&2
        return 1
    fi
    case $image in
    sha256:*)
        echo 'it has been removed, and no registry knows an id' >&2
        return 1
        ;;
    "$empty_image") head -c 10240 /dev/zero | "$program" import - "$image" ;;
    *) pull_and_record "${source#docker://}" download ;;
    esac >/dev/null && inspect "${source#docker://}"
}

# Prints NAME@DIGEST for each repository from which the image $id has come, or to which it has gone.
list_digests() {
    digests=$(printf %s "$json" | tr -d ' \n' | sed -n 's/.*"RepoDigests":\[\([^]]*\)\].*/\1/p' | tr -d '"' | tr , ' ')
    case $digests in *"@$id"*) ;; *) printf %s "$digests" && return ;; esac

    # The containerd store makes up a digest for each tag, but its labels name the repositories that have had the image.
    socket=/run/docker/containerd/containerd.sock
    [ -S $socket ] || socket=/run/containerd/containerd.sock
    labels=$(ctr --connect-timeout 2s --address $socket --namespace moby content ls "digest==$id" 2>/dev/null)
    case $labels in *"$id"*) ;; *) printf %s "$digests" && return ;; esac
    for digest in $digests; do
        path=${digest%@*}
        case "$labels," in *distribution.source*[=,/]"${path#*/}"[,[:space:]]*) printf '%s ' "$digest" ;; esac
    done
}

find_image || exit
id=$(printf %s "$json" | sed -n 's/^ *"Id": *"\([^"]*\)".*/\1/p' | head -n 1)
[ -z "$keeper" ] || keep_image "$id" "$keeper" "$json" >/dev/null 2>&1
printf '%s\n' "$json"
list_digests
