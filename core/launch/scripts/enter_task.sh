# shellcheck shell=bash disable=SC2154 # the caller sets task, member, launch, script and owner (UID:GID, or empty)
# Runs a script in the container of a task, without the help of its agent: for `aurora task ssh --container` and dumps.
#
# A task controls its variables, its image and its sandbox. So its process is found in the agent's own records, and
# neither a variable nor a program of the task is used before the user has changed.

fail() {
    echo "aurora: $*" >&2
    exit 1
}

# Sets `run` to the directory in which the agent has recorded the task's executor. Its name is the container's id.
find_run() {
    for directory; do
        for run in "$directory"/meta/slaves/latest/frameworks/*/executors/"$task"/runs/latest; do
            run=$(readlink -e "$run") && return
        done
    done
    fail "no Mesos agent in $* has this task; set slave_root in clusters.json, or use 'aurora task exec'"
}

# Sets `pid` to the first process of the task, which is the oldest below the programs of Mesos.
find_process() {
    local record=$run/pids/forked.pid nested program
    if [[ $launch == group ]]; then
        nested=$(readlink "${run%/meta/slaves/*}/slaves/${run##*/meta/slaves/}/tasks/$member")
        [[ ${nested##*/} =~ ^[0-9a-f-]+$ ]] || fail "the task's process has not started"
        record=${runtime_dir:-/var/run/mesos}/containers/${run##*/}/containers/${nested##*/}/pid
    fi

    pid=$(cat "$record") || fail "the task's process is not running"
    while program=$(readlink "/proc/$pid/exe") && [[ ${program##*/} =~ mesos-(containerizer|executor) ]]; do
        pid=$(pgrep --oldest --parent "$pid") || fail "the task's process is not running"
    done
    [[ $program && ! -e $run/executor.sentinel ]] || fail "the task's process is not running"
}

# The session counts toward the task's limits, and ends with it.
join_cgroups() {
    local controllers path file
    [[ $(<"/proc/$pid/cgroup") != "$(<"/proc/$$/cgroup")" ]] || return 0
    while IFS=: read -r _ controllers path; do
        file=/sys/fs/cgroup/${controllers#name=}$path/cgroup.procs
        [[ ! -e $file ]] || echo $$ >"$file" || fail "cannot join the cgroup $path"
    done <"/proc/$pid/cgroup"
}

# Prints the variables of the process as shell code.
print_variables() {
    local variable quote="'\\''"
    while IFS= read -rd '' variable; do
        [[ ! $variable =~ ^[A-Za-z_][A-Za-z0-9_]*= ]] || printf "command export '%s'\n" "${variable//\'/"$quote"}"
    done <"/proc/$pid/environ"
}

# Sets `entry` to a command that runs its arguments as the process's user, in its namespaces. $@: further namespaces.
choose_entry() {
    local key value uid='' gid='' groups=--clear-groups setpriv nsenter
    while read -r key value; do
        case $key in
        Uid:) uid=${value%%[[:space:]]*} ;;
        Gid:) gid=${value%%[[:space:]]*} ;;
        Groups:) [[ ! $value ]] || groups=--groups=${value// /,} ;;
        esac
    done <"/proc/$pid/status"
    [[ $uid && $gid ]] || fail "the task's process is not running"

    # A job's own script must get no more than the job's account, even if the process is in a setuid program just now.
    if [[ $owner ]]; then
        [[ $uid:$gid == "$owner" ]] || fail "the task's process has another user or group than its sandbox"
        [[ $groups == --clear-groups ]] || groups=--groups=$(id -G "$uid" | tr ' ' ,)
    fi
    { setpriv=$(command -v setpriv) && nsenter=$(command -v nsenter); } || fail "install util-linux on the agent"

    # An agent that is not root runs all tasks as its own user, on the host's files.
    if [[ $EUID != 0 ]]; then
        cd -P "/proc/$pid/cwd" || fail "only root can enter the task of another user"
        entry=("$setpriv" --inh-caps=-all --ambient-caps=-all)
        return
    fi
    entry=("$setpriv" --no-new-privs --regid="$gid" "$groups"
        "$nsenter" --target="$pid" --mount --uts --ipc "$@" --pid --cgroup --root --wd --setuid="$uid")
}

# $1: "shared" for the network of the process, or "private" for a new one that has only loopback.
enter_process() {
    local key entry ip user=()
    if [[ $1 == shared ]]; then
        choose_entry --net
    else
        choose_entry
        ip=$(command -v ip) || fail "install iproute2 on the agent"
        [[ $EUID == 0 ]] || user=(--map-current-user --keep-caps)
        # shellcheck disable=SC2016 # the new shell expands them
        entry=(unshare "${user[@]}" --net /bin/sh -c '"$0" link set lo up && exec "$@"' "$ip" "${entry[@]}")
    fi

    # The variables travel as the value of a single one: on a command line, other users could read the secrets.
    for key in $(compgen -e); do [[ $key == TERM ]] || export -n "${key?}"; done
    AURORA_VARIABLES=$(print_variables) exec "${entry[@]}" \
        /bin/sh -c "eval \"\$AURORA_VARIABLES\"; unset AURORA_VARIABLES; $script"
}
