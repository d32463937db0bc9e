"""What `disk` means for jobs on mesos-local: output is trimmed, and files end a task."""
import json
import unittest
from pathlib import Path

from agent_directory import MB, allocated
from cluster import Cluster, wait_until
from task_client import DEADLINE_S, TaskClientTest
from tiers import extended


def talk(megabytes):
    """At most 10 MB/s."""
    return (f"for i in $(seq {megabytes // 2}); do yes {'x' * 127} | head -c {2 * MB}; sleep 0.2; done; "
            "echo last; sleep 999")


def fill(path, megabytes):
    return f"head -c {megabytes * MB} /dev/zero >{path}; sleep 999"


class DiskLimit(TaskClientTest):
    def start(self, *flags):
        self.c = self.enterContext(Cluster(flags=["-mesos_role=aurora"], master_flags=flags))
        self.work = Path(self.c.dir, "mesos")

    def stream(self, name):
        return wait_until(lambda: list(self.work.glob(f"output/www/prod/*/0/{name}")), DEADLINE_S)[0]

    def wait_for_text(self, name, text):
        def tail():
            with self.stream(name).open("rb") as f:
                f.seek(max(0, f.seek(0, 2) - 1000))
                return f.read()
        wait_until(lambda: text.encode() in tail(), DEADLINE_S, pause=0.1)

    def failure(self, name, command, **fields):
        task = self.deploy(name, command, until="FAILED", service=False, disk=4, **fields)
        return task, self.c.tasks(taskIds=[task])[0]["taskEvents"][-1]["message"]

    @extended
    def test_output_ends_no_task_with_the_default_disk(self):
        self.start()
        renaming = self.deploy("renaming", f"mv stdout old; fallocate -l 70M file; {talk(80)}")
        group = self.deploy("group", talk(80), sidecars={"side": {"command": talk(80)}})
        for name in (renaming, group, f"{group}.side"):
            self.wait_for_text(f"{name}.stdout", "last\n")
            self.assertTrue(20 * MB < allocated(self.stream(f"{name}.stdout")) < 79 * MB, name)
        self.assertEqual([t["status"] for t in self.c.tasks()], ["RUNNING"] * 2)

    def test_a_kill_names_the_files(self):
        self.start()
        command = "mkdir cache; fallocate -l 1M \"$(printf 'a\\033b')\"; fallocate -l 5M cache/x; sleep 999"
        used = r'output 0.0 MB, files 6.0 MB (cache/ 5.0 MB, "a\x1bb" 1.0 MB).'
        task, message = self.failure("plain", command)
        self.assertIn(f"exceeds quota (4MB) in the sandbox: {used}", message)
        self.wait_for_text(f"{task}.stderr", f"aurora: killed for its use of disk (disk: 4 MB): {used}\n")

        task, message = self.failure("group", "sleep 999", sidecars={"side": {"command": command}})
        self.assertIn("cache/ 5.0 MB", message)
        self.wait_for_text(f"{task}.stderr", "cache/ 5.0 MB")

    def test_without_trimming_a_kill_names_the_output(self):
        self.start("--no-trim-output")
        task, message = self.failure("loud", fill("&1", 5))
        self.assertRegex(message, r"output [45]\.\d MB, files 0.0 MB")
        self.wait_for_text(f"{task}.stderr", "MB, files 0.0 MB.\n")

    def test_a_volume_has_its_own_limit_and_outlasts_old_sandboxes(self):
        self.start("--no-enforce-disk", "--gc-delay=1secs")
        other = self.deploy("other")
        task = self.deploy("db", "fallocate -l 9M data/table; sleep 999", disk=4, data={"size": 8})
        self.wait_for_text(f"{task}.stderr", "a real agent would kill this task")
        self.assertRegex(self.c.master.log, r"disk-exceeded job=www/prod/db .*\(8MB\) in the volume.*table 9.0 MB")
        statistics = json.loads(self.c.master.get("/monitor/statistics"))
        used, = (e["statistics"] for e in statistics if e["executor_id"] == task)
        self.assertLess(used["disk_used_bytes"], MB)
        self.assertEqual(used["disk_statistics"][0]["used_bytes"] // MB, 9)

        self.aurora("job", "stop", "www/prod/db")
        executors = [next(self.work.glob(f"{top}/*/frameworks/*/executors")) for top in ("slaves", "meta/slaves")]
        remains = [self.work / "output/www/prod/db", *(directory / task for directory in executors)]
        wait_until(lambda: not any(path.exists() for path in remains), DEADLINE_S)
        self.assertTrue((executors[0] / other / "runs/latest/stdout").exists())
        self.assertEqual(next(self.work.glob("volumes/**/table")).stat().st_size, 9 * MB)


if __name__ == "__main__":
    unittest.main()
