# shellcheck shell=sh disable=SC2154 # the caller sets the variables
# Leftovers are the containers with the label $label whose names lack the prefix $prefix, or are among the words $left.
# $program is the engine.

list_leftovers() {
    names=$("$program" ps "$@" --filter "label=$label" --format '{{.Names}}') || return
    for name in $names; do
        case $name in
        "$prefix"*) case " $left " in *" $name "*) echo "$name" ;; esac ;;
        *) echo "$name" ;;
        esac
    done
}

# Succeeds if none of them runs any more. One that has stopped, but cannot be removed, does no harm.
remove_leftovers() {
    found=$(list_leftovers --all) || return
    [ -n "$found" ] || return 0
    echo "$found" | xargs "$program" rm --force --volumes >/dev/null
    found=$(list_leftovers) && [ -z "$found" ]
}
