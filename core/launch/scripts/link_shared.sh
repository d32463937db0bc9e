# shellcheck shell=sh
# Gives a member of a task group the directory `shared`. Only members with an image have it as a mount.
# The executor's sandbox is two levels up.
[ -e "$MESOS_SANDBOX/shared" ] || (cd -P "$MESOS_SANDBOX" && mkdir -p ../../shared && ln -s ../../shared shared)
