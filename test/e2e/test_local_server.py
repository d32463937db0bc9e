"""Commands on one server: what mesos-local --server offers, what it keeps from them, and how they return."""

import json
import os
import signal
import subprocess
import time
import unittest
import urllib.error
from pathlib import Path

from cluster import wait_until
from local_server import CGROUPS, HAS_CGROUPS_V2, Server
from releases import RELEASES, build_release
from task_client import DEADLINE_S, TaskClientTest, processes_with, unique_sleep
from tiers import extended, in_ci
from trial import Trial

TIER = "full"

SANDBOX = 'cd "$MESOS_SANDBOX"; '
# Prints what a process can do and see.
REPORT = "grep NoNewPrivs /proc/self/status; cat /proc/self/cgroup; cat /proc/[0-9]*/cmdline | xargs -0"


class Case(TaskClientTest):
    ROLE = "www-data"
    OPTIONS = ()

    @classmethod
    def setUpClass(cls):
        cls.c = Server(*cls.OPTIONS)
        cls.addClassCleanup(cls.c.close)
        cls.c.start()

    def batch(self, key, command, **fields):
        job = json.dumps({"service": False, "command": command, "cpus": 0.05, "ram": 64, **fields})
        key = key if "/" in key else f"{self.ROLE}/prod/{key}"
        done = self.aurora("job", "run", key, "-", stdin=job.encode(), status=None)
        return (done.stdout + done.stderr).decode()

    def inside(self, name, command, status=0):
        done = self.aurora("task", "exec", f"{self.ROLE}/prod/{name}/0", "--", "sh", "-c", command, status=status)
        return done.stdout.decode()

    def running(self, name):
        return {task["assignedTask"]["taskId"] for task in self.c.tasks(jobName=name, statuses=["RUNNING"])}

    def await_successor(self, name, task):
        return wait_until(lambda: self.running(name) - {task}, DEADLINE_S, pause=0.2).pop()

    def assert_isolated(self, name, **fields):
        """The command, its check and `task exec` see one another and their volume, but no other task."""
        other, own = unique_sleep(), unique_sleep()
        self.deploy(f"{name}-other", f"exec sleep {other}")
        wait_until(lambda: processes_with(other), DEADLINE_S)
        save = SANDBOX + "cd data; (" + REPORT + ") >{0}.new 2>&1; mv {0}.new {0}"
        health = {"command": save.format("check"), "every": "2s", "timeout": "1m"}
        self.deploy(name, f"{save.format('main')}; exec sleep {own}", data={"size": 10}, health=health, **fields)

        self.inside(name, save.format("exec") + "; until [ -e main -a -e check ]; do sleep 0.1; done")
        self.inside(name, SANDBOX + "test ! -L data && grep '/data ' /proc/mounts")
        cgroups = set()
        for who in "main", "check", "exec":
            report = self.aurora("task", "download", f"{self.ROLE}/prod/{name}/0", f"data/{who}", "-").stdout.decode()
            self.assertIn("NoNewPrivs:\t1", report)
            self.assertIn(own, report)
            self.assertNotIn(other, report)
            cgroups.add(report.partition("\n0::")[2].split()[0])
        self.assertEqual(len(cgroups), 1, cgroups)
        for job in name, f"{name}-other":
            self.aurora("job", "killall", f"{self.ROLE}/prod/{job}")

    def assert_stops_gracefully(self, name, **fields):
        on_stop = f"trap 'sleep 0.5; echo saved; exit' {fields.get('stop_signal', 'SIGTERM')[3:]}"
        script = f"{on_stop}; touch ready; while :; do sleep 0.2; done"
        self.deploy(name, f'sh -c "{script}"; true', stop="1m", **fields)
        self.inside(name, "until [ -e ready ]; do sleep 0.1; done")
        self.aurora("job", "killall", f"{self.ROLE}/prod/{name}")
        self.assertIn(b"saved", self.aurora("task", "logs", f"{self.ROLE}/prod/{name}/0").stdout)


class Commands(Case):
    OPTIONS = ("--reserved-accounts=aurora,daemon", "--max-processes=50")

    def test_it_offers_the_machine_less_a_reserve(self):
        (agent,) = json.loads(self.c.get_from_mesos("/slaves"))["slaves"]
        offered, disk = agent["resources"], os.statvfs(self.c.dir)
        self.assertLessEqual(offered["mem"] * 2**20, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") * 0.9)
        self.assertTrue(0.49 < offered["disk"] * 2**20 / (disk.f_blocks * disk.f_frsize) <= 0.9, offered)

    def test_cpus_are_no_reason_to_wait(self):
        self.deploy("heavy", cpus=len(os.sched_getaffinity(0)))
        output = self.batch("heavier", "echo ran $?", cpus=5000)
        self.assertIn("ran 0", output)
        self.assertIn("asks for 5000 CPUs", output)

    @in_ci
    def test_no_control_over_the_server(self):
        with self.assertRaisesRegex(urllib.error.HTTPError, "404"):
            self.c.get_from_mesos("/control/faults")
        output = self.batch("daemon/production/reserved", "echo ran as $(id -u)")
        self.assertIn("'daemon' is reserved", output)
        self.assertNotIn("ran as 1", output)

    @in_ci
    def test_a_command_is_isolated(self):
        self.assert_isolated("alone")

    @extended
    def test_sidecars_share_the_processes_of_their_task(self):
        side = unique_sleep()
        self.assert_isolated("group", sidecars={"s": {"command": "exec sleep 999"}})
        self.deploy("pair", sidecars={"s": {"command": f"exec sleep {side}"}})
        wait_until(lambda: side in self.inside("pair", REPORT), DEADLINE_S)

    @extended
    def test_stop_signals(self):
        self.assert_stops_gracefully("term")
        self.assert_stops_gracefully("int", stop_signal="SIGINT")
        self.assert_stops_gracefully("member", sidecars={"s": {"command": "exec sleep 999"}})

    @extended
    def test_no_daemon_outlasts_its_task_and_no_orphan_stays_a_zombie(self):
        word = unique_sleep()
        command = f"(setsid prlimit --locks=5 sleep {word} &); sleep 1; orphan=$(sleep 0.1 & echo $!); "
        command += "while [ -e /proc/$orphan ]; do sleep 0.1; done; echo reaped $(id -u)"
        self.assertIn("reaped 33", self.batch("daemon", command))
        self.assertEqual(processes_with(word), [])

    @extended
    def test_a_task_does_not_inherit_the_oom_score(self):
        Path(f"/proc/{self.c.pid_of('mesos-local')}/oom_score_adj").write_text("7")
        self.assertIn("score 0", self.batch("score", "echo score $(cat /proc/self/oom_score_adj)"))

    @extended
    def test_the_kernel_first_takes_a_task_that_may_exceed_its_reservation(self):
        output = self.batch("burst", "echo score $(cat /proc/self/oom_score_adj)", limits={"ram": 256})
        machine_mb = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") >> 20
        self.assertIn(f"score {int(1000 - 1000 * 64 / machine_mb)}", output)

    @extended
    def test_memory(self):
        command = "python3 -c 'import time; x = b\"x\" * (300 << 20); time.sleep(999)'; sleep 999"
        self.deploy("large", command, until="FAILED", service=False)
        self.assertRegex(self.c.tasks(jobName="large")[0]["taskEvents"][-1]["message"], "(?i)memory")

    @extended
    def test_processes_are_limited_or_the_plan_warns(self):
        command = "cat /proc/self/cgroup; for n in $(seq 60); do sleep 99 & done"
        output = self.batch("many", command)
        self.assertEqual("will not limit the processes" in output, not HAS_CGROUPS_V2, output)
        self.assertEqual("Cannot fork" in output, HAS_CGROUPS_V2, output)
        self.assertEqual([path for path in CGROUPS.glob("*/task-*") if path.name in output], [])

    @in_ci
    def test_tasks_return_with_their_data(self):
        task = self.deploy("db", "echo start >>data/log; exec sleep 999", job="www-data/pr-12/db", data={"size": 10})
        (log,) = wait_until(lambda: [p for p in self.c.work_dir.glob("volumes/1/roles/*/*/log") if p.read_text()])
        scheduler = self.c.pid_of("aurora-scheduler")
        os.kill(self.c.pid_of("mesos-local"), signal.SIGKILL)
        task = self.await_successor("db", task)
        wait_until(lambda: log.read_text() == "start\n" * 2, DEADLINE_S)

        os.kill(scheduler, signal.SIGKILL)
        wait_until(lambda: "aurora-scheduler exited" in self.c.log, DEADLINE_S)
        self.assertIn("again 33", self.batch("after", "echo again $(id -u)"))
        self.assertEqual(self.running("db"), {task})


@extended
class State(Case):
    OPTIONS = ("--gc-headroom=100",)

    def volume_with(self, name):
        self.batch(name, f"touch data/{name}", data={"size": 10})
        (file,) = self.c.work_dir.glob(f"volumes/1/roles/*/*/{name}")
        return file.parent

    def test_a_damaged_checkpoint_stops_the_start(self):
        self.volume_with("damaged")
        self.c.stop()
        path = self.c.work_dir / "volumes/1/checkpoint"
        whole = path.read_bytes()
        for content in whole[:-1], whole[:12], whole.replace(b"aurora", b"aurorb"), bytes(len(whole)), b"", None:
            path.unlink()
            if content is not None:
                path.write_bytes(content)
            done = subprocess.run(self.c.argv, capture_output=True, text=True, timeout=DEADLINE_S, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, r"1/checkpoint is .* Copy .*checkpoint\.copy over it")

        path.write_bytes(path.with_suffix(".copy").read_bytes())
        self.c.start()
        self.assertIn("found 0", self.batch("damaged", "test -e data/damaged; echo found $?", data={"size": 10}))

    def test_no_task_gets_a_volume_before_it_is_stored(self):
        obstacle = self.c.work_dir / "volumes/1/checkpoint.new"
        obstacle.mkdir(parents=True)
        self.deploy("stays")
        self.c.rpc("applyJob", job=f"{self.ROLE}/prod/waits", command="sleep 999", cpus=0.05, data={"size": 10})
        wait_until(lambda: "checkpoint-failed" in self.c.mesos_log, DEADLINE_S)
        self.inside("stays", "sleep 2")
        self.assertEqual(self.running("waits"), set())
        obstacle.rmdir()
        wait_until(lambda: self.running("waits"), DEADLINE_S)

    def test_a_deleted_volume_leaves_nothing(self):
        kept, _ = self.volume_with("kept"), self.volume_with("gone")
        self.aurora("volume", "delete", "--yes", f"{self.ROLE}/prod/gone/0")
        wait_until(lambda: not list(self.c.work_dir.glob("volumes/**/gone")), DEADLINE_S)
        self.assertEqual(os.listdir(kept), ["kept"])

    def test_on_a_full_disk_old_sandboxes_go_early(self):
        self.deploy("runs")
        self.volume_with("old")
        self.batch("recent", "true")
        runs, old, recent = (next(self.c.work_dir.glob(f"slaves/*/*/*/executors/www-data-prod-{name}-*"))
                             for name in ("runs", "old", "recent"))
        for hours, sandbox in enumerate((old, runs), 1):
            os.utime(sandbox, (0, time.time() - hours * 3600))
        wait_until(lambda: not old.exists(), DEADLINE_S, pause=0.5)
        self.assertTrue(runs.exists() and recent.exists() and list(self.c.work_dir.glob("volumes/1/roles/*/*/old")))


@extended
class Check(Case):
    @classmethod
    def setUpClass(cls):
        cls.c = Server("--agent-resources=disk:1000;ports:[31000-32000]")
        cls.addClassCleanup(cls.c.close)
        cls.c.work_dir.mkdir(parents=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=20m,mode=755", "tmpfs", cls.c.work_dir], check=True)
        cls.addClassCleanup(subprocess.run, ["umount", "--lazy", cls.c.work_dir], check=True)
        (cls.c.work_dir / "filler").write_bytes(bytes(19 << 20))
        cls.c.start()

    def test_it_reports_a_full_disk_and_not_the_limits_of_a_trial(self):
        def check():
            return self.aurora("check", program="aurora_admin", status=None).stdout.decode()

        def problems():
            return self.aurora("status", "--json", status=None).stdout.decode()

        wait_until(lambda: check() and "agent_disk_nearly_full" in problems(), DEADLINE_S, pause=1)
        report = " ".join(check().split())
        self.assertIn("tasks end with mesos-local", report)
        self.assertNotIn("--enforce-disk", report)
        self.assertEqual("only in containers" in report, not HAS_CGROUPS_V2, report)


@extended
class Upgrade(Case):
    @classmethod
    def setUpClass(cls):
        cls.c = Trial()
        cls.addClassCleanup(cls.c.close)

    def test_the_last_release_and_this_one_read_each_others_volumes(self):
        program = Path(self.c.dir, "mesos-local")
        Path(self.c.dir, "aurora-scheduler").symlink_to(f"{self.c.build}/aurora-scheduler")
        self.c.argv += ["--build", self.c.dir]
        previous = build_release(RELEASES[-1])
        for n, build in enumerate((previous, self.c.build, previous), 1):
            program.unlink(missing_ok=True)
            program.symlink_to(f"{build}/mesos-local")
            self.c.start()
            for i in range(n):
                output = self.batch(f"v{i}", "echo >>data/n; echo run $(wc -l <data/n)", data={"size": 10})
                self.assertIn(f"run {n - i}", output)
            self.c.stop()


if __name__ == "__main__":
    unittest.main()
