# shellcheck shell=bash disable=SC2034,SC2154 # core/launch/scripts/enter_task.sh has the other half of these variables
# Runs a script in the container of a task, without the help of its agent. `aurora task ssh --container` starts this as
# root, with the arguments: TASK_ID MEMBER_ID docker|group|command SCRIPT WORK_DIR...
task=$1 member=$2 launch=$3 script=$4 owner=
shift 4

find_run "$@"
if [[ $launch == docker ]]; then
    [[ ! -t 0 ]] || terminal=(--tty --env TERM)
    exec docker exec --interactive "${terminal[@]}" "mesos-${run##*/}" /bin/sh -c "$script"
fi
find_process
join_cgroups
enter_process shared
