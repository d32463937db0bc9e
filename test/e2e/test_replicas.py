"""`aurora_admin replica` and `aurora-scheduler log new-group`, with real schedulers and a real ZooKeeper.

test/unit/admin/salvage.c covers the holes and ballots that new-group can find in a directory.
"""
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest

from kazoo.client import KazooClient

from cluster import Master, Scheduler, ZooKeeper, free_port, wait_until
from command_line import run_aurora
from replicas import directory, fingerprint, log_tool, set_flags, write, written
from resizing import DEADLINE_S, Group, Writer, name
from tiers import extended, quick

TIER = "full"

BUILD = os.path.abspath(os.environ["BUILD"])


class GroupTest(unittest.TestCase):
    def setUp(self):
        self.g = Group(BUILD, servers.dir, servers.zk, servers.master, ["-zk_session_timeout=2secs"])
        self.addCleanup(self.g.close)

    def wait_said(self, s, text):
        wait_until(lambda: text in s.said(), DEADLINE_S, what=f"{s.name} logs {text}")

    def wait_call(self, command, method):
        """Waits until a command with --verbose calls a method whose name contains this."""
        while method not in (line := command.stdout.readline()):
            self.assertTrue(line, f"the command has not called {method}")

    def assert_exits(self, s, text):
        self.assertEqual(s.popen.wait(DEADLINE_S), 1)
        self.assertIn(text, s.said())

    def assert_kept(self, roles):
        self.assertEqual(set(roles) - wait_until(lambda: written(self.g.leader()), DEADLINE_S), set())

    def stop_all(self):
        """The leader goes first, so that it does not exit for lack of a quorum. Its successor may."""
        for s in self.g.running():
            s.popen.allow_exit()
        for s in [self.g.leader(), *self.g.followers()]:
            s.stop()

    def tool(self, command, s, quorum, *options, status=0):
        argv = [f"{BUILD}/aurora-scheduler", "log", command, *options, *self.g.flags_of(s, quorum)]
        p = subprocess.run(argv, capture_output=True, text=True, timeout=DEADLINE_S, check=False)
        self.assertEqual(p.returncode, status, p.stdout + p.stderr)
        return p.stdout + p.stderr


class ResizeTest(GroupTest):
    def test_one_three_five_and_back_under_load(self):
        g = self.g
        voters, quorum = g.found(1), 1
        with Writer(g) as writer:
            for size in (2, 3, 4, 5):
                voters.append(g.new(quorum))
                output, quorum = g.admin("add", voters[-1]), size // 2 + 1
                self.assertIn(f"-native_log_quorum_size={quorum} ", output)
                self.assertEqual(f"no more failures than a group of {size - 1}" in output, size % 2 == 0, output)
                writer.wait_progress()
            self.assertEqual(g.wait_voters(voters)["quorum"], 3)
            self.assertIn("is a voter already", g.admin("add", voters[-1]))

            for size in (4, 3, 2, 1):
                leaving = g.leader() if size % 2 else g.followers()[0]
                self.assertIn(f"-native_log_quorum_size={size // 2 + 1} ", g.remove(leaving))
                self.assertEqual(leaving.popen.returncode, 1)
                voters.remove(leaving)
                self.assertEqual(g.wait_voters(voters)["places"], size)
                writer.wait_progress()
        self.assert_kept(writer.acknowledged)
        self.assertIn("the only voter cannot be removed", g.admin("remove", voters[0], status=1))
        self.assert_exits(g.start(leaving, 1), "was removed from the group")

        # The removed replica has quorum size 1 too, but only the voter may add a snapshot.
        voters[0].stop()
        self.assertEqual([log_tool(s, "compact")["snapshot"] for s in (leaving, voters[0])], [False, True])
        g.start(voters[0], 1)
        self.assert_kept(writer.acknowledged)

        # If the voter is lost too, even a removed replica can begin a new group.
        voters[0].stop()
        self.assertIn("does not list this replica", self.tool("new-group", leaving, 1, status=3))
        self.tool("new-group", leaving, 1, "--force")
        g.wait_voters([g.start(leaving, 1)])
        self.assert_kept(list(writer.acknowledged)[:5])

    def test_replacing_a_follower_and_the_leader(self):
        g = self.g
        voters = g.found(3)
        with Writer(g) as writer:
            for old in (g.followers()[0], g.leader()):
                new = g.new(2)
                old.popen.allow_exit()
                self.assertIn("has replaced", g.admin("replace", old, new))
                self.assertEqual(old.popen.wait(DEADLINE_S), 1)
                voters = [new if s is old else s for s in voters]
                listing = g.wait_voters(voters)
                self.assertEqual((listing["places"], listing["quorum"]), (3, 2))
                g.admin("replace", old, new)
                self.assertEqual(g.listing()["epoch"], listing["epoch"])
        self.assert_kept(writer.acknowledged)

    @extended
    def test_an_interrupted_replacement_of_the_leader_is_completed(self):
        g = self.g
        (old,), new = g.found(1), g.new(1)
        roles = write(old, "before", 3)
        g.admin("add", new)
        old.popen.allow_exit()
        g.admin("replace", old, new)
        self.assertEqual(g.wait_voters([new])["places"], 1)
        self.assert_kept(roles)

    @extended
    def test_a_name_that_changes_its_replica(self):
        g = self.g
        (first,), second = g.found(1), g.new(1)
        g.wait_states({first: "VOTER", second: "WAITING"})
        second.stop()

        # For three seconds, the command finds the stopped replica under that name.
        command = g.begin("add", second, "--verbose")
        self.wait_call(command, "listReplicas")
        self.wait_call(command, "Replica")
        shutil.rmtree(directory(second))
        g.start(second, 1)
        g.finish(command)

        # A voter keeps its id at another address.
        replica = second.replica()["replica"]
        self.stop_all()
        second.http_port, second.env["LIBPROCESS_PORT"] = free_port(), str(free_port())
        set_flags(second, http_port=second.http_port)
        g.wait_voters([g.start(first, 2), g.start(second, 2)])
        self.assertEqual(second.replica()["replica"], replica)

    @extended
    def test_a_command_rides_over_a_failover(self):
        g = self.g
        voters, new = g.found(3), g.new(2)
        g.wait_states({**dict.fromkeys(voters, "VOTER"), new: "WAITING"})
        first = g.leader()
        first.popen.send_signal(signal.SIGSTOP)
        command = g.begin("add", new, "--verbose")
        self.wait_call(command, "listReplicas")
        first.kill9()
        g.start(first, 2)
        g.finish(command)
        g.wait_voters([*voters, new])

    @extended
    def test_a_change_that_would_cost_the_quorum_is_rejected(self):
        g = self.g
        g.found(3)
        leader, (up, down) = g.leader(), g.followers()
        down_id = down.replica()["replica"]

        def overview():
            return run_aurora("status", "test", env=g.environment(), build=BUILD).stdout
        wait_until(lambda: "Only" not in overview(), DEADLINE_S, what="all voters are reached")
        down.kill9()
        wait_until(lambda: "Only 2 of 3 voters can be reached, and a write needs 2" in overview(), DEADLINE_S,
                   what="aurora status reports the missing voter")
        epoch = g.wait_states({leader: "VOTER", up: "VOTER", down: "DOWN"})["epoch"]
        table = g.admin("list")
        self.assertRegex(table, rf"{down_id} +{name(down)} +down +no +- ")
        self.assertRegex(table, rf"{name(leader)} +voter +yes +0 +7\n")
        self.assertIn(f"3 voters; quorum 2, epoch {epoch}", table)

        for s in (up, leader):
            self.assertIn("would lose its quorum", g.admin("remove", s, status=1))
        for wrong, reason in (("127.0.0.1", "more than one replica"), ("elsewhere", "no replica is named elsewhere")):
            response = leader.rpc("removeReplica", replica=wrong)
            self.assertEqual(response["responseCode"], "INVALID_REQUEST")
            for text in (g.admin("remove", wrong, status=1), response["details"][0]["message"]):
                self.assertRegex(text, f"{reason}.*{name(down)} .id {down_id}")
        self.assertIn("is not running", g.admin("add", "0000000000000002", status=1))
        self.assertIn("must differ", g.admin("replace", up, up, status=1))

        for s, status in ((up, 400), (down, 200)):
            body = json.dumps({"replica": name(s)})
            self.assertEqual(leader.request("POST", "/api/v1/removeReplica?dryRun", body)[0], status)
        self.assertEqual(json.loads(g.admin("list", "--write-json"))["epoch"], epoch)

        self.assertIn("has been removed", g.admin("remove", down_id))
        self.assertIn("nothing has changed", g.admin("remove", down_id))
        self.assertRegex(leader.log, f"audit .*method=removeReplica outcome=OK replica={down_id}")
        g.wait_voters([leader, up])

        # Without a leader, a follower still tells what it knows.
        leader.kill9()
        ask = [f"{BUILD}/aurora_admin", "replica", "list", "--bypass-leader-redirect", f"http://{name(up)}"]
        row = re.compile(f"{name(leader)} +down +no")
        wait_until(lambda: row.search(subprocess.check_output(ask, text=True, timeout=DEADLINE_S)),
                   DEADLINE_S, what="the follower lists the leader as down")

    def test_wrong_and_outdated_flags(self):
        g = self.g
        voters = g.found(3)
        self.assert_exits(g.new(3), "has quorum size 2, not 3; set -native_log_quorum_size=2")
        self.assert_exits(g.new(1), "has quorum size 2, not 1; set -native_log_quorum_size=2")

        # The newcomers are there before the voter stops, so they do not take its place.
        newcomers = [g.new(2), g.new(2)]
        g.wait_states({**dict.fromkeys(voters, "VOTER"), **dict.fromkeys(newcomers, "WAITING")})
        absent = next(s for s in g.followers() if s in voters)
        for s in newcomers:
            self.wait_said(s, "aurora_admin replica add")
        absent.wait_follows(g.leader())
        absent.stop()
        shutil.copytree(directory(absent), f"{g.dir}/before")
        for s in newcomers:
            g.admin("add", s)
        self.wait_said(g.leader(), 'quorum-flag-outdated flag=2 quorum=3 action="set -native_log_quorum_size=3"')

        # It has missed the change in each case. The marks go with the directory, which would otherwise be an old image.
        zk = KazooClient(servers.zk.address)
        zk.start()
        self.addCleanup(zk.close)
        self.addCleanup(zk.stop)
        replica = log_tool(absent, "verify")["replica"]
        self.assert_exits(g.start(absent, 4), "set it to 3")
        for flag in (2, 3):
            g.start(absent, flag)
            wait_until(lambda: absent.replica()["voters"] == 5, DEADLINE_S, what="it knows of the change")
            g.wait_voters(voters + newcomers)
            self.assertEqual((absent.replica()["replica"], absent.replica()["votes"]), (replica, True))
            absent.stop()
            self.assertEqual("quorum-flag-outdated flag=2 quorum=3" in absent.said(), flag == 2, absent.said())
            shutil.rmtree(directory(absent))
            shutil.copytree(f"{g.dir}/before", directory(absent))
            zk.delete(f"{g.path}/log-marks/{replica}")

    def test_an_unclear_newcomer_names_commands_that_work(self):
        g = self.g
        voters = g.found(3)
        old = g.followers()[0]
        old.popen.allow_exit()
        for verb in ("replace", "add"):
            new = g.new(2)
            self.wait_said(new, "quorum-waits")
            self.wait_said(new, f"`aurora_admin replica {verb} ")
            command = re.search(f"`(aurora_admin replica {verb} [^`]*)`", new.said())[1]
            self.assertFalse(new.replica()["votes"])
            env = dict(os.environ, HOME=g.dir, AURORA_CONFIG_ROOT="/nonexistent", AURORA_URL=f"http://{name(new)}",
                       PATH=BUILD)
            subprocess.run(shlex.split(command.replace("VOTER", name(old))), env=env, check=True, timeout=DEADLINE_S,
                           capture_output=True)
            voters = [s for s in voters if s is not old] + [new]
            g.wait_voters(voters)

    @quick
    def test_a_single_scheduler_needs_a_group_to_grow(self):
        g = self.g
        single = Scheduler(BUILD, g.dir, f"127.0.0.1:{servers.master.port}", [], None, "0")
        g.schedulers.append(single)
        single.start()
        roles = write(single, "alone", 3)
        for words in (["list"], ["add", "other"]):
            argv = [f"{BUILD}/aurora_admin", "replica", words[0], f"http://{name(single)}", *words[1:]]
            p = subprocess.run(argv, capture_output=True, text=True, timeout=DEADLINE_S, check=False)
            self.assertEqual(p.returncode, 1)
            self.assertIn("has no group of replicas", p.stderr)

        single.stop()
        single.argv += g.flags
        g.wait_voters([g.start(single, 1)])
        g.admin("add", g.new(1))
        g.remove(single)
        self.assert_kept(roles)


class NewGroupTest(GroupTest):
    def new_group(self, s, *options):
        """Runs the command once the sessions of killed schedulers have expired."""
        argv = [f"{BUILD}/aurora-scheduler", "log", "new-group", "--dry-run", "--force", *self.g.flags_of(s, 1)]
        wait_until(lambda: b"are registered" not in subprocess.run(argv, capture_output=True, check=False).stderr,
                   DEADLINE_S)
        return self.tool("new-group", s, 1, *options)

    def test_a_survivor_begins_a_new_group(self):
        g = self.g
        g.found(3)
        leader, (survivor, other) = g.leader(), g.followers()
        old_log, leader_id = leader.replica()["log"], leader.replica()["replica"]
        kept = write(leader, "kept", 20)
        leader.rpc("snapshot")
        kept |= write(leader, "later", 5)
        wait_until(lambda: all(r.get("lag") == 0 for r in g.listing()["replicas"]), DEADLINE_S, what="no lag")
        survivor.wait_follows(leader)
        self.assertIn("another process", self.tool("new-group", survivor, 1, status=3))
        survivor.stop()
        lost = write(leader, "lost", 7)
        self.assertIn("2 schedulers are registered", self.tool("new-group", survivor, 1, status=3))
        self.stop_all()
        self.assertIn("must be 1 (got 2)", self.tool("new-group", survivor, 2, status=3))

        before = fingerprint(survivor)
        report = self.new_group(survivor, "--dry-run")
        self.assertRegex(report, r"kept: positions \d+ to \d+.* last timestamp 20\d\d-")
        self.assertRegex(report, rf"{leader_id} \(led last\).* at least \d+ positions are lost")
        self.assertEqual(fingerprint(survivor), before)

        # Putting the directory back leaves what an interruption after the change in ZooKeeper does.
        shutil.copytree(directory(survivor), f"{g.dir}/before")
        self.new_group(survivor)
        shutil.rmtree(directory(survivor))
        shutil.copytree(f"{g.dir}/before", directory(survivor))
        self.assert_exits(g.start(survivor, 1), "was interrupted on this directory; run it again")
        self.new_group(survivor)
        self.assertIn("another replica has begun a new group", self.tool("new-group", other, 1, status=3))
        membership = log_tool(survivor, "verify")["membership"]
        self.assertEqual((membership["epoch"], membership["places"], len(membership["voters"])), (1, 1, 1))
        self.assertNotEqual(membership["log"], old_log)

        # A majority of the former group returns, before and after the new one has a leader.
        for s in [g.start(leader, 2), g.start(other, 2)]:
            self.assert_exits(s, "its data is outdated")
        g.start(survivor, 1)
        self.assert_kept(kept)
        self.assertEqual(written(survivor) & lost, set())
        with Writer(g) as writer:
            for s in [g.start(leader, 2), g.start(other, 1)]:
                self.assert_exits(s, "its data is outdated")
            for s, quorum in ((leader, 1), (other, 2)):
                shutil.rmtree(directory(s))
                g.admin("add", g.start(s, quorum))
            g.wait_voters([survivor, leader, other])
            survivor.kill9()
        self.assert_kept(kept | set(writer.acknowledged))
        self.assertEqual(written(g.leader()) & lost, set())

    def test_the_offline_commands_after_a_resize(self):
        g = self.g
        (first,), second = g.found(1), g.new(1)
        g.admin("add", second)
        roles = write(first, "before", 5)
        self.stop_all()

        def run(command):
            argv = [first.argv[0], "log", command, f"--path={directory(first)}"]
            p = subprocess.run(argv, capture_output=True, text=True, timeout=DEADLINE_S, check=False)
            return p.returncode, [json.loads(line) for line in p.stdout.splitlines()]
        status, (head, *records) = run("read")
        stored = head["metadata"]["membership"]
        self.assertEqual((status, [v["name"] for v in stored["voters"]]), (0, [name(first), name(second)]))
        entries = [r["entry"]["membership"] for r in records if "membership" in r.get("entry", {})]
        self.assertEqual({**entries[-1], "outdated": False}, stored)
        self.assertEqual(run("dump")[0], 0)
        self.assertFalse(log_tool(first, "compact")["snapshot"])
        self.assertEqual(log_tool(first, "verify")["membership"], stored)

        # The file has two copies, so only the second flipped bit is a finding.
        path = directory(first) / "membership"
        intact = path.read_bytes()
        data = bytearray(intact)
        for offset, status in ((30, 0), (len(data) // 2 + 30, 1)):
            data[offset] ^= 1
            path.write_bytes(data)
            self.assertEqual([run(command)[0] for command in ("read", "verify", "compact")], [status] * 3)
        self.assertEqual(run("verify")[1][0]["finding"], "membership")
        path.write_bytes(intact)

        g.wait_voters([g.start(first, 2), g.start(second, 2)])
        self.assert_kept(roles)


class Servers:
    """What all groups share."""

    def start(self):
        self.dir = tempfile.mkdtemp(prefix="aurora-replicas-")
        unittest.addModuleCleanup(shutil.rmtree, self.dir)
        self.zk, self.master = ZooKeeper(self.dir), Master(BUILD, self.dir, free_port(), 1, True, None, [])
        for p in (self.zk, self.master):
            p.start()
            unittest.addModuleCleanup(p.kill9)


servers = Servers()


def setUpModule():
    servers.start()


if __name__ == "__main__":
    unittest.main()
