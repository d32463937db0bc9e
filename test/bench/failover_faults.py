"""The time without writes after each kind of fault: three schedulers with default flags in network namespaces, and etcd
with its default flags on the same bridge. Rows that mostly wait run concurrently, each in a lab of its own.
"""
import concurrent.futures
import itertools
import json
import random
import signal
import subprocess
import threading
import time

from cluster import wait_until
from first_write import ETCD_PUT, SET_QUOTA, first_write
from lab import DEADLINE_S, Host, Lab
from table import median, row

OUTAGE_S = 60
WATCH_S = 25  # longer than a ZooKeeper session
WRITE_PAUSE_S = 0.1
MISSED_WRITES, SYNC_MS = 3000, 10
STABLE_S = 10  # silent leaders that last less than this in a row make the group back off: docs/operating.md#failover


def seconds(values):
    return f"{median(values):.2f} s, worst of {len(values)} {max(values):.2f} s"


class Schedulers:
    request = SET_QUOTA

    def __init__(self, lab):
        self.members, self.settle = lab.schedulers, lab.settle


class Etcd:
    request = ETCD_PUT

    def __init__(self, lab):
        self.members = [Host(lab, f"etcd{i}", 2379) for i in range(3)]
        cluster = ",".join(f"{m.name}=http://{m.ip}:2380" for m in self.members)
        for m in self.members:
            clients, peers = f"http://{m.ip}:{m.port}", f"http://{m.ip}:2380"
            m.command = ["etcd", "--name", m.name, "--data-dir", m.data, "--initial-cluster", cluster,
                         "--listen-client-urls", clients, "--advertise-client-urls", clients,
                         "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers]
            m.start()

    @staticmethod
    def put(member, timeout):
        return member.request("/v3/kv/put", '{"key": "YQ==", "value": "Yg=="}', timeout)[0] == 200

    def settle(self):
        def leads(m):
            status = json.loads(m.request("/v3/maintenance/status", "{}")[1])
            return status.get("leader") == status["header"]["member_id"]
        return wait_until(lambda: all(self.put(m, 1) for m in self.members) and next(filter(leads, self.members), None),
                          DEADLINE_S, what="etcd has a leader")


def time_fault(lab, group, fault):
    """fault(lab, group, leader) returns the moment at which it took effect, and the members that can still write."""
    group.settle()
    time.sleep(random.uniform(1.2, 1.4))  # restarts are over, and the fault falls anywhere between two heartbeats
    leader = group.settle()
    began, members = fault(lab, group, leader)
    took = first_write([(m.ip, m.port) for m in members], group.request) - began
    if leader not in members:
        leader.end()
    lab.repair()
    return took


def at_leader(action):
    def fault(lab, group, leader):
        began = time.monotonic()
        action(lab, leader)
        return began, [m for m in group.members if m is not leader]
    return fault


def restart_beside_cut_standby(lab, group, leader):
    cut = lab.line()[1] if leader in lab.schedulers else next(m for m in group.members if m is not leader)
    rest = [m for m in group.members if m is not cut]
    lab.cut(cut, *rest)
    began = time.monotonic()
    leader.end(signal.SIGKILL)
    leader.restart()
    return began, rest


def beside_etcd(*faults):
    def measure(lab, ready, rounds):
        groups = Schedulers(lab), Etcd(lab)
        groups[1].settle()
        ready()
        for what, fault, goal in faults:
            times = []
            for _ in range(rounds):
                time.sleep(STABLE_S)
                times.append([time_fault(lab, g, fault) for g in groups])
            ours, etcd = zip(*times, strict=True)
            yield what, seconds(ours), f"etcd {seconds(etcd)}", f"{median(ours) / median(etcd):.2f}", goal
    return measure


def lagging_successor(lab, ready, rounds):
    took, lags = [], []
    ready()
    for _ in range(rounds):
        leader = lab.settle()
        behind, current = lab.leave_behind(leader, MISSED_WRITES)
        lags.append(behind.page("/replica")["lag"])
        for s in lab.schedulers:
            s.delay_syncs(SYNC_MS)
        began = time.monotonic()
        leader.end()
        took.append(first_write([(s.ip, s.port) for s in (behind, current)], SET_QUOTA) - began)
        lab.repair()
    yield (f"leader killed while the next in line lags; syncs take {SYNC_MS} ms", seconds(took),
           f"{min(lags)} positions behind, or more", "", "0.3 s")


def full_queue(lab, ready, rounds):
    took = []
    ready()
    for _ in range(rounds):
        leader = lab.settle()
        stalled, current = lab.others(leader)
        assert lab.fill_queue(leader, stalled), "the standby drops no request"
        leader.end()
        time.sleep(random.uniform(1.2, 1.4))  # the successor's request has been dropped
        began = time.monotonic()
        stalled.delay_syncs(0)
        took.append(first_write([(s.ip, s.port) for s in (stalled, current)], SET_QUOTA) - began)
        lab.repair()
    yield "leader killed while a standby's queue is full; from when its disk works", seconds(took), "", "", "0.5 s"


def watch_writes(lab, fault):
    """The longest time between two acknowledged writes while fault() runs."""
    lab.supervise()
    lab.load(WRITE_PAUSE_S, seconds=30)
    lab.progress()
    began = time.monotonic()
    fault()
    lab.progress()
    gap = lab.longest_gap(began)
    lab.check()
    return f"longest gap {gap:.2f} s, {len(lab.exits)} exits"


def without_consequence(what, fault):
    def measure(lab, ready, _):
        def outage():
            fault(lab)
            time.sleep(OUTAGE_S)
            lab.repair()
            time.sleep(WATCH_S)
        ready()
        yield what, watch_writes(lab, outage), f"the client pauses {WRITE_PAUSE_S} s between writes", "", "none"
    return measure


def slow_syncs(lab, ready, _):
    etcd, puts, tracers = Etcd(lab), [], []
    leader = etcd.settle()

    def slow():
        for s in lab.schedulers:
            s.delay_syncs(1000)
        for m in etcd.members:  # a preloaded library cannot delay the system calls of a Go program
            tracers.append(subprocess.Popen(["strace", "-fqq", "-o/dev/null", f"-p{m.pid}", "-etrace=fsync,fdatasync",
                                             "-einject=fsync,fdatasync:delay_enter=1s"]))
        puts.append(time.monotonic())
        while time.monotonic() < puts[0] + OUTAGE_S:
            if etcd.put(leader, 30):
                puts.append(time.monotonic())
            time.sleep(WRITE_PAUSE_S)
        puts.append(time.monotonic())
        for tracer in tracers:
            assert tracer.poll() is None, "strace cannot attach to etcd"
            tracer.kill()
            tracer.wait()

    ready()
    ours = watch_writes(lab, slow)
    yield (f"every sync takes 1 s, for {OUTAGE_S} s", ours,
           f"etcd {max(b - a for a, b in itertools.pairwise(puts)):.2f} s", "", "slow, no exits")


def mesos_faults(lab, ready, _):
    def until_registered_again(fault):
        leader = lab.leader()
        before, began = leader.log.count("mesos-registered"), time.monotonic()
        fault()
        wait_until(lambda: leader.log.count("mesos-registered") > before, DEADLINE_S, what="it registers again")
        return f"{time.monotonic() - began:.1f} s"

    def reboot():
        lab.master.power_off()
        lab.master.restart()

    lab.supervise()
    ready()
    took = [time_fault(lab, Schedulers(lab), at_leader(lambda lab, s: lab.cut(s, lab.master))) for _ in range(3)]
    yield "leader silently cut from Mesos, until another one writes", seconds(took), "", "", "15 s"
    yield "master rebooted, until registered again", until_registered_again(reboot), "", "", "15 s"
    yield "framework torn down, until registered again", until_registered_again(lab.tear_down_framework), "", "", "15 s"


# Each has its number of ZooKeeper servers, and a generator of rows.
LABS = [
    (1, beside_etcd(("leader process killed", at_leader(lambda lab, s: s.end()), "0.3 s, ratio 0.33"),
                    ("leader loses power", at_leader(lambda lab, s: s.power_off()), "1.5 s"))),
    (1, beside_etcd(("leader frozen", at_leader(lambda lab, s: s.freeze()), "1.5 s"),
                    ("leader isolated", at_leader(lambda lab, s: s.unplug()), "1.5 s"))),
    (1, beside_etcd(("next in line cannot reach its peers; leader killed and restarted", restart_beside_cut_standby,
                     "1.5 s"))),
    (3, without_consequence("ZooKeeper's leader loses power",
                            lambda lab: next(z for z in lab.zookeepers if z.mode() == "leader").power_off())),
    (1, without_consequence(f"all of ZooKeeper down for {OUTAGE_S} s", lambda lab: lab.zookeepers[0].end())),
    (1, without_consequence(f"both followers cut from ZooKeeper for {OUTAGE_S} s",
                            lambda lab: lab.cut(lab.zookeepers[0], *lab.others(lab.leader())))),
    (1, slow_syncs),
    (1, mesos_faults),
]


def fault_rows(build, rounds, kinds=LABS):
    all_started = threading.Barrier(len(kinds))  # starting keeps the CPUs busy

    def run_lab(zookeepers, measure):
        with Lab(build, zookeepers=zookeepers) as lab:
            lab.start()
            return list(measure(lab, lambda: all_started.wait(2 * DEADLINE_S), rounds))

    with concurrent.futures.ThreadPoolExecutor(len(kinds)) as pool:
        labs = [pool.submit(run_lab, *each) for each in kinds]
    for lab in sorted(labs, key=lambda lab: lab.exception() is not None):
        for cells in lab.result():
            row(*cells)


def lagging_rows(build, rounds):
    """Each runs alone, because its writes would take the CPUs from the other labs."""
    for measure in (lagging_successor, full_queue):
        fault_rows(build, rounds, [(1, measure)])
