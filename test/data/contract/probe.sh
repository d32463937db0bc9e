# shellcheck shell=sh
# Prints what a command can observe, one "fact: value" a line, and waits for the stop signal. The facts are those of
# docs/reference/launches.md. It runs in dash and in BusyBox, and prints nothing that differs between two runs.
whether() {
    fact=$1
    shift
    if "$@"; then echo "$fact: yes"; else echo "$fact: no"; fi
}

read -r _ _ _ _ group session terminal _ </proc/$$/stat
whether "leads group" [ "$group" = $$ ]
whether "leads session" [ "$session" = $$ ]
whether "has terminal" [ "$terminal" != 0 ]
whether "process 1" [ $$ = 1 ]
echo "shell: ${0##*/} $# $-"
echo "ignored and blocked signals: $(grep -E 'Sig(Ign|Blk)' /proc/self/status | cut -f2 | xargs)"

open=
for number in $(seq 0 255); do [ ! -e "/proc/$$/fd/$number" ] || open="$open $number"; done
echo "descriptors:$open"
echo "input: $(wc -c) bytes"
echo "output: $(stat -L -c %F /proc/$$/fd/1)"
echo "open files: $(grep 'open files' /proc/$$/limits | xargs)"

echo "user: $(id -un) $USER $LOGNAME"
echo "variables: $(env | cut -d = -f 1 | sort | xargs)"
echo "path: $PATH"
echo "secret: ${DB:+set}"
echo "umask: $(umask)"
echo "home: $HOME" | sed "s|$MESOS_SANDBOX|sandbox|"
echo "directory: $PWD" | sed "s|$MESOS_SANDBOX|sandbox|"

cd "${MESOS_SANDBOX:?}" || exit

# The agent writes its notes of the output's times at any moment.
echo "sandbox: $(find . -mindepth 1 -maxdepth 1 ! -name '.aurora-*.times*' | sort | xargs)" |
    sed 's/[0-9a-f][0-9a-f-]\{35\}/UUID/g'
find . -mindepth 1 -maxdepth 1 ! -name 'std*' ! -type d -exec rm -f {} +

# The check appends a line. Its first may be from before the cleaning.
if [ -n "$HAS_CHECK" ]; then
    : >checks
    until [ -n "$(sed -n 2p checks)" ]; do sleep 0.1; done
    sed -n 2p checks
fi

# The status of the witness tells which signal has reached it first.
sleep 999 &
witness=$!
on_stop() {
    echo "stop reaches shell: yes"
    sleep "${PAUSE:-1}"
    kill -KILL $witness 2>/dev/null
    wait $witness
    whether "stop reaches all at once" [ $? = 143 ]
    exit 0
}
trap on_stop TERM
sh -c 'trap "sleep ${PAUSE:-2}; echo children can finish: yes; exit" TERM; (echo "ready: yes"; exec sleep 999) & wait' &
wait
