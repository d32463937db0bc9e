"""What becomes of the tasks of one server when mesos-local stops, restarts or crashes, with a real Docker."""

import contextlib
import itertools
import json
import os
import re
import signal
import subprocess
import unittest
from pathlib import Path

from cluster import wait_until
from docker_proxy import DockerProxy
from engines import BUSYBOX, Engine
from local_server import SupervisedServer
from task_client import DEADLINE_S, processes_with, unique_sleep
from test_local_containers import page
from test_local_server import Case
from tiers import in_ci

TIER = "full"

ENGINE = Engine("docker")
DAEMON = "--live-restore", "--storage-driver=overlay2"
DOCKER = {"image": BUSYBOX}
IDLE = "echo ready; while :; do sleep 0.1; done"
AWAIT_GO = 'echo ready; until [ -e "$MESOS_SANDBOX/go" ]; do sleep 0.1; done'
COUNT = "echo ready; n=0; while :; do echo $((n += 1)); sleep 0.05; done"
WEB = {"ports": {"http": {"host": 7000, "container": 80}}, "health": {"path": "/", "every": "0.2s", "timeout": "1m"}}


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start(*DAEMON).stop)


@contextlib.contextmanager
def docker_down():
    ENGINE.daemon.terminate()
    ENGINE.daemon.wait(DEADLINE_S)
    try:
        yield
    finally:
        ENGINE.start_docker(*DAEMON)


@contextlib.contextmanager
def full(directory):
    """The directory is a tmpfs."""
    disk = os.statvfs(directory)
    subprocess.run(["mount", "-o", f"remount,nr_blocks={disk.f_blocks - disk.f_bfree + 64}", directory], check=True)
    subprocess.run(f"cat /dev/zero >'{directory}/filler'", shell=True, check=False, capture_output=True)
    try:
        yield
    finally:
        subprocess.run(["mount", "-o", f"remount,nr_blocks={disk.f_blocks}", directory], check=True)
        os.unlink(f"{directory}/filler")


class Supervised(Case):
    @classmethod
    def new_server(cls):
        return SupervisedServer()

    @classmethod
    def setUpClass(cls):
        cls.c = cls.new_server()
        cls.addClassCleanup(cls.c.close)
        cls.c.state.mkdir(0o755)
        cls.c.work_dir.mkdir(0o755)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755,size=12G", "tmpfs", cls.c.work_dir], check=True)
        cls.addClassCleanup(subprocess.run, ["umount", "--lazy", cls.c.work_dir], check=True)
        cls.addClassCleanup(cls.c.stop, 120)
        cls.c.start()

    def start(self, name, command=IDLE, **fields):
        """Returns the task once it has printed "ready"."""
        self.addCleanup(self.aurora, "job", "killall", f"{self.ROLE}/prod/{name}", status=None)
        task = self.deploy(name, command, **{"stop": "0s", "shutdown_delay": "0s"} | fields)
        wait_until(lambda: "ready" in self.output(task), DEADLINE_S)
        return task

    def sandbox(self, task):
        (path,) = self.c.work_dir.glob(f"slaves/*/frameworks/*/executors/*{task}/runs/latest")
        return path / "tasks" / task if (path / "tasks").exists() else path

    def output(self, task):
        path = self.sandbox(task) / "stdout"
        return path.read_text(errors="replace") if path.exists() else ""

    def end(self, task):
        """Its last status, with the message."""
        (ended,) = wait_until(lambda: self.c.tasks(taskIds=[task], statuses=["FINISHED", "FAILED", "KILLED", "LOST"]),
                              DEADLINE_S, pause=0.1)
        return ended["status"], ended["taskEvents"][-1].get("message", "")

    def container_name(self):
        return ENGINE.run("ps", "--latest", "--format={{.Names}}").strip()

    def stored(self):
        return list((self.c.work_dir / "tasks").iterdir())

    def go(self, task):
        (self.sandbox(task) / "go").touch()

    def available(self, name):
        (job,) = self.c.rpc("getJobStatus", job=self.key(name))["result"].values()
        return job["available"]

    def key(self, name):
        return {"role": self.ROLE, "environment": "prod", "name": name}

    def assert_counts_on(self, task):
        """The output of COUNT grows, and has each number once."""
        before = len(self.output(task).split())
        wait_until(lambda: len(self.output(task).split()) > before + 20, DEADLINE_S)
        numbers = self.output(task).split()[1:-1]
        self.assertEqual(numbers, [str(n + 1) for n in range(len(numbers))])


class Detached(Supervised):
    def test_output_arrives_unchanged_without_a_process(self):
        script = f"{AWAIT_GO}; seq 50000; head -c 100000 /bin/busybox; echo; printf 'no end' >&2; exit 3"
        task = self.start("much", script, docker=DOCKER, service=False)
        self.assertFalse(set(processes_with("--attach")) & set(processes_with(self.container_name())))
        self.go(task)
        self.assertIn("status 3", self.end(task)[1])
        numbers = "".join(f"{n + 1}\n" for n in range(50000))
        expected = f"ready\n{numbers}".encode() + Path("/bin/busybox").read_bytes()[:100000] + b"\n"
        self.assertTrue((self.sandbox(task) / "stdout").read_bytes() == expected)
        self.assertIn("no end", (self.sandbox(task) / "stderr").read_text())

    def test_containers_run_through_a_restart_of_docker(self):
        counter = self.start("count", COUNT, docker=DOCKER)
        batch = self.start("batch", f"{AWAIT_GO}; exit 7", docker=DOCKER, service=False)
        with docker_down():
            self.go(batch)
            wait_until(lambda: not self.available("batch"), DEADLINE_S, pause=0.2)
            self.assertEqual(self.available("count"), 1)
        self.assertRegex(" ".join(self.end(batch)), "^FAILED .*status 7")
        self.assert_counts_on(counter)
        self.assertEqual(self.running("count"), {counter})

    def test_a_restart_of_docker_ends_the_commands_of_task_exec(self):
        tasks = {"in-docker": self.start("in-docker", docker=DOCKER), "in-image": self.start("in-image", image=BUSYBOX)}
        clients = {}
        for name, terminal in itertools.product(tasks, ("--no-tty", "--tty")):
            mark = unique_sleep()
            clients[mark] = self.spawn("task", "exec", terminal, f"{self.ROLE}/prod/{name}/0", "sh", "-c",
                                       f"sleep {mark} & echo up; wait")
            self.assertEqual(clients[mark].stdout.readline().strip(), b"up")

        with docker_down():
            for mark, client in clients.items():
                self.assertNotEqual(client.wait(DEADLINE_S), 0)
                self.assertEqual(processes_with(mark), [])
        self.assertEqual({name: self.running(name) for name in tasks}, {name: {task} for name, task in tasks.items()})

    def test_on_a_full_disk_output_is_dropped(self):
        chatter = "while :; do head -c 700 /dev/zero | tr '\\0' x; echo $((n += 1)); "
        chatter += "[ ! -e go ] || echo again; sleep 0.02; done"
        task = self.start("web", f'cd "$MESOS_SANDBOX"; httpd -h /www; echo ready; {chatter}', docker=DOCKER, **WEB)
        with full(self.c.work_dir), full("/run"):
            for _ in range(30):
                self.assertEqual(page("127.0.0.1", 7000), b"hello\n")
                subprocess.run(["sleep", "0.1"], check=True)
        self.go(task)
        wait_until(lambda: "again" in self.output(task), DEADLINE_S)
        self.assertEqual(self.running("web"), {task})

    def test_output_goes_on_after_half_a_record_in_the_log(self):
        task = self.start("count", COUNT, docker=DOCKER)
        short_id = ENGINE.run("ps", "--latest", "--quiet").strip()
        (log,) = Path("/run/docker-data/containers").glob(f"{short_id}*/local-logs/container.log")
        name = self.container_name()

        def has_copied_all():
            return re.findall(rb"\x1a[\1-\4](\d+)", log.read_bytes())[-1].decode() == self.output(task).split()[-1]

        for _ in range(2):
            self.assert_counts_on(task)
            ENGINE.run("pause", name)
            wait_until(has_copied_all, DEADLINE_S)
            with self.c.mesos_down(signal.SIGKILL):
                with log.open("ab") as f:
                    f.write(b"\0\0\0\x40\n\x06stdout")
                size = log.stat().st_size
                ENGINE.run("unpause", name)
                wait_until(lambda size=size: log.stat().st_size > size + 500, DEADLINE_S)
                ENGINE.run("pause", name)
            wait_until(has_copied_all, DEADLINE_S)
            ENGINE.run("unpause", name)
        self.assert_counts_on(task)

    def test_a_container_that_fills_its_own_layer_is_named(self):
        def notice():
            return self.aurora("status", status=None).stdout.decode()

        task = self.start("hog", f"head -c 30000000 /dev/zero >/tmp/big; {IDLE}", docker=DOCKER, disk="16 MB")
        wait_until(lambda: "/tmp/ 28." in notice(), 3 * DEADLINE_S, pause=1)  # an earlier survey may see a part
        self.assertRegex(notice(), r"www-data/prod/hog exceeds its .* of 16 MB.*/tmp/ 28\.\d MB")
        self.assertEqual(self.running("hog"), {task})


class Outages(Supervised):
    def problems(self):
        found = json.loads(self.aurora("status", "--json", status=None).stdout).get("problems", [])
        return {problem["kind"]: problem["reason"] for problem in found}

    def await_problem(self, kind):
        return wait_until(lambda: self.problems().get(kind), DEADLINE_S, pause=0.5)

    def health_events(self, task):
        (found,) = self.c.tasks(taskIds=[task])
        return [event["message"] for event in found["taskEvents"] if "Health" in event.get("message", "")]

    @in_ci
    def test_checks_wait_for_docker_and_stops_do_not(self):
        check = 'exec >/dev/null 2>&1; sleep 0.3; test ! -e "$MESOS_SANDBOX/go"'
        checked = self.start("checked", docker=DOCKER,
                             health={"command": check, "every": "0.1s", "timeout": "1m", "failures": 1})
        polite = self.start("polite", f'trap "sleep 1; touch $MESOS_SANDBOX/saved; exit" INT; {IDLE}', docker=DOCKER,
                            stop_signal="SIGINT", stop="5m")
        sleep = unique_sleep()
        deaf = self.start("deaf", f"trap '' TERM; echo ready; sleep {sleep}; :", docker=DOCKER, stop="1s")
        with docker_down():
            self.c.rpc("killTasks", job=self.key("deaf"), instances=[0])
            self.assertRegex(" ".join(self.end(deaf)), "^KILLED Killed with SIGKILL after 1 s")
            self.assertFalse(processes_with(sleep))

            with self.c.mesos_down(signal.SIGKILL):
                pass
            self.c.rpc("killTasks", job=self.key("polite"), instances=[0])
            self.assertRegex(" ".join(self.end(polite)), "^KILLED .*status is unknown")
            self.assertTrue((self.sandbox(polite) / "saved").exists())

        wait_until(lambda: not ENGINE.run("ps", "-aq", "--filter=status=exited"), DEADLINE_S, pause=0.5)
        self.assertEqual((self.running("checked"), self.health_events(checked)), ({checked}, []))
        self.go(checked)
        self.assertIn("health checks failed", self.end(checked)[1])

    def test_a_long_outage_is_a_problem_and_no_crash(self):
        self.start("first", docker=DOCKER)
        loud = self.start("loud", f'{AWAIT_GO}; seq 100000; touch "$MESOS_SANDBOX/done"; {IDLE}', docker=DOCKER)
        with docker_down():
            self.go(loud)
            wait_until((self.sandbox(loud) / "done").exists, DEADLINE_S)
            self.addCleanup(self.aurora, "job", "killall", f"{self.ROLE}/prod/late")
            self.c.rpc("applyJob", job=f"{self.ROLE}/prod/late", command=IDLE, docker=DOCKER, cpus=0.05, ram=64)
            self.assertIn("systemctl restart", self.await_problem("docker_down"))
            (lost,) = wait_until(lambda: self.c.tasks(jobName="late", statuses=["LOST", "FAILED"]), 2 * DEADLINE_S,
                                 pause=1)
            self.assertRegex(" ".join(self.end(lost["assignedTask"]["taskId"])), "^LOST Docker is not working")
        wait_until(lambda: self.running("late") and not self.problems(), 2 * DEADLINE_S, pause=1)
        wait_until(lambda: self.output(loud).split()[1:-1] == [str(n + 1) for n in range(100000)], DEADLINE_S)

    def test_a_check_that_times_out_is_ended(self):
        sleep = unique_sleep()
        health = {"command": f'test ! -e "$MESOS_SANDBOX/go" || sleep {sleep}', "every": "0.2s", "timeout": "2s",
                  "failures": "unlimited"}
        task = self.start("stuck", docker=DOCKER, health=health)
        self.go(task)
        wait_until(lambda: not self.available("stuck"), DEADLINE_S, pause=0.2)
        (self.sandbox(task) / "go").unlink()
        wait_until(lambda: self.available("stuck") and not processes_with(sleep), DEADLINE_S, pause=0.2)

    def test_kills_for_memory_are_named(self):
        hog = """awk 'BEGIN { s = "x"; while (1) s = s s }'"""
        task = self.start("pool", f"{AWAIT_GO}; {hog}; {IDLE}", docker=DOCKER, ram="32 MB", limits={"ram": "48 MB"})
        self.go(task)
        advice = self.await_problem("job_out_of_memory")
        self.assertIn('raise "limits.ram", which is 48 MB', advice)
        self.assertIn(advice, " ".join(self.aurora("job", "status", f"{self.ROLE}/prod/pool").stdout.decode().split()))
        self.assertEqual(self.running("pool"), {task})

        task = self.start("single", f"{AWAIT_GO}; exec {hog}", docker=DOCKER, ram="32 MB", service=False)
        self.go(task)
        self.assertRegex(self.end(task)[1], r"ran out of memory \(ram: 32 MB\)\. Container exited with status 137$")
        self.assertIn('raise "ram", which is 32 MB', self.await_problem("run_failed"))


class SlowKill(Supervised):
    """On a server of its own, since the kill stays a problem for an hour."""

    def test_a_kill_that_ends_its_task_slowly_counts_once(self):
        hog = """awk 'BEGIN { s = "x"; while (1) s = s s }'"""
        task = self.start("slow", f"{AWAIT_GO}; {hog}; sleep 10; exit 137", docker=DOCKER, ram="32 MB", service=False)
        self.go(task)
        self.assertRegex(self.end(task)[1], r"ran out of memory \(ram: 32 MB\)\. Container exited with status 137$")
        (usage,) = json.loads(self.aurora("job", "usage", "--json", f"{self.ROLE}/prod/slow").stdout)["jobs"]
        self.assertEqual(usage["total"]["memoryKills"], 1)


class Stops(Supervised):
    def test_each_task_gets_its_signal_and_data_goes_last(self):
        now = "$(cut -d' ' -f1 /proc/uptime)"
        worker = self.start("worker", f'trap "sleep 1; echo \\{now}; exit" QUIT; {IDLE}', docker=DOCKER,
                            stop_signal="SIGQUIT", stop="1m")
        database = self.start("db", f'trap "echo \\{now}; exit" INT; {IDLE}', docker=DOCKER, stop_signal="SIGINT",
                              stop="1m", data={"size": 10})
        web = self.start("web", f'trap "echo \\{now}; sleep 0.1; exit" TERM; {IDLE}', ports=["http"], stop="1m")
        with self.c.mesos_down(signal.SIGTERM):
            self.assertEqual(ENGINE.containers(), [])
            worker_exit, web_signal, database_signal = (
                float(re.findall(r"(?m)^[\d.]+$", self.output(task))[-1]) for task in (worker, web, database))
            self.assertLessEqual(worker_exit, web_signal)
            self.assertLess(web_signal, database_signal)
            self.assertEqual(self.running("db"), set())

    def test_the_ends_are_reported_to_a_scheduler_that_was_away(self):
        tasks = [self.start(name, f"trap exit TERM; {IDLE}", stop="1m", **fields)
                 for name, fields in (("command", {}), ("container", {"docker": DOCKER}))]
        os.kill(self.c.pid_of("aurora-scheduler"), signal.SIGSTOP)
        with self.c.mesos_down(signal.SIGTERM):
            os.kill(self.c.pid_of("aurora-scheduler"), signal.SIGKILL)
        for task in tasks:
            self.assertRegex(" ".join(self.end(task)), "^KILLED .*exited with status")
        self.assertEqual([path for path in self.stored() if path.name in tasks], [])


class Adoption(Supervised):
    @in_ci
    def test_containers_run_on_and_the_ends_in_between_are_reported(self):
        self.aurora("secret", "set", f"{self.ROLE}/db", stdin=b"barley-and-oats")
        web = self.start("web", f"httpd -h /www; {COUNT}", docker=DOCKER, secrets={"S": "db"}, **WEB)
        self.start("command", secrets={"S": "db"})
        for path in self.stored():
            self.assertNotIn(b"barley", path.read_bytes())

        for how, commands_end in (signal.SIGKILL, "LOST"), (signal.SIGHUP, "KILLED"):
            (command,) = wait_until(lambda: self.running("command"), DEADLINE_S)
            batch = self.start(how.name, f"{AWAIT_GO}; echo last; exit 7", docker=DOCKER, service=False)
            name = self.container_name()
            with self.c.mesos_down(how):
                self.go(batch)
                ENGINE.run("wait", name)
                self.assertEqual(page("127.0.0.1", 7000), b"hello\n")
                self.assertEqual(self.available("command"), 0)
                self.assertIn("may have ended", self.aurora("job", "status", f"{self.ROLE}/prod/web").stdout.decode())
            self.assertRegex(" ".join(self.end(batch)), "^FAILED .*status 7")
            self.assertEqual(self.output(batch), "ready\nlast\n")
            self.assertEqual(self.end(command)[0], commands_end)
            self.assert_counts_on(web)
            self.assertEqual((self.running("web"), self.available("web")), ({web}, 1))

        # It is still checked, reached and stopped.
        self.inside("web", "rm /www/index.html")
        wait_until(lambda: self.running("web") != {web} or not self.available("web"), DEADLINE_S, pause=0.2)

    def test_each_kind_of_container_keeps_its_names_checks_and_data(self):
        serve = 'cd "$MESOS_SANDBOX"; touch up; /bin/busybox httpd -p $PORT_http; ' + IDLE
        check = {"health": {"path": "/up", "every": "0.5s", "timeout": "1m", "failures": "unlimited"}}
        mapped = {"ports": {"http": {"container": 8000}}}
        sidecar = {"sidecars": {"s": {"command": IDLE, "image": BUSYBOX, "cpus": 0.05, "ram": "32 MB"}}}
        kinds = {"image": {"image": BUSYBOX, "ports": ["http"], "data": {"size": 10}},
                 "mapped": mapped,
                 "group": {"image": BUSYBOX} | mapped | sidecar,
                 "docker": {"docker": DOCKER} | mapped}
        tasks = {name: self.start(name, serve, **check | fields) for name, fields in kinds.items()}
        before = set(ENGINE.run("ps", "--format={{.Names}}").split())
        with self.c.mesos_down(signal.SIGHUP):
            pass

        # A job that starts afterwards can be called by name.
        self.start("new", f"httpd -h /www; {IDLE}", docker=DOCKER, **WEB)
        for name, task in tasks.items():
            self.inside(name, "until /bin/busybox wget -qO- http://new:7000; do sleep 0.5; done")
            self.assertEqual(self.running(name), {task})
        self.assertLess(before, set(ENGINE.run("ps", "--format={{.Names}}").split()))

        for name, task in tasks.items():
            self.assertEqual(self.available(name), 1)
            (self.sandbox(task) / "up").unlink()
            wait_until(lambda name=name: not self.available(name), DEADLINE_S, pause=0.2, what=f"{name} is checked")

    def test_a_stop_goes_on_with_one_signal_and_its_own_deadline(self):
        task = self.start("slow", f"trap 'echo signal' TERM; {IDLE}", docker=DOCKER, stop="8s")
        self.c.rpc("killTasks", job=self.key("slow"), instances=[0])
        wait_until(lambda: "signal" in self.output(task), DEADLINE_S)
        wait_until(lambda: not processes_with(self.container_name()), DEADLINE_S)
        with self.c.mesos_down(signal.SIGKILL):
            pass
        self.assertEqual(self.end(task)[0], "KILLED")
        self.assertEqual(self.output(task), "ready\nsignal\n")

    def test_a_container_with_a_corrupt_record_is_stopped_before_its_successor_starts(self):
        script = 'cd "$MESOS_SANDBOX/data"; echo start >>log; trap "sleep 1; echo stop >>log; exit" TERM; ' + IDLE
        task = self.start("db", script, docker=DOCKER, data={"size": 10}, stop="30s")
        with self.c.mesos_down(signal.SIGKILL):
            path = self.c.work_dir / "tasks" / task
            path.write_bytes(path.read_bytes()[:-1] + b"?")
        self.await_successor("db", task)
        self.assertEqual(self.inside("db", 'cat "$MESOS_SANDBOX/data/log"').split()[:2], ["start", "stop"])

    def test_a_container_is_replaced_when_its_port_is_opened_or_closed(self):
        task = self.start("web", f"httpd -h /www; {IDLE}", docker=DOCKER, **WEB)
        other = self.start("other", docker=DOCKER, ports=["http"])
        program = self.c.programs / "mesos-local.once"
        closed = program.read_text()
        for script, address in (f"{closed.rstrip()} --public-ports=7000", "0.0.0.0"), (closed, "127.0.0.1"):
            with self.c.mesos_down(signal.SIGHUP):
                program.write_text(script)
            task = self.await_successor("web", task)
            self.assertIn(f"{address}:7000->80/tcp", ENGINE.run("ps", "--format={{.Ports}}").split())
        self.assertEqual(self.running("other"), {other})

    def test_docker_is_down_at_the_start(self):
        task = self.start("count", COUNT, docker=DOCKER)
        with docker_down():
            with self.c.mesos_down(signal.SIGKILL):
                pass
            self.assertIn("ran 0", self.batch("meanwhile", "echo ran $?"))
        self.assert_counts_on(task)
        self.assertEqual(self.running("count"), {task})


class Crashes(Supervised):
    """mesos-local is killed before and after each call that it makes to Docker for a task."""

    @classmethod
    def new_server(cls):
        cls.proxy = cls.enterClassContext(DockerProxy())
        return SupervisedServer(env={"DOCKER_HOST": f"unix://{cls.proxy.path}"})

    def crash_at(self, request, is_done, action):
        mesos = self.c.pid_of("mesos-local.once")
        with self.c.mesos_down(None, after=lambda: (self.proxy.kill_at(request, is_done, mesos), action())):
            pass

    def starts(self):
        logs = self.c.work_dir.glob("volumes/1/roles/*/*/log")
        return [line for log in logs for line in log.read_text().split()]

    def test_at_each_step_of_a_batch_job(self):
        first = self.start("first", docker=DOCKER)
        steps = ("POST .*/create", "POST .*/start", "GET .*/json", "GET .*/logs.*follow=1",
                 "GET .*/logs.*follow=0", "DELETE ")
        for n, (request, is_done) in enumerate(itertools.product(steps, (False, True))):
            with self.subTest(request=request, is_done=is_done):
                name = f"b{n}"
                script = f'echo {name} >>"$MESOS_SANDBOX/data/log"; echo one; sleep 1; echo two; exit 7'
                job = {"job": f"{self.ROLE}/prod/{name}", "command": script, "docker": DOCKER, "service": False,
                       "cpus": 0.05, "ram": 64, "data": {"size": 10}}
                self.crash_at(request, is_done, lambda job=job: self.c.rpc("applyJob", **job))
                (failed,) = wait_until(lambda name=name: self.c.tasks(jobName=name, statuses=["FAILED"]), DEADLINE_S)
                task = failed["assignedTask"]["taskId"]
                self.assertIn("status 7", self.end(task)[1])
                self.assertEqual((self.output(task), self.starts().count(name)), ("one\ntwo\n", 1))
        wait_until(lambda: len(ENGINE.containers()) == 2, DEADLINE_S, pause=0.5)  # with the gateway
        self.assertEqual(self.running("first"), {first})

    def test_at_each_step_of_a_stop(self):
        steps = "GET .*/logs.*follow=0", "DELETE "
        for n, (request, is_done) in enumerate(itertools.product(steps, (False, True))):
            with self.subTest(request=request, is_done=is_done):
                task = self.start(f"s{n}", f"trap 'echo saved; exit 5' TERM; {IDLE}", docker=DOCKER, stop="1m")
                key = self.key(f"s{n}")
                self.crash_at(request, is_done, lambda key=key: self.c.rpc("killTasks", job=key, instances=[0]))
                self.assertRegex(" ".join(self.end(task)), "^KILLED .*status 5")
                self.assertEqual(self.output(task), "ready\nsaved\n")


if __name__ == "__main__":
    unittest.main()
