"""Schedulers with default flags, ZooKeeper and mesos-local, each in its own network namespace, and faults for them.

    with Lab(build) as lab:
        lab.start()
        lab.cut(lab.leader(), lab.master)

The namespaces share a bridge that is connected to nothing else. Inside the `with` block, the calling thread and the
threads that it starts are on that bridge, so several labs can run concurrently in different threads. Needs root.
"""
import contextlib
import ctypes
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

from children import finish
from cluster import Process, wait_until
from command_line import run_aurora

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
DEADLINE_S = 90
ELECTION = "/aurora/scheduler"
QUOTA = {"resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}]}
# Delays each sync by as many milliseconds as the file $SYNC_DELAY has bytes.
SLOW_SYNC = """
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
static void delay(void)
{
    struct stat s;
    for (long ms = 0; stat(getenv("SYNC_DELAY"), &s) == 0 && ms < s.st_size; ms += 10) usleep(10000);
}
int fsync(int fd) { delay(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { delay(); return syscall(SYS_fdatasync, fd); }
"""


def checked(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), "cannot change the network namespace")


def current_namespace():
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


class Namespace:
    """A new network namespace. It lasts until close(), and at most as long as this process and its children."""

    def __init__(self):
        before = current_namespace()
        checked(LIBC.unshare(CLONE_NEWNET))
        self.fd = current_namespace()
        checked(LIBC.setns(before, CLONE_NEWNET))
        os.close(before)
        self.path = f"/proc/{os.getpid()}/fd/{self.fd}"
        self.prefix = ["nsenter", f"--net={self.path}"]

    def ip(self, *commands):
        subprocess.run([*self.prefix, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)

    def nft(self, script):
        subprocess.run([*self.prefix, "nft", script], check=True)

    def close(self):
        os.close(self.fd)


class Host(Process):
    """A machine that runs one program, `command`."""
    daemon = True

    def __init__(self, lab, name, port):
        super().__init__(name, [], lab.dir)
        self.lab, self.port, self.command, self.net, self.filters = lab, port, [], None, False
        self.number = next(n for n in lab.numbers if all(h.number != n for h in lab.hosts))
        self.ip, self.data = f"192.0.2.{self.number}", f"{lab.dir}/{name}"
        self.wanted = False  # the supervisor keeps it running
        os.mkdir(self.data)
        lab.hosts = [*lab.hosts, self]  # other threads iterate over the list

    @property
    def alive(self):
        return self.popen is not None and self.popen.poll() is None

    def start(self):
        with self.lab.lock:
            if not self.net:
                self.net = Namespace()
                self.lab.hub.ip(f"link add port{self.number} type veth peer name eth0 "
                                f"address 02:00:00:00:00:{self.number:02x} netns {self.net.path}",
                                f"link set port{self.number} master br0 up")
                self.net.ip("link set lo up", f"addr add {self.ip}/24 dev eth0", "link set eth0 up")
            if not self.alive:
                self.argv = self.net.prefix + self.command
                self.spawn()
            self.wanted = True

    def end(self, how=signal.SIGKILL):
        """Returns without waiting for the exit."""
        with self.lab.lock:
            self.wanted = False
            self.popen.send_signal(how)

    def restart(self):
        self.popen.wait(DEADLINE_S)
        self.start()

    def power_off(self):
        """The machine sends no last packet, and remembers no connection when it starts again."""
        with self.lab.lock:
            self.freeze()
            self.lab.hub.ip(f"link del port{self.number}")
            self.end()
            self.net.close()
            self.net, self.filters = None, False

    def freeze(self):
        self.popen.send_signal(signal.SIGSTOP)

    def thaw(self):
        self.popen.send_signal(signal.SIGCONT)

    def unplug(self):
        """Drops all packets in both directions, with one command."""
        self.filters = True
        self.net.nft("add table ip faults" + "".join(
            f"; add chain ip faults no_{hook} {{ type filter hook {hook} priority 0; policy drop; }}"
            for hook in ("input", "output")))

    def ignore(self, *senders, action="drop"):
        """Drops the packets that arrive from these hosts."""
        if self.net:
            self.filters = True
            self.net.nft("add table ip faults; add chain ip faults in { type filter hook input priority 0; }; add rule "
                         f"ip faults in ip saddr {{ {', '.join(h.ip for h in senders)} }} ip protocol tcp {action}")

    def request(self, path, body=None, seconds=5, headers=None):
        """Returns status and body; status 0 if there is no response."""
        with contextlib.closing(http.client.HTTPConnection(self.ip, self.port, timeout=seconds)) as c:
            try:
                c.request("GET" if body is None else "POST", path, body, headers or {})
                response = c.getresponse()
                return response.status, response.read().decode()
            except (OSError, http.client.HTTPException):
                return 0, ""

    def page(self, path, seconds=30):
        status, body = self.request(path, seconds=seconds)
        return json.loads(body) if status == 200 else {}


class ZooKeeperHost(Host):
    def configure(self, servers):
        """The timing is that of Debian's zoo.cfg, except that tests may ask for shorter sessions."""
        with open(f"{self.data}/myid", "w") as f:
            f.write(str(self.number))
        with open(f"{self.data}.cfg", "w") as f:
            f.write(f"tickTime=2000\ninitLimit=10\nsyncLimit=5\nminSessionTimeout=1000\ndataDir={self.data}\n"
                    f"clientPort={self.port}\nadmin.enableServer=false\npreAllocSize=1024\n")
            f.writelines(f"server.{z.number}={z.ip}:2888:3888\n" for z in servers if len(servers) > 1)
        self.command = ["java", "-Xmx96m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp",
                        "/usr/share/java/zookeeper.jar", "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                        f"{self.data}.cfg"]

    def mode(self):
        with socket.create_connection((self.ip, self.port), 2) as s, s.makefile() as lines:
            s.sendall(b"srvr")
            return next((line.split()[1] for line in lines if line.startswith("Mode: ")), None)


class SchedulerHost(Host):
    def __init__(self, lab, name, port):
        super().__init__(lab, name, port)
        self.retired = threading.Event()
        self.emptied_at = 0  # the length of its process log when it last lost its disk

    @property
    def label(self):
        """Its name for `aurora_admin replica`."""
        return f"{self.ip}:{self.port}"

    def lose_disk(self):
        """Kills the scheduler, and empties its directory."""
        self.end()
        self.popen.wait(DEADLINE_S)
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(f"{self.data}/log")
        self.emptied_at = len(self.log)

    def set_quorum_flag(self, size):
        self.command = [re.sub(r"(?<=^-native_log_quorum_size=).*", str(size), word) for word in self.command]

    def is_removed(self):
        """Whether it has been told to discard its current directory."""
        return "move its directory away" in self.log[self.emptied_at:]

    def votes(self):
        return self.page("/replica", seconds=2).get("votes")

    def replica_command(self, subcommand, *names, seconds=DEADLINE_S):
        """Runs `aurora_admin replica` against this scheduler. Returns the CompletedProcess."""
        return run_aurora("replica", subcommand, f"http://{self.label}", *names, env={"HOME": self.lab.dir},
                          status=None, build=self.lab.build, program="aurora_admin", timeout=seconds)

    def rpc(self, method, seconds=10, **args):
        """Calls this scheduler, whether it leads or not. Returns {} if there is no response."""
        headers = {"Content-Type": "application/json", "Bypass-Leader-Redirect": "true"}
        body = self.request(f"/api/v1/{method}", json.dumps(args), seconds, headers)[1]
        return json.loads(body) if body.startswith("{") else {}

    def write(self, key, seconds=10):
        return self.rpc("setQuota", seconds, ownerRole=key, quota=QUOTA).get("responseCode") == "OK"

    def has(self, key, seconds=10):
        """Whether a read shows what write() stored; None if the read fails."""
        response = self.rpc("getQuota", seconds, ownerRole=key)
        if response.get("responseCode") != "OK":
            return None
        return {"ramMb": 1} in response["result"]["getQuotaResult"]["quota"]["resources"]

    def leads(self):
        return self.alive and self.request("/leaderhealth", seconds=1)[0] == 200

    def var(self, name):
        return self.page("/vars.json").get(name)

    def delay_syncs(self, ms):
        with open(self.env["SYNC_DELAY"], "a") as f:
            f.truncate(ms)


class Lab:
    def __init__(self, build, schedulers=3, zookeepers=1, flags=(), master_flags=("--agents=4",)):
        if os.geteuid() != 0:
            raise unittest.SkipTest("only root can create network namespaces")
        self.dir, self.hosts, self.threads = tempfile.mkdtemp(prefix="aurora-lab-"), [], []
        self.build, self.flags, self.lock = build, flags, threading.RLock()
        self.numbers, self.names = itertools.cycle(range(2, 255)), (f"scheduler{i}" for i in itertools.count())
        self.companions = []  # functions that run in a thread for each scheduler
        self.idle = False  # the clients of load() do not write
        self.acknowledged = []  # (time.monotonic(), key)
        self.terms = {}  # for each leader's process: when it first acknowledged a write, and when its last one was sent
        self.stale_reads, self.reads = [], 0
        self.exits = []  # (name, status) of schedulers that have exited by themselves

        m = self.master = Host(self, "master", 5050)
        m.command = [f"{build}/mesos-local", f"--ip={m.ip}", f"--port={m.port}", f"--work-dir={m.data}", "--simulate",
                     *master_flags]
        self.zookeepers = [ZooKeeperHost(self, f"zookeeper{i}", 2181) for i in range(zookeepers)]
        for z in self.zookeepers:
            z.configure(self.zookeepers)
        self.zk_endpoints = ",".join(f"{z.ip}:{z.port}" for z in self.zookeepers)
        self.schedulers = [self.new_scheduler(schedulers // 2 + 1) for _ in range(schedulers)]

    def new_scheduler(self, quorum, build=None, cluster="aurora"):
        """A machine that is not running, and is not in `schedulers`. Another cluster has its own znodes."""
        s, m = SchedulerHost(self, next(self.names), 8081), self.master
        s.command = [f"{build or self.build}/aurora-scheduler", "-cluster_name=test", f"-ip={s.ip}",
                     f"-hostname={s.ip}", f"-http_port={s.port}", f"-mesos_master_address={m.ip}:{m.port}",
                     f"-native_log_file_path={s.data}/log", f"-backup_dir={s.data}/backups",
                     f"-zk_endpoints={self.zk_endpoints}", f"-serverset_path=/{cluster}/scheduler",
                     f"-native_log_zk_group_path=/{cluster}/log", f"-native_log_quorum_size={quorum}", *self.flags]
        s.env = {"LIBPROCESS_IP": s.ip, "LIBPROCESS_PORT": "8083", "SYNC_DELAY": f"{s.data}/sync-delay",
                 "LD_PRELOAD": f"{self.dir}/slow-sync.so", "ASAN_OPTIONS": "verify_asan_link_order=0"}
        return s

    def __enter__(self):
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", f"{self.dir}/slow-sync.so"], input=SLOW_SYNC,
                       text=True, check=True)
        self.outside, self.hub = current_namespace(), Namespace()
        self.hub.ip("link set lo up", "link add br0 address 02:00:00:00:00:01 type bridge",
                    "addr add 192.0.2.1/24 dev br0", "link set br0 up")
        checked(LIBC.setns(self.hub.fd, CLONE_NEWNET))
        return self

    def __exit__(self, failure, *_):
        for s in self.schedulers:
            s.retired.set()
        started = [h for h in self.hosts if h.popen]
        for h in started:
            if h.alive:
                h.popen.allow_exit()  # a leader may notice that its followers are gone
        for h in started:
            h.end()
            h.popen.wait()
            if h.net:
                h.net.close()
        for t in self.threads:
            t.join()
        checked(LIBC.setns(self.outside, CLONE_NEWNET))
        os.close(self.outside)
        self.hub.close()

        try:
            finish(self.dir, failed=failure is not None)
        finally:
            shutil.rmtree(self.dir)

    def start(self):
        """Returns the leader."""
        for h in (self.master, *self.zookeepers):
            h.start()
        for z in self.zookeepers:
            wait_until(z.mode, DEADLINE_S, what="ZooKeeper serves")
        for s in self.schedulers:
            s.start()
        return self.settle()

    def leader(self, among=None):
        return wait_until(lambda: next((s for s in among or self.schedulers if s.leads()), None), DEADLINE_S,
                          what="a scheduler leads")

    def others(self, *these):
        return [s for s in self.schedulers if s not in these]

    def settle(self):
        """Waits until all schedulers vote, reach each other and have caught up. Returns the leader."""
        def settled(r):
            whole = not r.get("fastFailover") or r["reachable"] == len(self.schedulers)
            return r.get("votes") and r["leader"] and r["lag"] <= 1 and whole
        wait_until(lambda: all(settled(s.page("/replica")) for s in self.schedulers), DEADLINE_S, what="all is well")
        return self.leader()

    def znodes(self, prefix):
        """Data and session of the election's znodes that begin with the prefix, oldest first."""
        zk, found = KazooClient(self.zk_endpoints), []
        zk.start(DEADLINE_S)
        try:
            for name in sorted((n for n in zk.get_children(ELECTION) if n.startswith(prefix)), key=lambda n: n[-10:]):
                with contextlib.suppress(NoNodeError):
                    data, stat = zk.get(f"{ELECTION}/{name}")
                    found.append((data.decode(), stat.ephemeralOwner))
        finally:
            zk.stop()
            zk.close()
        return found

    def line(self):
        """The schedulers in the order of their candidates."""
        return [s for ip, _ in self.znodes("_c_") for s in self.schedulers if s.ip == ip]

    # ---- machines that come and go

    def join(self, s):
        """Starts a new_scheduler(), with the supervisor and the clients that the others have. Returns it."""
        s.start()
        self.schedulers = [*self.schedulers, s]
        for function in self.companions:
            self.accompany(s, function)
        return s

    def retire(self, s):
        """Powers a machine off for good."""
        s.retired.set()
        if s.net:
            s.power_off()
        s.popen.wait(DEADLINE_S)
        self.schedulers, self.hosts = self.others(s), [h for h in self.hosts if h is not s]

    def group(self):
        """What `aurora_admin replica list` shows; None if no scheduler leads."""
        leader = next((s for s in self.schedulers if s.leads()), None)
        return leader and leader.rpc("listReplicas", 3).get("result", {}).get("replicaGroup")

    # ---- faults

    def cut(self, host, *others, action="drop"):
        host.ignore(*others, action=action)
        for other in others:
            other.ignore(host, action=action)

    def heal(self, *hosts):
        """These hosts receive all packets again."""
        for h in hosts:
            if h.filters:
                h.net.nft("delete table ip faults")
                h.filters = False

    def tear_down_framework(self):
        framework = re.findall(r"mesos-registered framework=(\S+)", self.leader().log)[-1]
        assert self.master.request("/control/frameworks/teardown", json.dumps({"framework": framework}))[0] == 200

    def leave_behind(self, leader, writes):
        """The next in line misses the writes, and its disk hangs as it catches up. Returns it and the other standby."""
        behind, current = self.others(leader)
        behind.end(signal.SIGTERM)
        behind.popen.wait(DEADLINE_S)
        assert all(leader.write(f"missed{i % 10}") for i in range(writes))
        behind.delay_syncs(1000)  # a disk that hangs already would keep it from starting
        for s in behind, current:
            if s.alive:
                s.end(signal.SIGTERM)
                s.popen.wait(DEADLINE_S)
            stood = s.log.count(" candidate ")
            s.start()
            wait_until(lambda s=s, stood=stood: s.log.count(" candidate ") > stood and self.line()[-1] is s, DEADLINE_S,
                       what=f"{s.name} stands")
            behind.delay_syncs(1000 * DEADLINE_S)
        wait_until(lambda: current.var("jvm_uptime_secs") >= 2, DEADLINE_S, what="it grants leases again")
        return behind, current

    def copy(self, original):
        """A new_scheduler() with a copy of the directory."""
        twin = self.new_scheduler(len(self.schedulers) // 2 + 1)
        with contextlib.suppress(shutil.Error):  # a running scheduler may remove a file meanwhile
            shutil.copytree(f"{original.data}/log", f"{twin.data}/log")
        return twin

    def fill_queue(self, leader, standby, seconds=DEADLINE_S):
        """Hangs the standby's disk, and writes until it drops requests. Returns whether it does within the time."""
        def dropped():
            return standby.page("/vars.json", seconds=2).get("log_requests_dropped", 0)
        standby.delay_syncs(1000 * DEADLINE_S)
        before, end = dropped(), time.monotonic() + seconds

        # Requests queue up only behind a megabyte of records.
        for n in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
            if n < 15:
                job = service(f"large{n}", 1)
                job["taskConfig"]["executorConfig"]["data"] += " #" + os.urandom(50000).hex()
                leader.rpc("createJob", description=job)
                leader.rpc("killTasks", job=job["key"])
            elif not leader.write(f"queued{n % 10}"):
                break
            if n % 50 == 49 and dropped() > before:
                return True
        return False

    def repair(self):
        """Ends all faults."""
        self.heal(*self.hosts)
        for s in self.schedulers:
            s.delay_syncs(0)
        started = [h for h in self.hosts if h.popen]
        for h in started:
            h.thaw()
        for h in started:
            if not h.wanted:
                h.restart()

    # ---- in the background

    def accompany(self, s, function):
        self.threads.append(threading.Thread(target=function, args=[s], daemon=True))
        self.threads[-1].start()

    def for_each_scheduler(self, function):
        self.companions.append(function)
        for s in self.schedulers:
            self.accompany(s, function)

    def supervise(self, delay_s=2):
        """Restarts schedulers that exit, by default after the delay of the systemd unit. The test judges `exits`."""
        def watch(s):
            s.daemon = s.popen.daemon = False
            while not s.retired.wait(0.1):
                with self.lock:
                    if not s.wanted or s.alive:
                        continue
                    self.exits.append((s.name, s.popen.returncode))
                s.retired.wait(delay_s)
                with self.lock:
                    if s.wanted and not s.retired.is_set():
                        s.start()
        self.for_each_scheduler(watch)

    def write(self, s, key, seconds=10):
        """A write that check() knows of. Returns whether it was acknowledged."""
        process, sent = s.popen, time.monotonic()
        if not s.write(key, seconds):
            return False
        now = time.monotonic()
        self.acknowledged.append((now, key))
        if process is s.popen:
            name = f"{s.name} (pid {process.pid})"
            self.terms[name] = self.terms.get(name, [now])[0], sent
        return True

    def load(self, pause_s=0.1, seconds=10):
        """Each scheduler gets one client that writes, and one that reads the latest write of all."""
        def write(s):
            for n in itertools.takewhile(lambda _: not s.retired.wait(pause_s), itertools.count()):
                if not self.idle:
                    self.write(s, f"{s.name}-{n}", seconds)

        def read(s):
            while not s.retired.wait(pause_s):
                for _, key in self.acknowledged[-1:]:
                    found = s.has(key, 1)
                    self.reads += found is not None
                    if found is False:
                        self.stale_reads.append((s.name, key))
        self.for_each_scheduler(write)
        self.for_each_scheduler(read)

    def progress(self, writes=3):
        goal = len(self.acknowledged) + writes
        wait_until(lambda: len(self.acknowledged) >= goal, DEADLINE_S, what="writes are acknowledged")

    def longest_gap(self, since):
        """The longest time without an acknowledged write, in seconds."""
        times = [since, *(at for at, _ in self.acknowledged if at > since), time.monotonic()]
        return max(b - a for a, b in itertools.pairwise(times))

    def rival_leaders(self):
        """Pairs of processes of which each acknowledged a write that was sent after the other had acknowledged one.

        A process leads only once, so in any other pair one has followed the other.
        """
        pairs = itertools.combinations(self.terms.copy().items(), 2)
        return [(a, b) for (a, (a_first, a_last)), (b, (b_first, b_last)) in pairs
                if a_last > b_first and b_last > a_first]

    def check(self):
        """No acknowledged write is lost, no two led concurrently, no read was stale, and no scheduler has crashed."""
        assert not self.rival_leaders(), f"two leaders acknowledged writes: {self.rival_leaders()}"
        keys = {key for _, key in list(self.acknowledged)}
        lost = keys - set(wait_until(lambda: self.leader().page("/quotas"), DEADLINE_S, what="the quotas"))
        assert not lost, f"{len(lost)} acknowledged writes are lost: {sorted(lost)[:10]}"
        assert not self.stale_reads, f"stale reads: {self.stale_reads[:10]}"
        assert all(status in (0, 1) for _, status in self.exits), f"a scheduler has crashed: {self.exits}"


def service(name, instances):
    key = {"role": "www-data", "environment": "test", "name": name}
    return {"key": key, "owner": {"user": "www-data"}, "instanceCount": instances, "taskConfig": {
        "job": key, "owner": {"user": "www-data"}, "isService": True,
        "resources": [{"numCpus": 0.01}, {"ramMb": 1}, {"diskMb": 1}],
        "executorConfig": {"name": "CommandExecutor", "data": "sleep 86400"}}}
