"""mesos-local as a process. Commands really run, their output can be read, and nothing is left behind; authentication, faults and fail-over
over the network."""
import http.client
import json
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

from children import Child
from peer import Peer, command_task, ports, ready_port
from tiers import in_ci

TIER = "full"

PROGRAM = os.path.join(os.environ["BUILD"], "mesos-local")
# Slow machines and sanitizers; nothing waits so long when all is well.
SECONDS = 30


def until(what, seconds=SECONDS):
    """Polls until the condition is true."""
    end = time.monotonic() + seconds
    while not (result := what()):
        if time.monotonic() > end:
            raise AssertionError("not within the time")
        time.sleep(0.01)
    return result


def alive(pid):
    try:
        os.kill(pid, 0)
        with open(f"/proc/{pid}/stat") as f:
            return f.read().rsplit(")", 1)[1].split()[0] != "Z"
    except (ProcessLookupError, FileNotFoundError):
        return False


class Local(unittest.TestCase):
    FLAGS = ["--allocation-interval=50ms", "--agents=1", "--seed=1"]

    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="mesos-local-test-")
        self.addCleanup(shutil.rmtree, self.dir, True)
        self.process = None
        self.peers = []

    def tearDown(self):
        for p in self.peers:
            p.close()
        if self.process:
            self.stop()

    def start(self, *flags):
        self.process = Child("mesos-local", [PROGRAM, *self.FLAGS, f"--work-dir={self.dir}/work", *flags], f"{self.dir}/mesos-local.log",
                             stdout=subprocess.PIPE, text=True)
        self.port = ready_port(self.process.stdout.readline())
        self.master = f"127.0.0.1:{self.port}"

    def stop(self):
        self.process.terminate()
        status = self.process.wait(SECONDS)
        self.process.stdout.close()
        self.process = None
        self.assertEqual(status, 0)

    def peer(self, pid_id="scheduler-1"):
        self.peers.append(Peer(self.master, pid_id))
        return self.peers[-1]

    def url(self, path, /, **query):
        return f"http://{self.master}{path}" + ("?" + urllib.parse.urlencode(query) if query else "")

    def get(self, path, /, **query):
        with urllib.request.urlopen(self.url(path, **query), timeout=SECONDS) as r:
            return r.read()

    def status(self, path, body=None, /, **query):
        data = None if body is None else json.dumps(body).encode()
        try:
            with urllib.request.urlopen(self.url(path, **query), data=data, timeout=SECONDS) as r:
                return r.status
        except urllib.error.HTTPError as e:
            with e:
                return e.code

    def control(self, path, /, **body):
        with urllib.request.urlopen(self.url("/control" + path), data=json.dumps(body).encode(), timeout=SECONDS) as r:
            return json.load(r)

    def state(self):
        return json.loads(self.get("/state"))

    def run_task(self, peer, command, task_id="t", **more):
        """Launches a task on the next offer and returns when it runs."""
        peer.requeue("ResourceOffersMessage")
        offer = peer.offer(lambda o: any(r["name"] == "cpus" for r in o["resources"]))
        peer.accept(offer, command_task(task_id, offer, command, **more))
        self.assertEqual(peer.update(task_id)["state"], "TASK_STARTING")
        self.assertEqual(peer.update(task_id)["state"], "TASK_RUNNING")
        return offer

    def output(self, task_id="t", name="stdout"):
        try:
            return self.get(f"/sandbox/{task_id}/{name}").decode()
        except urllib.error.HTTPError:
            return ""


class Commands(Local):
    def setUp(self):
        super().setUp()
        self.start()
        self.s = self.peer()
        self.s.register()

    def end(self, task_id="t"):
        s = self.s.update(task_id)
        return s["state"], s.get("message")

    def test_output_and_status(self):
        self.run_task(self.s, "echo hello; echo oh >&2; exit 3")
        self.assertEqual(self.end(), ("TASK_FAILED", "Command exited with status 3"))
        self.assertEqual(self.output(), "hello\n")
        self.assertRegex(self.output(name="stderr"), r"(?s)Starting task t.*\noh\n.*Command exited with status 3")

    def test_the_environment_counts_twice_at_launch(self):
        """Both sizes were tried on a real agent."""
        for size, end in ((63500, ("TASK_FINISHED", "Command exited with status 0")),
                          (65000, ("TASK_FAILED", "Command exited with status 7"))):
            offer = self.s.offer()
            task = command_task(f"t{size}", offer, "true")
            task["command"]["environment"] = {"variables": [{"name": "V", "value": "x" * size}]}
            self.s.accept(offer, task)
            last = [self.s.update(f"t{size}") for _ in range(3)][-1]
            self.assertEqual((last["state"], last["message"]), end)

    def test_success_and_environment(self):
        offer = self.s.offer()
        task = command_task("t", offer, "env; pwd", name="n")
        task["resources"].append(ports(31003, 31004))
        os.environ["MESOS_LOCAL_TEST"] = "a variable of mesos-local's own"
        self.addCleanup(os.environ.pop, "MESOS_LOCAL_TEST")
        task["command"]["environment"] = dict(variables=[dict(name="OWN", value="x=y")])
        self.s.accept(offer, task)
        self.s.update("t"), self.s.update("t")
        self.assertEqual(self.end(), ("TASK_FINISHED", "Command exited with status 0"))
        lines = self.output().splitlines()
        env = dict(line.split("=", 1) for line in lines if "=" in line)
        self.assertEqual(env["MESOS_SANDBOX"], lines[-1])
        self.assertTrue(lines[-1].startswith(os.path.realpath(self.dir)))
        self.assertEqual((env["MESOS_EXECUTOR_ID"], env["OWN"], env["MESOS_ALLOCATION_ROLE"]), ("t", "x=y", "*"))
        self.assertEqual(env["MESOS_FRAMEWORK_ID"], self.s.framework_id)
        self.assertEqual(env["MESOS_SLAVE_ID"], offer["slave_id"]["value"])
        # What Mesos's agent and command executor set, and nothing else. PWD is the shell's.
        self.assertEqual(set(env) - {"PWD", "SHLVL", "_", "OLDPWD"}, {
            "OWN", "PATH", "LIBPROCESS_PORT", "MESOS_AGENT_ENDPOINT", "MESOS_ALLOCATION_ROLE", "MESOS_CHECKPOINT", "MESOS_DIRECTORY",
            "MESOS_EXECUTOR_ID", "MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", "MESOS_FRAMEWORK_ID", "MESOS_HTTP_COMMAND_EXECUTOR",
            "MESOS_RECOVERY_TIMEOUT", "MESOS_SANDBOX", "MESOS_SLAVE_ID", "MESOS_SLAVE_PID", "MESOS_SUBSCRIPTION_BACKOFF_MAX"})

    def test_arguments_without_shell(self):
        self.run_task(self.s, dict(shell=False, value="printf", arguments=["printf", "%s-", "a b", "$HOME"]))
        self.end()
        self.assertEqual(self.output(), "a b-$HOME-")

    def test_no_such_program(self):
        offer = self.s.offer()
        self.s.accept(offer, command_task("t", offer, dict(shell=False, value="/nonexistent")))
        self.assertEqual([self.end()[0] for _ in range(2)], ["TASK_STARTING", "TASK_RUNNING"])
        self.assertEqual(self.end(), ("TASK_FAILED", "Command exited with status 1"))
        self.assertIn("no such file", self.output(name="stderr"))

    def test_nothing_to_run(self):
        """The real command executor aborts."""
        offer = self.s.offer()
        self.s.accept(offer, command_task("t", offer, {}))
        self.assertEqual(self.s.update("t")["state"], "TASK_STARTING")
        s = self.s.update("t")
        self.assertEqual((s["state"], s["message"], s["reason"], s["source"]),
                         ("TASK_FAILED", "Executor terminated", "REASON_EXECUTOR_TERMINATED", "SOURCE_SLAVE"))

    def test_volumes_need_an_image(self):
        """As on an agent with Mesos's default isolators."""
        offer = self.s.offer()
        container = dict(type="MESOS", volumes=[dict(container_path="data", host_path="/tmp", mode="RO")])
        self.s.accept(offer, command_task("t", offer, "true", container=container))
        self.assertEqual(self.end(), ("TASK_FAILED", "Failed to launch container: Volumes in ContainerInfo is not supported"))

    def test_signal(self):
        self.run_task(self.s, "kill -9 $$")
        self.assertEqual(self.end(), ("TASK_FAILED", "Command terminated with signal Killed"))

    @in_ci
    def test_kill(self):
        self.run_task(self.s, "sleep 1000")
        self.s.kill("t")
        self.assertEqual(self.end(), ("TASK_KILLED", "Command terminated with signal Terminated"))

    def test_kill_grace(self):
        self.run_task(self.s, "trap '' TERM; echo set; while :; do sleep 0.05; done",
                      kill_policy=dict(grace_period=dict(nanoseconds=300_000_000)))
        until(lambda: self.output() == "set\n")
        start = time.monotonic()
        self.s.kill("t")
        self.assertEqual(self.end(), ("TASK_KILLED", "Command terminated with signal Killed"))
        self.assertGreater(time.monotonic() - start, 0.29)

    def test_kill_may_shorten_the_grace(self):
        self.run_task(self.s, "trap '' TERM; echo set; while :; do sleep 0.05; done",
                      kill_policy=dict(grace_period=dict(nanoseconds=3600 * 10**9)))
        until(lambda: self.output() == "set\n")
        self.s.kill("t")
        self.s.kill("t", kill_policy=dict(grace_period=dict(nanoseconds=7200 * 10**9)))
        self.s.kill("t", kill_policy=dict(grace_period=dict(nanoseconds=1)))
        self.assertEqual(self.end(), ("TASK_KILLED", "Command terminated with signal Killed"))

    def test_descendants_go_with_the_task(self):
        """Processes that have created a process group of their own are killed, too."""
        self.run_task(self.s, "sleep 1000 & echo $!; setsid -f true; set -m; sleep 1001 & echo $!; echo end; exec sleep 1002")
        until(lambda: self.output().endswith("end\n"))
        pids = [int(w) for w in self.output().split() if w.isdigit()]
        self.assertEqual([alive(p) for p in pids], [True, True])
        self.s.kill("t")
        self.end()
        until(lambda: not any(alive(p) for p in pids))

    def test_a_daemon_goes_with_its_task_and_no_other(self):
        daemon = "setsid -f env -i sh -c 'echo $$; exec sleep 1000'; "
        self.run_task(self.s, daemon + "exec sleep 1001", "other")
        other = int(until(lambda: self.output("other")))
        self.run_task(self.s, daemon + "exec sleep 1001")
        pid = int(until(self.output))
        self.s.kill("t")
        until(lambda: not alive(pid))
        self.assertTrue(alive(other))

        self.process.kill()
        self.process.wait(SECONDS)
        self.process.stdout.close()
        self.process = None
        until(lambda: not alive(other))

    def test_teardown_kills(self):
        self.run_task(self.s, "echo $$; exec sleep 1000")
        pid = int(until(self.output))
        self.s.call("TEARDOWN")
        until(lambda: not alive(pid))
        self.assertEqual(until(lambda: not self.state()["tasks"]), True)

    def test_nothing_outlives_the_program(self):
        for how in (signal.SIGTERM, signal.SIGINT, signal.SIGKILL):
            with self.subTest(how=how):
                if self.process is None:
                    self.start()
                    self.s = self.peer()
                    self.s.register()
                task = f"t{how}"
                self.run_task(self.s, "trap '' TERM INT; sleep 1000 & echo $! $$; wait; sleep 1001", task)
                pids = [int(w) for w in until(lambda: self.output(task)).split()]
                bystander = subprocess.Popen(["sleep", "1000"])
                self.process.send_signal(how)
                status = self.process.wait(SECONDS)
                self.assertEqual(status, -9 if how == signal.SIGKILL else 0)
                self.process.stdout.close()
                self.process = None
                until(lambda: not any(alive(p) for p in pids))
                self.assertTrue(alive(bystander.pid))
                bystander.kill()
                bystander.wait()

    def test_executor_task_is_simulated(self):
        offer = self.s.offer()
        task = command_task("t", offer, "")
        task["executor"] = dict(executor_id={"value": "e"}, command=task.pop("command"), name="AuroraExecutor")
        self.s.accept(offer, task)
        self.assertEqual(self.s.update("t")["state"], "TASK_STARTING")
        self.assertEqual(self.s.update("t")["state"], "TASK_RUNNING")
        self.control("/tasks/update", task="t", state="TASK_FAILED", message="as told", reason="REASON_CONTAINER_LIMITATION")
        s = self.s.update("t")
        self.assertEqual((s["state"], s["message"], s["reason"]), ("TASK_FAILED", "as told", "REASON_CONTAINER_LIMITATION"))
        self.assertEqual(self.s.executor_exit()["executor_id"]["value"], "e")


class Users(Local):
    """An agent that runs as root runs each command as a user; any other one can't."""
    ROOT = os.geteuid() == 0
    ME = pwd.getpwuid(os.geteuid()).pw_name

    def run_as(self, user, *flags):
        """The last status of a command that prints its user and who owns its sandbox and output."""
        os.chmod(self.dir, 0o755)
        self.start(*flags)
        s = self.peer()
        s.register()
        offer = s.offer()
        task = command_task("t", offer, "id -un; stat -c %U . stdout; touch new")
        if user:
            task["command"]["user"] = user
        s.accept(offer, task)
        return until(lambda: (u := s.update("t"))["state"] not in ("TASK_STARTING", "TASK_RUNNING") and u)

    def test_user_of_the_command(self):
        self.assertEqual(self.run_as("www-data")["state"], "TASK_FINISHED", self.output(name="stderr"))
        self.assertEqual(self.output().split(), ["www-data" if self.ROOT else self.ME] * 3)

    def test_user_of_the_framework(self):
        self.assertEqual(self.run_as(None)["state"], "TASK_FINISHED", self.output(name="stderr"))
        self.assertEqual(self.output().split(), [self.ME] * 3)  # peers register as root

    def test_no_such_user(self):
        end = self.run_as("nobody-at-all")
        if self.ROOT:
            self.assertEqual((end["state"], end["reason"], end["source"]),
                             ("TASK_LOST", "REASON_EXECUTOR_TERMINATED", "SOURCE_SLAVE"))
            self.assertRegex(end["message"], "^Failed to create executor directory '/.*': "
                             "Failed to chown directory to 'nobody-at-all': No such user 'nobody-at-all'$")
        else:
            self.assertEqual(end["state"], "TASK_FINISHED")

    def test_no_switch_user(self):
        self.assertEqual(self.run_as("nobody-at-all", "--no-switch-user")["state"], "TASK_FINISHED")
        self.assertEqual(self.output().split(), [self.ME] * 3)


class Files(Local):
    def test_reading(self):
        self.start()
        s = self.peer()
        s.register()
        self.run_task(s, "printf 'abc\\377def'; ln -s /etc/passwd link; mkfifo fifo; mkdir sub; ln -s / slash; exec sleep 1000")
        until(lambda: os.path.lexists(self.state()["tasks"][0]["sandbox"] + "/slash"))
        box = self.state()["tasks"][0]["sandbox"]
        read = lambda **q: json.loads(self.get("/files/read", **q).decode("latin-1"))  # Mesos sends the bytes as they are
        self.assertEqual(read(path=f"{box}/stdout"), {"data": "", "offset": 7})  # offset -1: the size
        self.assertEqual(read(path=f"{box}/stdout", offset=0), {"data": "abc\xffdef", "offset": 0})
        self.assertEqual(read(path=f"{box}/stdout", offset=1, length=2), {"data": "bc", "offset": 1})
        self.assertEqual(read(path=f"{box}/stdout", offset=100), {"data": "", "offset": 100})
        relative = os.path.relpath(box, os.path.realpath(self.dir + "/work"))
        self.assertEqual(self.get("/files/download", path=f"{relative}/stdout"), b"abc\xffdef")
        entries = {os.path.basename(e["path"]): e for e in json.loads(self.get("/files/browse", path=box))}
        self.assertEqual(set(entries), {"stdout", "stderr", "link", "fifo", "sub", "slash"})
        self.assertEqual((entries["sub"]["mode"][0], entries["stdout"]["mode"][:3], entries["stdout"]["size"]), ("d", "-rw", 7))
        for path, want in [("/etc/passwd", 403), (f"{box}/link", 403), (f"{box}/slash/etc/passwd", 403), (f"{box}/fifo", 403),
                           (f"{relative}/../../../../../../../../../../etc/passwd", 404), ("../../../../etc/passwd", 404),
                           ("..", 403), (f"{box}/nothing", 404), (f"{box}/stdout\0x", 403), ("", 400)]:
            with self.subTest(path=path):
                self.assertIn(self.status("/files/read", path=path, offset=0), (want, 403))
                self.assertIn(self.status("/files/download", path=path), (want, 403))
        self.assertEqual(self.status("/files/read", path=f"{box}/sub", offset=0), 400)
        self.assertEqual(self.status("/files/read", path=f"{box}/stdout", offset=-2), 400)
        self.assertEqual(self.status("/files/read", path=f"{box}/stdout", offset=0, length="x"), 400)
        self.assertEqual(self.status("/sandbox/t/../../../../../../../../../etc/passwd"), 404)
        self.assertEqual(self.status("/sandbox/t/link"), 403)
        self.assertEqual(self.status("/sandbox/*/stdout"), 404)
        self.assertEqual(self.status("/sandbox/t/stdout"), 200)

    def test_long_output(self):
        self.start()
        s = self.peer()
        s.register()
        self.run_task(s, "head -c 200000 /dev/zero | tr '\\0' x")
        self.assertEqual(s.update("t")["state"], "TASK_FINISHED")
        self.assertEqual(len(self.get("/sandbox/t/stdout")), 200000)
        path = next(os.path.join(d, "stdout") for d, _, f in os.walk(self.dir) if "stdout" in f)
        self.assertEqual(len(json.loads(self.get("/files/read", path=path, offset=0))["data"]), 65536)
        self.assertEqual(len(json.loads(self.get("/files/read", path=path, offset=150000))["data"]), 50000)

    def test_bad_requests(self):
        self.start()
        self.assertEqual(self.get("/health"), b"")
        self.assertEqual(self.status("/nothing"), 404)
        self.assertEqual(self.status("/state", {}), 405)
        self.assertEqual(self.status("/state", **{"from": "x"}), 400)
        self.assertEqual(self.status("/control/agents/lose", {}), 404)
        self.assertEqual(self.status("/control/agents/lose", {"agent": "S0", "how": "x"}), 400)
        self.assertEqual(self.status("/control/agents/return", {"agent": "S0"}), 409)
        self.assertEqual(self.status("/control/agents/add", {"n": 0}), 400)
        self.assertEqual(self.status("/control/agents/add", {"resources": "nonsense"}), 400)
        self.assertEqual(self.status("/control/faults", {"action": "x", "direction": "in", "message": "*"}), 400)
        self.assertEqual(self.status("/control/tasks/update", {"task": "none", "state": "TASK_LOST"}), 404)
        self.assertEqual(self.status("/control/frameworks/disconnect", {}), 404)
        request = urllib.request.Request(self.url("/control/faults"), data=b"{nonsense")
        with self.assertRaises(urllib.error.HTTPError) as e:
            urllib.request.urlopen(request, timeout=SECONDS)
        self.assertEqual(e.exception.code, 400)
        e.exception.close()
        for _ in range(64):
            self.control("/faults", action="drop", direction="in", message="Never")
        self.assertEqual(self.status("/control/faults", {"action": "drop", "direction": "in", "message": "Never"}), 409)


class BusyMachine(Local):
    def test_files_do_not_wait_for_statistics(self):
        self.start("--verbose")
        peer = self.peer()
        peer.register()
        self.run_task(peer, "for i in $(seq 400); do sleep 999 & done; echo started; wait")
        until(self.output)
        paths = ["/monitor/statistics", "/monitor/machine"] * 12 + ["/sandbox/t/stderr"]
        connections = [http.client.HTTPConnection(self.master, timeout=SECONDS) for _ in paths]
        self.process.send_signal(signal.SIGSTOP)
        try:
            for connection, path in zip(connections, paths):
                self.addCleanup(connection.close)
                connection.request("GET", path)
        finally:
            self.process.send_signal(signal.SIGCONT)
        responses = [connection.getresponse() for connection in connections]
        self.assertEqual({response.status for response in responses}, {200})
        for response in responses[:-1:2]:
            self.assertGreater(json.load(response)[0]["statistics"]["mem_rss_bytes"], 0)
        with open(f"{self.dir}/mesos-local.log") as log:
            before_the_file = log.read().partition(paths[-1])[0]
        self.assertLess(before_the_file.count("/monitor/"), len(paths) // 2)


class Network(Local):
    def start_simulated(self, *flags):
        self.start("--simulate", *flags)
        s = self.peer()
        s.register()
        return s

    def test_authentication(self):
        credentials = self.dir + "/credentials"
        for text in ("aurora s3cret\nother x\n", '{"credentials":[{"principal":"aurora","secret":"s3cret"}]}'):
            with open(credentials, "w") as f:
                f.write(text)
            self.start("--simulate", f"--credentials={credentials}", "--authenticate")
            s = self.peer()
            s.subscribe()
            self.assertEqual(s.expect("FrameworkErrorMessage")["message"], f"Framework at scheduler-1@{s.address} is not authenticated")
            self.assertEqual(s.authenticate("aurora", "wrong"), "AuthenticationFailedMessage")
            self.assertEqual(s.authenticate("nobody", "s3cret", "a(2)"), "AuthenticationFailedMessage")
            s.subscribe()
            s.expect("FrameworkErrorMessage")
            self.assertEqual(s.authenticate("aurora", "s3cret", "a(3)"), "AuthenticationCompletedMessage")
            s.register(principal="aurora")
            self.stop()

    def test_no_credentials(self):
        self.start("--simulate")
        self.assertEqual(self.peer().authenticate("aurora", "x"), "AuthenticationErrorMessage")

    def test_broken_link(self):
        s = self.start_simulated()
        s.offer()
        s.drop_accepted()
        self.assertEqual(s.expect("FrameworkErrorMessage")["message"], "Framework disconnected")
        s.expect("RescindResourceOfferMessage")
        s.call("RECONCILE", reconcile={})
        self.assertEqual(s.expect("FrameworkErrorMessage")["message"], "Framework disconnected")
        self.assertEqual(s.register()["_name"], "FrameworkReregisteredMessage")
        s.offer()

    def test_failover(self):
        s = self.start_simulated()
        offer = self.run_task(s, "sim:")
        old = self.state()["id"]
        self.control("/master/failover", down_ms=50, agents_after_ms=300)
        s.expect("CLOSED")

        def answered():
            try:
                s.subscribe()
                return s.registered(seconds=1)
            except (OSError, AssertionError):
                return False
        until(answered)
        self.assertNotEqual(self.state()["id"], old)
        self.assertEqual(s.framework_id.rsplit("-", 1)[0], old)
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": "t"}, slave_id=offer["slave_id"])]))
        until(lambda: self.state()["totals"]["agents_registered"])
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": "t"}, slave_id=offer["slave_id"])]))
        self.assertEqual(s.update("t")["state"], "TASK_RUNNING")
        s.kill("t")
        self.assertEqual(s.update("t", "TASK_KILLED")["state"], "TASK_KILLED")

    def test_faults(self):
        s = self.start_simulated()
        fault = lambda **f: self.control("/faults", **f)
        fault(action="drop", direction="in", message="RECONCILE")
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": "a"})]))
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": "b"})]))
        self.assertEqual(s.update()["task_id"]["value"], "b")
        fault(action="duplicate", direction="out", message="StatusUpdateMessage", skip=1)
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": i}) for i in "cde"]))
        self.assertEqual([s.update()["task_id"]["value"] for _ in range(4)], ["c", "d", "d", "e"])
        fault(action="reorder", direction="out", message="StatusUpdateMessage")
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": i}) for i in "fgh"]))
        self.assertEqual([s.update()["task_id"]["value"] for _ in range(3)], ["g", "f", "h"])
        fault(action="delay", direction="out", message="*", delay_ms=200)
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": i}) for i in "ij"]))
        self.assertEqual([s.update()["task_id"]["value"] for _ in range(2)], ["j", "i"])
        fault(action="drop", direction="in", message="*", count=-1)
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": "k"})]))
        until(lambda: json.loads(self.get("/control/faults"))[-1]["hits"] == 1)
        self.control("/faults/clear")
        s.call("RECONCILE", reconcile=dict(tasks=[dict(task_id={"value": "l"})]))
        self.assertEqual(s.update()["task_id"]["value"], "l")

    def test_agents_and_offers(self):
        s = self.start_simulated()
        first = s.offer()
        self.control("/agents/add", n=2, resources="cpus:8;mem:64", attributes="rack:x%d", hostname="new%d")
        m = s.expect("ResourceOffersMessage")
        self.assertEqual({o["hostname"] for o in m["offers"]}, {"new2", "new3"})
        self.assertEqual(m["offers"][0]["attributes"][0]["text"]["value"], "x2")
        self.assertEqual(self.control("/offers/rescind", offer=first["id"]["value"]), {"rescinded": 1})
        self.assertEqual(s.expect("RescindResourceOfferMessage")["offer_id"], first["id"])
        self.control("/agents/lose", agent="S0")
        self.assertEqual(s.expect("LostSlaveMessage")["slave_id"], first["slave_id"])
        self.control("/agents/return", agent="S0")
        s.offer(lambda o: o["slave_id"] == first["slave_id"])
        for how, state in [("disconnect", "disconnected"), ("unreachable", "unreachable"), ("gone", "gone")]:
            self.control("/agents/lose", agent="S0", how=how)
            self.assertEqual(self.state()["agents"][0]["state"], state)
        self.control("/frameworks/disconnect", framework=s.framework_id)
        self.assertEqual(s.expect("FrameworkErrorMessage")["message"], "Framework disconnected")

    def test_agents_share_the_ports(self):
        """Where commands really run, two tasks on different agents must not get the same port."""
        self.start("--agents=2", "--agent-resources=cpus:1;ports:[31000-31010]")
        s = self.peer()
        s.register()
        offers = []
        while len(offers) < 2:
            offers += s.expect("ResourceOffersMessage")["offers"]
        offered = [r["ranges"]["range"] for o in offers for r in o["resources"] if r["name"] == "ports"]
        self.assertEqual(sorted((r["begin"], r["end"]) for ranges in offered for r in ranges), [(31000, 31004), (31005, 31010)])

    def test_many(self):
        """Thousands of tasks on thousands of agents, each acknowledged."""
        s = self.start_simulated("--agents=1000", "--script=lifetime=-")
        left, tasks = 1000, 0
        while left:
            for o in s.expect("ResourceOffersMessage")["offers"]:
                s.accept(o, *[command_task(f"t{tasks + i}", o, "x") for i in range(5)], refuse=3600.0)
                tasks, left = tasks + 5, left - 1
        running = set()
        while len(running) < tasks:  # on a busy machine, updates are repeated before they are acknowledged
            u = s.update()
            if u["state"] == "TASK_RUNNING":
                running.add(u["task_id"]["value"])
        until(lambda: not any(t["unacknowledged"] for t in self.state()["tasks"]))
        self.assertGreaterEqual(self.state()["totals"]["acknowledged"], 2 * tasks)


@in_ci
class CommandLine(unittest.TestCase):
    def run_it(self, *flags):
        return subprocess.run([PROGRAM, *flags], capture_output=True, text=True, timeout=SECONDS)

    def test_help(self):
        p = self.run_it("--help")
        self.assertEqual(p.returncode, 0)
        self.assertIn("--agent-resources", p.stdout)

    def test_errors(self):
        for flags, text in [(["--nonsense"], "unknown option --nonsense"), (["stray"], "'stray' is not an option"),
                            (["--port=70000"], "--port: invalid value '70000'; must be from 0 to 65535"),
                            (["--port"], "--port needs a value"),
                            (["--agents=-1"], "--agents: invalid value '-1'; must be from 0 to 100000"),
                            (["--agents=100001"], "--agents: invalid value '100001'; must be from 0 to 100000"),
                            (["--allocation-interval=0"], "--allocation-interval must be more than 0"),
                            (["--agent-resources=cpus"], "cannot parse resource 'cpus'"),
                            (["--script=lifetime=x"], "cannot parse 'lifetime=x' of a simulation"),
                            (["--authenticate"], "--authenticate needs --credentials"),
                            (["--credentials=/nonexistent"], "cannot read /nonexistent"),
                            (["--ip=1.2.3"], "cannot listen on 1.2.3:0: invalid argument"),
                            (["--simulate=maybe"], "--simulate: invalid value 'maybe'")]:
            with self.subTest(flags=flags):
                p = self.run_it(*flags)
                self.assertEqual((p.returncode, p.stderr), (1, f"mesos-local: {text}\n"))

    def test_port_in_use(self):
        first = subprocess.Popen([PROGRAM, "--simulate"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        port = ready_port(first.stdout.readline())
        p = self.run_it(f"--port={port}")
        self.assertEqual((p.returncode, p.stderr), (1, f"mesos-local: cannot listen on 127.0.0.1:{port}: in use\n"))
        first.terminate()
        self.assertEqual(first.wait(SECONDS), 0)
        first.stdout.close()


if __name__ == "__main__":
    unittest.main()
