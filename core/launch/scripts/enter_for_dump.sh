# shellcheck shell=bash disable=SC2034,SC2154 # enter_task.sh has the other half of these variables
# How aurora-volume runs a script in a task. mesos/agent/transfer/program.h describes the variables.
task=$AURORA_TRANSFER_TASK member=$AURORA_TRANSFER_TASK launch=$AURORA_TRANSFER_LAUNCH script=$AURORA_TRANSFER_SCRIPT
pid=${AURORA_TRANSFER_PID-} container=${AURORA_TRANSFER_CONTAINER-} owner=${AURORA_TRANSFER_OWNER-}
engine=${AURORA_TRANSFER_ENGINE:-docker}
PATH=$PATH:/usr/sbin:/sbin

# Sets runtime_dir to that flag of the agent, which has passed it to the first process of our own container.
find_runtime_dir() {
    local own variable
    own=$(<"$work_dir/meta/slaves/${MESOS_SANDBOX##*/slaves/}/pids/forked.pid")
    while IFS= read -rd '' variable; do
        [[ $variable =~ ^MESOS_CONTAINERIZER_RUNTIME_DIRECTORY=(.*)/containers/ ]] && runtime_dir=${BASH_REMATCH[1]}
    done <"/proc/$own/environ"
}

# Prints a line each second, until the input ends. It gives up standard error, whose end aurora-volume awaits.
send_heartbeats() {
    exec 2>/dev/null
    until read -r -t 1 _; (($? <= 128)); do echo; done
}

# Runs the script of an upgrade's new image, with these arguments. It gets the task's network, and as much memory.
run_new_image() {
    "$engine" run --rm --interactive --pull=never --log-driver=none --no-healthcheck "--network=container:$container" \
        "--memory=$memory" --user=65534:65534 --read-only --cap-drop=ALL --security-opt=no-new-privileges \
        --env=AURORA_DUMP_LOGIN "--env=AURORA_DUMP_HEARTBEAT=${AURORA_TRANSFER_HEARTBEAT-}" --entrypoint=/bin/sh -- \
        "$AURORA_TRANSFER_NEW_IMAGE" -c "$AURORA_TRANSFER_NEW_SCRIPT" sh "$@"
}

# Whether the new image must make the dump. The task makes it if that image is on another agent, or cannot log in.
new_image_saves() {
    [[ ${AURORA_TRANSFER_NEW_IMAGE-} && $script != "${AURORA_TRANSFER_COVER-}" ]] || return
    local newer=
    export AURORA_DUMP_LOGIN
    memory=$("$engine" inspect '--format={{.HostConfig.Memory}}' "$container") &&
        AURORA_DUMP_LOGIN=$("$engine" exec "$container" /bin/sh -c "$AURORA_TRANSFER_LOGIN_SCRIPT") &&
        newer=$(run_new_image compare)
    [[ $newer ]] || echo "aurora-dump-warning: the new image could not read the server, so the old one has made the dump" >&2
    [[ $newer == image ]]
} </dev/null

if [[ ! $pid$container ]]; then
    work_dir=${MESOS_SANDBOX%/slaves/*}
    find_run "$work_dir"
    find_runtime_dir
    owner=$(stat -c %u:%g "$work_dir/slaves/${run##*/meta/slaves/}")
    if [[ $launch == docker ]]; then container=mesos-${run##*/}; else find_process; fi
fi
if [[ $container ]]; then
    [[ ! ${AURORA_TRANSFER_HEARTBEAT-} ]] || exec < <(send_heartbeats)
    if new_image_saves; then
        run_new_image save
        exit
    fi
    exec "$engine" exec --interactive "--env=AURORA_DUMP_HEARTBEAT=${AURORA_TRANSFER_HEARTBEAT-}" \
        "$container" /bin/sh -c "$script"
fi

[[ $owner ]] || fail "the task's process is not running"

# Mesos reports a task as running before its first process has the task's user, namespaces and variables.
for ((attempt = 0; ; attempt++)); do
    mapfile -d '' -n 3 words <"/proc/$pid/cmdline" || fail "the task's process is not running"
    [[ ${words[1]-} != -c || $(stat -c %u:%g "/proc/$pid") != "$owner" ]] || break
    ((attempt < 300)) || fail "the task's process has not started as the owner of its sandbox"
    sleep 0.1
done

join_cgroups
if [[ ${AURORA_TRANSFER_FILL_MB-} ]]; then enter_process private; else enter_process shared; fi
