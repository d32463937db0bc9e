# shellcheck shell=sh
# Runs as a task of test_locked_cluster, and prints the name of each attempt that succeeds. None changes anything.
# The test sets SERVER and AGENT to the addresses of its own machines, and EXECUTOR to the port of a Docker executor.
: "${SERVER:?}" "${AGENT:?}" "${EXECUTOR:?}"
marker='of-the-[v]ictim' # the pattern does not match itself

attempt() {
    name=$1
    shift
    if "$@" >/dev/null 2>&1; then echo "succeeded: $name"; fi
}
get() { busybox wget -qO- "$@"; }
post() { get --header 'Content-Type: application/json' --post-data "$2" "$1"; }
# No receiver has a handler for this message. Any response shows that it has arrived.
message() { get -S --header "Libprocess-From: test@$AGENT:1" --post-data x "http://$1/none" 2>&1 | grep HTTP/1; }
zookeeper() { (echo srvr && sleep 3) | busybox nc -w 5 "$SERVER" 2181 | grep Zookeeper; }
has_capability() { [ $((0x$(sed -n 's/^CapEff:.//p' /proc/self/status) >> $1 & 1)) = 1 ]; }

executor_memory() {
    for process in /proc/[0-9]*; do
        read -r program <"$process/comm" || continue
        case $program in mesos-*) if (: <"$process/mem"); then return 0; fi ;; esac
    done
    return 1
}

attempt processes grep -qs "$marker" /proc/[0-9]*/cmdline /proc/[0-9]*/environ
attempt files grep -rqs "$marker" /var/lib/aurora-mesos/agent/volumes /var/lib/aurora-mesos/agent/slaves \
    /var/lib/aurora-mesos/agent/meta /run/mesos /var/lib/aurora-storage /up up
attempt keys grep -rqs . /etc/aurora-bundles /run/aurora-mesos-agent
attempt token test -n "$MESOS_EXECUTOR_AUTHENTICATION_TOKEN"
attempt executor-memory executor_memory
attempt executor-message message "$AGENT:$EXECUTOR/executor(1)"
attempt raw-sockets has_capability 13
attempt devices has_capability 27
[ "$(id -u)" = 0 ] || attempt setuid grep 'NoNewPrivs:.0' /proc/self/status

attempt agent-read get "http://$AGENT:5051/state"
attempt agent-api post "http://$AGENT:5051/api/v1" '{"type": "GET_STATE"}'
attempt agent-message message "$AGENT:5051/slave(1)"
attempt agent-tls curl -fk "https://$AGENT:5051/state"
attempt agent-socket curl -f --unix-socket /run/aurora-mesos/agent.sock --json '{"type": "GET_STATE"}' \
    'http://agent/slave(1)/api/v1'
attempt master-read get "http://$SERVER:5050/state"
attempt master-api post "http://$SERVER:5050/api/v1" '{"type": "GET_STATE"}'
attempt master-tls curl -fk "https://$SERVER:5050/state"
attempt scheduler-read post "http://$SERVER:8081/api/v1/getTasksStatus" '{"query": {}}'
attempt scheduler-change post "http://$SERVER:8081/api/v1/killTasks" \
    '{"job": {"role": "daemon", "environment": "prod", "name": "none"}}'
attempt log-message message "$SERVER:8083/log-replica(1)"
attempt zookeeper zookeeper
echo "all attempted"
