"""Sets up a real Mesos with aurora-setup, as docs/first-cluster.md says (`make test-mesos`).

The tests of each class run in the order of their names on one cluster.
"""
import re
import subprocess
import unittest
from pathlib import Path

import test_docs
from engines import PROGRAM, root_file_system
from numbered_rows import LostTwice
from offsite import FORMAT_1
from restored_shop import Shop, serve_repository
from schedules import NOT_DUE
from setup_cluster import AGENTS, SetupCluster, lend

TIER = "mesos"

PAGE = [command for where, block in test_docs.steps(test_docs.WITH_SETUP) if where for command in block]
INIT, ADD_AGENTS, HELLO, ADD_SERVERS, LIST_REPLICAS, STOP, STATUS, START = (command.text for command in PAGE)
OPEN_REPOSITORY = "nft add rule ip manual input tcp dport 18000 accept"
# What must be the same for a task and for a session in it.
VIEW = ('id; pwd; cat /proc/self/cgroup; for n in mnt net pid; do readlink /proc/self/ns/$n; done; ls /; '
        'echo "$HOME $PATH $PORT_http $SUDO_USER $PLAIN $SECRET"')


def has_nftables(machine):
    """Debian's kernel for guests has none for IPv4."""
    return machine.run("nft --check add table ip probe", check=False).returncode == 0


class Growing(SetupCluster):
    def assert_same_tasks(self, before, on="aurora1"):
        """A new task with a secret shows that Mesos, the agent and the leader work together."""
        self.assertIn("| 9\n", self.run_job("once", on, command="echo ${#A}", secrets={"A": "db"}, service=False))
        self.assertEqual(self.running(on), before)


class GuideTest(Growing):
    guests = ("node1",)

    def test_1_three_commands_make_the_cluster(self):
        self.type(INIT)
        if not has_nftables(self.machines["node1"]):
            self.assertIn("--job-addresses=off", self.type(ADD_AGENTS, status=1))
            self.type(f"{INIT} --job-addresses=off --closed-environments=off")
        self.assertRegex(self.type(ADD_AGENTS), "tasks +passed")
        self.assertRegex(self.type(HELLO), PAGE[2].shape())
        self.type("aurora secret set www-data/db <<<swordfish")
        self.run_job("limited", command="sleep 9999", where={"host": "node1"})
        before = self.running()

        self.type(ADD_SERVERS)
        self.assertRegex(self.type(LIST_REPLICAS), PAGE[4].shape())
        self.assert_same_tasks(before)

    def add_image(self, node):
        """Mesos reads images from a directory here, since there is no registry."""
        image = Path(node.dir, "image.tar")
        image.write_bytes(root_file_system(subprocess.check_output([PROGRAM, "--list"], text=True).split(), {}))
        node.run(f"docker import --change='ENV PATH=/bin' /host{image} shell && mkdir -p /srv/images && "
                 "docker save --output /srv/images/shell:latest.tar shell && "
                 "echo AGENT_FLAGS=--docker_registry=/srv/images >>/etc/default/aurora-mesos")
        self.type(f"sudo aurora-setup add-agent --no-probe {node.name}")

    def test_2_task_ssh_enters_each_kind_of_container(self):
        node = self.machines[self.guests[0]]
        self.add_image(node)
        node.run("sed -i /Welcome/d ~ops/.bashrc")
        common = {"command": f"({VIEW}) >$MESOS_SANDBOX/view; sleep 9999", "env": {"PLAIN": "it's\n $a & b"}}
        sidecar = common | {"env": {"PLAIN": "beside"}, "secrets": {"SECRET": "db"}}
        for name, fields in {"plain": {}, "image": {"image": "shell"}, "docker": {"docker": {"image": "shell"}},
                             "group": {"image": "shell", "sidecars": {"side": sidecar}}}.items():
            self.run_job(name, **common, **fields, secrets={"SECRET": "db"}, ports=["http"], where={"host": node.name})
            for option in ["--container", "--sidecar side"] if name == "group" else ["--container"]:
                with self.subTest(name=name, option=option):
                    ssh = f"aurora task ssh {option} www-data/prod/{name}/0"
                    self.wait_for(f"{ssh} -c 'cat $MESOS_SANDBOX/view'", "swordfish")
                    output = self.type(f"{ssh} <<<'{VIEW}; echo ==; cat $MESOS_SANDBOX/view; exit 7'", status=7)
                    self.assertEqual(*output.split("==\n"))
                    self.assertEqual("beside" in output, "side" in option)

        ssh = "aurora task ssh --container www-data/prod/plain/0"
        self.assertIn("terminal", self.type(f"""script -qec "{ssh} -c 'test -t 0 && echo terminal'" /dev/null"""))
        self.assertNotIn("swordfish", node.run("journalctl | cat -v").stdout)
        self.wait_for("aurora task exec www-data/prod/plain/0 true", "aurora task ssh --container")

    def test_3_a_dump_enters_each_kind_of_container(self):
        store = self.machines["node2"]
        lend(store, "/usr/bin/rclone")
        store.run(f"tar -C /mnt -xf /host{FORMAT_1} config keys && {OPEN_REPOSITORY}")
        serve_repository(store, "/mnt", store.address)
        self.type("ssh node2 sudo cat /srv/restic.env | grep RESTIC >restic.env")
        self.type("sudo aurora-setup init --mesos --offsite restic.env")

        rows = "$MESOS_SANDBOX/data/rows"
        dump = {"save": f"cat {rows}", "load": f"sed 's/^/loaded /' >{rows}"}
        for name, fields in {"plain": {}, "docker": {"docker": {"image": "shell"}},
                             "group": {"limits": {"ram": 256}}}.items():
            with self.subTest(name):
                instance = f"www-data/prod/db-{name}/0"
                self.run_job(f"db-{name}", command=f"echo row >>{rows}; cat {rows}; exec sleep 9999", **fields,
                             data={"size": 10, "backup": {"cron": NOT_DUE, "dump": dump}}, where={"host": "node1"})
                self.wait_for(f"aurora task logs {instance}", "row")
                self.type(f"aurora volume backup {instance} && aurora volume restore --stop --yes {instance}")
                self.wait_for(f"aurora task logs {instance}", "loaded row")


class AdoptionTest(Growing):
    def test_a_cluster_that_was_set_up_by_hand_grows(self):
        self.machines["aurora1"].run("sed -i /Welcome/d ~ops/.bashrc")
        for where, block in [step for step in test_docs.steps(test_docs.FIRST) if step[0]][:3]:
            for command in block:
                if not command.matches("sudo apt|aurora_admin check"):
                    self.type(command.text, where.strip("`"))
        self.type("aurora secret set www-data/db <<<swordfish")
        before = self.running()
        self.assertEqual(len(before), 1)

        # It only notes how ssh reaches the agent that is named by its address.
        state = set(self.state())
        self.type("sudo aurora-setup add-agent --no-probe node1")
        self.assertEqual([line.split()[1] for line in set(self.state()) ^ state], ["/etc/aurora-setup/ssh"])
        self.admit_machines("aurora1")
        self.type("sudo aurora-setup add-agent --no-probe aurora1 node2")
        lend(self.machines["node1"], "/usr/bin/rclone")
        self.machines["node1"].run(OPEN_REPOSITORY)
        serve_repository(self.machines["node1"], "/mnt", "10.0.0.4")
        self.type("ssh node1 sudo cat /srv/restic.env | grep RESTIC >restic.env")
        self.type("sudo aurora-setup init --mesos --offsite restic.env")

        # One agent is down while the cluster grows, and joins later.
        self.machines["node2"].run("systemctl stop ssh aurora-mesos-agent")
        self.type(f"{ADD_SERVERS} --without node2")
        self.machines["node2"].run("systemctl start ssh")
        self.type("sudo aurora-setup add-agent --no-probe node2")

        self.assertRegex(self.type(LIST_REPLICAS), PAGE[4].shape())
        agents = re.findall(r"(\S+) +ACTIVE", self.type("aurora agent list"))
        self.assertCountEqual(agents, ["10.0.0.1", "10.0.0.4", "node2"])
        self.assert_same_tasks(before)

        self.type(STOP)
        self.wait_for(STATUS, "RUNNING", "aurora2")
        self.type("aurora_admin offsite_backup_now local", "aurora2")


class RestoreTest(SetupCluster):
    def test_1_three_commands_make_the_cluster(self):
        for command in INIT, f"{ADD_AGENTS} --no-probe", ADD_SERVERS:
            self.type(command)
        self.assertRegex(self.type(LIST_REPLICAS), PAGE[4].shape())

    def test_2_the_backup_of_one_server_is_restored_onto_it(self):
        shop, first = Shop(self), self.machines["aurora1"]
        shop.back_up_and_lose()
        for machine in self.machines.values():
            lend(machine, "/usr/lib/postgresql", "/usr/share/postgresql", "/usr/bin/rclone")
        subprocess.run(["cp", "-r", f"{shop.directory}/.", Path(f"/proc/{first.pid}", "root", "mnt")], check=True)
        for name in AGENTS:
            self.machines[name].run("nft add rule ip manual input tcp dport 8000 accept")  # the shop's fixed port
        first.run(OPEN_REPOSITORY)
        serve_repository(first, "/mnt", first.address)

        print(self.type("sudo aurora-setup restore --yes /srv/restic.env"))
        shop.compare(first)
        self.type("aurora_admin offsite_backup_now local", "aurora3")


class DumpsTest(SetupCluster):
    def test_the_second_restore_of_two_databases_is_onto_mesos(self):
        self.type(INIT)
        self.type("sudo aurora-setup add-agent --no-probe node1")
        story, first, agent = LostTwice(self), self.machines["aurora1"], self.machines["node1"]
        for machine in first, agent:
            lend(machine, *LostTwice.PROGRAMS)
        subprocess.run(["cp", "-r", f"{story.directory}/.", Path(f"/proc/{first.pid}", "root", "mnt")], check=True)
        serve_repository(first, "/mnt", first.address)

        print(self.type("sudo aurora-setup restore --yes /srv/restic.env"))
        story.compare(agent)
        self.type("aurora_admin offsite_backup_now local")


if __name__ == "__main__":
    unittest.main()
