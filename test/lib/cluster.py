"""Starts real processes for tests and benchmarks: mesos-local and schedulers on loopback, in a folder of their own.

    with Cluster(agents=2) as c:
        c.rpc("createJob", description={...})
        c.scheduler.kill9()
        c.scheduler.start()

With schedulers=3 there are c.schedulers, a real ZooKeeper c.zk (zk=True: for a single scheduler, too; zk=3: an ensemble) and the other
functions go to whoever leads (c.leader()). With net=Network() (network.py) the schedulers "s0", "s1", ... reach each other and ZooKeeper,
"zk", only through that. With master_path the master is looked for in ZooKeeper.

$BUILD is the build to test (build/asan under `make test`). Everything that was started is stopped at the end. children.py says which
exits fail a test. If tests share a cluster that runs commands, the jobs that each has added are removed before the next.
"""
import contextlib
import ctypes
import http.client
import functools
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
import uuid

from children import Child, before_each_test, finish
from leftovers import jobs_of, remove_jobs

START_S = 60
SESSION_MS = 15000  # the scheduler's default; a test that waits for the end of a session names a shorter one
TASK_PORTS = 200


claimed_ports = []  # sockets that last as long as this process


def claim(port):
    """Takes a port for this process, so that tests that run side by side never choose the same one. The name of an abstract socket serves
    as the lock."""
    s = socket.socket(socket.AF_UNIX)
    try:
        s.bind(f"\0aurora-test-port-{port}")
        claimed_ports.append(s)
        return True
    except OSError:
        s.close()
        return False


def free_port():
    """A port below the range that the system gives to outgoing connections. One of those could take it while a process restarts."""
    while True:
        port = random.SystemRandom().randrange(15000, 31000)
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as the processes do
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                continue
        if claim(port):
            return port


@functools.cache
def task_ports():
    """A range for the agents of this process, since the tasks of tests that run side by side listen on the same machine."""
    first = next(port for port in range(10000, 15000, TASK_PORTS) if claim(port))
    return f"ports:[{first}-{first + TASK_PORTS - 1}]"


def wait_until(condition, seconds=60, pause=0.05, what="condition"):
    """Polls until condition() is true; connection errors count as false."""
    end = time.monotonic() + seconds
    while True:
        try:
            value = condition()
            if value:
                return value
        except (OSError, urllib.error.URLError, ValueError):
            pass
        if time.monotonic() > end:
            raise AssertionError(f"{what}: not within {seconds} s")
        time.sleep(pause)


def die_with_parent():
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


class Process:
    """One process that can be started again with the same arguments."""
    daemon = False  # whether an exit fails a test that does not expect it

    def __init__(self, name, argv, directory, env=None):
        self.name, self.argv, self.dir, self.env = name, argv, directory, env or {}
        self.log_path = os.path.join(directory, f"{name}.log")
        self.popen = None

    @property
    def pid(self):
        return self.popen.pid

    @property
    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def spawn(self, stdin=subprocess.DEVNULL):
        if self.popen:
            self.popen.forget_if_blameless()
        self.popen = Child(self.name, self.argv, self.log_path, self.daemon, stdin=stdin,
                           env=dict(os.environ, **self.env), preexec_fn=die_with_parent)

    def wait_ready(self, ready, pause=0.01):
        def check():
            if self.popen.poll() is not None:
                raise RuntimeError(f"{self.name} ended with {self.popen.wait()}:\n{self.log[-5000:]}")
            return ready()
        try:
            wait_until(check, START_S, pause=pause, what=f"{self.name} is ready")
        except AssertionError as e:
            raise AssertionError(f"{e}\n{self.log[-5000:]}") from None

    def kill9(self):
        self.popen.kill()
        self.popen.wait()

    def stop(self, seconds=30):
        """Sends SIGTERM and returns the exit status."""
        if self.popen is None or self.popen.poll() is not None:
            return self.popen and self.popen.returncode
        self.popen.terminate()
        try:
            return self.popen.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill9()
            raise AssertionError(f"{self.name} did not stop on SIGTERM:\n{self.log[-5000:]}") from None


class Master(Process):
    daemon = True

    def __init__(self, build, directory, port, agents, simulate, resources, flags):
        self.port = port
        argv = [f"{build}/mesos-local", "--ip=127.0.0.1", f"--port={port}", f"--agents={agents}",
                f"--work-dir={directory}/mesos"]
        argv.append("--simulate" if simulate else "--no-switch-user")  # most roles in the tests are not users of the machine
        if os.path.exists(f"{build}/aurora-output"):  # releases without that program lack the flag too
            argv.append("--enforce-disk")
        if resources or not simulate:
            argv.append(f"--agent-resources={resources or 'cpus:4;mem:4096;disk:10000;' + task_ports()}")
        super().__init__("mesos-local", argv + flags, directory)
        self.tls = None  # an ssl.SSLContext, if its environment turns TLS on

    def start(self):
        self.spawn()
        self.wait_ready(lambda: self.get("/health") is not None)

    def get(self, path, data=None):
        url = f"{'https' if self.tls else 'http'}://127.0.0.1:{self.port}{path}"
        with urllib.request.urlopen(url, data, timeout=30, context=self.tls) as r:
            return r.read()

    def post(self, path, body=None):
        return self.get(path, json.dumps(body or {}).encode())


class ZooKeeper(Process):
    """Debian's ZooKeeper. Its data survives kill9() and start(). quorum: for each server of an ensemble, its ports for peers and for elections."""

    def __init__(self, directory, number=0, quorum=()):
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        name = f"zookeeper{number or ''}"
        config, self.data = os.path.join(directory, f"{name}.cfg"), os.path.join(directory, f"{name}.data")
        os.makedirs(self.data)
        with open(os.path.join(self.data, "myid"), "w", encoding="utf-8") as f:
            f.write(str(number))
        with open(config, "w", encoding="utf-8") as f:
            f.write(f"tickTime=200\ndataDir={self.data}\nclientPort={self.port}\n"
                    "clientPortAddress=127.0.0.1\nadmin.enableServer=false\nmaxClientCnxns=0\n"
                    "4lw.commands.whitelist=*\nmaxSessionTimeout=60000\ninitLimit=100\nsyncLimit=20\n")
            f.writelines(f"server.{i}=127.0.0.1:{a}:{b}\n" for i, (a, b) in enumerate(quorum, 1))
        super().__init__(name, ["java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp",
                                "/usr/share/java/zookeeper.jar",
                                "org.apache.zookeeper.server.quorum.QuorumPeerMain", config], directory)

    def ask(self, word):
        """The answer to a four-letter word."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=5) as s:
            s.sendall(word.encode())
            return b"".join(iter(lambda: s.recv(65536), b"")).decode()

    def serves(self):
        return "Mode: " in self.ask("srvr")

    def start(self, ready=True):
        self.spawn()
        if ready:
            self.wait_ready(self.serves)


class Ensemble:
    """Several ZooKeeper servers that form an ensemble."""

    def __init__(self, directory, n):
        ports = [(free_port(), free_port()) for _ in range(n)]
        self.servers = [ZooKeeper(directory, i + 1, ports) for i in range(n)]
        self.address = ",".join(s.address for s in self.servers)

    def start(self):
        for s in self.servers:
            s.start(ready=False)
        for s in self.servers:
            s.wait_ready(s.serves)

    def server_of(self, session):
        """The server that a session, in hexadecimal, is connected to."""
        return next((s for s in self.servers if s.popen.poll() is None and f"sid=0x{session}" in s.ask("cons")), None)


class Scheduler(Process):
    daemon = True

    def __init__(self, build, directory, master, flags, env, number=""):
        self.http_port, self.libprocess_port = free_port(), free_port()
        own = ["-cluster_name=test", "-ip=127.0.0.1", "-hostname=127.0.0.1", f"-http_port={self.http_port}",
               f"-mesos_master_address={master}", f"-native_log_file_path={directory}/log{number}",
               f"-backup_dir={directory}/backups{number}"]
        given = {f.split("=")[0] for f in flags}
        argv = [f"{build}/aurora-scheduler", *(f for f in own if f.split("=")[0] not in given), *flags]
        super().__init__(f"aurora-scheduler{number}", argv, directory,
                         dict({"LIBPROCESS_IP": "127.0.0.1", "LIBPROCESS_PORT": str(self.libprocess_port)}, **(env or {})))

    def wait_idle(self):
        """Waits until its loop has ended the present pass. One that is under load may never rest, so this gives up after 2 s."""
        def is_busy():
            with open(f"/proc/{self.pid}/stat", encoding="utf-8") as f:
                return f.read().rpartition(")")[2].split()[0] in ("R", "D")

        with contextlib.suppress(AssertionError):
            wait_until(lambda: not (self.alive and is_busy()), 2, pause=0.002)

    @property
    def log(self):
        """With the lines about all that the test has seen. They are written at the end of a pass, after its responses."""
        self.wait_idle()
        return super().log

    def behind(self, net, name):
        """From now on peers and masters reach it through a proxy, which identifies it by the port that it advertises."""
        port = net.proxy(self.libprocess_port, name)
        net.name(port, name)
        self.net_name, self.env["LIBPROCESS_ADVERTISE_PORT"] = name, str(port)

    def start(self, active=True):
        """Starts it and waits until it serves requests, and with active also until it has registered with the master."""
        self.spawn()
        self.wait_ready(lambda: self.get("/health") == b"OK\n" and (not active or self.var("framework_registered") == 1))

    def get(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}{path}", timeout=60) as r:
            return r.read()

    def request(self, method, path, body=None, headers=None, seconds=30):
        """Returns the status, headers and body of an answer."""
        conn = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=seconds)
        try:
            conn.request(method, path, body, headers or {})
            r = conn.getresponse()
            return r.status, r.headers, r.read()
        finally:
            conn.close()

    def replica(self):
        return json.loads(self.get("/replica"))

    def wait_follows(self, leader):
        """Waits until it has applied all of the leader's log. Its own lag is 0 until it hears of newer positions."""
        def has_caught_up():
            now = self.replica()
            return now["lag"] == 0 and now["heard"] == leader.replica()["known"]

        wait_until(has_caught_up, what=f"{self.name} has caught up")

    @property
    def alive(self):
        return self.popen is not None and self.popen.poll() is None

    def leads(self):
        try:
            return self.alive and self.request("GET", "/leaderhealth", seconds=2)[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def vars(self):
        return json.loads(self.get("/vars.json"))

    def var(self, name):
        return self.vars().get(name)

    def rpc(self, method, **args):
        """Calls a method of /api/v1 and returns the Response as a dict."""
        req = urllib.request.Request(f"http://127.0.0.1:{self.http_port}/api/v1/{method}", data=json.dumps(args).encode(),
                                     headers={"Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(req, timeout=60) as r:
                return json.loads(r.read())
        except urllib.error.HTTPError as e:  # the status follows from the response code
            if e.headers.get_content_type() != "application/json":
                raise
            return json.loads(e.read())


def master_class():
    if not os.environ.get("TEST_MESOS_BIN"):
        return Master
    from real_mesos import RealMesos  # which imports this module
    return RealMesos


class Cluster:
    def __init__(self, build=None, agents=1, simulate=False, agent_resources=None, flags=(), master_flags=(), env=None,
                 start=True, schedulers=1, quorum=None, session_ms=SESSION_MS, net=None, zk=None,
                 master_path=None):
        self.build = os.path.abspath(build or os.environ["BUILD"])
        self.dir = tempfile.mkdtemp(prefix="aurora-test-")
        port = free_port()
        self.master = master_class()(self.build, self.dir, port, agents, simulate, agent_resources, list(master_flags))
        zk = schedulers > 1 if zk is None else zk
        self.zk = None if not zk else ZooKeeper(self.dir) if zk is True else Ensemble(self.dir, zk)
        master = f"zk://{self.zk.address}{master_path}" if master_path else f"127.0.0.1:{port}"
        flags, quorum = list(flags), quorum or schedulers // 2 + 1
        if self.zk:
            flags += [f"-zk_session_timeout={session_ms}ms", "-serverset_path=/aurora/scheduler",
                      "-native_log_zk_group_path=/aurora/log", f"-native_log_quorum_size={quorum}"]
        self.net, self.schedulers = net, []
        for i in range(schedulers):
            own = [f"-zk_endpoints={self.zk_endpoint(i)}"] if self.zk else []
            self.schedulers.append(Scheduler(self.build, self.dir, master, flags + own, env,
                                             str(i) if self.zk else ""))
            if net:
                self.schedulers[i].behind(net, f"s{i}")
        self.scheduler = self.schedulers[0]
        self.autostart, self.has_agents = start, agents > 0
        self.is_whole_group = schedulers == 2 * quorum - 1
        if not simulate:
            before_each_test.append(self.clean_after)

    def zk_endpoint(self, i):
        return f"127.0.0.1:{self.net.proxy(self.zk.port, 'zk', src=f's{i}')}" if self.net else self.zk.address

    def __enter__(self):
        try:
            if self.autostart:
                self.start()
        except BaseException:
            self.close(failed=True)
            raise
        return self

    def __exit__(self, exc_type, *_):
        self.close(failed=exc_type is not None)

    def start(self):
        self.master.start()
        if self.zk:
            self.zk.start()
        for s in self.schedulers:
            s.start(active=not self.zk)
        self.wait_ready()

    def wait_ready(self):
        """Waits for all that a new cluster does by itself, so that none of it happens in the middle of a test."""
        if self.zk:
            self.leader()
            self.wait_votes()
            for s in self.schedulers:
                wait_until(lambda s=s: s.replica()["leader"], what=f"{s.name} knows who leads")

        # The feature level stays 0 while a voter is missing, or runs Java Aurora.
        if self.zk and self.is_whole_group and len({s.argv[0] for s in self.schedulers}) == 1:
            for s in self.schedulers:
                wait_until(lambda s=s: s.replica().get("features") != 0, what=f"{s.name} knows the feature level")

        wait_until(lambda: self.scheduler.var("scheduler_lifecycle_ACTIVE"), pause=0.01, what="the leader is active")

        def has_stored_the_agents():
            stats = self.scheduler.vars()
            return stats["scheduler_resource_offers"] and not stats.get("log_stream_queued_bytes")

        if self.has_agents:
            wait_until(has_stored_the_agents, pause=0.01, what="the first offers")

    def open_leader(self):
        """The scheduler that leads, if it takes calls over plain HTTP and without a login."""
        if any(word.startswith("-http_authentication_mechanism") for word in self.scheduler.argv):
            return None
        return next((s for s in self.schedulers if s.leads()), None)

    def clean_after(self, test):
        """The jobs that exist before the test belong to its class or module, and stay."""
        if leader := self.open_leader():
            test.addCleanup(self.empty, jobs_of(leader))

    def empty(self, kept):
        if leader := self.open_leader():
            wait_until(lambda: remove_jobs(leader, kept), what="the jobs of the test end")

    def wait_votes(self, seconds=60):
        """Waits until every replica votes. Before that, a new log needs all of them."""
        for s in self.schedulers:
            wait_until(lambda s=s: s.replica()["votes"], seconds, what=f"{s.name} votes")

    def wait_in_step(self):
        """Waits until every running follower has applied all of the log."""
        leader = self.leader()
        for s in self.followers():
            if s.alive:
                s.wait_follows(leader)

    def stop_in_step(self):
        """Stops all schedulers with logs that have no holes. The leader is the last, so that no successor writes."""
        self.wait_in_step()
        self.scheduler.popen.allow_exit()  # it may find itself without a quorum
        for s in (*self.followers(), self.scheduler):
            s.stop()

    def leader(self, seconds=60):
        """Waits until a scheduler leads, and returns it. c.scheduler and the functions below refer to it from now on."""
        self.scheduler = wait_until(lambda: next((s for s in self.schedulers if s.leads()), None), seconds, pause=0.02,
                                    what="a scheduler leads")
        return self.scheduler

    def followers(self):
        return [s for s in self.schedulers if s is not self.scheduler]

    def close(self, failed=False):
        """Ends everything; a second call does nothing. Fails for what children.py finds, unless the test has failed anyway."""
        if not os.path.isdir(self.dir):
            return
        running = [p for p in (*self.schedulers, self.master, *getattr(self.zk, "servers", [self.zk]))
                   if p is not None and p.popen is not None and p.popen.poll() is None]
        for p in running:
            p.popen.allow_exit()  # a leader may notice that its followers are gone
        for p in running:
            p.stop() if p is self.master else p.kill9()
        try:
            finish(self.dir, failed)
        finally:
            shutil.rmtree(self.dir, ignore_errors=True)

    def rpc(self, method, **args):
        return self.scheduler.rpc(method, **args)

    def tasks(self, **query):
        """The scheduled tasks of a query, as dicts."""
        answer = self.rpc("getTasksStatus", query=query)
        if answer["responseCode"] != "OK":
            raise AssertionError(answer)
        return answer["result"]["scheduleStatusResult"]["tasks"]

    def wait_caught_up(self, schedulers, seconds=60):
        """Waits until each of them has applied all that the leader has written so far. Their lag cannot show this: it is never 0 while
        the leader writes snapshots as fast as they load them."""
        role = f"mark-{uuid.uuid4().hex}"
        quota = {"resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}]}
        for _ in range(2):  # a follower may hear of a position only with the next one
            answer = self.rpc("setQuota", ownerRole=role, quota=quota)
            assert answer["responseCode"] == "OK", answer

        def has_mark(s):
            answer = s.rpc("getQuota?stale=true", ownerRole=role)
            return answer["responseCode"] == "OK" and {"numCpus": 1} in answer["result"]["getQuotaResult"]["quota"]["resources"]

        for s in schedulers:
            wait_until(lambda s=s: has_mark(s), seconds, what=f"{s.name} has caught up")

    def wait_statuses(self, expected, seconds=60, **query):
        """Waits until the sorted statuses of the query's tasks are the expected ones."""
        wait_until(lambda: sorted(t["status"] for t in self.tasks(**query)) == sorted(expected), seconds, what=str(expected))
