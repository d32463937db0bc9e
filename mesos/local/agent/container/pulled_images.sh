# shellcheck shell=sh disable=SC2154 # the caller sets $program, which is the engine
# Only images that mesos-local has pulled are removed. For each, the file images/ID in the work directory lists the names
# under which it was pulled, and has the time of its last use. Without that directory, nothing is recorded.
# The file images/.kept/ID@JOB has the time at which a job of a release last started with the image.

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

age_of() {
    echo $(($(date +%s) - $(stat --format %Y "$1")))
}

# Leaves the last five images of each job in images/.kept, unless the job has had no container for $1 seconds.
review_kept_images() {
    # shellcheck disable=SC2012 # the names are ids and keys of jobs
    ls -t images/.kept 2>/dev/null | awk -F@ '{ print ++n[$2], $1, $2 }' | while read -r rank id job; do
        record=images/.kept/$id@$job
        if [ "$rank" = 1 ]; then
            users=$("$program" ps --all --quiet --filter "ancestor=$id") || return
            [ -z "$users" ] || touch "$record"
            [ "$(age_of "$record")" -le "$1" ] || rm -f images/.kept/*"@$job"
        elif [ "$rank" -gt 5 ]; then
            rm -f "$record"
        fi
    done
}

is_kept() {
    set -- "images/.kept/$1@"*
    [ -e "$1" ]
}

# Removes the images that were unused for $1 seconds and are not kept. If less than $3 percent of their disk is free, it
# removes all that were unused for $2 seconds.
prune_images() {
    delay=$1 status=0 is_full=false
    [ "$(free_percent)" -ge "$3" ] || delay=$2 is_full=true
    review_kept_images "$1" || return
    for record in images/*; do
        [ -e "$record" ] || continue
        users=$("$program" ps --all --quiet --filter "ancestor=${record#*/}") || return
        if [ -n "$users" ]; then
            touch "$record"
        elif [ "$(age_of "$record")" -gt "$delay" ] && { $is_full || ! is_kept "${record#*/}"; }; then
            remove_image "${record#*/}" || status=1
        fi
    done
    return $status
}
