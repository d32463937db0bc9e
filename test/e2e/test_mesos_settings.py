"""The settings and units for Mesos (admin/packaging/mesos), and `start`, with programs that only print their flags.

test_first_cluster runs them with a real Mesos.
"""
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import wait_until
from machines import Machines, installed
from tiers import in_ci
from tree import MESOS_SHARE, ROOT, make

TIER = "full"

START = f"{MESOS_SHARE}/start"
JOINED = "MASTER=10.0.0.1:5050\nIP=10.0.0.4\n"
FORK = '#!/bin/sh\n[ "$1" != --help ] || exec echo container_exec\nprintf "%s\\n" "$@" "tls=$LIBPROCESS_SSL_ENABLED"\n'
APACHE = FORK.replace("container_exec", "agent_subsystems")
PROGRAMS = ("mesos-master", "mesos-agent", "mesos-executor")
V1 = "mount -t tmpfs tmpfs /sys/fs/cgroup; mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system"
V2 = f"{V1}; touch /sys/fs/cgroup/cgroup.controllers"
needs_root = unittest.skipUnless(os.geteuid() == 0, "only root can make namespaces")


class FlagsTest(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-")))
        self.programs = self.dir / "R&D mesos"
        self.programs.mkdir()
        self.install(FORK)

    def install(self, script):
        for name in PROGRAMS:
            (self.programs / name).write_text(script)
            (self.programs / name).chmod(0o755)

    def start(self, words, settings, host=None):
        """host: a command that first changes the machine, in a mount namespace."""
        (self.dir / "settings").write_text(f"MESOS_BIN='{self.programs}'\nWORK_DIR={self.dir}\n{settings}")
        argv = [START, *words.split(), self.dir / "settings"]
        if host:
            argv = ["unshare", "--mount", "sh", "-ec", f'{host}; exec "$@"', "sh", *argv]
        return subprocess.run(argv, capture_output=True, text=True, check=False)

    def flags(self, words, settings="", host=None):
        done = self.start(words, JOINED + settings, host)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertNotIn("${", done.stdout)
        return done.stdout.splitlines()

    @in_ci
    def test_an_agent_needs_only_the_master_and_its_address(self):
        self.install(APACHE)  # for the fork, the script would create links in this machine's root
        flags = self.flags("agent", "LIBPROCESS_SSL_ENABLED=true")
        for flag in ("--master=10.0.0.1:5050", "--ip=10.0.0.4", "--hostname=10.0.0.4", "tls=true",
                     f"--launcher_dir={self.programs}", "--attributes=host:10.0.0.4;aurora_dns:10.77.0.1"):
            self.assertIn(flag, flags)

    def test_settings_from_a_windows_editor(self):
        flags = self.flags("--print agent", 'NAME=node1\r\nATTRIBUTES="rack:r1;zone:a"\r\nSUBNET=10.9.0.0/16\r\n')
        self.assertIn("--attributes=host:node1;aurora_dns:10.9.0.1;rack:r1;zone:a", flags)

    def test_own_flags_replace_remove_and_add(self):
        ready = set(self.flags("--print agent"))
        own = "--containerizers=other --no-http_command_executor --image_providers= --port=1"
        for setting in (f"AGENT_FLAGS=({own})", f'AGENT_FLAGS="{own}"'):
            flags = set(self.flags("--print agent", setting))
            self.assertEqual(flags - ready, set(own.split()) - {"--image_providers="})
            self.assertEqual({flag.partition("=")[0] for flag in ready - flags},
                             {"--containerizers", "--http_command_executor", "--image_providers"})

    def test_lists_may_span_lines(self):
        for part in ("master", "agent", "dns"):
            ready = self.flags(f"--print {part}")
            for quotes in ('""', "()"):
                setting = f"{part.upper()}_FLAGS={quotes[0]}\n  --a=1 --b\n\n  # --c\n\t--d=*\n{quotes[1]}"
                flags = self.flags(f"--print {part}", setting)
                self.assertEqual([flag for flag in flags if flag not in ready], ["--a=1", "--b", "--d=*"])

        flags = self.flags("--print agent", 'ATTRIBUTES="\n a:1;\n b:2\n c:3\n"\nPORTS="80-80,\n 90-99"')
        self.assertIn("--attributes=host:10.0.0.4;aurora_dns:10.77.0.1;a:1;b:2;c:3", flags)
        self.assertIn("--resources=ports:[80-80,90-99]", flags)

    def test_the_trimmer_follows_the_agents_directory(self):
        own = "AGENT_FLAGS=--work_dir=/srv/mesos\n"
        self.assertIn("--external_log_file=/srv/mesos/aurora-output.status", self.flags("--print agent", own))
        trimming = self.flags("--print output", own)
        self.assertIn("--work_dir=/srv/mesos", trimming)
        self.assertEqual(self.flags("--print output", own + "TRIM_OUTPUT=no"), [*trimming, "--no-trim"])

    def test_masters_and_schedulers_follow_from_the_master(self):
        def named(words, settings):
            return [f for f in self.flags(words, settings) if f.startswith(("--zk", "--quorum", "--server"))]

        zk = "zk://user:pass@10.0.0.1:2181,10.0.0.2:2181/mesos"
        self.assertEqual(named("master", ""), [])
        self.assertEqual(named("master", f"MASTER={zk}"), [f"--zk={zk}", "--quorum=2"])
        self.assertEqual(named("--print dns", ""), ["--server=/aurora/10.0.0.1#8600"])
        self.assertEqual(named("--print dns", f"MASTER={zk}"), [f"--server=/aurora/10.0.0.{i}#8600" for i in (1, 2)])
        self.assertEqual(named("--print dns", "SCHEDULERS=10.0.0.9 DNS_PORT=53 DNS_DOMAIN=jobs"),
                         ["--server=/jobs/10.0.0.9#53"])

    def test_mistakes_name_the_setting(self):
        for mistake in ("MASTER=", "MASTER=aurora1", "MASTER=zk://aurora1:2181", "IP=", "IP=node1", "IP=127.0.1.1",
                        "IP=10.0.0.256", "SUBNET=10.77.0.0/25", "SUBNET=10.77.0.1/24", "WORK_DIR=", "MESOS_BIN=/none",
                        "TRIM_OUTPUT=off", "PRUNE_DOCKER_IMAGES=yes"):
            with self.subTest(mistake):
                done = self.start("agent", JOINED + mistake)
                self.assertEqual((done.returncode, done.stdout), (78, ""))
                self.assertIn(f"{mistake.partition('=')[0]} in {self.dir}/settings", done.stderr)
        self.assertIn("is not valid Bash", self.start("agent", 'NAME="a').stderr)

    @needs_root
    def test_the_manual_shows_the_ready_flags(self):
        self.install(APACHE)  # like clusterd 0.9.0, it has no container_exec
        ready = self.flags("--print agent", host=V2)
        shown = [line for page in ("first-cluster", "reference/cluster-setup")
                 for line in re.findall(r"(?m)^--\S+", Path(ROOT, f"docs/{page}.md").read_text())]
        self.assertTrue(shown)
        self.assertEqual([flag for flag in shown if flag not in ready], [])

    @needs_root
    def test_the_version_of_cgroups(self):
        for mesos, host, expected in ((FORK, V2, ["cpu,memory,container_exec", "false"]),
                                      (FORK, V1, ["container_exec", "true"]), (APACHE, V1, ["true"])):
            self.install(mesos)
            flags = [f for f in self.flags("--print agent", host=host) if f.startswith(("--agent_subs", "--systemd"))]
            self.assertEqual([flag.partition("=")[2] for flag in flags], expected)

    @needs_root
    def test_whether_docker_is_installed(self):
        hide = f"mount -t tmpfs tmpfs {Path(shutil.which('dockerd')).parent}"
        self.assertIn("--containerizers=docker,mesos", self.flags("--print agent"))
        self.assertIn("--containerizers=mesos", self.flags("--print agent", host=hide))

        hide_client = 'for p in $(which -a docker); do mount --bind /dev/null "$p"; done'
        done = self.start("--print agent", JOINED, hide_client)
        self.assertIn("--containerizers=mesos\n", done.stdout)
        self.assertIn("Install docker-cli", done.stderr)

    def test_the_units_are_sound(self):
        make("install", f"DESTDIR={self.dir}", "PREFIX=/opt")
        units = sorted(self.dir.glob("lib/systemd/system/aurora-mesos-*"))
        self.assertEqual(len(units), 7)
        for unit in units:
            unit.write_text(unit.read_text().replace("=/opt/", f"={self.dir}/opt/"))
        done = subprocess.run(["systemd-analyze", "verify", "--recursive-errors=no", *units], capture_output=True,
                              text=True, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""))


class UnitsTest(unittest.TestCase):
    def test_the_forks_copy_of_a_docker_session_is_discarded(self):
        m = self.enterContext(Machines()).add("node1", "10.0.0.4")
        m.run(installed(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))))
        m.run("rm -f /stdout /stderr; echo earlier >/stderr; chmod 644 /stderr; cd /usr/local/sbin\n"
              "printf '#!/bin/sh\\n[ $1 != --help ] || exec echo container_exec\\n' >mesos-agent\n"
              "echo 'echo secret >>/stdout' >>mesos-agent; chmod +x mesos-agent; cp mesos-agent mesos-executor\n"
              "echo MASTER=10.0.0.4:5050 IP=10.0.0.4 >>/etc/default/aurora-mesos")
        for _ in range(2):
            said = m.run("/usr/share/aurora-mesos/start agent 2>&1; cat /stdout /stderr; stat -c %a /stderr").stdout
            self.assertRegex(said, "^aurora-mesos: /stderr may have secrets.*\nearlier\n600\n$")

    def test_an_agent_that_boots_while_dns_is_down(self):
        m = self.enterContext(Machines()).add("node1", "10.0.0.4")
        m.run(installed(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))))
        # Like Mesos, this agent exits if it cannot resolve its master.
        m.run("systemctl mask docker; echo nameserver 127.0.0.1 >/etc/resolv.conf; cd /usr/local/sbin\n"
              "printf '#!/bin/sh\\n[ $1 != --help ] && getent hosts m1 && exec sleep 999\\n' >mesos-agent\n"
              "chmod +x mesos-agent; cp mesos-agent mesos-executor\n"
              "echo MASTER=m1:5050 IP=10.0.0.4 >>/etc/default/aurora-mesos; systemctl start aurora-mesos-agent")
        # More starts than systemd allows by default, without the wait for as many retries.
        m.run("for i in 1 2 3 4 5 6; do systemctl start aurora-mesos-network || exit; done")
        wait_until(lambda: "cannot resolve the scheduler m1" in m.run("journalctl").stdout, 60)

        m.run("echo 10.0.0.1 m1 >>/etc/hosts")
        wait_until(lambda: m.run("pgrep -x dnsmasq && pgrep -fx 'sleep 999'", check=False).returncode == 0, 60, 0.5)

    def test_the_life_of_an_agent(self):
        m = self.enterContext(Machines()).add("node1", "10.0.0.4")
        m.run(installed(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))))
        m.run("systemctl mask docker; cd /usr/local/sbin\n"
              "printf 'nameserver %s\\n' 10.77.0.1 127.0.0.53 >/etc/resolv.conf\n"
              "echo 'search a.example b.example. # c' >>/etc/resolv.conf\n"
              "printf '#!/bin/sh\\n[ $1 = --help ] || exec sleep 999\\n' >mesos-agent; chmod +x mesos-agent\n"
              "cp mesos-agent mesos-executor")
        self.assertNotEqual(m.run("systemctl enable --now aurora-mesos-agent", check=False).returncode, 0)
        wait_until(lambda: "MASTER in /etc/default/aurora-mesos" in m.run("journalctl").stdout, 60)

        # One stands for the stub of systemd-resolved, the other for a scheduler.
        for address, port, name in (("127.0.0.53", 53, "wiki.example"), ("10.0.0.4", 8600, "db.aurora")):
            m.run(f"systemd-run -q --unit=dns{port} dnsmasq -k -C /dev/null --no-resolv --bind-interfaces "
                  f"--listen-address={address} --port={port} --host-record={name},10.0.0.99")

        def started(resolver="10.77.0.1"):
            m.run("systemctl reset-failed; systemctl restart aurora-mesos-agent")
            ask = f"dig +short +time=1 @{resolver} wiki.example db.aurora"
            wait_until(lambda: m.run(ask, check=False).stdout == "10.0.0.99\n" * 2, 60, what="the resolver answers")
            return m.run("iptables -S; iptables -t nat -S; /usr/share/aurora-mesos/start --print agent").stdout

        m.run("echo MASTER=10.0.0.4:5050 IP=10.0.0.4 >>/etc/default/aurora-mesos")
        first = started()
        self.assertEqual(first.count("\n-A "), 4)
        self.assertIn(";aurora_dns_search:a.example,b.example\n", first)

        # The agent has registered, and DHCP changes the domains.
        m.run("cd /var/lib/aurora-mesos; mkdir -p agent/meta/slaves; ln -s id agent/meta/slaves/latest\n"
              "echo search other.example >>/etc/resolv.conf")
        self.assertEqual(started(), first)

        # What a reboot leaves.
        m.run("systemctl stop 'aurora-mesos-*'; iptables -F; iptables -t nat -F; ip link delete mesos-cni0")
        self.assertEqual(started(), first)

        m.run("systemctl stop 'aurora-mesos-*'; sed -i /10.77.0.1/d /etc/resolv.conf\n"
              "echo SUBNET=10.9.0.0/16 >>/etc/default/aurora-mesos")
        started("10.9.0.1")
        self.assertEqual(m.run("ip -4 -brief address show mesos-cni0").stdout.split()[2:], ["10.9.0.1/16"])

        # Names outlast the scheduler, and the unit restarts the program that keeps them.
        m.run("systemctl stop dns8600")
        self.assertEqual(m.run("dig +short @10.9.0.1 db.aurora db.aurora +tcp").stdout, "10.0.0.99\n" * 2)
        m.run("kill $(pgrep -x -P $(systemctl show -P MainPID aurora-mesos-dns) aurora-names)")
        wait_until(lambda: "SERVFAIL" in m.run("dig +time=1 @10.9.0.1 db.aurora", check=False).stdout, 60)


class BundlesTest(unittest.TestCase):
    """test_locked_cluster shows what the settings achieve."""
    MAKE = "/usr/share/aurora-mesos/make-bundles"

    @classmethod
    def setUpClass(cls):
        cls.m = cls.enterClassContext(Machines()).add("aurora1", "10.0.0.1")
        cls.m.run(installed(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))))
        cls.m.run(f"{cls.MAKE} /srv/ours >~/.netrc && {cls.MAKE} /srv/other")

    def setUp(self):
        program = shlex.quote(FORK.replace("container_exec", "--jwt_secret_key= http_executor_domain_sockets"))
        self.m.run(f"for p in {' '.join(PROGRAMS)} mesos-default-executor; do "
                   f"install /dev/stdin /usr/local/sbin/$p <<<{program}; done\n"
                   "rm -rf /etc/aurora-bundles /var/lib/aurora*/locked; cp -a /srv/ours /etc/aurora-bundles\n"
                   "echo MASTER=10.0.0.1:5050 IP=10.0.0.1 >/etc/default/aurora-mesos")

    def assert_stops(self, part, mistake, message):
        done = self.m.run(f"cd /etc/aurora-bundles; {mistake}; cd /; /usr/share/aurora-mesos/start {part}", check=False)
        self.assertEqual(done.returncode, 78, done.stdout)
        self.assertIn(message, done.stdout)

    def test_a_second_run_changes_nothing(self):
        self.m.run(f"{self.MAKE} /etc/aurora-bundles | cmp - ~/.netrc && diff -r /srv/ours /etc/aurora-bundles")
        self.m.run(f"cd /etc/aurora-bundles; rm scheduler; ! {self.MAKE} . && cmp agent /srv/ours/agent")

    def test_a_wrong_bundle_never_starts_open(self):
        for part in ("master", "agent"):
            self.setUp()
            self.assertIn("tls=true", self.m.run(f"/usr/share/aurora-mesos/start {part}").stdout)
            for mistake, message in (("sed -i s/jwt// /usr/local/sbin/mesos-agent", "with SSL support"),
                                     (f"cp /srv/other/{part} .", f"{part} is not of this machine's cluster"),
                                     (f"cp scheduler {part}", f"{part} is not of the kind"),
                                     (f"truncate -s -9 {part}", f"{part} is corrupt"),
                                     (f"chmod 644 {part}", f"{part} must have the mode 600"),
                                     (f"rm {part}", f"{part} is missing"), ("rm -r $PWD", "this machine was locked")):
                self.assert_stops(part, mistake, message)

    def test_own_flags_do_not_open_an_agent(self):
        flags = self.m.run("echo AGENT_FLAGS=--isolation=a >>/etc/default/aurora-mesos; "
                           "/usr/share/aurora-mesos/start --print agent").stdout
        self.assertIn("--isolation=a,namespaces/pid,linux/nnp\n", flags)
        for flag in ("--no-authenticate_http_readwrite", "--acls=a", "--attributes=", "--no-http_command_executor"):
            self.assert_stops("agent", f"echo AGENT_FLAGS={flag} >>/etc/default/aurora-mesos", "on a locked agent")

    def test_the_scheduler_needs_a_login_and_a_certificate(self):
        self.addCleanup(self.m.run, "systemctl stop aurora-scheduler")
        self.m.run("echo LIBPROCESS_IP=10.0.0.1 EXTRA_SCHEDULER_ARGS=-dns_port=8600 >>/etc/default/aurora-scheduler\n"
                   "systemctl start aurora-scheduler")
        statuses = self.m.run("for words in 127.0.0.1:8081/vars '-n 127.0.0.1:8081/vars' '-k https://10.0.0.1:8083' "
                              "'-K /run/aurora-scheduler/curlrc https://10.0.0.1:8083'; do "
                              "curl -so /dev/null -w '%{http_code} ' $words; done").stdout
        self.assertEqual(statuses, "401 200 000 404 ")
        self.m.run("cd /run/aurora-scheduler; openssl verify -attime 1 -CAfile ca.pem own.pem")

        # Its libprocess port stands in for a master's.
        self.assert_stops("agent", "cp /srv/other/agent .; echo MASTER=10.0.0.1:8083 >>/etc/default/aurora-mesos",
                          "is not of the cluster of the master")
        self.m.run("rm -r /etc/aurora-bundles; ! systemctl restart aurora-scheduler")
        self.assertEqual(self.m.run("systemctl show -P ExecMainStatus aurora-scheduler").stdout, "78\n")


if __name__ == "__main__":
    unittest.main()
