"""`aurora task logs` and a task's own output, on mesos-local and on a real Mesos."""
import json
import os
import subprocess
import unittest

from cluster import Cluster, wait_until
from command_line import run_aurora
from schedules import NOT_DUE

RECORD = "I0101 10:00:00.000000  4242 checker_process.cpp:985] HTTP health check returned: 200"


class TaskLogsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster())

    def start(self, name, command, until="FINISHED", **fields):
        job = {"job": f"www/prod/{name}", "command": command, "cpus": 0.1, "ram": 16, "service": False, **fields}
        response = self.c.rpc("applyJob", **job)
        self.assertEqual(response["responseCode"], "OK", response)
        return self.task(name, until)

    def task(self, name, status):
        return wait_until(lambda: self.c.tasks(jobName=name, statuses=[status]), 60)[0]["assignedTask"]["taskId"]

    def client_env(self):
        return {"AURORA_URL": f"http://127.0.0.1:{self.c.scheduler.http_port}", "AURORA_CONFIG_ROOT": "/nowhere"}

    def logs(self, name, *options, status=0):
        return run_aurora("task", "logs", *options, f"www/prod/{name}", env=self.client_env(), status=status,
                          build=self.c.build)

    def get(self, path):
        return json.loads(self.c.scheduler.request("GET", f"/api/v1/{path}")[2])

    def test_several_jobs(self):
        jobs = [{"job": f"www/test/{name}", "command": f"echo I am {name}"} for name in ("m", "n")]
        for name, job in zip("mn", jobs, strict=True):
            self.c.rpc("applyJob", **job, cron=NOT_DUE, cpus=0.1, ram=16)
            self.c.rpc("startCronJob", job={"role": "www", "environment": "test", "name": name})
            self.task(name, "FINISHED")

        def logs(*words, **options):
            return run_aurora("task", "logs", *words, env=self.client_env(), job=jobs, **options).stdout
        for words in ["www/test"], ["www/test/m", "www/test/n/0"], ["-"], ["-f", "www/test/*", "www/test/m"]:
            self.assertEqual(logs(*words), "www/test/m/0: I am m\nwww/test/n/0: I am n\n", words)
        self.assertRegex(json.loads(logs("--json", "www/test/m*"))["job"], "/www/test/m$")
        logs("www/none", status=6)
        logs("m", status=2)

    def test_the_executors_log_is_omitted(self):
        own = "I0101 10:00:00.000000  4242 server.cpp:7] the task uses glog too"
        self.start("own", f"echo '{own}' >&2; printf unfinished >&2")
        self.assertEqual(self.logs("own").stderr, f"{own}\nunfinished\n")
        self.assertRegex(self.logs("own", "--file=stderr").stderr, r"executor.cpp:\d+\] Command exited with status 0")

    def test_the_launchers_lines_are_omitted(self):
        """With filesystem/linux, an image or TLS, Mesos also writes lines that are not log records."""
        lines = [RECORD.replace("checker_process", "openssl"), "LIBPROCESS_SSL_VERIFY_CERT set to true",
                 "NOTE: Set LIBPROCESS_SSL_VERIFY_SERVER_CERT=1 to enable peer certificate verification",
                 "Preparing rootfs at '/srv/rootfses/2'", "Marked '/' as rslave", "Changing root to /srv/rootfses/2",
                 """Executing pre-exec command '{"shell":false,"value":"mount"}'"""]
        own = "Failed to enter chroot: it says why\nown: Marked '/' as rslave\n"
        self.start("launcher", 'printf %s "$LINES" >&2', env={"LINES": "\n".join([*lines, own])})
        self.assertEqual(self.logs("launcher").stderr, own)

    def test_a_record_within_a_line_of_the_launcher(self):
        line = "Preparing rootfs at '/srv/rootfses/2'\n"
        text = "".join(f"{line[:at]}{RECORD}\n{line[at:]}own\n" for at in range(len(line)))
        self.start("mixed", 'printf %s "$LINES" >&2', env={"LINES": text})
        self.assertEqual(self.logs("mixed").stderr, "own\n" * len(line))

    def test_thermos_processes(self):
        """Also those that start while the output is followed."""
        run = "mkdir -p sandbox/.logs/{0} && touch sandbox/.logs/{0}/stderr && echo {1} >sandbox/.logs/{0}/stdout"
        go = f"{self.c.dir}/restart"
        task = self.start("thermos", f"{run.format('web/0', 'first')}; until [ -e {go} ]; do sleep 0.1; done; "
                                     f"{run.format('web/1', 'second')}; sleep 999", "RUNNING")
        wait_until(lambda: self.get(f"output?task={task}&file=sandbox/.logs/web/0/stdout").get("data"), 60)
        self.assertEqual(self.logs("thermos").stdout, "first\n")

        argv = ["timeout", "60", f"{self.c.build}/aurora", "task", "logs", "--follow", "www/prod/thermos"]
        with subprocess.Popen(argv, env=self.client_env(), stdout=subprocess.PIPE, text=True) as follower:
            try:
                self.assertEqual(follower.stdout.readline(), "first\n")
                os.mkdir(go)
                self.assertEqual(follower.stdout.readline(), "second\n")
            finally:
                follower.terminate()

    def test_health_checks_and_a_kill(self):
        self.start("killed", "sleep 999\ntrue", "RUNNING", health={"command": "echo checked", "every": "1s"})
        self.c.rpc("killTasks", job={"role": "www", "environment": "prod", "name": "killed"})
        self.task("killed", "KILLED")
        self.assertEqual(set(self.logs("killed").stderr.splitlines()) - {"Terminated"}, {"checked"})
        self.assertRegex(self.logs("killed", "--file=stderr").stderr, r"(?s)checker_process.cpp.*process trees:\n\[")

    def test_output_under_many_records(self):
        records = f"awk 'BEGIN {{ while (n++ < 3000) print \"{RECORD}\" }}' >records"
        task = self.start("buried", f"{records}; for w in first second; do echo $w; cat records; done >>stderr")
        for options in ([], ["--all"]):
            self.assertEqual(self.logs("buried", *options).stderr, "first\nsecond\n")
        self.assertEqual(self.get(f"output?task={task}&file=stderr&own=1&length=9")["data"], "second\n")

    def test_long_output_is_whole(self):
        self.start("long", "seq 40000 >&2")
        numbers = [str(n + 1) for n in range(40000)]
        self.assertEqual(self.logs("long", "--all").stderr.split(), numbers)
        *tail, warning = self.logs("long").stderr.splitlines()
        self.assertEqual(tail, numbers[-(65536 // 6):])
        self.assertIn("only the end of 1 file is shown", warning)

    def test_last_and_previous_run(self):
        mark = f"{self.c.dir}/repaired"
        self.start("crash", f"test -e {mark} || {{ echo first; exit 3; }}; echo second; sleep 999", "THROTTLED",
                   service=True)
        done = self.logs("crash")
        self.assertEqual(done.stdout, "first\n")
        self.assertIn("showing its last run", done.stderr)

        os.mkdir(mark)
        self.c.rpc("restartShards", job={"role": "www", "environment": "prod", "name": "crash"}, shardIds=[0])
        wait_until(lambda: self.logs("crash").stdout == "second\n", 60, pause=0.3)
        self.assertEqual(self.logs("crash/0", "--previous").stdout, "first\n")

    def test_nothing_to_read_is_a_failure(self):
        self.start("pending", "true", "PENDING", cpus=500)
        self.assertIn("has not run yet", self.logs("pending", status=0).stderr)
        self.start("removed", "rm stdout")
        self.assertIn("no such file", self.logs("removed", status=4).stderr)
        self.assertIn("no previous run", self.logs("removed", "--previous", status=4).stderr)
        self.logs("removed", "--previous", "--follow", status=2)

    def test_large_directory(self):
        task = self.start("many", "seq -f %0200g 3500 | xargs touch")
        self.assertIn("too many files", self.get(f"files?task={task}")["error"])

    def test_limits_include_the_executor(self):
        task = self.start("usage", "sleep 999", "RUNNING")
        usage = self.get(f"usage?task={task}")
        self.assertEqual((usage["cpuLimit"], usage["ramLimitMb"]), (0.2, 48))


if __name__ == "__main__":
    unittest.main()
