"""Wrong quorum sizes, with real schedulers and a real ZooKeeper. A scheduler that is refused says what to set, no two schedulers write at
the same time, and nothing acknowledged is lost. Unit tests cover every combination of sizes: test/unit/log/quorum.c
and test/unit/admin/peers_quorum.c.

SEED replays the random choices of the load.
"""
import os
import shutil
import tempfile
import unittest

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError

from checker import SEED, Client, World, check
from cluster import Cluster, Master, Scheduler, ZooKeeper, free_port, wait_until
from tiers import extended, quick

TIER = "full"

BUILD = os.path.abspath(os.environ["BUILD"])
ENDS_S = 60


class Group:
    """The schedulers 0, 1, ... of one log. Each has its own folder and ports; the group has its own path in ZooKeeper."""
    n_groups = 0

    def __init__(self, servers):
        Group.n_groups += 1
        self.servers, self.path = servers, f"/group{Group.n_groups}"
        self.dir = tempfile.mkdtemp(prefix="aurora-quorum-")
        self.all, self.scheduler = {}, None

    def flags(self, quorum):
        return [f"-zk_endpoints={self.servers.zk.address}", "-zk_session_timeout=2secs", f"-serverset_path={self.path}/scheduler",
                f"-native_log_zk_group_path={self.path}/log", f"-native_log_quorum_size={quorum}",
                "-history_max_per_job_threshold=100000"]

    def at(self, i, quorum, flags=()):
        """Scheduler i with this quorum size, not started. It keeps its folder."""
        master = f"127.0.0.1:{self.servers.master.port}"
        s = self.all[i] = Scheduler(BUILD, self.dir, master, self.flags(quorum) + list(flags), None, str(i))
        return s

    def start(self, i, quorum, flags=()):
        s = self.at(i, quorum, flags)
        s.began = os.path.getsize(s.log_path) if os.path.exists(s.log_path) else 0
        s.spawn()
        return s

    def started(self, *members, quorum):
        """Waits until one of them leads and the others follow."""
        for i in members:
            self.start(i, quorum)
        self.leader(*members)
        for i in members:
            wait_until(lambda s=self.all[i]: s.replica()["votes"], 60, what=f"{self.all[i].name} votes")
        return self.scheduler

    def leader(self, *members):
        alive = [self.all[i] for i in members]
        try:
            self.scheduler = wait_until(lambda: next((s for s in alive if s.leads()), None), 60, pause=0.02, what="one leads")
        except AssertionError as e:
            raise AssertionError(f"{e}\n" + "\n".join(f"{s.name}:\n{said(s)[-3000:]}" for s in alive)) from None
        return self.scheduler

    def stop(self, *members):
        for i in members[1:]:
            self.all[i].popen.allow_exit()  # it may find itself without a quorum
        for i in members:
            self.all[i].stop()

    def folder(self, i):
        return f"{self.dir}/log{i}"

    def number(self, scheduler):
        return next(i for i, s in self.all.items() if s is scheduler)

    def rpc(self, method, **args):
        return self.scheduler.rpc(method, **args)

    tasks = Cluster.tasks

    def close(self):
        for s in self.all.values():
            if s.alive:
                s.kill9()
        shutil.rmtree(self.dir, ignore_errors=True)


def said(s):
    """The lines that it has logged since its last start."""
    with open(s.log_path, "rb") as f:
        f.seek(s.began)
        return f.read().decode(errors="replace")


class QuorumTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        print(f"SEED={SEED} BUILD=$BUILD python3 {__file__}", flush=True)
        cls.dir = tempfile.mkdtemp(prefix="aurora-quorum-")
        cls.addClassCleanup(shutil.rmtree, cls.dir)
        cls.zk = ZooKeeper(cls.dir)
        cls.master = Master(BUILD, cls.dir, free_port(), 2, True, None, [])
        for p in (cls.zk, cls.master):
            p.start()
            cls.addClassCleanup(p.kill9)

    def group(self):
        g = Group(self)
        self.addCleanup(g.close)
        return g

    def refused(self, s, *says):
        """Checks that it ends with status 1 and a message that contains all these words."""
        try:
            status = s.popen.wait(ENDS_S)
        except subprocess.TimeoutExpired:
            self.fail(f"{s.name} was not refused:\n{said(s)[-3000:]}")
        self.assertEqual(status, 1, said(s)[-3000:])
        for text in says:
            self.assertIn(text, said(s))

    def waits(self, s, *says):
        """Checks that it waits, and says why."""
        try:
            for text in says:
                wait_until(lambda t=text: t in said(s), ENDS_S, what=f"{s.name}: {text}")
        except AssertionError as e:
            self.fail(f"{e}\n{said(s)[-3000:]}")
        self.assertTrue(s.alive)
        self.assertFalse(s.leads())

    def create(self, g, name):
        job = type("Job", (), {"name": name, "instances": 1})
        self.assertEqual(g.rpc("createJob", description=World().description(job))["responseCode"], "OK")

    def jobs(self, g):
        answer = g.rpc("getTasksStatus", query={"role": "www"})
        return sorted({t["assignedTask"]["task"]["job"]["name"] for t in answer["result"]["scheduleStatusResult"]["tasks"]})

    # ---- contradictions ----

    @quick
    def test_with_the_own_folder(self):
        g = self.group()
        g.started(0, quorum=1)
        self.create(g, "kept")
        g.stop(0)
        self.refused(g.start(0, 2), "quorum size 1, but -native_log_quorum_size is 2", "set it to 1", "replica add")
        g.started(0, quorum=1)
        self.assertEqual(self.jobs(g), ["kept"])

    def test_with_a_peer_that_runs(self):
        """Nobody has led yet, so only the other scheduler knows the size."""
        g = self.group()
        waiting = g.start(0, 2)
        wait_until(lambda: "candidate" in said(waiting), 60, what="the first one takes part")
        for i, size in ((1, 1), (2, 3)):
            self.refused(g.start(i, size), f"has quorum size 2, not {size}; set -native_log_quorum_size=2")
        for i in (1, 2):
            g.start(i, 2)
        g.leader(0, 1, 2)

    def test_while_clients_are_served(self):
        """Every kind of wrong scheduler joins under load, with a fail-over in between."""
        g, world = self.group(), World()
        g.started(0, 1, 2, quorum=2)
        world.round += 1
        clients = [Client(i, g.scheduler.http_port, world, may_be_deposed=True) for i in range(3)]
        for c in clients:
            c.start()
        intruders = {3: 1, 4: 3, 5: 2}
        for i, size in intruders.items():
            g.start(i, size)
        self.refused(g.all[3], "the log's group in ZooKeeper has quorum size 2, not 1; set -native_log_quorum_size=2")
        self.refused(g.all[4], "the log's group in ZooKeeper has quorum size 2, not 3; set -native_log_quorum_size=2")
        self.waits(g.all[5], "this replica has no vote", "aurora_admin replica add")
        self.assertTrue(g.scheduler.leads())
        dead = g.scheduler
        dead.kill9()
        for c in clients:
            c.join(60)
            self.assertIsNone(c.error)
        self.assertIsNot(g.leader(0, 1, 2), dead)
        check(self, g, world)

    def test_with_those_that_are_gone(self):
        """Only ZooKeeper still knows the size, and that a log exists."""
        g = self.group()
        g.started(0, 1, 2, quorum=2)
        self.create(g, "kept")
        g.stop(0, 1, 2)
        self.refused(g.start(3, 1), "the log's group in ZooKeeper has quorum size 2, not 1")
        self.refused(g.start(4, 3), "the log's group in ZooKeeper has quorum size 2, not 3")
        # All disks seem to be lost. No second log is begun.
        for i in (5, 6, 7):
            g.start(i, 2)
        for i in (5, 6, 7):
            self.waits(g.all[i], "the log exists, but fetching it takes 2 replicas that hold it, and 0 are here")
        g.stop(5, 6, 7)
        g.started(0, 1, 2, quorum=2)
        self.assertEqual(self.jobs(g), ["kept"])

    # ---- five schedulers with size 2 ----

    @extended
    def test_five_with_size_two_in_two_halves(self):
        g = self.group()
        g.started(0, 1, 2, quorum=2)
        self.create(g, "kept")
        for i in (3, 4):
            self.waits(g.start(i, 2), "this replica has no vote", "aurora_admin replica add")
            self.assertFalse(g.all[i].replica()["votes"])
        # The other half with one of the first half: too few of them know what was acknowledged.
        g.stop(3, 4, 0, 1, 2)
        for i in (0, 3, 4):
            g.start(i, 2)
        for i in (3, 4):
            self.waits(g.all[i], "the log exists, but fetching it takes 2 replicas")
        self.assertFalse(any(g.all[i].leads() for i in (0, 3, 4)))
        g.stop(3, 4)
        g.start(1, 2)
        g.leader(0, 1)
        self.assertEqual(self.jobs(g), ["kept"])
        # A replica that has been replaced must not return with its old data. A spare would take no place.
        shutil.rmtree(g.folder(3))
        g.start(3, 2)
        wait_until(lambda: g.all[3].replica()["votes"], 60, what="the new one votes")
        self.create(g, "second")
        wait_until(lambda: g.all[3].replica()["lag"] <= 1, 60, what="the new one follows")
        g.all[1].kill9()
        replaced = g.start(2, 2)
        self.refused(replaced, "replaced while it was down", "move its directory away")

    # ---- ZooKeeper's data ----

    def test_a_registration_left_behind_goes_by_itself(self):
        """Size 1 allows one scheduler. The next process waits until the session of the killed one has expired."""
        g = self.group()
        g.started(0, quorum=1)
        self.create(g, "kept")
        g.all[0].kill9()
        again = g.start(0, 1)  # on other ports
        wait_until(lambda: "quorum-waits" in said(again) or again.leads(), 60, what="it waits for the session, or that was faster")
        g.leader(0)
        self.assertEqual(self.jobs(g), ["kept"])

    def test_foreign_data_in_the_znode(self):
        g = self.group()
        zk = KazooClient(self.zk.address)
        zk.start()
        try:
            zk.create(f"{g.path}/log", b"10.0.0.1", makepath=True)
            self.refused(g.start(0, 1), "is not a quorum record of this version", "delete the znode")
            zk.delete(f"{g.path}/log")
            g.started(0, quorum=1)
            self.assertRegex(zk.get(f"{g.path}/log")[0].decode(), r"^quorum=1 changes=0 replica=[0-9a-f]{16} seen=[0-9a-f]{16}$")
        finally:
            zk.stop()
            zk.close()

    def test_the_record_belongs_to_its_credentials(self):
        g = self.group()
        s = g.start(0, 1, flags=["-zk_digest_credentials=aurora:secret"])
        g.leader(0)
        path = f"{g.path}/log"
        stranger = KazooClient(self.zk.address)
        stranger.start()
        self.addCleanup(lambda: (stranger.stop(), stranger.close()))
        self.assertIn(b"quorum=1 ", stranger.get(path)[0])
        with self.assertRaises(NoAuthError):
            stranger.set(path, b"quorum=2 changes=0 replica=0000000000000001 seen=0000000000000001")
        s.stop()
        self.refused(g.start(0, 1), "no permission")


if __name__ == "__main__":
    unittest.main()
