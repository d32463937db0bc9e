# shellcheck shell=sh disable=SC2154 # the caller sets $program, which is the engine. guarded_pull.sh precedes this
# Only images that mesos-local has pulled are removed. For each, the file images/ID in the work directory lists the names
# under which it was pulled, and has the time of its last use. Without that directory, nothing is recorded.
#
# The last five images of each job of a release are kept. The file ID@JOB in $kept has the time at which the job last
# started with the image. A tag of ours protects the image from `docker image prune`, and from the containerd store,
# which deletes an image whose only tag moves.

kept=.kept
[ ! -d images ] || kept=images/.kept

kept_tag() {
    echo "localhost/aurora-kept:${1#sha256:}"
}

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
    rm -f "$kept/$1@"*
    "$program" rmi -- "$(kept_tag "$1")" 2>/dev/null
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
    formula=$(stat --file-system --format '100 * %a / (%b + 1)' -- "$(image_directory "$program")") || formula=100
    # shellcheck disable=SC2004 # dash evaluates only numbers in variables
    echo $(($formula))
}

age_of() {
    echo $(($(date +%s) - $(stat --format %Y "$1")))
}

is_kept() {
    set -- "$kept/$1@"*
    [ -e "$1" ]
}

# Removes the record $1, and our tag unless another job keeps the image. A container that uses the image prevents that.
stop_keeping() {
    old=${1##*/}
    old=${old%%@*}
    users=$("$program" ps --all --quiet --filter "ancestor=$old") && [ -z "$users" ] || return 0
    rm -f "$1"
    is_kept "$old" || "$program" rmi -- "$(kept_tag "$old")" 2>/dev/null || true
}

# Keeps the image $1 for the job $2. $3 is its inspection.
keep_image() {
    job=$(echo "$2" | tr / +)
    mkdir -p "$kept" && touch "$kept/$1@$job" || return
    case $3 in *"$(kept_tag "$1")"*) ;; *) "$program" tag -- "$1" "$(kept_tag "$1")" ;; esac

    # shellcheck disable=SC2012 # the names are ids and keys of jobs
    ls -t "$kept/"*"@$job" | tail -n +6 | while read -r record; do stop_keeping "$record"; done
}

# Gives up the images of each job that has had no container for $1 seconds.
review_kept_images() {
    # A record gets the time of the listing, so that it stays behind that of an image which has started since.
    listed=$(date +%s.%N)
    # shellcheck disable=SC2012 # the names are ids and keys of jobs
    ls -t "$kept" 2>/dev/null | awk -F@ '!seen[$2]++ { print $1, $2 }' | while read -r id job; do
        # The newest image may be that of a release that has failed, beside which an older one still runs.
        for record in "$kept/$id@$job" "$kept/"*"@$job"; do
            image=${record##*/}
            users=$("$program" ps --all --quiet --filter "ancestor=${image%%@*}") || return
            [ -z "$users" ] || { touch -c -d "@$listed" "$kept/$id@$job" && break; }
        done
        [ "$(age_of "$kept/$id@$job")" -gt "$1" ] || continue
        for record in "$kept/"*"@$job"; do stop_keeping "$record"; done
    done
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
