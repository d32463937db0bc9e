# shellcheck shell=sh disable=SC2154 # the caller sets $program, which is the engine
# Only images that mesos-local has pulled are removed. For each, the file images/ID in the work directory lists the names
# under which it was pulled, and has the time of its last use. Without that directory, nothing is recorded.

id_of() {
    "$program" image inspect --format '{{.Id}}' -- "$1"
}

# Runs the rest of the arguments, which pull the image $1.
pull_and_record() {
    name=$1
    shift
    if [ ! -d images ] || ! before=$("$program" images --all --quiet --no-trunc); then
        "$@"
        return
    fi
    "$@" || return
    id=$(id_of "$name") || return 0

    # An image that was already there belongs to someone else.
    case $before in *"$id"*) [ -e "images/$id" ] || return 0 ;; esac
    grep -sqxF -- "$name" "images/$id" || echo "$name" >>"images/$id" || true
}

# Removes our names of the image $1. It stays if someone has given it another.
remove_image() {
    while read -r name; do
        [ "$(id_of "$name" 2>/dev/null)" != "$1" ] || "$program" rmi -- "$name" || return
    done <"images/$1"

    # An image whose tag has moved to a newer one has no name left.
    if [ "$("$program" image inspect --format '{{len .RepoTags}}' -- "$1" 2>/dev/null)" = 0 ]; then
        "$program" rmi -- "$1" || return
    fi

    # Keep the record if the inspections have only failed because the engine is down.
    "$program" ps --quiet && rm "images/$1"
}

free_percent() {
    root=$("$program" info --format '{{.DockerRootDir}}' 2>/dev/null || "$program" info --format '{{.Store.GraphRoot}}')
    formula=$(stat --file-system --format '100 * %a / (%b + 1)' -- "$root") || formula=100
    # shellcheck disable=SC2004 # dash evaluates only numbers in variables
    echo $(($formula))
}

# Removes the images that were unused for $1 seconds, or for $2 if less than $3 percent of their disk is free.
prune_images() {
    delay=$1 status=0
    [ "$(free_percent)" -ge "$3" ] || delay=$2
    for record in images/*; do
        [ -e "$record" ] || continue
        users=$("$program" ps --all --quiet --filter "ancestor=${record#*/}") || return
        if [ -n "$users" ]; then
            touch "$record"
        elif [ $(($(date +%s) - $(stat --format %Y "$record"))) -gt "$delay" ]; then
            remove_image "${record#*/}" || status=1
        fi
    done
    return $status
}
