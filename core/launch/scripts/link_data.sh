# shellcheck shell=sh
# Gives the main process of a task group its volume, which is in the executor's sandbox. An agent without the isolator
# volume/sandbox_path silently omits it from the member's, where the command would then write its data.
(
    cd -P "$MESOS_SANDBOX" || exit
    # shellcheck disable=SC3013 # dash, ash and bash have it
    [ ! -d ../../data ] || [ data -ef ../../data ] || ln -sT ../../data data
) || exit
