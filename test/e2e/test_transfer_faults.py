"""Holds an import and a move in each of their phases, kills one party to all eight, and compares the files."""
import os
import unittest
from pathlib import Path

from tiers import extended
from transfers import DEADLINE_S, TaskProxy, TransferCase, archive, service, tree

PHASES = ("PREPARING", "STOPPING", "COPYING", "VERIFYING")
NAMES = [f"{kind}-{phase}" for kind in ("import", "move") for phase in PHASES]
# The transfers of one environment would take turns.
KEYS = {name: f"www-data/staging{i}/{name}" for i, name in enumerate(NAMES)}
# It notes a second writer, stops only when the file $HOLD is gone, and writes once more before it exits.
WRITER = """exec 9>>data/log; flock -n 9 || echo second writer >&9
trap 'while [ -e "$HOLD" ]; do sleep 0.5; done; echo stop >&9; exit' TERM
echo start >&9; sleep 9999 9>&- & wait"""


def content(directory):
    return {name: facts for name, facts in tree(directory).items() if name != "log"}


class FaultsTest(TransferCase):
    def setUp(self):
        self.proxy = TaskProxy(self, self.prepare().scheduler)
        self.c.start()
        self.hold, self.imported, self.names = Path(self.c.dir, "hold"), os.urandom(5 << 20), {}
        Path(self.c.dir, "new.tar").write_bytes(archive(("new", self.imported)))

        self.wait(lambda: b"host2" in self.c.scheduler.get("/agents"), "both agents")
        self.aurora("agent drain --yes host2")
        jobs = [service(WRITER, job=KEYS[name], stop="10m",
                        env={"HOLD": str(self.hold) * name.endswith("STOPPING")}) for name in NAMES]
        self.aurora("job run --detach", jobs)
        for name in NAMES:
            self.wait(lambda name=name: (self.files(name) / "log").read_text(), f"{name} starts")
            (self.files(name) / "old").write_bytes(os.urandom(5 << 20))
        self.wait(lambda: "ROLLING" not in str(self.c.rpc("getJobUpdateSummaries", jobUpdateQuery={})), "the updates")
        self.sources = {name: self.files(name) for name in NAMES}
        self.before = {name: content(path) for name, path in self.sources.items()}

    def hold_in_phase(self, request):
        if request["id"] not in self.names:
            self.names |= {t["id"]: t["job"]["name"] for t in self.listed("transfers")}
        name = self.names.get(request["id"], "")
        ticket = request["headers"]["Aurora-Ticket"]
        if request["action"] == "get":
            self.receivers.add(ticket)

        if name.endswith("PREPARING"):
            request["action"] = None
        elif ticket in self.receivers and (int(request["offset"]) > 0 if name.endswith("COPYING") else
                                           name.endswith("VERIFYING") and request["action"] == "done"):
            request["action"] = "ping"

    def all_are_held(self):
        return sorted(f"{t['kind'].lower()}-{t['phase']}" for t in self.listed("transfers")
                      if t["job"]["name"].endswith(t["phase"]) and "targetId" in t
                      and (t["bytes"] or t["phase"] != "COPYING")) == sorted(NAMES)

    def begin(self, name):
        return self.spawn(f"volume move --yes {KEYS[name]}/0" if "move" in name else
                          f"volume import --stop --yes {KEYS[name]}/0 new.tar")

    def check(self, name):
        """Returns whether the instance has a new volume."""
        source, now = self.sources[name], self.files(name)
        self.assertEqual(self.running(name)["slaveHost"], self.current(name)["host"])
        log = self.wait(lambda: (text := (now / "log").read_text()).endswith("start\n") and text, f"{name} writes")
        self.assertNotIn("second writer", log + (source / "log").read_text())
        self.assertEqual(content(source), self.before[name])
        if now != source and "import" in name:
            self.assertEqual([(now / file).read_bytes() == self.imported for file in content(now)], [True])
        else:
            self.assertEqual(content(now), self.before[name])
            written = (source / "log").read_text()  # first, since both may be one file that still grows
            self.assertTrue((now / "log").read_text().startswith(written), f"{name} has lost its last writes")
        return now != source

    def survive(self, fault):
        """Returns the transfers that have succeeded all the same. The others must do so at the second attempt."""
        self.hold.touch()
        self.receivers, self.proxy.edit = set(), self.hold_in_phase

        # An import whose own agent is slow to make an offer would go to the other one.
        self.clients = {name: self.begin(name) for name in NAMES if "import" in name}
        self.wait(lambda: sum("targetId" in t for t in self.listed("transfers")) == len(PHASES), "the imports begin")
        self.aurora("agent activate host2")
        self.clients |= {name: self.begin(name) for name in NAMES if "move" in name}
        self.wait(self.all_are_held, "each transfer is in its phase")
        self.assertIn("which is the limit", self.aurora("volume export @ninth/0 x", status=10))
        fault()
        del self.proxy.edit
        self.hold.unlink()

        statuses = {name: client.wait(DEADLINE_S) for name, client in self.clients.items()}
        self.wait(lambda: not any(t["phase"] in PHASES for t in self.listed("transfers")), "the transfers end")
        switched = {name for name in NAMES if self.check(name)}
        for name, status in statuses.items():
            self.assertIn(status, (-9, 0 if name in switched else 4), (name, self.clients[name].stderr.read()))

        for name, client in [(name, self.begin(name)) for name in NAMES if name not in switched]:
            self.assertEqual(client.wait(DEADLINE_S), 0, client.stderr.read())
            self.assertTrue(self.check(name))
        return switched

    def kill_agent(self, number):
        """Under mesos-local its tasks die too. Those of a real agent outlive it."""
        if hasattr(self.c.master, "agents"):
            self.c.master.agents[number - 1].kill9()
            self.c.master.agents[number - 1].spawn()
            return
        self.c.master.post("/control/agents/lose", {"agent": f"host{number}", "how": "unreachable", "kill_tasks": True})
        self.c.master.post("/control/agents/return", {"agent": f"host{number}"})

    def test_the_leader(self):
        self.assertEqual(self.survive(lambda: (self.c.scheduler.kill9(), self.c.scheduler.start())), set())

    @extended
    def test_the_clients(self):
        switched = self.survive(lambda: [client.kill() for client in self.clients.values()])
        self.assertEqual(set(NAMES) - switched, {"import-PREPARING", "import-COPYING"})

    @extended
    def test_the_agent_of_the_sources_and_the_imports(self):
        self.survive(lambda: self.kill_agent(1))

    @extended
    def test_the_agent_to_which_volumes_move(self):
        self.assertLessEqual({name for name in NAMES if "import" in name}, self.survive(lambda: self.kill_agent(2)))


if __name__ == "__main__":
    unittest.main()
