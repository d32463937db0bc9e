"""Types docs/reference/cluster-by-hand.md with a real Mesos and the units of aurora-mesos (`make test-mesos`).

The agent's machine, node1, has cgroups v2 and Docker. The tests run in the order of their names on one locked cluster.
"""
import json
import os
import re
import shlex
import subprocess
import unittest
from pathlib import Path

import strict_cluster
import test_docs
from cluster import wait_until
from engines import PROGRAM, root_file_system
from guest_machine import add_guest
from real_mesos import has_container_exec

TIER = "mesos"

FIRST = test_docs.FIRST
AGENT, RESOLVER = "10.0.0.4", "10.77.0.1"
DEADLINE_S = 360
# The resolver of the machines' network, which knows one name.
SITE_RESOLVER = ("systemd-run -q --unit=site-resolver dnsmasq -k --conf-file=/dev/null --no-resolv --bind-interfaces "
                 "--listen-address=10.0.0.1 --host-record=wiki.example.org,10.0.0.3 --local=/#/")
# A server that answers with its job's key, in each kind of network.
SERVE = "cd $(mktemp -d); echo $AURORA_JOB_KEY >index.html; busybox httpd -f -p "
MAPPED = {"command": SERVE + "8000", "ports": {"http": {"container": 8000}}}
SERVERS = {
    "plain": {"command": SERVE + "$PORT_http", "ports": ["http"]},
    "cni": MAPPED | {"image": "shell"},
    "bridged": MAPPED | {"docker": {"image": "shell"}},
    "hosted": {"command": SERVE + "$PORT_http", "ports": ["http"], "docker": {"image": "shell"}},
}


def without_limits():
    """The setting of an agent that is no guest, whose cgroups have no controllers."""
    subsystems = "container_exec" if has_container_exec() else ""
    return ("AGENT_FLAGS=(--isolation=filesystem/linux,volume/secret --containerizers=mesos --image_providers= "
            f"--agent_subsystems={subsystems})")


def blocks_of_the_page():
    """Those for two machines, which end with the check, and the rest."""
    blocks = [(where, block) for where, block in test_docs.steps(FIRST) if where]
    n = 1 + next(i for i, (_, block) in enumerate(blocks) if block[-1].matches("aurora_admin check"))
    return blocks[:n], blocks[n:]


class PageTest(unittest.TestCase):
    def test_two_machines_take_at_most_twelve_commands(self):
        self.assertLessEqual(sum(len(block) * where.count("`") // 2 for where, block in blocks_of_the_page()[0]), 12)


@unittest.skipUnless(os.environ.get("TEST_MESOS_BIN"), "needs a real Mesos: make test-mesos")
class OnRealMesos(test_docs.Reader):
    """The two machines of the page. It has no tests."""
    patience_s = DEADLINE_S

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.first = cls.machines["aurora1"]
        cls.node = cls.machines["node1"] = cls.add_agent()
        cls.node.run(f"{cls.install}\n{test_docs.READER}")
        programs = shlex.quote(str(Path(os.environ["TEST_MESOS_BIN"]).resolve()))
        for m in cls.machines.values():
            m.run(f"ln -sf {programs}/mesos-master {programs}/mesos-agent /usr/local/sbin")
            m.run(r"printf 'nameserver 10.0.0.1\nsearch example.net example.org\n' >/etc/resolv.conf")
            # On a busy machine, the guest's agent needs longer for a restart than a master waits by default.
            m.run("echo MASTER_FLAGS=--max_agent_ping_timeouts=40 >>/etc/default/aurora-mesos")
        cls.first.run(SITE_RESOLVER)
        cls.follow(FIRST, blocks_of_the_page()[0])

    @classmethod
    def add_agent(cls):
        return add_guest(cls.cluster, "node1", AGENT)

    @classmethod
    def prepare(cls, machine, command, data):
        """On a busy machine, the guest cannot start all probes within their default time."""
        return super().prepare(machine, command, data).replace("check --probe", "check --probe --timeout 10m")

    def aurora(self, words):
        return self.first.run(f"HOME=/srv/reader aurora {words}", timeout=DEADLINE_S).stdout

    def run_job(self, name, **fields):
        job = shlex.quote(json.dumps({"update": {"watch": "0s"}} | fields))
        return self.aurora(f"job run www-data/prod/{name} - <<<{job}")

    def running(self):
        """The running tasks, by the name of their job."""
        jobs = [json.loads(self.aurora(f"job status {key} --json"))[0] for key in self.aurora("job list").split()]
        tasks = [t["assignedTask"] for job in jobs for t in job["active"] if t["status"] == "RUNNING"]
        return {task["task"]["job"]["name"]: task for task in tasks}

    def wait_for_output(self, machine, command, expected):
        def has_it():
            output = self.type(machine, command)[1]
            return expected in output or print(output)
        wait_until(has_it, DEADLINE_S, pause=1, what=f"{command} prints {expected}")

    def assert_servers_answer(self, tasks):
        for name in SERVERS.keys() & tasks.keys():
            self.wait_for_output(self.first, f"curl -sm 9 {AGENT}:{tasks[name]['assignedPorts']['http']}", name)

    def assert_same_tasks(self, before):
        """Output passes through the agent, so it shows that the agent has recovered."""
        self.wait_for_output(self.first, "aurora task logs --tail 1 www-data/prod/hello", " UTC ")
        self.run_job("later", command="true", service=False)
        self.assertEqual(self.running(), before)
        self.assert_servers_answer(before)

    def assert_only_the_ensemble_is_closed(self):
        script = (f"busybox httpd -p 2181; for host in aurora1 aurora3 {AGENT}; do "
                  "busybox nc -w 3 $host 2181 -e true && echo reached $host; done")
        output = self.run_job("own-2181", command=script, ports={"zk": {"host": 2181}}, service=False)
        self.assertEqual(re.findall(r"\| reached (\S+)", output), [AGENT])

    def assert_memory_is_limited(self):
        cgroup = self.node.run("cat /proc/$(pgrep -ou www-data -f 'while true')/cgroup").stdout.strip()
        self.assertRegex(cgroup, "^0::/mesos/")
        self.assertRegex(self.node.run(f"cat /sys/fs/cgroup{cgroup[3:]}/../memory.max").stdout, r"^\d+$")

    def add_image(self):
        """Mesos reads images from a directory here, since there is no registry."""
        image = Path(self.node.dir, "image.tar")
        image.write_bytes(root_file_system(subprocess.check_output([PROGRAM, "--list"], text=True).split(), {}))
        self.node.run(f"docker import --change='ENV PATH=/bin' {image} shell && mkdir /srv/images && "
                      "docker save --output /srv/images/shell:latest.tar shell && "
                      "echo AGENT_FLAGS=--docker_registry=/srv/images >>/etc/default/aurora-mesos && "
                      "systemctl restart aurora-mesos-agent")


class FirstClusterTest(OnRealMesos):
    def test_1_the_job_runs_on_cgroups_v2(self):
        self.assertEqual(self.running()["hello"]["slaveHost"], AGENT)
        self.assert_memory_is_limited()

    def test_2_ports_are_reached_despite_dockers_policy(self):
        self.add_image()
        self.assertIn("-P FORWARD DROP", self.node.run("iptables -S FORWARD").stdout)
        for name, job in SERVERS.items():
            self.run_job(name, **job)
        tasks = self.running()
        self.assertLessEqual(SERVERS.keys(), tasks.keys())
        self.assert_servers_answer(tasks)

    def test_3_tasks_resolve_jobs_and_other_names(self):
        port = self.running()["cni"]["assignedPorts"]["http"]
        script = f"busybox wget -qO- http://cni:{port}/ && busybox wget -qO- http://wiki:9000/etc/hostname"
        for name, job in SERVERS.items():
            with self.subTest(name):
                output = self.run_job(f"from-{name}", **job | {"command": script, "service": False})
                self.assertRegex(output, r"(?s)\| www-data/prod/cni\n.*\| aurora3\n")

    def test_4_data_and_secrets(self):
        self.aurora("secret set www-data/db <<<swordfish")
        job = {"command": "echo ${#PASSWORD} >>data/runs; xargs <data/runs", "secrets": {"PASSWORD": "db"},
               "data": {"size": "10 MB"}, "service": False}
        self.assertIn("| 9\n", self.run_job("keeper", **job))
        self.assertIn("| 9 9\n", self.run_job("keeper", **job))
        in_docker = job | {"command": "echo ${#PASSWORD}", "docker": {"image": "shell"}}
        self.assertIn("| 9\n", self.run_job("boxed", **in_docker))

    def test_4_export_and_import(self):
        command = "cd $MESOS_SANDBOX/data; echo start >>log; echo $(cat log).; exec sleep 9999"
        for name, fields in (("copied", {}), ("copied-boxed", {"docker": {"image": "shell"}})):
            key = f"www-data/prod/{name}"
            self.run_job(name, command=command, data={"size": 10}, cpus=0.05, stop="1s", **fields)
            self.wait_for_output(self.first, f"aurora task logs {key}/0", "start.")
            self.aurora(f"volume export --live {key}/0 /srv/copy.tar")
            self.aurora(f"volume import --stop --yes {key}/0 /srv/copy.tar")
            self.wait_for_output(self.first, f"aurora task logs {key}/0", "start start.")
            self.aurora(f"job killall {key}")

    def test_4_exec(self):
        if not has_container_exec():
            self.skipTest("this Mesos runs no command in a Docker container")
        self.wait_for_output(self.first, "aurora task exec www-data/prod/bridged/0 cat /etc/passwd", "app:x:1234")
        self.assertEqual(self.node.run("cat /stdout /stderr").stdout, "")

    def test_5_a_restart_keeps_tasks_and_restores_the_rules(self):
        before, rules = self.running(), "iptables-save | grep -e mesos-cni0 -e 'ctstate DNAT' | sort"
        expected = self.node.run(rules).stdout
        self.node.run("echo search other.example >>/etc/resolv.conf")
        self.node.run("iptables -D FORWARD -i mesos-cni0 -j ACCEPT")
        for command in ("systemctl stop aurora-mesos-agent && systemctl daemon-reload && "
                        "systemctl start aurora-mesos-agent", "systemctl try-restart 'aurora-mesos-*'"):
            self.node.run(command)
            self.assert_same_tasks(before)
            self.assertEqual(self.node.run(rules).stdout, expected)
        self.assert_memory_is_limited()
        self.assertIn("Re-registered with master", self.node.run("journalctl -u aurora-mesos-agent").stdout)

    def test_6_the_steps_to_three_keep_tasks(self):
        before = self.running()
        self.follow(FIRST, blocks_of_the_page()[1])
        self.assert_same_tasks(before)

        strict_cluster.check_https(self)
        strict_cluster.check_zookeeper(self)
        strict_cluster.check_no_password_is_shown(self)
        self.assert_only_the_ensemble_is_closed()

        # The first machine is no longer special.
        self.first.run("systemctl stop aurora-scheduler aurora-mesos-master")
        self.addCleanup(self.first.run, "systemctl start aurora-scheduler aurora-mesos-master")
        self.first = self.machines["aurora2"]
        self.wait_for_output(self.node, f"dig +short @{RESOLVER} hello.prod.www-data.aurora", AGENT)
        self.wait_for_output(self.first, "aurora job list", "hello")
        self.assert_same_tasks(before)

    def test_7_a_reboot_while_dns_is_down_keeps_the_volume(self):
        for name in SERVERS:
            self.aurora(f"job killall www-data/prod/{name}")
        self.run_job("db", command="echo start >>data/log; xargs <data/log; sleep 9999", data={"size": "10 MB"})
        self.wait_for_output(self.first, "aurora task logs www-data/prod/db/0", "start")

        # The page gives addresses, which need no DNS. Settings from before 0.9 have names.
        self.node.run("echo MASTER=zk://aurora1:12181,aurora2:12181,aurora3:12181/mesos >>/etc/default/aurora-mesos")
        self.node.run("sed -i /aurora/d /etc/hosts")
        self.first.run("systemctl stop site-resolver")
        self.node.reboot()
        self.wait_for_output(self.node, "test $(systemctl show -P NRestarts aurora-mesos-dns) -gt 6 && echo yes", "yes")
        self.first.run(SITE_RESOLVER)
        self.wait_for_output(self.first, "aurora task logs www-data/prod/db/0", "start start")
        self.wait_for_output(self.node, f"dig +short @{RESOLVER} db.prod.www-data.aurora", AGENT)


if __name__ == "__main__":
    unittest.main()
