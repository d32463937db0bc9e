# shellcheck shell=sh
# Runs mesos-local as aurora-volume. A user who is not root reaches the files of a container's users only through the
# container engine, which also maps their ids.

# $1: mesos-local. $2: the agent's volumes. $3: the engines to try. $4: the container's name. $5: an image without
# files. The rest: the options that put mesos-local into it.
aurora_transfer() {
    program=$1 volumes=$2 engines=$3 name=$4 image=$5
    shift 5
    for directory in "$volumes"/roles/*/"$AURORA_TRANSFER_VOLUME"; do :; done
    directory=${AURORA_TRANSFER_DIRECTORY:-$directory}
    if [ "$(id -u)" = 0 ] || [ -z "$AURORA_TRANSFER_DOCKER" ] || [ ! -d "$directory" ]; then engines=; fi

    for engine in $engines; do
        "$engine" ps --quiet >/dev/null 2>&1 || continue
        case $("$engine" --version) in
        [Pp]odman*) exec "$engine" unshare "$program" --as-aurora-volume "$directory" ;;
        esac

        "$engine" image inspect "$image" >/dev/null 2>&1 || head -c 10240 /dev/zero | "$engine" import - "$image"
        for variable in URL TICKET FILL_MB BYTES LIVE VERIFY DOCKER LAYOUT BACKUP EXCLUDE LISTING; do
            set -- "$@" "--env=AURORA_TRANSFER_$variable"
        done
        # shellcheck disable=SC2093 # the first engine that responds is used
        exec "$engine" run --rm "--name=$name" --network=host "--volume=$directory:/volume" "$@" "$image" \
            --as-aurora-volume /volume
    done
    exec "$program" --as-aurora-volume "$directory"
}
