"""Locks a running cluster as docs/security.md says. Its own jobs try each protection before and after that.

It needs a real Mesos (`make test-mesos`). The tests run in the order of their names on one cluster, which has no route
to any other machine.
"""
import itertools
import json
import re
import shlex
import unittest
from pathlib import Path

import test_docs
import test_first_cluster
from cluster import wait_until
from test_first_cluster import AGENT, DEADLINE_S, without_limits
from tree import ROOT

TIER = "mesos"

SERVER = "10.0.0.1"
ATTEMPTS = Path(ROOT, "test/data/access-attempts.sh").read_text()
DOWNGRADE = "LIBPROCESS_SSL_SUPPORT_DOWNGRADE=true"
SETTINGS = "/etc/default/aurora-mesos /etc/default/aurora-scheduler"
MAKE_BUNDLES = "/usr/share/aurora-mesos/make-bundles"
LOG_IN = f"{MAKE_BUNDLES} /etc/aurora-bundles aurora1 >/srv/reader/.netrc"
COPY_BUNDLE = "ssh aurora1 sudo cat /etc/aurora-bundles/agent | install -Dm600 /dev/stdin /etc/aurora-bundles/agent"
SMALL = {"cpus": 0.05, "ram": 64, "disk": 32, "stop": "1s"}
MAPPED = {"ports": {"http": {"container": 8000}}}
VICTIMS = {
    "plain": {"command": "echo $A | tee file data/file; sleep 9999", "data": {"size": 10}},
    "boxed": {"command": "sleep 9999", "docker": {"image": "shell"}, "secrets": {"B": "db"}},
}

# Each kind of launch, and what it can do on an open cluster.
NETWORK = {"agent-read", "agent-api", "agent-message", "executor-message", "master-read", "master-api",
           "scheduler-read", "scheduler-change", "log-message", "zookeeper"}
ON_HOST = NETWORK | {"processes", "files", "executor-memory", "setuid"}
IN_DOCKER = NETWORK | {"raw-sockets", "devices"}
LAUNCHES = {
    "command": ({}, ON_HOST),
    "group": ({"sidecars": {"idle": {"command": "exec sleep 9999", "cpus": 0.05}}}, ON_HOST),
    "image": ({"image": "shell"}, ON_HOST - {"files"}),
    "image-group": ({"image": "shell"} | MAPPED, ON_HOST - {"files"}),
    "docker": ({"docker": {"image": "shell"}}, IN_DOCKER),
    "docker-bridge": ({"docker": {"image": "shell"}} | MAPPED, IN_DOCKER),
}
ON_THE_LOCK = {"keys", "agent-tls", "agent-socket", "master-tls"}
# For each parameter that the ready settings allow, the values that give the most.
PARAMETERS = {
    "add-host": ["agent:host-gateway"],
    "cap-add": ["AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "NET_BIND_SERVICE", "SETGID",
                "SETPCAP", "SETUID", "SYS_CHROOT"],
    "cap-drop": ["CHOWN"],
    "hostname": ["aurora1"],
    "init": ["true"],
    "pids-limit": ["30000"],
    "read-only": ["true"],
    "security-opt": ["no-new-privileges"],
    "shm-size": ["8g"],
    "stop-signal": ["SIGCONT"],
    "tmpfs": ["/run:rw,exec,mode=1777"],
    "ulimit": ["nofile=4096", "fsize=-1"],
    "user": ["0:1"],  # the victims' group
    "workdir": ["/var/lib/aurora-mesos"],
}


class AttemptsTest(unittest.TestCase):
    def test_each_must_succeed_somewhere(self):
        """Except for the token, which Mesos always removes from a task's environment."""
        names = set(re.findall(r"(?m)(?:^|\| )attempt (\S+)", ATTEMPTS))
        self.assertEqual(names, ON_HOST | IN_DOCKER | ON_THE_LOCK | {"token"})

    def test_each_harmless_parameter_is_tried(self):
        table = Path(ROOT, "core/launch/docker_parameters.c").read_text()
        self.assertEqual(re.findall(r'(?m)^    { "([a-z-]+)", is_', table), list(PARAMETERS))


class Attempts(test_first_cluster.OnRealMesos):
    """It has no tests."""

    def submit(self, key, **fields):
        job = SMALL | {"where": {"host": AGENT}, "update": {"watch": "0s"}} | fields
        return self.aurora(f"job run {key} - <<<{shlex.quote(json.dumps(job))}")

    def attempt(self, name, fields=None):
        port = re.search(r":(\d+) ", self.node.run("ss -Hltnp | grep mesos-docker").stdout)[1]
        self.submit(f"www-data/prod/{name}", command=ATTEMPTS, service=False, **(fields or LAUNCHES[name][0]),
                    env={"SERVER": SERVER, "AGENT": AGENT, "EXECUTOR": port})
        output = self.aurora(f"task logs --tail 100 www-data/prod/{name}/0")
        self.assertIn("all attempted", output)
        return set(re.findall(r"(?m)^succeeded: (\S+)$", output))


class ReadySettingsTest(Attempts):
    """What the ready settings allow opens nothing on the first cluster."""
    not_run = (*test_docs.NOT_RUN, "aurora_admin check")

    def test_1_storage(self):
        self.first.run("systemctl start zookeeper")
        self.add_image()
        self.submit("daemon/prod/boxed", command="echo $A >/up/file; sleep 9999", env={"A": "file-of-the-victim"},
                    docker={"image": "shell"}, storage={"up": "/up"})
        for name in ("command", "group", "image", "docker"):
            with self.subTest(name):
                path = "/up" if name in ("image", "docker") else "up"
                fields = LAUNCHES[name][0] | {"storage": {"up": path, "fixed": f"{path}2:ro"}}
                script = f"touch {path}/{name} && ! touch {path}2/x && cat {path}/file"
                output = self.submit(f"daemon/prod/{name}", command=script, service=False, **fields)
                self.assertIn("of-the-victim", output)
                self.assertEqual(self.attempt(f"{name}-storage", fields), set())

    def test_2_each_parameter(self):
        for name, values in PARAMETERS.items():
            with self.subTest(name):
                docker = {"image": "shell", "parameters": [f"{name}={value}" for value in values]}
                self.assertEqual(self.attempt(name, {"docker": docker}), set())

        # As with an image's USER, a setuid program leads only to the container's root, which has tried everything.
        victim = {"image": "shell", "parameters": ["user=1:1"]}
        self.assertEqual(self.attempt("victims-user", {"docker": victim}), {"setuid"})

    def test_3_more_needs_the_operator(self):
        """This also shows that the attempts would notice such access."""
        raw = {"docker": {"image": "shell", "parameters": ["cap-add=NET_RAW"]}}
        path = {"docker": {"image": "shell"}, "volumes": ["/var/lib/aurora-storage:/var/lib/aurora-storage:ro"]}
        for fields, flag in ((raw, "-allowed_docker_parameters"), (path, "-allowed_host_paths")):
            plan = f"aurora job plan www-data/prod/more - <<<{shlex.quote(json.dumps(fields))}"
            self.assertIn(flag, self.type(self.first, plan)[1])

        self.first.run("echo ALLOWED_DOCKER_PARAMETERS=cap-add=NET_RAW "
                       "ALLOWED_HOST_PATHS=www-data:/var/lib/aurora-storage >>/etc/default/aurora-scheduler && "
                       "systemctl restart aurora-scheduler")
        self.wait_for_output(self.first, "curl -n 127.0.0.1:8081/offers", AGENT)
        self.assertEqual(self.attempt("more", path | raw), {"raw-sockets", "files"})


class LockedClusterTest(Attempts):
    not_run = (*test_docs.NOT_RUN, ".*/etc/aurora-bundles", "aurora_admin check")

    def access(self):
        report = json.loads(self.type(self.first, "aurora_admin check --json")[1])
        return {server["access"] for server in (*report["agents"], *report["schedulers"], report["master"])}

    def executor_has_variable(self):
        search = "for p in $(pgrep -u daemon -x mesos-executor); do grep -c victim /proc/$p/environ; done"
        return bool(int(self.node.run(search, check=False).stdout))

    @property
    def agents(self):
        return self.machines["aurora2"], self.node

    def registrations(self, agent):
        return agent.run("journalctl -o cat -u aurora-mesos-agent | grep -c 'egistered with master'", False).stdout

    def restart_agent(self, agent, change):
        before = self.registrations(agent)
        agent.run(f"{change} && systemctl restart aurora-mesos-agent")
        wait_until(lambda: self.registrations(agent) != before, DEADLINE_S, 2, f"{agent.name} registers")

    def restart_all(self, change):
        """Without ZooKeeper, an agent would notice the new master only after a timeout."""
        self.first.run(f"{change} && systemctl restart aurora-scheduler && systemctl restart aurora-mesos-master")
        for agent in self.agents:
            self.restart_agent(agent, change)
            self.wait_for_output(self.first, "curl -n 127.0.0.1:8081/offers", agent.address)

    def change_drained_agents(self, change):
        # These cannot move.
        for name in VICTIMS:
            self.aurora(f"job stop daemon/prod/{name}")
        for agent in self.agents:
            self.aurora(f"agent drain --yes {agent.address}")
            self.restart_agent(agent, change)
            self.aurora(f"agent activate {agent.address}")
        for name in VICTIMS:
            self.aurora(f"job start daemon/prod/{name}")
        wait_until(lambda: VICTIMS.keys() <= self.running().keys(), DEADLINE_S, pause=2)

    def lock(self):
        self.first.run(LOG_IN)
        self.restart_all(f"test ! -e /etc/aurora-bundles || echo {DOWNGRADE} | tee -a {SETTINGS}")
        self.assertIn("open", self.access())

        self.change_drained_agents(COPY_BUNDLE)

        before = self.running()
        self.restart_all(f"sed -i /{DOWNGRADE}/d {SETTINGS}")
        self.assertEqual(self.access(), {"closed"})
        self.assertEqual(self.running(), before)
        self.assert_pair_stayed_up()

    def assert_pair_stayed_up(self):
        """Only the drains have stopped tasks, and never both instances."""
        pair = json.loads(self.aurora("job status www-data/prod/pair --json"))[0]
        self.assertEqual([task["status"] for task in pair["active"]], ["RUNNING"] * 2)
        self.assertEqual({task["status"] for task in pair["inactive"]}, {"KILLED"})

        # A start and a stop can have the same timestamp. The scheduler's output has them in their order.
        lines = self.first.run("journalctl -o cat -u aurora-scheduler | grep -F task=www-data-prod-pair-").stdout
        changes = re.findall(r"task-transition \S+ from=(\S+) to=(\S+)", lines)
        steps = [1 if new == "RUNNING" else -1 for old, new in changes if "RUNNING" in (old, new)]
        stopped = sum(event["status"] == "RUNNING" for task in pair["inactive"] for event in task["taskEvents"])
        self.assertEqual((steps.count(1), steps.count(-1)), (stopped + 2, stopped), lines)
        self.assertEqual(min(itertools.accumulate(steps)), 1, lines)

    def test_1_an_open_cluster_allows_each_attempt(self):
        self.first.run("systemctl start zookeeper")
        self.add_image()
        self.aurora("secret set daemon/db <<<secret-of-the-victim")
        for name, fields in VICTIMS.items():
            self.submit(f"daemon/prod/{name}", env={"A": "variable-of-the-victim"}, **fields)
        self.assertEqual(self.access(), {"open"})
        self.assertTrue(self.executor_has_variable())
        for name, (_, expected) in LAUNCHES.items():
            with self.subTest(name):
                self.assertEqual(self.attempt(name), expected)

    def test_2_it_is_locked_while_a_service_stays_up(self):
        second = self.agents[0]
        second.run("mkdir -p /sys/fs/cgroup/mesos")  # an agent without subsystems expects it
        self.restart_agent(second, f"echo 'MASTER={SERVER}:5050 IP={second.address} "
                                   f"{without_limits()}' >>/etc/default/aurora-mesos")
        self.run_job("pair", command="sleep 9999", instances=2, **SMALL)
        self.lock()

    def test_3_the_locked_cluster_denies_each_attempt(self):
        self.wait_for_output(self.first, "aurora task logs daemon/prod/plain/0", "variable-of-the-victim")
        self.assertFalse(self.executor_has_variable())
        for name in LAUNCHES:
            with self.subTest(name):
                self.assertEqual(self.attempt(name), set())

    def test_4_the_credentials_are_replaced(self):
        self.first.run("cp -r /run/aurora-scheduler /srv/old")
        for name in test_docs.ROUNDS:
            before = self.running()
            self.first.run(f"{MAKE_BUNDLES} --rotate {name} /etc/aurora-bundles && {LOG_IN}")
            self.restart_all("true" if name == "switch" else f"(test $(hostname) = aurora1 || {COPY_BUNDLE})")
            self.assertEqual(self.access(), {"closed"})
            self.assertEqual(self.running(), before)
            if name == "switch":
                self.change_drained_agents(COPY_BUNDLE)
        self.assert_pair_stayed_up()
        old = f"curl -k --cert /srv/old/own.pem --key /srv/old/host.key https://{AGENT}:5051/state"
        self.assertIn("unknown ca", self.type(self.first, old)[1])

    def test_5_the_attempts_on_the_lock_itself_can_succeed(self):
        """An open cluster has no keys, no socket and no TLS, so these protections are turned off by themselves."""
        self.restart_all("cd /usr/share/aurora-mesos; sed -i~ s/CLIENT_CERT=true/CLIENT_CERT=false/ bundle.sh; "
                         "sed -i~ /_readwrite/d locked-agent.flags")
        self.node.run("chmod 644 /etc/aurora-bundles/agent")
        self.assertEqual(self.attempt("command"), ON_THE_LOCK)
        self.assertEqual(self.access(), {"open", "closed"})

    def test_6_it_is_unlocked_while_a_service_stays_up(self):
        """As docs/upgrading.md says."""
        remove_bundles = "rm -r /etc/aurora-bundles /var/lib/aurora*/locked"
        check = "aurora_admin check --rollback-to=java"
        self.node.run("chmod 600 /etc/aurora-bundles/agent")
        self.first.run(f"echo {DOWNGRADE} | tee -a {SETTINGS}")
        self.restart_all("cd /usr/share/aurora-mesos; mv bundle.sh{~,}; mv locked-agent.flags{~,}")
        self.assertIn("unlock it first", self.type(self.first, check)[1])

        self.change_drained_agents(f"{remove_bundles} /var/lib/aurora-mesos/agent/meta/slaves/latest")
        self.first.run(f"{remove_bundles}; sed -i /{DOWNGRADE}/d {SETTINGS}; systemctl restart aurora-mesos-master")
        self.restart_all("true")
        self.assertEqual(self.access(), {"open"})
        self.assertNotIn("unlock it first", self.type(self.first, check)[1])
        self.assert_pair_stayed_up()


if __name__ == "__main__":
    unittest.main()
