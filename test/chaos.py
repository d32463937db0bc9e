"""Long checks of failover on real processes with default flags (test/lib/lab.py).

faults   Random faults, up to three at a time, among them lost files, disks and machines, copies and resizes. No
         acknowledged write is lost, no two leaders acknowledge writes, no read is stale, and the group recovers.
steady   No fault, but busy CPUs and a large launch. The leader stays the same.
"""
import argparse
import collections
import os
import random
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "lib"))
from cluster import die_with_parent, wait_until  # noqa: E402
from lab import Lab, service  # noqa: E402
from turnover import Turnover, outlive_new_group  # noqa: E402

TASKS_PER_JOB, TASKS_PER_AGENT = 4000, 200
# Each takes the lab, a scheduler and another one.
FAULTS = {
    "kill": lambda lab, s, other: s.end(),
    "terminate": lambda lab, s, other: s.end(signal.SIGTERM),
    "power off": lambda lab, s, other: s.net and s.power_off(),
    "freeze": lambda lab, s, other: s.freeze(),
    "isolate": lambda lab, s, other: lab.cut(s, *(h for h in lab.hosts if h is not s)),
    "cut from peers": lambda lab, s, other: lab.cut(s, *lab.others(s)),
    "cut from one peer": lambda lab, s, other: lab.cut(s, other),
    "drop incoming": lambda lab, s, other: s.ignore(*lab.others(s)),
    "reset connections": lambda lab, s, other: lab.cut(s, *lab.others(s), *lab.zookeepers,
                                                       action="reject with tcp reset"),
    "lose packets": lambda lab, s, other: s.ignore(*lab.others(s), action="numgen random mod 100 < 30 drop"),
    "cut from ZooKeeper": lambda lab, s, other: lab.cut(s, *lab.zookeepers),
    "cut from Mesos": lambda lab, s, other: lab.cut(s, lab.master),
    "slow disk": lambda lab, s, other: s.delay_syncs(1000),
    "freeze ZooKeeper": lambda lab, s, other: lab.zookeepers[0].freeze(),
    "kill ZooKeeper": lambda lab, s, other: lab.zookeepers[0].end(),
    "full queue": lambda lab, s, other: lab.fill_queue(s, other, seconds=10) and s.end(),
    "kill all": lambda lab, s, other: [each.end() for each in lab.schedulers],
}
# Each takes the round's Turnover and a scheduler, and returns False if the group could lose more than a minority.
CHANGES = {
    "replace disk": Turnover.replace_disk,
    "replace machine": Turnover.replace_machine,
    "replace machine by command": Turnover.replace_machine_by_command,
    "resize": Turnover.resize,
    "copy": Turnover.copy_replica,
    "lose a file": Turnover.lose_file,
    "crash in recovery": Turnover.crash_in_recovery,
    "replace beside a hung disk": Turnover.replace_beside_hung_disk,
}
# Has a round of its own, since another fault could make `log new-group` lose writes, as it may.
NEW_GROUP, NEW_GROUP_CHANCE = "members outlive new-group", 0.02


def inject(lab, turnover, rng, leader):
    """Causes one random fault. Returns its name and its victim."""
    while True:
        name, victim = rng.choice([*FAULTS, *CHANGES]), rng.choice([leader, rng.choice(lab.schedulers)])
        if victim.retired.is_set() or (name in CHANGES and victim in turnover.copies):
            continue
        if name in FAULTS:
            FAULTS[name](lab, victim, rng.choice(lab.others(victim)))
        elif not CHANGES[name](turnover, victim):
            continue
        return name, victim


def run_faults(args):
    rng, counts, outcomes = random.Random(args.seed), collections.Counter(), collections.Counter()
    print(f"make chaos SEED={args.seed} FAULTS={args.faults} SCHEDULERS={args.schedulers}", flush=True)
    with Lab(args.build, args.schedulers) as lab:
        lab.start()
        lab.supervise()
        lab.load(seconds=3)
        while counts.total() < args.faults:
            if rng.random() < NEW_GROUP_CHANCE:
                counts[NEW_GROUP] += 1
                print(f"{time.strftime('%T')} {counts.total()}: {NEW_GROUP}", flush=True)
                outlive_new_group(lab)
                lab.check()
                continue

            leader, story = lab.leader(), []
            with Turnover(lab, outcomes, rng) as turnover:
                for _ in range(min(rng.randint(1, 3), args.faults - counts.total())):
                    name, victim = inject(lab, turnover, rng, leader)
                    counts[name] += 1
                    story.append(f"{name} ({victim.name}{', leader' * (victim is leader)})")
                    time.sleep(rng.uniform(0, 2))
                if rng.random() < 0.1:
                    leader.rpc("snapshot", 1)  # truncates the log, with its memberships, while a newcomer may fetch it
                if rng.random() < 0.05:
                    time.sleep(20)  # ZooKeeper sessions expire
                print(f"{time.strftime('%T')} {counts.total()}: {', '.join(story)}", end="", flush=True)

                lab.repair()
                repaired = time.monotonic()
                lab.progress()
                print(f"; writes {time.monotonic() - repaired:.1f} s after the repair", end="", flush=True)
                if turnover.finish():
                    print(f", {len(lab.schedulers)} voters after {time.monotonic() - repaired:.1f} s", end="")
            print(flush=True)
            lab.check()

        lab.settle()
        lab.check()
        changes = [(name, counts[name]) for name in (*CHANGES, NEW_GROUP)]
        print(", ".join(f"{name}: {n}" for name, n in [*changes, *outcomes.items()]))
        print(f"{counts.total()} faults, {len(lab.terms)} leaders, never two concurrently; none of "
              f"{len(lab.acknowledged)} acknowledged writes lost, none of {lab.reads} reads stale")


def run_steady(args):
    agents = [f"--agents={args.tasks // TASKS_PER_AGENT + 1}", "--agent-resources=cpus:64;mem:65536;disk:1000000"]
    for _ in range(args.busy):
        subprocess.Popen([sys.executable, "-c", "while True: pass"], preexec_fn=die_with_parent)
    with Lab(args.build, args.schedulers, master_flags=agents) as lab:
        leader, began = lab.start(), time.monotonic()
        lab.supervise()
        lab.load(pause_s=0.5, seconds=60)

        def undisturbed():
            assert not lab.exits, f"a needless failover: {lab.exits}"
            return True

        for i in range(0, args.tasks, TASKS_PER_JOB):
            job = service(f"job{i}", min(TASKS_PER_JOB, args.tasks - i))
            wait_until(lambda job=job: undisturbed() and leader.rpc("createJob", 300, description=job).get(
                "responseCode") == "OK", 600, pause=1, what="a job is created")
        wait_until(lambda: undisturbed() and (leader.var("task_store_RUNNING") or 0) >= args.tasks, 3600, pause=5,
                   what="all tasks run")
        print(f"{args.tasks} tasks run after {time.monotonic() - began:.0f} s", flush=True)

        while undisturbed() and time.monotonic() - began < args.minutes * 60:
            time.sleep(1)
        lab.check()
        assert lab.leader() is leader
        print(f"no failover in {(time.monotonic() - began) / 60:.0f} minutes; the longest time without a write was "
              f"{lab.longest_gap(began):.1f} s; {leader.var('scheduler_framework_disconnects')} disconnects from Mesos")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("check", choices=["faults", "steady"])
    parser.add_argument("--build", required=True, type=os.path.abspath)
    parser.add_argument("--schedulers", type=int, default=3)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--faults", type=int, default=500)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--tasks", type=int, default=10**6)
    parser.add_argument("--busy", type=int, default=os.cpu_count(), help="processes that only use a CPU")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    (run_faults if args.check == "faults" else run_steady)(args)


if __name__ == "__main__":
    main()
