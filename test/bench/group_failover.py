"""Failover with default flags: the table of faults (failover_faults.py), then the leader killed with 100,000 and with a
million running tasks, in turns with etcd's. The smaller cluster also shows snapshots, handovers and replays.
"""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time

import baseline
from cluster import wait_until
from etcd import Etcd
from failover_faults import fault_rows, lagging_rows
from first_write import ETCD_PUT, SET_QUOTA, first_write
from group_job import job
from table import median, row, spread
from tool import Tool

TASKS, MANY_TASKS = 100000, 1000000
TASKS_PER_JOB, TASKS_PER_AGENT = 10000, 100
SESSION_MS = 15000  # the default
MANY_TASKS_KILLS = 3
LAGGING_ROUNDS = 3
SNAPSHOTS = 2
PROBE_S = 4
REST_S = 1.2  # a restarted scheduler grants no lease in its first second
DEADLINE_S = 120


# ---------------- ours ----------------

class Ours:
    def __init__(self, build, tasks, side):
        self.tasks = tasks
        self.c = baseline.cluster(build, side, agents=tasks // TASKS_PER_AGENT, simulate=True, schedulers=3,
                                  session_ms=SESSION_MS, agent_resources="cpus:64;mem:65536;disk:1000000;ports:[31000-32000]",
                                  flags=[f"-max_tasks_per_job={TASKS_PER_JOB}"])

    def fill(self):
        """Returns how long it took."""
        began = time.monotonic()
        for i in range(self.tasks // TASKS_PER_JOB):
            answer = self.c.rpc("createJob", description=job(f"fill-{i}", TASKS_PER_JOB))
            if answer["responseCode"] != "OK":
                raise RuntimeError(f"createJob: {answer}")
        wait_until(lambda: self.c.scheduler.var("task_store_RUNNING") >= self.tasks, 300, pause=0.2, what="all are running")
        self.wait_calm()
        return time.monotonic() - began

    def wait_calm(self):
        """The leader has nothing left to write, and all standbys have applied it."""
        wait_until(lambda: self.c.scheduler.var("pipeline_held_steps") == 0, DEADLINE_S, what="all is durable")
        for s in self.c.followers():
            wait_until(lambda s=s: s.replica()["votes"] and s.replica()["lag"] <= 1, DEADLINE_S, what=f"{s.name} has caught up")

    def end_leader(self, how):
        """Sends the leader a signal. Returns it, and how many milliseconds later another one acknowledged a write."""
        time.sleep(REST_S)
        old, began = self.c.scheduler, time.monotonic()
        old.popen.send_signal(how)
        took = first_write([("127.0.0.1", s.http_port) for s in self.c.followers()], SET_QUOTA) - began
        old.popen.wait(DEADLINE_S)
        self.c.leader()
        return old, took * 1e3

    def restart(self, dead):
        """How long until it was level with the others again."""
        began = time.monotonic()
        dead.start(active=False)
        self.wait_calm()
        return time.monotonic() - began


# ---------------- snapshots ----------------

def longest_passes(schedulers, seconds):
    """Of their loops, by their own count (ms), which is renewed every second."""
    longest, end = [0] * len(schedulers), time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(0.7)
        longest = [max(n, s.var("loop_busy_ms")) for n, s in zip(longest, schedulers)]
    return longest


def snapshot(leader):
    began = time.monotonic()
    answer = leader.rpc("snapshot")
    if answer["responseCode"] != "OK":
        raise RuntimeError(f"snapshot: {answer}")
    return time.monotonic() - began


def probe(probes, schedulers, meanwhile):
    """For each scheduler the longest wait for /health and its own longest pass, in ms."""
    for p in probes:
        p.send(f"health {PROBE_S}")
    meanwhile()
    own = longest_passes(schedulers, PROBE_S / 2)
    return [(json.loads(p.read(PROBE_S + DEADLINE_S))["max_ms"], o) for p, o in zip(probes, own)]


def snapshot_rows(ours):
    """Everybody's /health is asked every millisecond from other processes, while nothing happens and while snapshots are written."""
    schedulers = [ours.c.scheduler, ours.c.followers()[0]]
    calm, busy, took, probes = [], [], [], []
    try:
        probes += [Tool(f"{ours.c.build}/test/bench_probe", s.http_port) for s in schedulers]
        for _ in range(SNAPSHOTS):
            calm.append(probe(probes, schedulers, lambda: None))
            busy.append(probe(probes, schedulers, lambda: took.append(snapshot(schedulers[0]))))
    finally:
        for p in probes:
            p.close()
    row(f"snapshot of {TASKS} tasks", f"{median(took) * 1e3:.0f} ms, worst {max(took) * 1e3:.0f} ms", "until its RPC is answered")
    for i, who in enumerate(("leader", "standby")):
        (worst, own), (base, own_base) = (tuple(max(f[i][k] for f in turns) for k in (0, 1)) for turns in (busy, calm))
        row(f"longest wait for the {who}'s /health meanwhile (longest pass of its loop)", f"{worst:.1f} ms ({own} ms)",
            f"without a snapshot {base:.1f} ms ({own_base} ms)", f"{worst / base:.1f}", "< 10 ms" if i == 0 else "")


# ---------------- replay ----------------

def replay(ours, folder):
    """What a start from a copy of this folder costs, the process alone."""
    with tempfile.TemporaryDirectory(dir=ours.c.build) as d:
        copy = os.path.join(d, "log")
        shutil.copytree(folder, copy)
        out = subprocess.run([f"{ours.c.build}/test/bench_replay", copy, "2"], check=True, timeout=120, stdout=subprocess.PIPE).stdout
    r = json.loads(out)
    if r["tasks"] < TASKS:
        raise RuntimeError(f"only {r['tasks']} tasks in the log")
    r["ms"] = r["open_ms"] + r["replay_ms"]
    return r


def replay_row(what, results):
    r = results[len(results) // 2]
    ms = median([x["ms"] for x in results])
    row(f"cold replay of {what}", f"{median([x['tasks'] / x['ms'] * 1e3 for x in results]):.0f} tasks/s: {ms:.0f} ms",
        f"{r['tasks']} tasks, {r['bytes'] / 1e6:.1f} MB; {median([x['open_ms'] for x in results]):.0f} ms of it to open the folder")


def folder_of(scheduler):
    return next(a.split("=", 1)[1] for a in scheduler.argv if a.startswith("-native_log_file_path="))


# ---------------- etcd ----------------

def kill_etcd(etcd):
    leader = etcd.leader()
    began = time.monotonic()
    leader.kill9()
    took = first_write([("127.0.0.1", m.client) for m in etcd.members if m is not leader], ETCD_PUT) - began
    leader.spawn()
    etcd.wait_healthy()
    return took


# ---------------- the whole ----------------

def fill_row(ours):
    row(f"createJob of {ours.tasks} tasks with 3 members, until all RUNNING", f"{ours.fill():.1f} s")


def kill_rows(ours, etcd, kills, goal):
    took, rejoin, etcd_took = [], [], []
    for _ in range(kills):
        dead, ms = ours.end_leader(signal.SIGKILL)
        took.append(ms)
        rejoin.append(ours.restart(dead) * 1e3)
        etcd_took.append(kill_etcd(etcd) * 1e3)
    row(f"leader process killed with {ours.tasks} tasks, {kills} times: p50 / p90 / max", spread(took),
        f"etcd, empty {spread(etcd_took)}", f"{median(took) / median(etcd_took):.2f}", goal)
    row("the killed one started again, until it has caught up", spread(rejoin))


def hand_over_row(ours, times):
    took = []
    for _ in range(times):
        old, ms = ours.end_leader(signal.SIGTERM)
        took.append(ms)
        ours.restart(old)
    row(f"SIGTERM to the leader with {TASKS} tasks, {times} times: p50 / p90 / max", spread(took), "", "", "< 100 ms")


def killed_replay_row(ours, what):
    dead, _ = ours.end_leader(signal.SIGKILL)
    replay_row(what, [replay(ours, folder_of(dead)) for _ in range(2)])
    ours.restart(dead)


def run(build, rounds):
    fault_rows(build, rounds)
    lagging_rows(build, min(rounds, LAGGING_ROUNDS))
    with tempfile.TemporaryDirectory(dir=build) as d, contextlib.closing(Etcd(os.path.join(d, "etcd"), 3)) as etcd:
        etcd.start()
        ours = Ours(build, TASKS, build)
        with ours.c:
            fill_row(ours)
            kill_rows(ours, etcd, rounds, "300 ms, ratio 0.33")
            killed_replay_row(ours, "that log as it was written")
            snapshot_rows(ours)
            killed_replay_row(ours, "the same log after a snapshot")
            hand_over_row(ours, rounds)

        ours = Ours(build, MANY_TASKS, build)
        with ours.c:
            fill_row(ours)
            kill_rows(ours, etcd, MANY_TASKS_KILLS, "1000 ms")
