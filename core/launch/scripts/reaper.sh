# shellcheck shell=sh
# Docker lets the processes of `docker exec` run on when its client is killed, but it closes their input. This script
# waits for the end of its own input, and then kills the processes that have a mark in their environment.

# $1: the mark.
aurora_reap() {
    while read -r line; do :; done

    # The later rounds find what was forked during the first. `read` drops the NUL bytes between variables.
    for _ in 1 2 3; do
        for path in /proc/[0-9]*; do
            while read -r line || [ -n "$line" ]; do
                case $line in *AURORA_SESSION="$1"*) kill -KILL "${path##*/}" ;; esac
                line=
            done <"$path/environ"
        done
    done 2>/dev/null
}
