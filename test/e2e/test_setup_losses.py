"""After each loss, one command of aurora-setup goes forward. These need a real Mesos (`make test-mesos`)."""
import json
import sys
import unittest
from typing import Any

import offsite
from cluster import wait_until
from restored_shop import serve_repository
from setup_cluster import AGENTS, DEADLINE_S, SERVERS, SetupCluster
from tree import ROOT

sys.path.append(f"{ROOT}/admin")
from setup import main, states

TIER = "mesos"

SETUP = "sudo aurora-setup"
DATA = {"size": "10 MB", "backup": {"cron": "0 3 29 2 *", "while": "running"}}
ARGUMENTS = {"init": "--mesos", "add-agent": "node2", "remove-agent": "node1", "add-servers": "aurora2 aurora3",
             "restore": "/dev/null", "replace-server": "aurora3", "rotate-credentials": "", "upgrade": ""}


class SurvivorsTest(SetupCluster):
    """The only server is lost with node2. node1 survives, with newer data than any copy has."""

    @classmethod
    def add_machine(cls, name: str, *args: Any) -> None:
        if name != "aurora3":
            super().add_machine(name, *args)

    def assert_file(self, job: str, path: str, text: str) -> None:
        """A task that has just started may not have written yet."""
        command = f"aurora task exec www-data/prod/{job}/0 -- cat {path}"
        self.assertEqual(self.type(f"for _ in {{1..30}}; do [[ $({command}) != '{text}' ]] || break; sleep 1; done; "
                                   f"{command}"), f"{text}\n")

    def count(self, seconds: int) -> int:
        return len(self.machines["node1"].run(f"pgrep -xf 'sleep {seconds}'", check=False).stdout.split())

    def test_1_a_cluster_runs_on_after_its_last_backup(self) -> None:
        store = type(self).store = self.cluster.add("store", "10.0.0.9")
        store.run(f"tar -C /mnt -xf {offsite.FORMAT_1} config keys")
        serve_repository(store, "/mnt", store.address)
        for name in "aurora1", "aurora2":
            self.machines[name].run(f"cat >/srv/restic.env <<'END'\n{store.run('cat /srv/restic.env').stdout}\nEND")

        self.type(f"{SETUP} init --mesos --ip 10.0.0.1 --offsite /srv/restic.env")
        self.type(f"{SETUP} add-agent --no-probe node1 node2")
        here, there = ({"where": {"host": name}} for name in AGENTS)
        for job in "db", "idle":
            self.run_job(job, command="echo start >>data/rows; exec sleep 1001", data=DATA, **here)
        self.wait_for("aurora task exec www-data/prod/idle/0 -- cat data/rows", "start\n")
        self.type("aurora job stop www-data/prod/idle")
        self.run_job("site", command="exec sleep 1002", storage={"uploads": "up"})
        self.run_job("worker", command="exec sleep 1003", **here)
        self.run_job("other", command="echo start >>data/rows; exec sleep 1004", data=DATA, **there)
        self.type("""aurora job run --detach www-data/prod/report - <<<'{"command": "exec sleep 1005", "cpus": 0.05,
            "service": false, "where": {"host": "node1"}}'""")
        wait_until(lambda: self.count(1005), DEADLINE_S, pause=1)
        self.type("aurora_admin offsite_backup_now")

        self.type("aurora task exec www-data/prod/db/0 -- sh -c 'echo newer >>data/rows'")
        self.type("aurora task exec www-data/prod/site/0 -- sh -c 'echo newer >up/file'")
        store.run("pkill -STOP rclone")  # no later copy of the state knows the worker's next task
        self.type("aurora job restart www-data/prod/worker")
        type(self).tasks = {task for task in self.running() if "worker" not in task and "other" not in task}

    def test_2_nothing_takes_the_agent_from_a_master_that_runs(self) -> None:
        self.machines["aurora1"].run("systemctl kill -s KILL aurora-scheduler; systemctl stop aurora-scheduler")
        self.store.run("pkill -CONT rclone")
        self.lose("node2")
        type(self).home = "aurora2"
        restore = f"{SETUP} restore --yes /srv/restic.env"
        with self.nothing_changes():
            self.assertRegex(self.type(restore, status=1), "have survived: node1.*init --mesos")

        self.type(f"{SETUP} init --mesos --ip 10.0.0.2")
        with self.nothing_changes():
            self.assertRegex(self.type(f"{SETUP} add-agent node1", status=1), "tasks and volumes of another.* restore`")
            self.assertIn("a master of its old cluster still runs", self.type(restore, status=1))

        self.lose("aurora1")
        self.machines["node1"].run("mv ~ops/.ssh/authorized_keys ~ops/keys")
        self.assertIn("node1 still runs, and `ssh node1` does not reach it", self.type(restore, status=1))
        self.machines["node1"].run("mv ~ops/keys ~ops/.ssh/authorized_keys")

    def test_3_an_interrupted_restore_adopts_the_tasks_and_the_newer_data(self) -> None:
        restore = f"{SETUP} restore --yes /srv/restic.env"
        self.interrupt_at(restore, "aurora2: wait for the agent node1")
        self.wait_for("aurora volume list", "www-data/prod/idle")

        # The job of the lost agent can run only there.
        output = self.type(restore, status=1)
        self.assertRegex(output, "The volume www-data/prod/db/0 stays as it is")
        self.assertRegex(output, "not back, and its tasks wait:\n  volume www-data/prod/other/0: .*\n`aurora")
        self.add_machine("node2", "10.0.0.5")
        self.type(f"{SETUP} add-agent --no-probe node2")
        self.assertIn("Everything is restored", self.type(restore))

        self.assertLess(self.tasks, self.running())
        self.assertEqual([self.count(seconds) for seconds in (1001, 1002, 1003, 1005)], [1, 1, 1, 1])
        self.assert_file("db", "data/rows", "start\nnewer")
        self.assert_file("site", "up/file", "newer")
        self.assert_file("other", "data/rows", "start\nstart")

        self.type("aurora job start www-data/prod/idle && aurora job restart www-data/prod/db")
        self.assert_file("idle", "data/rows", "start\nstart")
        self.assert_file("db", "data/rows", "start\nnewer\nstart")
        self.assertEqual(json.loads(self.type("aurora status --json"))["problems"], [])


class WayOutTest(SetupCluster):
    """Each state of admin/setup/states.py is reached by an interruption, and then loses a machine."""
    left: set[str] = set()  # noqa: RUF012

    def reach(self, command: str, step: str) -> None:
        self.interrupt_at(f"{SETUP} {command}", step)
        state = next(state for state in states.TABLE if command.startswith(state.way_out))
        for other in main.SUBCOMMANDS.keys() - {state.way_out, *state.helpers, "restore"}:
            self.assertIn(f"`aurora-setup {command}` has not finished",
                          self.type(f"{SETUP} {other} {ARGUMENTS[other]}", status=1))
        self.left.add(state.way_out)

    def install_anew(self, name: str) -> None:
        address = self.machines[name].address
        self.lose(name)
        self.add_machine(name, address)

    def assert_whole(self) -> None:
        replicas = json.loads(self.type("aurora_admin replica list --json"))["replicas"]
        self.assertCountEqual([(r["name"], r["state"]) for r in replicas], [(f"{s}:8081", "VOTER") for s in SERVERS])
        self.assertEqual(self.type("ls -A /var/lib/aurora-setup"), "")
        self.run_job("once", command="true", service=False)

    def test_1_a_new_server_is_lost_while_the_cluster_grows(self) -> None:
        self.type(f"{SETUP} init --mesos --ip 10.0.0.1")
        self.type(f"{SETUP} add-agent --no-probe node1 node2")
        self.run_job("site", command="echo start >>up/rows; exec sleep 9999", storage={"uploads": "up"})
        type(self).tasks = self.running()

        self.reach("add-servers aurora2 aurora3", "node1: start aurora-mesos-agent")
        self.machines["aurora3"].run("ip link set eth0 down")
        self.assertIn("install it anew", self.type(f"{SETUP} add-servers aurora2 aurora3", status=1))
        self.install_anew("aurora3")
        self.type(f"{SETUP} add-servers aurora2 aurora3")
        self.assert_whole()
        self.assertEqual(self.running(), self.tasks)

    def test_2_a_server_is_lost_during_a_rotation(self) -> None:
        rotate = f"{SETUP} rotate-credentials"
        old_ca = self.type("cat /etc/aurora-bundles/ca.pem")
        self.reach("rotate-credentials", "aurora.: start aurora-mesos-master")
        self.assertIn("only a minority", self.type(f"{rotate} --without aurora2 --without aurora3", status=1))
        self.assertIn("the scheduler of aurora3 runs", self.type(f"{rotate} --without aurora3", status=1))
        self.machines["aurora3"].run("ip link set eth0 down")
        self.assertIn("add `--without aurora3`", self.type(rotate, status=1))
        self.install_anew("aurora3")
        self.assertIn("installed anew. Add `--without aurora3`", self.type(rotate, status=1))
        self.assertIn("`aurora-setup replace-server aurora3` brings it back", self.type(f"{rotate} --without aurora3"))
        self.assertNotIn(old_ca, self.type("cat /etc/aurora-bundles/ca.pem"))

    def test_3_the_new_server_is_lost_during_its_replacement(self) -> None:
        self.reach("replace-server aurora3", "aurora3: start aurora-mesos-master")
        self.install_anew("aurora3")
        self.type(f"{SETUP} replace-server aurora3")
        self.assert_whole()
        self.assertEqual(self.running(), self.tasks)

    def test_4_an_agent_is_lost_while_its_directories_move(self) -> None:
        self.type("aurora volume export --live --shared www-data/prod/uploads uploads.tar")
        self.reach("remove-agent node1", "node1: stop the tasks that mount")
        self.lose("node1")
        self.wait_for("aurora agent list | grep -c 'node1.* ACTIVE'", "0")
        self.assertIn("restore --shared www-data/prod/uploads", self.type(f"{SETUP} remove-agent --dead node1"))
        self.wait_for("aurora job status www-data/prod/site", "Waiting for its data to be restored")
        self.type("aurora volume import --stop --yes --shared www-data/prod/uploads uploads.tar")
        self.wait_for("aurora task exec www-data/prod/site/0 -- cat up/rows", "start\nstart\n")
        self.assert_whole()

    def test_5_a_server_is_lost_during_an_upgrade(self) -> None:
        # An upgrade that restarts nothing has no state.
        self.machines["aurora2"].run("touch /usr/sbin/aurora-scheduler")
        self.reach("upgrade", "aurora2: start aurora-scheduler")
        self.machines["aurora3"].run("ip link set eth0 down")
        self.assertIn("start or replace it first", self.type(f"{SETUP} upgrade", status=1))
        self.install_anew("aurora3")
        self.type(f"{SETUP} replace-server aurora3")
        self.type(f"{SETUP} upgrade")
        self.assert_whole()

    def test_6_each_state_has_been_left(self) -> None:
        self.assertEqual(self.left, {state.way_out for state in states.TABLE})


if __name__ == "__main__":
    unittest.main()
