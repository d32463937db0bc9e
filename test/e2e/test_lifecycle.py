"""docs/availability.md: stop signals, checks that only mark, and why a check fails. Also runs on a real Mesos."""
import json
import pathlib
import unittest

import test_containers
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from secured import aurora, require_logins
from test_containers import DEADLINE_S, SHELL
from test_launch_commands import image_with_stop_signal
from tiers import extended

TIER = "ci"

setUpModule = test_containers.setUpModule
GROUP = {"secrets": {"DB": "db"}, "files": {"a": {"text": ""}}}
# It goes on for a second after a signal, so that a second one would show.
PROGRAM = ('for s in INT TERM USR1 QUIT; do trap "echo got $s; n=1" $s; done; echo ready; '
           "until [ $n ]; do sleep 0.3; done; sleep 1; echo done")
SERVER = """exec /usr/bin/perl -MIO::Socket::INET -e '
$s = IO::Socket::INET->new(LocalPort => $ENV{PORT_web}, Listen => 99, ReuseAddr => 1);
while ($c = $s->accept) { sysread $c, $_, 9999; print $c "HTTP/1.0 %s\\r\\n\\r\\n"; close $c }'"""
MARKS = {"every": 0.5, "timeout": 30, "grace": 0, "failures": "unlimited"}


class Base(test_containers.OnCluster):
    def aurora(self, line, name, job=None, status=0):
        done = run_aurora(*line.split(), f"www-data/prod/{name}", *["-"] * bool(job), job=job, status=status,
                          env=client_env(self.c.scheduler.http_port))
        return done.stdout + done.stderr

    def wait_status(self, name, text):
        try:
            wait_until(lambda: text in self.aurora("job status", name), DEADLINE_S, pause=0.5)
        except AssertionError:
            self.assertIn(text, self.aurora("job status", name))


class Stopping(Base):
    @classmethod
    def configure(cls):
        if not test_containers.IS_REAL:
            cls.c.master.argv.append("--enforce-memory")

    def assert_stopped_by(self, signal, jobs):
        for name, fields in jobs.items():
            self.apply(name, stop_signal=signal.lower(), stop="40s", env={"P": PROGRAM}, **fields)
        for name in jobs:
            task = self.wait_task(name, "RUNNING")
            self.wait_output(task, "ready")
            self.c.rpc("killTasks", job=task["assignedTask"]["task"]["job"])
        for name in jobs:
            with self.subTest(name):
                task = self.wait_task(name, "KILLED")
                self.assertEqual(f"ready\ngot {signal}\ndone\n", self.output(task))
                self.assertNotIn("SIGKILL", task["taskEvents"][-1]["message"])

    def try_commands(self, kind, **fields):
        replaces, waits = fields | {"command": 'exec sh -c "$P"'}, fields | {"command": 'sh -c "$P"; :'}
        self.assert_stopped_by("INT", {f"{kind}-exec": replaces, f"{kind}-child": waits,
                                       f"{kind}-no-group": waits | {"process_group": False}})
        self.assert_stopped_by("USR1", {f"{kind}-orphan": waits})

    def test_on_the_host(self):
        self.try_commands("host")

    @extended
    def test_in_a_task_group(self):
        self.try_commands("group", **GROUP)

    @extended
    def test_in_an_image(self):
        self.try_commands("image", image=SHELL)

    @extended
    def test_under_docker_it_overrides_the_image(self):
        docker = {"image": image_with_stop_signal("QUIT")}
        self.assert_stopped_by("INT", {"script": {"docker": docker, "command": 'sh -c "$P"; :'},
                                       "init": {"docker": docker | {"init": True}, "args": ["sh", "-c", PROGRAM]}})
        self.assert_stopped_by("TERM", {"entrypoint": {"docker": docker, "args": ["sh", "-c", PROGRAM]}})

    @extended
    def test_the_command_sees_no_other_difference(self):
        probe = {"command": "ls /proc/$$/fd; echo $0 $#; grep SigIgn /proc/$$/status; kill -0 -$$ && echo $DB",
                 "secrets": {"DB": "db"}}
        self.assertEqual(self.run_batch("plain", **probe), self.run_batch("chosen", stop_signal="INT", **probe))
        for name, command, words in ("status", "exit 7", "status 7"), ("signal", "kill -SEGV $$", "Segmentation"):
            self.assertIn(words, self.failure(name, command=command, service=False, stop_signal="INT"))

    @extended
    def test_a_forced_kill_is_reported(self):
        deaf = "trap '' INT TERM; echo ready; exec sleep 6071"
        for name, line, fields in (("deaf", "job restart --watch-secs=1", {}), ("deaf-group", "job killall", GROUP),
                                   ("deaf-int", "job stop", {"stop_signal": "INT"}),
                                   ("deaf-docker", "job stop", {"docker": {"image": SHELL}})):
            self.apply(name, command=deaf, stop="1s", **fields)
            self.wait_output(self.wait_task(name, "RUNNING"), "ready")
            for text in self.aurora(line, name), self.wait_task(name, "KILLED")["taskEvents"][-1]["message"]:
                self.assertRegex(text, 'SIGKILL after 1 s.*"stop".*"stop_signal"')
        self.assertNotIn("SIGKILL", self.aurora("job start", "deaf-int"))

    @extended
    def test_the_memory_limit_still_applies(self):
        hungry = "exec /usr/bin/perl -e '$n = 3e8; $a = 1 x $n; sleep 999'"
        self.assertRegex(self.failure("hungry", command=hungry, stop_signal="INT"), "Memory limit|Killed")

    @extended
    def test_rejections(self):
        for fields, words in (({"command": "a", "stop_signal": "STOP"}, "name of a signal"),
                              ({"command": "a", "stop_signal": 2}, "name of a signal"),
                              ({"image": SHELL, "stop_signal": "INT"}, "exec PROGRAM"),
                              ({"executor": {"name": "x"}, "stop_signal": "INT"}, "cannot be combined"),
                              ({"command": "a", "ports": ["a", "b"], "health": {}}, "health.port"),
                              ({"command": "a", "health": {"failures": "many"}}, "unlimited"),
                              ({"command": "a", "sidecars": {"s": {"command": "b", "health": {"restart_after": 1}}}},
                               "whole instance")):
            response = self.c.rpc("applyJob", job="www-data/prod/rejected", **fields)
            self.assertEqual("INVALID_REQUEST", response["responseCode"])
            self.assertIn(words, str(response["details"]))


@extended
class Health(Base):
    def test_status_says_why(self):
        http = {"ports": ["web"], "health": MARKS | {"path": "/"}}
        redirect = "301 Moved\\r\\nLocation: https://127.0.0.1:$ENV{PORT_web}/"
        loud = {"command": r"echo first; printf 'the \033[2J%s' private; exit 2"}
        jobs = {"a": (http | {"command": SERVER % "503 No"}, "status 503"),
                "b": (http | {"command": SERVER % redirect}, "redirect"),
                "c": (http | GROUP, "refused"),
                "d": ({"health": MARKS | {"command": "sleep 99", "timeout": 1}}, "timed out"),
                "e": ({"health": MARKS | loud}, "Last line: the "),
                "f": ({"sidecars": {"s": {"command": "sleep 999", "health": MARKS | {"port": 1}}}},
                      "s: The connection")}
        for name, (fields, words) in jobs.items():
            self.apply(name, **{"command": "exec sleep 999"} | fields)
            self.wait_status(name, words)
            self.wait_status(name, "is failing its health check")
            self.assertNotIn("private", json.dumps([t["taskEvents"] for t in self.c.tasks(jobName=name)]))
            self.assertNotIn("\033", self.aurora("job status", name))
            self.assertIn("unlimited", self.aurora("job export", name))
            self.kill_all()

    def test_a_version_that_never_passes_is_rolled_back(self):
        for name, update in ("plain", {}), ("surge", {"surge": 1, "retries": 2}):
            job = {"command": "touch ok; exec sleep 999", "update": {"watch": "1s", **update},
                   "health": MARKS | {"command": "ls ok", "grace": "1m", "restart_after": 1}}
            self.aurora("job run", name, job)
            broken = job | {"command": "exec sleep 999", "health": job["health"] | {"grace": 0, "timeout": 2}}
            text = self.aurora("job run", name, broken, status=4)
            self.assertRegex(text, "(?s)No such file.*ROLLED_BACK.*keeps failing its health check")

    def test_restarts_go_one_at_a_time_and_need_a_successor(self):
        secret, ok = self.secrets / "going", pathlib.Path(self.dir, "ok")
        secret.write_text("x")
        ok.touch()
        self.aurora("job run", "ill", {"command": "exec sleep 999", "instances": 2, "secrets": {"A": "going"},
                                       "update": {"watch": "1s"},
                                       "health": MARKS | {"command": f"test -e {ok}", "restart_after": 2}})
        secret.unlink()
        ok.unlink()
        self.wait_status("ill", "0 of 2 instances available")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        env = client_env(self.c.scheduler.http_port)
        wait_until(lambda: "restart is stuck" in run_aurora("status", env=env, status=None).stdout, DEADLINE_S,
                   pause=0.5)
        self.assertEqual(["RUNNING"] * 2, [t["status"] for t in self.c.tasks(jobName="ill")])

        # The third restart is that of a task that has never been healthy.
        secret.write_text("x")
        wait_until(lambda: len(self.c.tasks(jobName="ill")) >= 5, DEADLINE_S, pause=0.2)
        steps = []
        for task in self.c.tasks(jobName="ill"):
            times = {e["status"]: e["timestamp"] for e in reversed(task["taskEvents"])}
            steps += [(times["RESTARTING"], "stop")] if "RESTARTING" in times else []
            steps += [(times["RUNNING"], "back")] if "RUNNING" in times and "ancestorId" in task else []
        self.assertEqual(["stop", "back", "stop", "back", "stop"], [step for _, step in sorted(steps)][:5])


@extended
class Permission(unittest.TestCase):
    def test_the_cause_is_output_of_the_job(self):
        c = self.enterContext(Cluster(start=False))
        require_logins(c, "-private_reads=true")
        c.start()
        c.rpc("applyJob", job="www-data/prod/a", command="sleep 999", health=MARKS | {"command": "echo hush; false"})
        c.wait_statuses(["RUNNING"])
        wait_until(lambda: "Last line: hush" in aurora(c, "job status www-data/prod/a", user="root").stdout, pause=0.5)
        done = aurora(c, "job status www-data/prod/a", user="stranger")
        self.assertEqual(0, done.returncode)
        self.assertIn("needs the permission", done.stdout)
        self.assertNotIn("hush", done.stdout + c.scheduler.log)


if __name__ == "__main__":
    unittest.main()
