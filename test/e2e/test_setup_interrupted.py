"""aurora-setup on a real Mesos, with unfit machines, and killed in each of its steps (`make test-mesos`).

The tests run in the order of their names on one cluster.
"""
import contextlib
import re
import unittest

from edges import web_job
from setup_cluster import AGENTS, SERVERS
from test_setup_mesos import ADD_AGENTS, ADD_SERVERS, HELLO, INIT, LIST_REPLICAS, PAGE, START, STATUS, STOP, Growing

TIER = "mesos"

SITE = "curl -sSfm 30 -H 'Host: site.test' http://{}/"
# What an operator adds to the first scheduler, and what each leader needs.
OWN_SETTINGS = """set -e
install -o aurora -m 600 /run/aurora-scheduler/shiro.ini /var/lib/aurora/shiro.ini
sed -i '/^.users/a deployer = example-2, admin' /var/lib/aurora/shiro.ini
echo -shiro_ini_path=/var/lib/aurora/shiro.ini >/etc/aurora.flags
echo 'EXTRA_SCHEDULER_ARGS+=" @/etc/aurora.flags"' >>/etc/default/aurora-scheduler
"""


def replaced(path, script):
    """The commands that put a script in the place of a program, and that undo it."""
    return (f"mv {path} {path}.real; printf '#!/bin/sh\\n%s\\n' '{script}' >{path}; chmod +x {path}",
            f"mv {path}.real {path}")


def hidden(path):
    return f"mv {path} {path}.away", f"mv {path}.away {path}"


def listening(port):
    return (f"systemd-run --unit=other --socket-property=ListenStream={port} true", "systemctl stop other.socket")


def edited(path, script):
    return f"sed -i.old '{script}' {path}", f"mv {path}.old {path}"


def dropping(port):
    return tuple(f"iptables {action} INPUT -p tcp --dport {port} -j DROP" for action in ("-I", "-D"))


NO_SSL = replaced("/usr/local/sbin/mesos-agent", "echo --work_dir")
WRONG_CLOCK = replaced("/usr/bin/date", 'exec date.real -d "1 hour" "$@"')
# Each of these would hide other faults.
UNUSABLE_AGENTS = [
    (hidden("/usr/local/sbin/mesos-agent"), "mesos-agent is not in PATH; install Mesos"),
    (hidden("/etc/sudoers.d/ops"), "sudo must work on node2 without a password"),
    (hidden("~ops/.ssh/authorized_keys"), "`ssh node2` must work for ops"),
    (edited("/etc/default/aurora-mesos", "$a IP=10.0.0.4"), "it has the address of node1"),
]
UNFIT_AGENTS = [
    (("mkdir /sys/fs/cgroup/unified", "rmdir /sys/fs/cgroup/unified"), "mixes cgroups.*unified_cgroup_hierarchy=1"),
    (hidden("/usr/bin/docker"), "Install the package docker-cli"),
    (listening(5051), "needs port 5051, which systemd"),
    (WRONG_CLOCK, "its clock differs .*timedatectl"),
    (edited("/etc/hosts", "/aurora1/d"), "does not resolve aurora1 to 10.0.0.1"),
    (edited("/etc/default/aurora-mesos", "$a SUBNET=10.0.0.0/16"), "Set another SUBNET"),
    (dropping(5051), "cannot reach 10.0.0.5 on port 5051"),
    (("/usr/share/aurora-mesos/make-bundles /etc/aurora-bundles", "rm -r /etc/aurora-bundles"), "another cluster's"),
]
UNFIT_SERVERS = [
    (NO_SSL, "has no SSL support.*-DENABLE_SSL=ON"),
    (hidden("/usr/share/zookeeper/bin/zkCli.sh"), "Install the package zookeeper"),
    (listening(8443), "needs port 8443"),
    (WRONG_CLOCK, "its clock differs"),
    (("mkdir -p /var/lib/aurora/scheduler/db", "rm -r /var/lib/aurora/scheduler"), "has a log of its own"),
    (("echo a >/var/lib/aurora/secrets.key", "rm /var/lib/aurora/secrets.key"), "is not this cluster's key"),
    (replaced("/usr/sbin/aurora-scheduler", "echo 0.6.0"), "Install the same packages"),
]


class InterruptionTest(Growing):
    def assert_refused(self, command, name, faults):
        with contextlib.ExitStack() as stack:
            for (cause, cure), _ in faults:
                self.machines[name].run(cause)
                stack.callback(self.machines[name].run, cure)
            with self.nothing_changes():
                output = self.type(command, status=1)
        for _, message in faults:
            self.assertRegex(output, f"(?s)nothing was changed.*  {name}: .*{message}")

    def set_up(self, command):
        """Before it, a dry run changes nothing; after it, nor does a repetition."""
        with self.nothing_changes():
            self.assertIn(": would start aurora-", self.type(f"{command} --dry-run"))
        output = self.type_with_interruptions(command)
        print(output)
        self.assertGreater(output.count("killed after"), 5)
        with self.nothing_changes():
            output += self.type(command)

        files = self.machines["aurora1"].run("cd /run/aurora-scheduler; cat shiro.ini *-login").stdout
        keys = self.machines["aurora1"].run("cat /var/lib/aurora/secrets.key /etc/aurora-edge.token").stdout
        shown = output + "".join(m.run("journalctl | cat -v").stdout for m in self.machines.values())
        self.assertEqual([s for s in re.findall("[0-9a-f]{48}", files) + keys.split() if s in shown], [])

    def test_1_init(self):
        self.set_up(INIT)

    def test_2_an_unfit_agent_keeps_all_unchanged(self):
        self.assert_refused(ADD_AGENTS, "node2", UNFIT_AGENTS)
        for fault in UNUSABLE_AGENTS:
            with self.subTest(fault[1]):
                self.assert_refused(ADD_AGENTS, "node2", [fault])

    def test_3_add_agents(self):
        self.set_up(f"{ADD_AGENTS} --no-probe")
        self.type(HELLO)
        self.type("aurora secret set www-data/db <<<swordfish")
        site = web_job("www-data/prod/site", [{"host": "site.test", "certificate": "none"}])
        self.run_job("site", **site, instances=2, where={"per host": 1})
        self.wait_for(SITE.format("aurora1"), "1")

    def test_3_rotate_credentials_while_the_site_is_used(self):
        before, visitor = self.running(), self.machines["node2"]
        visitor.run(f"""systemd-run --unit=visitor sh -c "while {SITE.format('aurora1')}; do sleep 0.5; done" """)
        output = self.rotate_with_interruptions("(aurora1|node2): ")
        print(output)
        self.assertGreater(output.count("killed after"), 30)
        self.assertGreater(output.count("has not ended"), output.count("killed after") / 2)

        visitor.run("systemctl status visitor && systemctl stop visitor")
        self.assert_same_tasks(before)
        self.assertNotIn("has not ended", self.type("aurora status || true"))
        self.assertNotRegex(self.type("aurora token list --json"), r'"interim-[^}]*"VALID"')

    def test_4_an_unfit_server_keeps_all_unchanged(self):
        self.assert_refused(ADD_SERVERS, "aurora3", UNFIT_SERVERS)
        self.assert_refused(ADD_SERVERS, "node1", [(hidden("~ops/.ssh/authorized_keys"), "--without node1")])
        self.assertIn("name two or four", self.type("sudo aurora-setup add-servers aurora2", status=1))

    def test_5_add_servers_while_the_site_is_used(self):
        before, visitor = self.running(), self.machines["node2"]
        self.assertEqual(len(before), 3)
        self.machines["aurora1"].run(OWN_SETTINGS)
        visitor.run(f"""systemd-run --unit=visitor sh -c "while {SITE.format('aurora1')}; do sleep 0.5; done" """)

        self.set_up(ADD_SERVERS)
        visitor.run("systemctl status visitor && systemctl stop visitor")
        self.assert_same_tasks(before)
        for name in SERVERS:
            replicas = self.type(LIST_REPLICAS, name)
            self.assertRegex(replicas, PAGE[4].shape())
            self.assertNotIn("quorum_size", replicas)
            self.type("curl -sSf -u deployer:example-2 http://127.0.0.1:8081/vars", name)

    def test_6_the_first_server_is_not_special(self):
        before = self.running()
        self.type(f"{STOP} aurora-mesos-master aurora-zookeeper")
        self.wait_for(STATUS, "RUNNING", "aurora2")
        self.assert_same_tasks(before, "aurora2")

        # Each edge and resolver hears of a change, also those that began with the first scheduler alone.
        late = web_job("www-data/prod/late", [{"host": "late.test", "certificate": "none"}], "new")
        self.run_job("late", "aurora3", **late)
        for name in SERVERS:
            self.wait_for(f"curl -s -H 'Host: late.test' http://{name}/", "new")
        for name in AGENTS:
            self.run_job(f"from-{name}", "aurora2", command="getent hosts late", service=False, where={"host": name})

        self.admit_machines("aurora3")
        self.type("sudo aurora-setup add-agent --no-probe aurora3", "aurora2")
        self.type(f"{START} aurora-mesos-master aurora-zookeeper")
        self.wait_for("aurora agent list", "10.0.0.3")
        self.type("sudo aurora-setup upgrade --dry-run")  # ssh has no key for that address


if __name__ == "__main__":
    unittest.main()
