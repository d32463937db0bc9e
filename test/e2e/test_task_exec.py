"""`aurora task exec`, on mesos-local and on a real Mesos."""
import base64
import fcntl
import hashlib
import http.client
import json
import os
import pathlib
import random
import re
import select
import signal
import struct
import termios
import unittest

from cluster import wait_until
from secured import login, require_logins, write
from task_client import DEADLINE_S, TaskClientTest, new_cluster, processes_with, unique_sleep
from tiers import in_ci

TIER = "full"

KEY = "www/prod/web/0"
HEARTBEAT_S = 5
USERS = """[users]
root = pw-root, admin
owner = pw-owner, owner
debugger = pw-debugger, debugger
[roles]
admin = *
owner = thrift.AuroraSchedulerManager:*:www
debugger = task:exec:www:prod:web
"""


def state_of(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return None


class ExecTest(TaskClientTest):
    def exec(self, *command, **options):
        return self.aurora("task", "exec", KEY, *command, **options)

    def start_sleeper(self, key=KEY):
        """A client whose command has a child. Returns it, and the argument that the child has."""
        mark = unique_sleep()
        client = self.spawn("task", "exec", key, "sh", "-c", f"sleep {mark} & echo up; wait")
        self.assertEqual(client.stdout.readline(), b"up\n")
        wait_until(lambda: processes_with(mark), DEADLINE_S, what="the command runs")
        return client, mark

    def wait_gone(self, mark):
        wait_until(lambda: not processes_with(mark), DEADLINE_S, what="the command is killed")

    def open_session(self, body, headers=None):
        """The response, after its head."""
        connection = http.client.HTTPConnection("127.0.0.1", self.c.scheduler.http_port, timeout=DEADLINE_S)
        self.addCleanup(connection.close)
        connection.request("POST", "/api/v1/exec", json.dumps(body), headers or {})
        return connection.getresponse()


class CommandTest(ExecTest):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(new_cluster("-enable_task_exec", "-enable_cors_for=*"))
        cls.c.start()
        cls.task = cls().deploy("web", "echo mine >own-file; exec sleep 999", ports=["http"], env={"COLOUR": "a 'b'"},
                                secrets={"PASSWORD": "db"})

    def test_it_has_the_tasks_environment_and_directory(self):
        port = self.c.tasks(jobName="web")[0]["assignedTask"]["assignedPorts"]["http"]
        done = self.exec("sh", "-c", 'echo "$COLOUR,$PASSWORD,$PORT_http,$AURORA_INSTANCE,${HOME:+home}"; cat own-file')
        self.assertEqual(done.stdout.decode(), f"a 'b',sword fish,{port},0,home\nmine\n")

    @in_ci
    def test_arguments_are_literal(self):
        words = ["$HOME", "a b", "it's", "", "--help", "-t", "--", "*", "é\n\\n", "%host%"]
        self.assertEqual(self.exec("printf", "[%s]", *words).stdout.decode(), "".join(f"[{w}]" for w in words))
        self.assertIn(b"sh -c", self.exec("echo $HOME", status=127).stderr)
        self.assertIn(b"not UTF-8", self.exec("echo", b"\xff", status=2).stderr)

    def test_the_notice_of_a_locked_agent_is_removed(self):
        name = "MESOS_EXECUTOR_AUTHENTICATION_TOKEN"
        notice = f"Overwriting environment variable '{name}'"
        script = ("sh", "-c", 'echo "$0" >&2; echo "$0" >&2', notice)
        self.assertEqual(self.exec(*script).stderr.decode(), f"{notice}\n")
        self.assertEqual(self.exec("sh", "-c", "printf O >&2").stderr, b"O")

        # A real agent prints it for any task that has the variable.
        self.deploy("locked", env={name: "x"})
        for options, output in (((), b"own\n"), (("-t",), b"own\r\n")):
            done = self.aurora("task", "exec", *options, "www/prod/locked", "sh", "-c", "echo own >&2")
            self.assertEqual(done.stdout + done.stderr, output)

    def test_streams_and_exit_status(self):
        done = self.exec("sh", "-c", "echo out; echo err >&2; exit 7", status=7)
        self.assertEqual((done.stdout, done.stderr), (b"out\n", b"err\n"))
        self.exec("sh", "-c", "kill -TERM $$", status=128 + signal.SIGTERM)
        self.assertEqual(self.exec(stdin=b"echo a shell; exit 3\n", status=3).stdout, b"a shell\n")
        lines = self.aurora("task", "exec", "--json", KEY, "printf", "a").stdout.splitlines()
        self.assertEqual([json.loads(line) for line in lines], [{"stdout": "YQ=="}, {"exit": 0}])

    def test_binary_data_and_the_end_of_input(self):
        data = random.Random(1).randbytes(3 << 20)
        self.assertEqual(hashlib.sha256(self.exec("cat", stdin=data).stdout).digest(), hashlib.sha256(data).digest())
        self.assertEqual(self.exec("wc", "-c").stdout, b"0\n")
        self.assertEqual(self.aurora("task", "exec", "-n", KEY, "wc", "-c", stdin=b"unread").stdout, b"0\n")
        self.assertEqual(self.exec("head", "-c", "2", stdin=data).stdout, data[:2])

    def test_input_waits_for_the_command(self):
        """The client takes only a few buffers while the command does not read, and loses nothing."""
        go = f"{self.c.dir}/read-now"
        client = self.spawn("task", "exec", KEY, "sh", "-c", f"echo up; until [ -e {go} ]; do sleep 0.1; done; wc -c")
        self.assertEqual(client.stdout.readline(), b"up\n")
        os.set_blocking(client.stdin.fileno(), False)
        sent = 0
        while select.select([], [client.stdin], [], 1)[1] and sent < 8 << 20:
            sent += os.write(client.stdin.fileno(), bytes(65536))
        self.assertLess(sent, 2 << 20)
        os.mkdir(go)
        self.assertEqual(client.communicate(timeout=DEADLINE_S)[0], b"%d\n" % sent)

    def test_output_waits_for_the_client(self):
        def resident_kb():
            return int(pathlib.Path(f"/proc/{self.c.scheduler.pid}/statm").read_text().split()[1]) * 4

        def is_suspended():
            return any(state_of(pid) == "T" for pid in processes_with(mark))

        # It writes numbered megabytes until it is told to end.
        before, mark, end = resident_kb(), unique_sleep(), pathlib.Path(self.c.dir, "enough")
        script = f"n=0; until [ -e {end} ]; do n=$((n + 1)); head -c 999999 /dev/zero; echo $n; done; echo $n >&2"
        client = self.spawn("task", "exec", KEY, "sh", "-c", script, mark)
        wait_until(is_suspended, DEADLINE_S, what="the command is suspended")
        select.select([], [], [], HEARTBEAT_S + 1)
        self.assertTrue(is_suspended())
        self.assertLess(resident_kb() - before, 32 << 10)

        end.touch()
        output, count = client.communicate(timeout=DEADLINE_S)
        expected = b"".join(bytes(999999) + b"%d\n" % (n + 1) for n in range(int(count)))
        self.assertEqual((client.returncode, len(output)), (0, len(expected)))
        self.assertTrue(output == expected)

    def test_a_lost_client_leaves_no_suspended_process(self):
        mark = unique_sleep()
        client = self.spawn("task", "exec", KEY, "yes", mark)
        wait_until(lambda: "T" in map(state_of, processes_with(mark)), DEADLINE_S, what="the command is suspended")
        client.kill()
        self.wait_gone(mark)

    def test_large_metadata_of_another_job(self):
        """A real agent lists it with all its tasks."""
        self.deploy("large", "true", "FINISHED", service=False, instances=4,
                    metadata={f"k{i}": "x" * 60000 for i in range(40)})
        self.assertEqual(self.exec("echo", "works").stdout, b"works\n")

    @in_ci
    def test_a_terminal(self):
        master, slave = os.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, slave)
        fcntl.ioctl(master, termios.TIOCSWINSZ, struct.pack("4H", 31, 97, 0, 0))
        mode, seen = termios.tcgetattr(slave), bytearray()

        def expect(text, typed=b""):
            def has_arrived():
                os.write(master, typed)
                while select.select([master], [], [], 0.2)[0]:
                    seen.extend(os.read(master, 65536))
                return text in seen
            wait_until(has_arrived, DEADLINE_S, what=f"{text} in the terminal")

        client = self.spawn("task", "exec", KEY, stdin=slave, stdout=slave, stderr=slave,
                            preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        wait_until(lambda: not termios.tcgetattr(slave)[3] & termios.ICANON, DEADLINE_S, what="raw mode")
        os.write(master, b"printf '\\033[1m%s\\n' \"$TERM $(stty size)\"\n")
        expect(b"\033[1mvt220 31 97")
        fcntl.ioctl(master, termios.TIOCSWINSZ, struct.pack("4H", 50, 132, 0, 0))
        expect(b"50 132", b"stty size\n")

        mark = unique_sleep()
        os.write(master, f"sleep {mark}\n".encode())
        wait_until(lambda: processes_with(mark), DEADLINE_S)
        os.write(master, b"\x03")
        self.wait_gone(mark)
        os.write(master, b"exit 5\n")
        self.assertEqual(client.wait(DEADLINE_S), 5)
        self.assertEqual(termios.tcgetattr(slave), mode)

        client = self.spawn("task", "exec", KEY, "cat", stdin=slave, stdout=slave, stderr=slave)
        wait_until(lambda: termios.tcgetattr(slave) != mode, DEADLINE_S, what="raw mode")
        client.terminate()
        self.assertEqual(client.wait(DEADLINE_S), 128 + signal.SIGTERM)
        self.assertEqual(termios.tcgetattr(slave), mode)

    def test_a_forced_terminal_gets_all_output_and_the_end_of_input(self):
        done = self.aurora("task", "exec", "-t", KEY, "sh", "-c", "cat >/dev/null; seq 20000", stdin=b"x")
        self.assertTrue(done.stdout.endswith(b"".join(b"%d\r\n" % (n + 1) for n in range(20000))), done.stdout[-99:])

    def test_a_lost_client_leaves_no_process(self):
        client, mark = self.start_sleeper()
        client.kill()
        self.wait_gone(mark)

    def test_it_ends_with_its_task(self):
        self.deploy("short")
        client, mark = self.start_sleeper("www/prod/short")
        self.c.rpc("killTasks", job={"role": "www", "environment": "prod", "name": "short"})
        self.assertRegex(client.communicate(timeout=DEADLINE_S)[1], b"task has terminated|terminated by signal")
        self.assertNotEqual(client.returncode, 0)
        self.wait_gone(mark)
        wait_until(lambda: self.c.tasks(jobName="short", statuses=["KILLED"]), DEADLINE_S)
        self.assertIn(b"is not running", self.aurora("task", "exec", "www/prod/short", "true", status=4).stderr)

    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "these agents have no cgroups, so they lose daemons")
    def test_daemons_of_sessions_and_checks_end_with_the_task(self):
        def daemon(mark):
            return (f"setsid -f sh -c ': >{mark}; exec sleep {mark}' >/dev/null 2>&1; "
                    f"until [ -e {mark} ]; do sleep 0.05; done")

        of_check, of_session = unique_sleep(), unique_sleep()
        self.deploy("daemons", health={"command": daemon(of_check), "delay": "0s", "every": "1h", "timeout": "10m"})
        self.aurora("task", "exec", "www/prod/daemons", "--", "sh", "-c", daemon(of_session))
        wait_until(lambda: processes_with(of_check) and processes_with(of_session), DEADLINE_S, what="both run")
        self.c.rpc("killTasks", job={"role": "www", "environment": "prod", "name": "daemons"})
        self.wait_gone(of_check)
        self.wait_gone(of_session)

    def test_its_output_is_not_served_from_the_sandbox(self):
        """A real agent logs it there."""
        client, _ = self.start_sleeper()
        listing = self.c.scheduler.request("GET", f"/api/v1/files?task={self.task}&path=containers")[2]
        self.assertNotIn(b"aurora-exec", listing)
        path = f"/api/v1/download?task={self.task}&file=containers/aurora-exec-0/stdout"
        self.assertEqual(self.c.scheduler.request("GET", path)[0], 403)

        # Only of this task: an agent cannot remove a session once the container of its task is gone.
        def sessions():
            return list(pathlib.Path(self.c.dir).glob(f"agent*/work/slaves/**/executors/{self.task}/**/aurora-exec-*"))
        if os.environ.get("TEST_MESOS_BIN"):
            self.assertTrue(sessions())
        client.kill()
        wait_until(lambda: not sessions(), DEADLINE_S)

    def test_sessions_are_bounded(self):
        body = {"task": self.task, "command": ["cat"]}
        responses = []

        def open_one():
            response = self.open_session(body)
            return response.status == 200 and (responses.append(response) or True)

        for _ in range(16):
            wait_until(open_one, DEADLINE_S, pause=0.5)  # those of other tests may still count
        self.assertEqual(self.open_session(body).status, 429)

        for response in responses:
            path = f"/api/v1/exec/input?session={json.loads(response.readline())['session']}"
            self.assertEqual(self.c.scheduler.request("POST", path, bytes((256 << 10) + 1))[0], 413)
            self.assertEqual(self.c.scheduler.request("POST", path + "&eof=1", b"a")[0], 200)
        for response in responses:
            self.assertEqual([line for line in map(json.loads, response) if "alive" not in line],
                             [{"stdout": "YQ=="}, {"exit": 0}])
        self.exec("true")

    def output_of(self, response):
        *lines, last = map(json.loads, response)
        self.assertEqual(last, {"exit": 0})
        return b"".join(base64.b64decode(line.get("stdout", "")) for line in lines)

    def test_a_terminal_has_its_size_from_the_start(self):
        body = {"task": self.task, "command": ["stty", "size"], "terminal": {"rows": 31, "columns": 97}}
        self.assertEqual(self.output_of(self.open_session(body)), b"31 97\r\n")

    def test_a_terminal_is_resized_while_its_command_starts(self):
        script = 'echo up; until [ "$(stty size)" = "200 80" ]; do sleep 0.1; done'
        for typed in b"", b"", b"x":
            response = self.open_session({"task": self.task, "command": ["sh", "-c", script], "terminal": {}})
            path = f"/api/v1/exec/input?session={json.loads(response.readline())['session']}"
            for rows in range(150, 201):
                self.c.scheduler.request("POST", f"{path}&rows={rows}&columns=80", typed)
            self.assertEqual(self.output_of(response).replace(b"x", b""), b"up\r\n")

    def test_bad_requests(self):
        task = self.task
        for status, body in [(400, []), (400, {}), (400, {"task": task, "user": "root"}), (404, {"task": "none"}),
                             (400, {"task": task, "command": "ls"}), (400, {"task": task, "command": ["a\0"]}),
                             (400, {"task": task, "command": ["a" * 32768]}), (404, {"task": task, "sidecar": "no"}),
                             (400, {"task": task, "terminal": {"rows": 0}})]:
            self.assertEqual(self.open_session(body).status, status, body)
        self.assertEqual(self.c.scheduler.request("POST", "/api/v1/exec/input?session=x", b"a")[0], 404)
        self.aurora("task", "exec", "www/prod/none", "true", status=6)
        self.aurora("task", "exec", "www/prod/web/0-1", "true", status=6)

    def test_other_origins_are_rejected_even_with_cors(self):
        for headers in ({"Origin": "http://example.com"}, {"Sec-Fetch-Site": "cross-site"}):
            response = self.open_session({"task": self.task, "command": ["true"]}, headers)
            self.assertEqual((response.status, response.getheader("Access-Control-Allow-Origin")), (403, None))
            self.assertEqual(self.c.scheduler.request("POST", "/api/v1/exec/input?session=x", b"", headers)[0], 403)


class FailureTest(ExecTest):
    def test_a_lost_leader_and_then_no_flag(self):
        self.c = self.enterContext(new_cluster("-enable_task_exec"))
        self.c.start()
        self.deploy("web")
        for stop in (self.c.scheduler.kill9, self.c.scheduler.stop):
            client, mark = self.start_sleeper()
            stop()
            self.assertRegex(client.communicate(timeout=DEADLINE_S)[1], b"scheduler was lost|no longer leads")
            self.wait_gone(mark)
            if stop == self.c.scheduler.stop:
                self.c.scheduler.argv.remove("-enable_task_exec")
            self.c.scheduler.start()
        self.assertIn(b"-enable_task_exec", self.exec("true", status=30).stderr)

    def test_a_lost_agent(self):
        self.c = self.enterContext(new_cluster("-enable_task_exec"))
        self.c.start()
        self.deploy("web")
        client, mark = self.start_sleeper()
        agent = getattr(self.c.master, "agents", [self.c.master])[0]
        agent.kill9()
        self.assertIn(b"connection to the agent was lost", client.communicate(timeout=DEADLINE_S)[1])
        self.assertEqual(client.returncode, 4)
        if agent is self.c.master:  # a real agent kills it when it recovers, but only with --launcher=linux
            self.wait_gone(mark)

    def test_permission_and_audit(self):
        self.c = self.enterContext(new_cluster("-enable_task_exec"))
        audit = pathlib.Path(self.c.dir, "audit")
        require_logins(self.c, f"-audit_log={audit}", users=USERS)
        self.c.start()
        write(self.c.dir, ".netrc", "machine 127.0.0.1 login owner password pw-owner\n")
        for name in ("web", "other"):
            self.aurora("job", "run", "--detach", f"www/prod/{name}", "-", stdin=b'{"command": "exec sleep 999"}')
        self.c.wait_statuses(["RUNNING"] * 2)
        task = self.c.tasks(jobName="web")[0]["assignedTask"]["taskId"]

        self.assertEqual(self.open_session({"task": task}).status, 401)
        self.assertIn(b"lacks permission task:exec:www:prod:web", self.exec("true", status=30).stderr)
        write(self.c.dir, ".netrc", "machine 127.0.0.1 login debugger password pw-debugger\n")
        self.aurora("task", "exec", "www/prod/other", "true", status=30)
        self.assertEqual(self.exec("cat", "-", stdin=b"typed password").stdout, b"typed password")

        response = self.open_session({"task": task, "command": ["cat"]}, login("debugger"))
        path = f"/api/v1/exec/input?eof=1&session={json.loads(response.readline())['session']}"
        statuses = [self.c.scheduler.request("POST", path, user or "-", login(user))[0]
                    for user in (None, "root", "debugger")]
        self.assertEqual(statuses, [401, 404, 200])
        self.assertIn(base64.b64encode(b"debugger"), response.read())

        common = "address=127.0.0.1 method=/api/v1/exec job=www/prod/web"
        for line in (f"user=owner {common} outcome=403 detail=true task={task}",
                     f'user=debugger {common} outcome=STARTED detail="cat -" task={task}',
                     f'user=debugger {common} outcome=ENDED detail="exit 0" task={task}'):
            wait_until(lambda line=line: line in audit.read_text(), DEADLINE_S, what=line)
        self.assertNotIn("typed password", audit.read_text() + self.c.scheduler.log)

        script = ": " + "x" * 30000 + " http://me:hidden@host\n: \"last step\""
        self.exec("sh", "-c", script, "")
        whole = 'command="sh -c \': ' + "x" * 30000 + ' http://@host\\n: \\"last step\\"\' \'\'"\n'
        wait_until(lambda: "last step" in audit.read_text() and "last step" in self.c.scheduler.log, DEADLINE_S)
        for text in audit.read_text(), self.c.scheduler.log:
            self.assertIn(whole, re.sub(r"//[^/@ ]*@", "//@", text))
            self.assertNotIn("hidden", text)

        # Sessions end with the permission, also those that get no input.
        client, mark = self.start_sleeper()
        response = self.open_session({"task": task, "command": ["cat"]}, login("debugger"))
        path = f"/api/v1/exec/input?session={json.loads(response.readline())['session']}"
        other = self.open_session({"task": task, "command": ["cat"]}, login("root"))
        other_path = f"/api/v1/exec/input?eof=1&session={json.loads(other.readline())['session']}"
        reads = self.c.scheduler.log.count("users-read")
        write(self.c.dir, "shiro.ini", USERS.replace("exec:www:prod:web", "exec:www:prod:other"))
        self.c.scheduler.popen.send_signal(signal.SIGHUP)
        wait_until(lambda: self.c.scheduler.log.count("users-read") > reads, DEADLINE_S)
        self.assertIn(self.c.scheduler.request("POST", path, "more", login("debugger"))[0], (403, 404))
        self.assertIn(b"lacks permission", response.read())
        self.assertIn(b"lacks permission", client.communicate(timeout=DEADLINE_S)[1])
        self.wait_gone(mark)
        self.assertEqual(self.c.scheduler.request("POST", other_path, "more", login("root"))[0], 200)
        self.assertIn(b'{"exit":0}', other.read())


if __name__ == "__main__":
    unittest.main()
