"""What must hold on the three servers of docs/first-cluster.md. Each function takes a test of test_docs.Reader."""
import contextlib
import json
import re
import shlex
from pathlib import Path

from cluster import wait_until
from tree import ROOT

SERVERS = ("aurora1", "aurora2", "aurora3")
CA = "--cacert /etc/aurora-bundles/ca.pem"
# Prints the znodes that the login in the file argv[1] may change, or give a child. No transaction is committed, since
# each ends with a check that fails.
WRITABLE = """
import sys
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError, RolledBackError
zk = KazooClient("aurora1:12181", auth_data=[("digest", login) for login in open(sys.argv[1]).read().split()])
zk.start(60)
paths = ["/"]
for path in paths:
    for change in lambda t: t.set_data(path, b""), lambda t: t.create(path.rstrip("/") + "/new"):
        transaction = zk.transaction()
        change(transaction)
        transaction.check("/none", 0)
        if isinstance(transaction.commit()[0], RolledBackError):
            print(path)
    try:
        paths += [path.rstrip("/") + "/" + name for name in zk.get_children(path)]
    except NoNodeError:
        pass
zk.stop()
"""


def writable_znodes(machine, login_file="/dev/null"):
    return set(re.findall(r"(?m)^/.*", machine.run(f"/usr/bin/python3 -c {shlex.quote(WRITABLE)} {login_file}").stdout))


def status(test, machine, words):
    return test.type(machine, f"curl -q -so /dev/null -w '%{{http_code}} %{{redirect_url}}' {words}")[1].strip()


def joins_the_ensemble(machine, credentials):
    """Whether ZooKeeper's election port accepts the certificate in that directory, or None."""
    own = f"-cert {credentials}/own.pem -key {credentials}/host.key" if credentials else ""
    return machine.run(f"openssl s_client -tls1_2 -connect aurora1:3888 {own}", check=False).returncode == 0


def joins_without_tls(machine):
    """Whether the election port keeps the connection of a server that only states its number, 9."""
    greet = r"exec 3<>/dev/tcp/aurora1/3888 && printf '\0\0\0\0\0\0\0\x09' >&3 && timeout 20 cat <&3"
    return machine.run(greet, check=False).returncode == 124


def check_https(test):
    leader = test.leader()
    standby = next(test.machines[name] for name in SERVERS if name != leader.name)
    plain, secure = f"http://{leader.name}:8081", f"https://{leader.name}:8443"
    wait_until(lambda: status(test, standby, "-n 127.0.0.1:8081/offers") == f"307 {secure}/offers", test.patience_s)
    for words, expected in ((f"{plain}/scheduler?a=b", f"307 {secure}/scheduler?a=b"), (f"{plain}/health", "200"),
                            (f"-n {plain}/vars", "403"), (f"-d x {plain}/api", "403"),
                            (f"-n -H 'X-Forwarded-Proto: https' {plain}/vars", "200"),
                            (f"{CA} {secure}/vars", "401"), (f"{CA} -n {secure}/vars", "200")):
        test.assertEqual(status(test, standby, words), expected, words)

    code, output = test.type(standby, f"AURORA_URL={plain} aurora job list")
    test.assertEqual((code, output.split()[-1]), (30, secure))
    test.assertEqual(test.type(standby, f"AURORA_URL={secure} aurora job list")[0], 30, "the CA is trusted too widely")

    code, output = test.type(standby, "aurora secret set www-data/by-standby <<<value")
    test.assertEqual((code, "plain HTTP" in output), (0, False), output)

    def releases():
        return [s.get("release") for s in json.loads(test.type(standby, "aurora_admin check --json")[1])["schedulers"]]
    wait_until(lambda: sum(map(bool, releases())) == len(SERVERS), test.patience_s, what="check reads each scheduler")


def check_zookeeper(test):
    """No firewall is between the servers, so this is what a task can do after a reload of its own."""
    machine = test.machines["aurora2"]
    test.assertLessEqual({"/", "/aurora/scheduler"}, writable_znodes(machine, "/run/aurora-scheduler/zookeeper-login"))
    test.assertEqual(writable_znodes(machine), set())
    test.assertTrue(joins_the_ensemble(machine, "/run/aurora-scheduler"))
    test.assertFalse(joins_the_ensemble(machine, None))
    test.assertFalse(joins_without_tls(machine))


def check_no_password_is_shown(test):
    files = test.machines["aurora1"].run("cd /run/aurora-scheduler; cat shiro.ini agent-login zookeeper-login").stdout
    passwords = re.findall("[0-9a-f]{48}", files)
    test.assertEqual(len(passwords), 4)
    for machine in test.machines.values():
        shown = test.type(machine, "(journalctl; ps axeww; cat /etc/aurora-zookeeper/zoo.cfg; "
                          "curl -n 127.0.0.1:8081/vars; "
                          f"curl -K /run/aurora-mesos-master/curlrc https://{machine.address}:5050/flags) | cat -v")[1]
        test.assertEqual([line for line in shown.splitlines() if any(p in line for p in passwords)], [])


def check_monitoring(test):
    """Runs Prometheus with the jobs of docs/monitoring.md, once its two files exist."""
    machine = test.machines["aurora1"]
    blocks = re.findall(r"(?s)```yaml\n(.*?)```", Path(ROOT, "docs/monitoring.md").read_text())
    config = "global: {scrape_interval: 2s}\n" + "".join(block for block in blocks if "job_name" in block)
    test.type(machine, """aurora job create --wait-until=RUNNING www-data/test/watched - """
                       """<<<'{"command": "sleep 999", "ports": ["metrics"]}'""")
    test.addCleanup(test.type, machine, "aurora job killall www-data/test/watched; systemctl stop watcher")
    machine.run(f"echo {shlex.quote(config)} >/srv/prometheus.yml; systemd-run --unit=watcher --uid=prometheus "
                "prometheus --config.file=/srv/prometheus.yml --storage.tsdb.path=/tmp/watcher")

    def has_all_targets():
        targets = test.type(machine, "curl 127.0.0.1:9090/api/v1/targets")[1]
        return targets.count('"health":"up"') == len(SERVERS) and "www-data/test/watched" in targets
    wait_until(has_all_targets, 2 * test.patience_s, pause=0.5)

    job = json.loads(test.type(machine, "aurora job status www-data/test/watched --json")[1])[0]
    task = job["active"][0]["assignedTask"]["taskId"]
    monitor = f"{CA} -u monitor:$(cat /etc/prometheus/aurora-password) https://{test.leader().name}:8443"
    for request in (f"'/api/v1/output?task={task}&file=stdout'", "/state", "/massfailure -X POST",
                    "/api/v1/snapshot -d {}"):
        test.assertEqual(status(test, machine, monitor + request), "403", request)


@contextlib.contextmanager
def replacing_credentials(test):
    """Each of the present credentials works before the block, and none after it."""
    machine = test.machines["aurora2"]
    machine.run("cp -r /run/aurora-scheduler /srv/old; cp /srv/reader/.netrc /srv/old")

    def accepted():
        return [status(test, machine, "--netrc-file /srv/old/.netrc 127.0.0.1:8081/vars") == "200",
                status(test, machine, "-k -E /srv/old/own.pem --key /srv/old/host.key https://aurora1:8083") != "000",
                bool(writable_znodes(machine, "/srv/old/zookeeper-login")), joins_the_ensemble(machine, "/srv/old")]
    test.assertEqual(accepted(), [True] * 4)
    yield
    test.assertEqual(accepted(), [False] * 4)
    check_zookeeper(test)
