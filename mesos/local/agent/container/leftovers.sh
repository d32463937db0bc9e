# shellcheck shell=bash disable=SC2154 # the caller sets the variables
# Leftovers are the containers with the label $label that are among the words $left, or else have neither the prefix
# $prefix nor a name among the words $adopted. $program is the engine.

list_leftovers() {
    names=$("$program" ps "$@" --filter "label=$label" --format '{{.Names}}') || return
    for name in $names; do
        case " $left " in *" $name "*) echo "$name" && continue ;; esac
        case " $adopted " in *" $name "*) continue ;; esac
        case $name in "$prefix"*) continue ;; esac
        echo "$name"
    done
}

# Gives each its own signal and time.
stop_leftovers() {
    list_leftovers | xargs -r "$program" stop >/dev/null
}

# Succeeds if none of them runs any more. One that has stopped, but cannot be removed, does no harm, unless an older
# version has started it: it may have the files of a job. Prints those that block only their own volume for that.
remove_leftovers() {
    for link in "$unrescued"/*; do [ ! -L "$link" ] || left="$left ${link##*/}"; done
    found=$(list_leftovers --all) || return
    [ -n "$found" ] || return 0
    for name in $found; do
        ! remove_container "$name" || continue
        if [ -L "$unrescued/$name" ]; then
            echo "$name"
            continue
        fi
        "$program" ps --all --format '{{.Names}}' --filter "label=$placed_label" | grep -qxF "$name" || return
    done
    found=$(list_leftovers) && [ -z "$found" ]
}
