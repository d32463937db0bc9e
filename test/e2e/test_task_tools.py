"""`aurora run`, `task top`, `task files`, `task download` and the options of `task logs`, also on a real Mesos."""
import json
import os
import pathlib
import random
import signal
import unittest

from cluster import wait_until
from secured import write
from task_client import DEADLINE_S, TaskClientTest, new_cluster, processes_with, unique_sleep
from tiers import in_ci

TIER = "full"


class ToolsTest(TaskClientTest):
    @classmethod
    def setUpClass(cls):
        flags = ("-initial_flapping_task_delay=100ms", "-max_flapping_task_delay=100ms", "-enable_mesos_fetcher")
        cls.c = cls.enterClassContext(new_cluster(*flags))
        cls.c.start()

    def get(self, path):
        status, _, body = self.c.scheduler.request("GET", f"/api/v1/{path}")
        return status, json.loads(body)

    # ---- aurora run ----

    def assert_nothing_is_left(self):
        wait_until(lambda: not self.c.tasks(environment="test"), DEADLINE_S, what="the job is forgotten")
        self.assertNotIn(b"www/test/", self.aurora("status").stdout + self.aurora("job", "list").stdout)

    def test_run_has_the_output_and_status_of_the_command(self):
        words = ["$HOME", "a b", "it's", "", "--help", "{{x}}", "%host%", "\\n"]
        numbers = b"".join(b"%d\n" % (n + 1) for n in range(50000))
        commands = {
            ("sh", "-c", "seq 50000; echo err >&2; exit 7"): (7, numbers, b"err\n"),
            ("printf", "[%s]", *words): (0, "".join(f"[{w}]" for w in words).encode(), b""),
            ("printf", "\\377\\0\\303"): (0, b"\xff\0\xc3", b""),
            ("sh", "-c", "kill -USR1 $$"): (128 + signal.SIGUSR1, b"", None),
            ("no-such-program",): (127, b"", None),
        }
        clients = [self.spawn("run", "www/test", "--", *command) for command in commands]
        for client, (status, stdout, stderr) in zip(clients, commands.values(), strict=True):
            output = client.communicate(timeout=DEADLINE_S)
            self.assertEqual((client.returncode, *output), (status, stdout, output[1] if stderr is None else stderr))
        self.assertFalse(self.c.tasks(environment="test"))
        self.assert_nothing_is_left()

    def test_run_like_a_job(self):
        self.deploy("app", env={"A": "1", "B": "2"}, secrets={"PASSWORD": "db"}, ports=["http"], instances=2,
                    health={"command": "true", "every": "1s"})
        script = 'echo "$A $B $PASSWORD $AGAIN"'
        done = self.aurora("run", "www/test", "--like", "www/prod/app", "-e", "B=x=y", "--secret", "AGAIN=db", "--ram",
                           "48MB", "--cpus", "0.2", "sh", "-c", script)
        self.assertEqual(done.stdout, b"1 x=y sword fish sword fish\n")
        self.assertIn(b"secrets belong to a role",
                      self.aurora("run", "nobody/test", "--like", "www/prod/app", "true", status=6).stderr)
        self.aurora("run", "www/test", "--like", "www/prod/none", "true", status=6)
        self.assertIn(b"ram", self.aurora("run", "www/test", "--ram", "much", "true", status=10).stderr)
        self.aurora("run", "www/test", status=2)

    def test_run_like_an_ended_job_is_silent(self):
        self.deploy("ended", "true", "FINISHED", service=False)
        self.assertIn(b"applying this file", self.aurora("job", "export", "www/prod/ended").stderr)
        self.assertNotIn(b"file", self.aurora("run", "www/test", "--like", "www/prod/ended", "true").stderr)

    def test_one_off_warns_of_what_has_no_effect(self):
        for fields, warning in (({"service": False, "retries": 1}, b'"retries" has no effect'),
                                ({"service": True}, b'"one_off" has no effect')):
            job = json.dumps({"command": "true", "one_off": True, **fields}).encode()
            self.assertIn(warning, self.aurora("job", "plan", "www/prod/once", "-", stdin=job).stderr)

    def test_run_explains_a_job_key(self):
        for key, status in (("www/prod/web", 3), ("local/www/prod/web", 2)):
            self.assertIn(b"ROLE/ENV --like KEY", self.aurora("run", key, "ls", status=status).stderr)

    def test_run_is_cleaned_up_however_the_client_ends(self):
        clients = {}
        for number in (signal.SIGINT, signal.SIGKILL):
            mark = unique_sleep()
            clients[number] = self.spawn("run", "www/test", "sh", "-c", f"echo streamed; exec sleep {mark}",
                                         preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)), mark
        for number, (client, mark) in clients.items():
            self.assertEqual(client.stdout.readline(), b"streamed\n")
            os.killpg(client.pid, number)
            self.assertEqual(client.wait(DEADLINE_S), 130 if number == signal.SIGINT else -number)
            wait_until(lambda mark=mark: not processes_with(mark), DEADLINE_S)
        self.assert_nothing_is_left()

    def test_run_times_out_pending_or_running(self):
        pending = self.spawn("run", "www/test", "--timeout", "4s", "--cpus", "500", "true")
        self.aurora("run", "www/test", "--timeout", "2", "sleep", "999", status=9)
        self.assertIn(b"Timed out", pending.communicate(timeout=DEADLINE_S)[1])
        self.assertEqual(pending.returncode, 9)
        self.assert_nothing_is_left()

    def test_a_kept_failure_needs_no_attention(self):
        """It is also what remains if the client's machine goes away."""
        done = self.aurora("run", "www/devel", "--keep", "sh", "-c", "echo kept; exit 3", status=3)
        key = done.stderr.split()[1].rstrip(b".")
        self.assertEqual(self.aurora("task", "logs", key).stdout, b"kept\n")
        self.assertNotIn(key, self.aurora("status").stdout)

    # ---- logs ----

    def test_tail(self):
        self.deploy("lines", "seq 60000; printf unfinished; seq 3 >&2", "FINISHED", service=False)
        lines = [b"%d" % (n + 1) for n in range(60000)] + [b"unfinished"]
        for n in (0, 1, 2, 30000, 60001, 60002):
            done = self.aurora("task", "logs", "--tail", str(n), "www/prod/lines")
            self.assertEqual(done.stdout.splitlines(), lines[-n:] if n else [], n)
            self.assertEqual(done.stderr.split(), [b"1", b"2", b"3"][-n:] if n else [], n)
        self.aurora("task", "logs", "-n", "-1", "www/prod/lines", status=2)
        self.aurora("task", "logs", "-n", "1", "--all", "www/prod/lines", status=2)

    def test_tail_of_a_growing_file(self):
        task = self.deploy("growing", "while :; do echo line; done")
        self.addCleanup(self.c.rpc, "killTasks", job={"role": "www", "environment": "prod", "name": "growing"})
        wait_until(lambda: self.get(f"output?task={task}&file=stdout")[1].get("size", 0) > 1000, DEADLINE_S)
        for _ in range(3):
            self.assertEqual(len(self.aurora("task", "logs", "-n", "7", "www/prod/growing").stdout.splitlines()), 7)

    def test_follow_prints_every_attempt_whole_and_in_order(self):
        go, count = f"{self.c.dir}/attempts-go", f"{self.c.dir}/attempts"
        self.deploy("attempts", f"[ -e {go} ] || echo waiting; until [ -e {go} ]; do sleep 0.1; done; echo >>{count}; "
                                f"echo attempt $(wc -l <{count}); seq 20000; exit 1", service=False, retries=3)
        client = self.spawn("task", "logs", "--follow", "-n", "5", "www/prod/attempts")
        self.assertEqual(client.stdout.readline(), b"waiting\n")
        os.mkdir(go)
        numbers = b"".join(b"%d\n" % (n + 1) for n in range(20000))
        self.assertEqual(client.stdout.read(), b"".join(b"attempt %d\n" % n + numbers for n in (1, 2, 3, 4)))
        self.assertEqual(client.wait(DEADLINE_S), 0)

    # ---- files ----

    @in_ci
    def test_files_and_download(self):
        data = random.Random(2).randbytes(200_000)
        source = pathlib.Path(self.c.dir, "source")
        source.write_bytes(data)
        task = self.deploy("files", f"mkdir d; cp {source} 'd/a b&.html'; : >empty; ln -s {source} link; "
                                    "echo secret >.aurora-env; mkdir void", "FINISHED", service=False)
        key = "www/prod/files/0"
        listing = self.aurora("task", "files", key).stdout
        self.assertRegex(listing, rb"(?m)^d/ +- ")
        self.assertNotIn(b".aurora-env", listing)
        entries = json.loads(self.aurora("task", "files", "--json", key, "d").stdout)
        self.assertEqual([(e["name"], e["size"]) for e in entries], [("a b&.html", len(data))])

        self.assertEqual(self.aurora("task", "download", key, "d/a b&.html", "-").stdout, data)
        for name, content in (("d/a b&.html", data), ("empty", b"")):
            self.aurora("task", "download", key, name)
            self.assertEqual(pathlib.Path(self.c.dir, os.path.basename(name)).read_bytes(), content)

        for name in ("stdout", "empty"):
            self.assertIn(b"is not a directory", self.aurora("task", "files", key, name, status=4).stderr)
        self.assertEqual(json.loads(self.aurora("task", "files", "--json", key, "void").stdout), [])
        self.assertIn(b"is a directory", self.aurora("task", "download", key, "d", status=4).stderr)
        self.assertIn(b"nodir/empty: No such file or directory",
                      self.aurora("task", "download", key, "empty", "nodir/", status=1).stderr)

        kept = write(self.c.dir, "kept", "mine")
        for name, status in (("missing", 4), ("d", 4), ("link", 4), ("../stdout", 4), (str(source), 4),
                             ("./.aurora-env", 30)):
            self.aurora("task", "download", key, name, kept, status=status)
        self.assertEqual(pathlib.Path(kept).read_text(), "mine")

        path = f"/api/v1/download?task={task}&file=d/a+b%26.html&offset=199990"
        _, headers, body = self.c.scheduler.request("GET", path)
        self.assertEqual(body, data[-10:])
        self.assertEqual([headers[name] for name in ("Content-Type", "Content-Disposition", "X-Content-Type-Options")],
                         ["application/octet-stream", "attachment", "nosniff"])

    def test_a_download_has_the_beginning_of_a_large_file(self):
        self.deploy("large", "echo first >big; truncate -s 65M big", "FINISHED", service=False)
        client = self.spawn("task", "download", "www/prod/large", "big", "-")
        self.assertEqual(client.stdout.readline(), b"first\n")

    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "only the agent of one server is named 127.0.0.1")
    def test_a_tunnel_to_one_server_goes_to_the_host_of_the_scheduler(self):
        self.c = self.enterContext(new_cluster(master_flags=["--agent-hostname=127.0.0.%d"], agents=1))
        self.c.start()
        self.deploy("db", ports=["sql"])
        port = self.c.tasks(jobName="db")[0]["assignedTask"]["assignedPorts"]["sql"]
        os.chmod(write(self.c.dir, "ssh", '#!/bin/sh\necho "$@"\n'), 0o755)
        env = self.client_env()
        url = env["AURORA_URL"].replace("127.0.0.1", "server.localhost")  # libcurl resolves it to the loopback
        self.client_env = lambda: {**env, "PATH": f"{self.c.dir}:{env['PATH']}", "AURORA_URL": url}
        self.assertEqual(self.aurora("task", "ssh", "-L", "5432:sql", "www/prod/db/0").stdout.decode(),
                         f"-t -L 5432:127.0.0.1:{port} -N server.localhost\n")

    def test_ssh_runs_nothing_outside_the_sandbox(self):
        self.deploy("remote")
        ssh = write(self.c.dir, "ssh", '#!/bin/sh\nfor line; do :; done\nexec sh -c "$line"\n')
        os.chmod(ssh, 0o755)
        env = self.client_env()
        self.client_env = lambda: {**env, "PATH": f"{self.c.dir}:{env['PATH']}"}
        done = self.aurora("task", "run", "--json", "--check", "www/prod/remote", "true; touch stray", status=4)
        self.assertEqual(json.loads(done.stdout.splitlines()[-1])["exit"], 2)
        self.aurora("task", "ssh", "www/prod/remote/0", "-c", "true; touch stray", status=2)
        self.assertFalse(os.path.exists(f"{self.c.dir}/stray"))

    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "imitates what an agent leaves after a failed launch")
    def test_a_member_without_a_sandbox_shows_the_errors_of_its_executor(self):
        task = self.deploy("unborn", "exit 1", "FAILED", service=False, sidecars={"a": {"command": "true"}})
        executor, = pathlib.Path(self.c.dir).glob(f"mesos/slaves/*/frameworks/*/executors/{task}/runs/latest")
        (executor / "tasks" / task).unlink()
        cause = "E20260101 10:00:00.000000 42 default_executor.cpp:595] Received '400 Bad Request' (no image)\n"
        noise = "I20260101 10:00:01.000000 42 default_executor.cpp:205] Received KILL event\n"
        (executor / "stderr").write_text(noise + cause + 20 * noise)
        (executor / "stdout").touch()

        done = self.aurora("task", "logs", "www/prod/unborn")
        self.assertEqual((done.stdout, done.stderr), (b"", cause.encode()))
        lines = self.aurora("job", "status", "www/prod/unborn").stdout.decode().splitlines(keepends=True)
        self.assertEqual([line for line in lines if line.startswith("  | ")], [f"  | {cause}"])
        self.aurora("task", "files", "www/prod/unborn", "containers", status=4)

        child = "786c88a1-1966-4322-b585-be760115f5ec"
        (executor / "containers" / child).mkdir(parents=True)
        (executor / "containers" / child / "stderr").write_text("The fetcher's reason\n")
        for named, shown in ((child, b"The fetcher's reason\n"), ("../" * 12, b"Failed to fetch all URIs")):
            (executor / "stderr").write_text(f"Failed to fetch all URIs for container 'parent.{named}': exited\n")
            self.assertIn(shown, self.aurora("task", "logs", "www/prod/unborn").stderr)

    def test_a_failed_fetch_shows_the_reason_of_the_fetcher(self):
        url = f"http://127.0.0.1:{self.c.scheduler.http_port}/nothing.txt"
        job = {"command": "exec sleep 999", "service": False, "cpus": 0.05, "fetch": [url]}
        kinds = {"plain": {}, "sidecar": {"sidecars": {"a": {"command": "exec sleep 999"}}},
                 "secret": {"secrets": {"A": "db"}, "files": {"a": {"text": "%secret:db%", "template": True}}}}
        for name, fields in kinds.items():
            done = self.aurora("job", "run", f"www/prod/fetch-{name}", "-", stdin=json.dumps(job | fields).encode(),
                               status=4)
            self.assertRegex(done.stderr, rb"(?s)(Failed to fetch|download failed).*\n  \| [^\n]*404", name)

    def test_a_failed_sidecar_shows_its_own_output(self):
        job = {"command": "echo of the main; touch shared/up; exec sleep 999", "service": False, "cpus": 0.05,
               "sidecars": {"a-1": {"command": "until [ -e shared/up ]; do sleep 0.1; done; echo why >&2; exit 2"}}}
        key = "www/prod/pair"
        done = self.aurora("job", "run", key, "-", stdin=json.dumps(job).encode(), status=4)
        for text in (done.stdout + done.stderr, self.aurora("job", "status", key).stdout):
            self.assertIn(b"Sidecar a-1: Command exited with status 2\n  | why\n", text)
            self.assertNotIn(b"| of the main", text)
        self.assertIn(b'"output":"why\\n"', self.aurora("job", "status", "--json", key).stdout)

    # ---- top ----

    def test_top_counts_the_same_processes_in_request_and_limit(self):
        sidecars = {"a": {"command": "exec sleep 999", "ram": 48}}
        jobs = {"with-sidecar": ({"sidecars": sidecars}, 144, 144),
                "with-secret": ({"secrets": {"A": "db"}, "files": {"a": {"text": ""}}}, 96, 96),
                "with-limit": ({"sidecars": sidecars, "limits": {"ram": 100, "cpus": 1}}, 144, 180)}
        for name, (fields, *expected) in jobs.items():
            if "limits" in fields and os.environ.get("TEST_MESOS_BIN"):
                self.skipTest("these agents have no cgroups, so they reject limits")
            self.deploy(name, **fields)
            self.addCleanup(self.c.rpc, "killTasks", job={"role": "www", "environment": "prod", "name": name})
            row, = json.loads(self.aurora("task", "top", "--json", f"www/prod/{name}").stdout)
            self.assertEqual([row["ramRequestMb"], row["ramLimitMb"]], expected, name)

        screen = self.aurora("task", "top", "www/prod/with-limit").stdout.decode()
        self.assertRegex(screen, r"main process +- +0\.05 +1\.00 +- +64 MB +100 MB")
        self.assertRegex(screen, r"sidecar a +- +0\.\d\d +- +- +48 MB +48 MB")

    def test_top(self):
        busy = "x=$(head -c 20000000 /dev/zero | tr '\\0' a); while :; do :; done"
        self.deploy("busy", f'[ "$AURORA_INSTANCE" = 1 ] || exec sleep 999; {busy}', instances=3, ram=200)
        self.addCleanup(self.c.rpc, "killTasks", job={"role": "www", "environment": "prod", "name": "busy"})

        def busy_stands_out():
            rows = json.loads(self.aurora("task", "top", "--json", "www/prod/busy").stdout)
            self.assertEqual([(r["instance"], r["cpuRequest"], r["ramRequestMb"], r["ramLimitMb"]) for r in rows],
                             [(i, 0.05, 200, 232) for i in range(3)])
            return rows[1]["cpus"] > rows[0]["cpus"] and rows[1]["ramMb"] > rows[0]["ramMb"] + 15

        wait_until(busy_stands_out, DEADLINE_S)
        lines = self.aurora("task", "top", "www/prod/busy/2").stdout.decode().splitlines()
        self.assertEqual(len(lines), 2)
        self.assertRegex(lines[1], r"^2 +\d\.\d\d +0\.05 +\S+ +\d+ MB +200 MB +232 MB ")
        self.assertIn(b"does not enforce", b" ".join(self.aurora("task", "top", "--help").stdout.split()))
        self.aurora("task", "top", "www/prod/none", status=6)
        self.assertRegex(self.aurora("task", "top", "www").stdout.decode(), r"\n\S+/www/prod/busy/2 +\d\.\d\d +0\.05 ")
        rows = json.loads(self.aurora("task", "top", "--json", "www/*/bu*").stdout)
        self.assertEqual([(r["job"].split("/")[-1], r["instance"]) for r in rows], [("busy", i) for i in range(3)])
        self.aurora("task", "top", "nobody", status=6)
        self.assertEqual([self.get(f"jobusage?job={job}")[0] for job in ("www/prod", "www/prod/none")], [400, 404])


class RunOnceTest(TaskClientTest):
    def test_a_drain_ends_the_command_for_good(self):
        self.c = self.enterContext(new_cluster(agents=2))
        self.c.start()
        client = self.spawn("run", "www/test", "--keep", "sh", "-c", "echo began; exec sleep 999")
        self.assertEqual(client.stdout.readline(), b"began\n")
        host = self.c.tasks(environment="test")[0]["assignedTask"]["slaveHost"]
        self.aurora("agent", "drain", "--yes", host)
        stdout, stderr = client.communicate(timeout=DEADLINE_S)
        self.assertEqual((client.returncode, stdout), (4, b""))
        self.assertRegex(stderr.decode(), f"Agent {host} was drained.* not started again")
        self.assertEqual([task["status"] for task in self.c.tasks(environment="test")], ["KILLED"])

    @unittest.skipIf(os.geteuid() or os.environ.get("TEST_MESOS_BIN"), "needs an agent that switches users")
    def test_a_role_without_an_account_fails(self):
        self.c = self.enterContext(new_cluster(master_flags=["--switch-user"]))
        self.c.start()
        self.assertIn(b"No such user 'nouser'", self.aurora("run", "nouser/test", "id", status=4).stderr)


@in_ci
@unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "only mesos-local simulates tasks")
class ManyInstancesTest(TaskClientTest):
    def test_usage_comes_in_pages(self):
        self.c = self.enterContext(new_cluster(agents=20, simulate=True))
        self.c.start()
        self.deploy("many", instances=201, disk=1)
        pages = [json.loads(self.c.scheduler.get(f"/api/v1/jobusage?job=www/prod/many&from={n}")) for n in (0, 200)]
        self.assertEqual([i["instance"] for page in pages for i in page["instances"]], list(range(201)))
        self.assertEqual([page.get("next") for page in pages], [200, None])
        self.assertEqual(len(json.loads(self.aurora("task", "top", "--json", "www/prod/many", status=4).stdout)), 201)


class NewClusterTest(TaskClientTest):
    def test_failing_commands_do_not_count_against_the_agent(self):
        self.c = self.enterContext(new_cluster())
        self.c.start()
        for _ in range(4):
            self.aurora("run", "www/test", "--", "false", status=1)
        self.assertNotIn("agent-doubted", self.c.scheduler.log)


if __name__ == "__main__":
    unittest.main()
