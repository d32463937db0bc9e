# shellcheck shell=bash
# Runs a script in the container of a task, without the help of its agent. `aurora task ssh --container` starts this as
# root, with the arguments: TASK_ID MEMBER_ID docker|group|command SCRIPT WORK_DIR...
#
# A task controls its variables, its image and its sandbox. So its process is found in the agent's own records, and
# neither a variable nor a program of the task is used before the user has changed.
task=$1 member=$2 launch=$3 script=$4
shift 4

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
        record=/var/run/mesos/containers/${run##*/}/containers/${nested##*/}/pid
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

enter_process() {
    local key value uid='' gid='' groups=--clear-groups setpriv nsenter
    while read -r key value; do
        case $key in
        Uid:) uid=${value%%[[:space:]]*} ;;
        Gid:) gid=${value%%[[:space:]]*} ;;
        Groups:) [[ ! $value ]] || groups=--groups=${value// /,} ;;
        esac
    done <"/proc/$pid/status"
    [[ $uid && $gid ]] || fail "the task's process is not running"
    { setpriv=$(command -v setpriv) && nsenter=$(command -v nsenter); } || fail "install util-linux on the agent"

    # The variables travel as the value of a single one: on a command line, other users could read the secrets.
    for key in $(compgen -e); do [[ $key == TERM ]] || export -n "${key?}"; done
    AURORA_VARIABLES=$(print_variables) exec "$setpriv" --no-new-privs --regid="$gid" "$groups" \
        "$nsenter" --target="$pid" --mount --uts --ipc --net --pid --cgroup --root --wd --setuid="$uid" \
        /bin/sh -c "eval \"\$AURORA_VARIABLES\"; unset AURORA_VARIABLES; $script"
}

find_run "$@"
if [[ $launch == docker ]]; then
    [[ ! -t 0 ]] || terminal=(--tty --env TERM)
    exec docker exec --interactive "${terminal[@]}" "mesos-${run##*/}" /bin/sh -c "$script"
fi
find_process
join_cgroups
enter_process
