"""What keeps an agent working for months (mesos/agent/scripts): wrappers, rules in the firewall, Docker's images.

Mesos is a stub here. test_agent_year runs the same settings with a real one.
"""
import shlex
import tempfile
import unittest

from cluster import wait_until
from machines import Machines, installed
from tiers import in_ci

TIER = "full"

SETTINGS = "/etc/default/aurora-mesos"
WORK_DIR = "/var/lib/aurora-mesos"
NOTICE = "/run/aurora-mesos/needs-restart"
STUBS = {
    "mesos-agent": '[ "$1" != --help ] || exec echo --jwt_secret_key= http_executor_domain_sockets\n'
                   'echo "$@" >/run/flags.new; mv /run/flags.new /run/flags; exec sleep 999',
    "mesos-executor": "",
    "mesos-default-executor": "",
    "mesos-io-switchboard": "echo out; echo err >&2",
    "docker": 'case "$*" in *LoggingDriver*) cat /run/driver;; *RootDir*) echo /mnt;; *) echo "docker $*";; esac',
}
LIMIT = "--log-opt=max-size=1m --log-opt=max-file=2"


class UpkeepTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.install = installed(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-test-")))

    def setUp(self):
        self.m = self.enterContext(Machines()).add("node1", "10.0.0.4")
        self.m.run(f"{self.install}; systemctl mask docker; echo json-file >/run/driver; rm -f /etc/docker/daemon.json")
        for name, script in STUBS.items():
            program = shlex.quote(f"#!/bin/sh\n{script}")
            self.m.run(f"install /dev/stdin /usr/local/sbin/{name} <<<{program}")

    def output(self, command):
        return self.m.run(command, check=False).stdout

    def start_agent(self, settings=""):
        """Returns its flags."""
        self.m.run(f"echo MASTER=10.0.0.4:5050 IP=10.0.0.4 {settings} >>{SETTINGS}; rm -f /run/flags\n"
                   "systemctl reset-failed; systemctl restart aurora-mesos-agent")
        words = wait_until(lambda: self.output("cat /run/flags 2>/dev/null"), 60, what="the agent starts").split()
        return dict(word.partition("=")[::2] for word in words)

    def lock(self):
        self.m.run("/usr/share/aurora-mesos/make-bundles /etc/aurora-bundles")

    def test_open_and_locked_agents_store_no_second_copy_of_output(self):
        for change in (lambda: None, self.lock):
            change()
            flags = self.start_agent()
            self.assertIn(f"{LIMIT} image", self.output(f"{flags['--docker']} -H socket run image"))
            self.assertEqual(self.output(f"{flags['--docker']} -H socket stop run"), "docker -H socket stop run\n")

            switchboard = f"{flags['--launcher_dir']}/mesos-io-switchboard"
            self.assertEqual(self.output(f"{switchboard} --wait_for_connection=true"), "")
            self.assertEqual(self.output(f"{switchboard} --wait_for_connection=false"), "out\nerr\n")
            self.m.run(f"{flags['--launcher_dir']}/mesos-executor")

    def test_other_choices_for_dockers_log_win(self):
        run = f"{self.start_agent()['--docker']} -H socket run"
        self.assertEqual(self.output(f"{run} --log-driver=none"), "docker -H socket run --log-driver=none\n")
        for choice in ("echo journald >/run/driver",
                       """mkdir -p /etc/docker; echo '{"log-opts": {"max-size": "9m"}}' >/etc/docker/daemon.json"""):
            self.assertIn(LIMIT, self.output(run))
            self.assertEqual(self.output(f"{choice}; {run}"), "docker -H socket run\n")
            self.m.run("echo json-file >/run/driver; rm -f /etc/docker/daemon.json")
        self.start_agent("TRIM_OUTPUT=no")
        self.assertEqual(self.output(run), "docker -H socket run\n")

    def test_an_open_agent_starts_on_a_file_system_with_noexec(self):
        self.m.run(f"mkdir -p {WORK_DIR}; mount -t tmpfs -o noexec tmpfs {WORK_DIR}")
        flags = self.start_agent()
        self.assertEqual((flags["--launcher_dir"], flags.get("--docker")), ("/usr/local/sbin", None))

    def test_rules_return_after_each_reload(self):
        rules = "for p in iptables ip6tables; do $p-save | grep ^-A | sort; done"
        self.start_agent()
        self.lock()
        self.start_agent()
        expected = self.output(rules)
        self.assertIn("--dport 2181 -j DROP", expected)

        # Tasks run on while the agent is stopped.
        for reload in ("nft flush ruleset", "systemctl stop aurora-mesos-agent; nft flush ruleset",
                       "iptables -t mangle -F AURORA-ZOOKEEPER", "iptables -t mangle -F AURORA-ZOOKEEPER"):
            self.m.run(reload)
            wait_until(lambda: self.output(rules) == expected, 60, what=f"the rules return after {reload}")
        self.assertIn("rules were missing", self.output("journalctl --sync; journalctl -u aurora-mesos-upkeep"))
        self.m.run(f"test ! -e {NOTICE}")

    def test_what_needs_a_restart_is_reported_until_it_had_one(self):
        docker = "iptables -t nat -N DOCKER; iptables -t nat -A OUTPUT -j DOCKER"
        lease = "/run/aurora-mesos/leases/aurora/10.77.0.2"
        self.m.run(f"ip link add docker0 type bridge; {docker}\n"
                   f"printf 'c-1\\r\\neth0' | install -D /dev/stdin {lease}\n"
                   f"mkdir -p {WORK_DIR}/agent/meta/slaves/latest/frameworks/f/executors/www-prod-web-0/runs/c-1\n"
                   "iptables -t nat -A OUTPUT -m comment --comment 'container_id: c-1'")
        self.start_agent()
        wait_until(lambda: "docker-had-rules" in self.output("ls /run/aurora-mesos"), 60)

        self.m.run("nft flush ruleset")
        notice = wait_until(lambda: self.output(f"cat {NOTICE} 2>/dev/null"), 60, what="the notice")
        self.assertRegex(notice, "systemctl restart docker.*: www-prod-web-0\n$")

        self.m.run(f"systemctl restart aurora-mesos-upkeep; rm {lease}")
        wait_until(lambda: self.output(f"cat {NOTICE}").endswith("its tasks.\n"), 60, what="only Docker is left")
        self.m.run(docker)
        wait_until(lambda: "No such file" in self.output(f"cat {NOTICE}"), 60, what="the notice ends")

    @in_ci
    def test_images_go_only_from_a_full_disk(self):
        def pruned(percent, settings=""):
            self.m.run(f"systemctl stop aurora-mesos-upkeep; head -c {percent}M /dev/zero >/mnt/images")
            self.start_agent(settings)
            wait_until(lambda: self.output("pgrep -fx 'sleep 600'"), 60, what="the first round has ended")
            self.m.run("journalctl --sync")
            return self.output("journalctl -o cat -t aurora-mesos-upkeep | grep ^docker").splitlines()

        self.m.run("mount -t tmpfs -o size=100M tmpfs /mnt; touch /run/docker.pid")
        self.assertEqual(pruned(79), [])
        self.assertEqual(pruned(80), ["docker image prune --force"])
        self.assertEqual(pruned(80, "PRUNE_DOCKER_IMAGES=all")[1:], ["docker image prune --force --all"])


if __name__ == "__main__":
    unittest.main()
