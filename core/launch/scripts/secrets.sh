# shellcheck shell=sh
# Secret variables that a task has downloaded, as shell code in the file $1. Only builtins see their values.

# An agent serves the files of a sandbox, also after the task. So the first process keeps this one open, and leaves only
# the way there, for checks and sessions (read_secrets.sh).
aurora_take_secrets() {
    [ -e "$1" ] || return 0
    # shellcheck disable=SC1090 # the scheduler writes it
    . "$1"
    exec 7<"$1"
    echo ". /proc/$$/fd/7" >"$1.new" && command -p mv -f "$1.new" "$1"
}
