"""Replaces the disks and machines of a lab (lab.py) and resizes its group, while other faults go on.

One Turnover lasts for one round of faults, which begins and ends with a whole group. In a round, at most a minority of
the group loses its data. An operator, in a thread, runs `aurora_admin replica` only where the manual requires that.
"""
import collections
import concurrent.futures
import contextlib
import pathlib
import random
import signal
import subprocess
import threading
import time
from typing import Any, Self

from cluster import wait_until
from lab import DEADLINE_S, Lab, SchedulerHost

COMMAND_S = 10  # then the operator interrupts a command, and looks at the group again
SMALL, LARGE = 3, 5
FILES = ("data.mdb", "journal", "witness", "membership")


def has_files(s: SchedulerHost) -> bool:
    """A machine or disk of this round may have none yet."""
    return all(pathlib.Path(s.data, "log", name).exists() for name in FILES)


class Turnover:
    def __init__(self, lab: Lab, outcomes: collections.Counter[str], rng: random.Random) -> None:
        """outcomes: counts the operator's commands, and the voters that lost their places to a newcomer."""
        self.lab, self.outcomes, self.size = lab, outcomes, len(lab.schedulers)
        self.lost_disks = self.lost_machines = 0
        self.rng, self.resizes = rng, False
        self.copies: list[SchedulerHost] = []
        self.leaving: list[SchedulerHost] = []
        self.ending = threading.Event()
        self.thread = concurrent.futures.ThreadPoolExecutor(1)
        self.operator: concurrent.futures.Future[None] | None = None
        self.seen: dict[str, Any] | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self.ending.set()
        self.thread.shutdown()
        if failure:
            print(f"\nthe group was last seen as {self.seen}", flush=True)
        if self.operator:
            self.operator.result()

    # ---- faults; each returns whether it has happened

    def may_lose(self, more: int, resizes: bool) -> bool:
        """Whether the losses stay a minority of the smallest group of this round."""
        smallest = min(self.size, SMALL) if resizes else self.size
        return self.lost_disks + self.lost_machines + more <= (smallest - 1) // 2

    def replace_disk(self, victim: SchedulerHost) -> bool:
        if not self.may_lose(1, self.resizes):
            return False
        self.lost_disks += 1
        victim.lose_disk()
        victim.start()
        return True

    def replace_machine(self, victim: SchedulerHost) -> bool:
        if not self.may_lose(1, self.resizes) or victim in self.leaving:
            return False
        self.lost_machines += 1
        self.lab.retire(victim)
        self.start_newcomer()
        if self.lost_machines > 1:
            self.call_operator()  # it is not clear which newcomer replaces which voter
        return True

    def replace_machine_by_command(self, victim: SchedulerHost) -> bool:
        if not self.replace_machine(victim):
            return False
        self.call_operator()
        return True

    def resize(self, victim: SchedulerHost) -> bool:
        """Grows a small group by two. Shrinks a large one by the victim and the oldest other scheduler."""
        if self.resizes or self.copies or not self.may_lose(0, resizes=True):
            return False
        self.resizes = True
        if self.size >= LARGE:
            self.leaving = [victim, self.lab.others(victim)[0]]
        else:
            self.start_newcomer()
            self.start_newcomer()
        self.call_operator()
        return True

    def copy_replica(self, victim: SchedulerHost) -> bool:
        """Starts a copy of the running or paused victim. The votes of the one that stops are lost."""
        if self.resizes or not self.may_lose(1, resizes=False) or not has_files(victim):
            return False
        self.lost_machines += 1
        if self.rng.random() < 0.5:
            victim.freeze()
        self.copies.append(self.lab.join(self.lab.copy(victim)))
        time.sleep(self.rng.uniform(0, 5))
        return True

    def lose_file(self, victim: SchedulerHost) -> bool:
        """One file is missing, or is as it was when this last happened to the victim."""
        if not self.may_lose(1, self.resizes) or not has_files(victim):
            return False
        self.lost_disks += 1
        victim.end()
        victim.popen.wait(DEADLINE_S)

        name = self.rng.choice(FILES)
        current, old = pathlib.Path(victim.data, "log", name), pathlib.Path(victim.data, f"old-{name}")
        earlier = old.read_bytes() if old.exists() and self.rng.random() < 0.7 else None
        for each in FILES:
            with contextlib.suppress(FileNotFoundError):
                pathlib.Path(victim.data, f"old-{each}").write_bytes(current.with_name(each).read_bytes())
        current.unlink(missing_ok=True)
        if earlier:
            current.write_bytes(earlier)
        victim.start()
        return True

    def crash_in_recovery(self, victim: SchedulerHost) -> bool:
        """Slow syncs spread the kills over the steps that replace a corrupt directory."""
        if not self.may_lose(1, self.resizes) or not has_files(victim):
            return False
        self.lost_disks += 1
        victim.end()
        victim.popen.wait(DEADLINE_S)
        pathlib.Path(victim.data, "log", "journal").write_bytes(b"cut short")
        victim.delay_syncs(100)
        for _ in range(3):
            victim.start()
            time.sleep(self.rng.uniform(0, 2))
            victim.end()
            victim.popen.wait(DEADLINE_S)
        return True

    def replace_beside_hung_disk(self, victim: SchedulerHost) -> bool:
        """In an idle group the victim's disk hangs, and a running voter is replaced. Then that disk is lost."""
        if self.resizes or self.copies or not self.may_lose(1, resizes=True):
            return False
        self.resizes, self.leaving = True, [self.rng.choice(self.lab.others(victim))]
        self.lost_disks += 1
        self.lab.idle = True
        self.start_newcomer()
        time.sleep(2)
        victim.delay_syncs(1000 * DEADLINE_S)
        self.call_operator()
        time.sleep(self.rng.uniform(1, 4))
        victim.lose_disk()
        self.lab.idle = False
        return True

    def start_newcomer(self) -> None:
        self.lab.join(self.lab.new_scheduler(self.size // 2 + 1))

    # ---- the operator

    def staying(self) -> list[SchedulerHost]:
        return self.lab.others(*self.leaving, *self.copies)

    def call_operator(self) -> None:
        self.operator = self.operator or self.thread.submit(self.operate)

    def next_command(self, group: dict[str, Any]) -> list[str]:
        """The arguments that bring the group closer to the schedulers that stay. Empty: it must go on by itself."""
        wanted = {s.label for s in self.staying()}
        voters = {r["name"]: r["id"] for r in group["replicas"] if r["voter"] and r["name"]}
        surplus = [replica for name, replica in voters.items() if name not in wanted]
        waiting = [r["id"] for r in group["replicas"] if r["name"] in wanted - set(voters) and r["state"] != "DOWN"]
        if group["vacancies"]:
            return []
        if surplus and waiting:
            return ["replace", surplus[0], waiting[0]]
        if surplus and group["places"] > len(wanted):
            return ["remove", surplus[0]]
        return ["add", waiting[0]] if waiting and group["places"] < len(wanted) else []

    def operate(self) -> None:
        """A fault may get a command rejected or delay it. The operator then tries again."""
        while not self.ending.wait(0.2):
            group = self.lab.group()
            command = self.next_command(group) if group else []
            asked = next((s for s in self.lab.schedulers if s.leads()), None) if command else None
            if not asked:
                continue
            try:
                done = asked.replica_command(*command, seconds=COMMAND_S)
            except subprocess.TimeoutExpired:
                self.outcomes["commands interrupted"] += 1
                continue
            assert done.returncode in (0, 1), done
            self.outcomes["commands rejected" if done.returncode else f"replica {command[0]}"] += 1

    # ---- the end of the round

    def rejoin_displaced(self) -> None:
        """A new machine may take the place of the only voter that is down. That one then does as it is told."""
        for s in self.staying():
            if s.is_removed():
                assert self.lost_machines or self.resizes, f"{s.name} has lost its place to a replaced disk"
                self.outcomes["voters displaced while down"] += 1
                s.lose_disk()
                s.start()
                self.call_operator()

    def is_whole(self) -> bool:
        """Whether the schedulers that stay are running, and are the voters."""
        if self.operator and self.operator.done():
            self.operator.result()
        self.rejoin_displaced()
        group = self.lab.group()
        if not group:
            return False
        self.seen = group
        running = {s.page("/replica", seconds=2).get("replica") if s.votes() else None for s in self.staying()}
        return not group["vacancies"] and {r["id"] for r in group["replicas"] if r["voter"]} == running

    def ids_are_unique(self) -> bool:
        pages = [s.page("/replica", seconds=2) for s in self.lab.schedulers]
        ids = [page["replica"] for page in pages if page.get("votes")]
        return len(set(ids)) == len(ids)

    def finish(self) -> bool:
        """Waits until the group is whole, once the other faults are repaired. Returns whether anything has changed."""
        if not (self.lost_disks or self.lost_machines or self.resizes):
            return False
        if self.copies:
            wait_until(self.ids_are_unique, DEADLINE_S, pause=0.3, what="one of two processes with one id stops")
            for s in self.copies:
                self.lab.retire(s)
            self.call_operator()
        wait_until(self.is_whole, DEADLINE_S, pause=0.3, what="the group is whole")
        for s in self.leaving:
            self.lab.retire(s)
        return True


def outlive_new_group(lab: Lab) -> None:
    """The leader begins a new group while the others are cut off. They must stop when they return, and rejoin."""
    survivor = lab.settle()
    former = lab.others(survivor)
    for s in former:
        lab.cut(s, survivor, *lab.zookeepers, lab.master)
    survivor.end(signal.SIGTERM)
    survivor.popen.wait(DEADLINE_S)

    survivor.set_quorum_flag(1)
    argv = [survivor.command[0], "log", "new-group", *survivor.command[1:]]
    wait_until(lambda: subprocess.run(argv, capture_output=True, check=False).returncode == 0, DEADLINE_S, pause=0.5,
               what="the sessions of the others expire")
    survivor.start()
    wait_until(lambda: lab.write(survivor, f"new-group-{len(lab.acknowledged)}"), DEADLINE_S, what="it writes")

    processes = [s.popen for s in former]
    lab.heal(*lab.hosts)
    wait_until(lambda: all(p.poll() == 1 for p in processes), DEADLINE_S, what="the former members exit")

    for size, s in enumerate(former, start=1):
        s.lose_disk()
        s.set_quorum_flag(size // 2 + 1)
        s.start()
        wait_until(lambda s=s: lab.leader().replica_command("add", s.label).returncode == 0, DEADLINE_S,
                   what=f"{s.name} is added")
    for s in lab.schedulers:
        s.set_quorum_flag(len(lab.schedulers) // 2 + 1)
