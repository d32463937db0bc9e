"""A command receives its identity and its role's secrets, and the values appear nowhere else."""
import hashlib
import json
import os
import pathlib
import re
import subprocess
import unittest

from cluster import Cluster, free_port, wait_until
from command_line import client_env, run_aurora
from schedules import NOT_DUE
from tiers import in_ci

TIER = "full"

VALUE = "correct-horse 'battery' $staple\né"
DIGEST = 'printf %s "$TOKEN" | sha256sum; exec sleep 999'


class SecretsTest(unittest.TestCase):
    def setUp(self):
        # By default, a new leader may delay a pending task for as long as these tests wait.
        flags = ["-vlog=FINEST", "-max_reschedule_task_delay_on_startup=1secs"]
        self.c = self.enterContext(Cluster(start=False, flags=flags))
        self.dir = pathlib.Path(self.c.dir, "secrets")
        (self.dir / "www-data").mkdir(parents=True)
        self.c.scheduler.argv.append(f"-secrets_dir={self.dir}")
        self.c.start()

    def apply(self, name, role="www-data", expect=200, **fields):
        body = json.dumps({"job": f"{role}/prod/{name}", "command": DIGEST, **fields})
        status, _, response = self.c.scheduler.request("POST", "/api/v1/applyJob", body)
        self.assertEqual(status, expect, response)

    def wait_output(self, name, text):
        def outputs():
            ids = [t["assignedTask"]["taskId"] for t in self.c.tasks(jobName=name, statuses=["RUNNING"])]
            pieces = [self.c.scheduler.get(f"/api/v1/output?task={i}&file=stdout") for i in ids]
            return "".join(json.loads(piece)["data"] for piece in pieces)
        wait_until(lambda: text in outputs(), 30, pause=0.2, what=text)

    def wait_value(self, name, value):
        self.wait_output(name, hashlib.sha256(value.encode()).hexdigest())

    def wait_reason(self, name, text):
        wait_until(lambda: text in str(self.c.rpc("getPendingReason", query={"jobName": name})), 30, what=text)

    def test_identity(self):
        self.apply("who", instances=2, command='echo "$AURORA_JOB_KEY $AURORA_INSTANCE $AURORA_HOST"; exec sleep 999')
        self.c.wait_statuses(["RUNNING"] * 2)
        for t in (t["assignedTask"] for t in self.c.tasks()):
            self.wait_output("who", f"www-data/prod/who {t['instanceId']} {t['slaveHost']}\n")

    def test_an_update_stops_nothing_while_a_secret_is_missing(self):
        self.apply("web")
        self.c.wait_statuses(["RUNNING"])
        body = json.dumps({"job": "www-data/prod/web", "command": DIGEST, "secrets": {"TOKEN": "typo"}})
        plan = json.loads(self.c.scheduler.request("POST", "/api/v1/planJob", body)[2])
        self.assertIn("Secret www-data/typo is missing", str(plan["details"]))
        self.assertEqual(plan["result"]["planJobResult"]["placement"]["placeable"], 0)

        self.apply("web", secrets={"TOKEN": "typo"})
        reason = "'aurora secret set' needs -secrets_key_file), so the new version cannot start."
        wait_until(lambda: reason in str(self.c.rpc("getJobUpdateDetails", query={"role": "www-data"})), 30)
        self.assertEqual([t["status"] for t in self.c.tasks()], ["RUNNING"])
        (self.dir / "www-data/typo").write_text(VALUE)
        self.wait_value("web", VALUE)

    @in_ci
    def test_missing_then_provided_then_replaced(self):
        s, key = self.c.scheduler, {"role": "www-data", "environment": "prod", "name": "web"}
        self.apply("web", secrets={"TOKEN": "db"}, health={"command": 'test -n "$TOKEN"', "delay": "0s"})
        self.wait_reason("web", "Secret www-data/db is missing")
        self.assertIn("Secret www-data/db is missing", str(self.c.rpc("explain", job=key)))
        s.kill9()
        s.start()
        (self.dir / "www-data/db").write_text(VALUE + "\n")
        self.wait_value("web", VALUE)

        (self.dir / "www-data/db").write_bytes(b"correct-horse 2\r\n")
        self.c.rpc("restartShards", job=key, shardIds=[0])
        self.wait_value("web", "correct-horse 2")

        self.c.rpc("performBackup")
        seen = [str(self.c.tasks()), str(self.c.rpc("exportJob", job=key)), str(self.c.master.get("/state")),
                *(str(s.get(path)) for path in ("/vars", "/state", "/api/v1/cluster"))]
        s.stop()
        stored = [subprocess.check_output([s.argv[0], "log", "dump", f"--path={self.c.dir}/log"], text=True),
                  str(max(pathlib.Path(self.c.dir, "backups").glob("scheduler-backup-*[0-9]")).read_bytes())]
        for text in stored:
            self.assertIn("aurora.secret.TOKEN", text)
        for text in [*seen, *stored, s.log]:
            self.assertNotIn("correct-horse", text)

    def restart(self, *flags):
        s = self.c.scheduler
        s.stop()
        s.argv = [word for word in s.argv if word not in getattr(self, "flags", ())] + list(flags)
        self.flags = flags
        s.start()

    def named(self, pattern):
        """Whether `aurora status` and `aurora_admin check` match the pattern."""
        env = {"AURORA_URL": f"http://127.0.0.1:{self.c.scheduler.http_port}", "AURORA_CONFIG_ROOT": self.c.dir}
        return [bool(re.search(pattern, run_aurora(word, program=program, env=env, status=None).stdout))
                for program, word in (("aurora", "status"), ("aurora_admin", "check"))]

    def test_an_agent_that_cannot_download_them_runs_the_job_which_is_named(self):
        (self.dir / "www-data/db").write_text(VALUE)
        nowhere = f"-task_files_url=http://127.0.0.1:{free_port()}"
        self.restart(nowhere)
        self.apply("web", secrets={"TOKEN": "db"}, service=False)
        self.wait_value("web", VALUE)
        self.assertEqual(self.named(r"prod/web(\n  notice)?: ps shows"), [True, True])

        self.restart(nowhere, "-allow_secrets_on_command_lines=false")
        self.apply("strict", secrets={"TOKEN": "db"}, service=False)
        self.c.wait_statuses(["FAILED"], jobName="strict")

        self.restart()
        self.c.rpc("restartShards", job={"role": "www-data", "environment": "prod", "name": "web"}, shardIds=[0])
        self.wait_value("web", VALUE)
        self.assertEqual(self.named("ps shows"), [False, False])

    def test_a_one_off_command_runs_once_on_an_agent_that_cannot_download_them(self):
        (self.dir / "www-data/db").write_text("value")
        self.restart(f"-task_files_url=http://127.0.0.1:{free_port()}")
        done = run_aurora("run", "--secret", "TOKEN=db", "www-data/prod", "--", "sh", "-c", "echo $TOKEN; exit 3",
                          env=client_env(self.c.scheduler.http_port), status=3)
        self.assertEqual(done.stdout, "value\n")

    def test_a_stored_job_that_cannot_be_launched_is_named(self):
        self.apply("web", image="old:1", where={"host": "absent"})
        self.apply("nightly", image="old:1", cron=NOT_DUE)
        self.restart("-trusted_images=new")
        for name in ("web", "nightly"):
            wait_until(lambda n=name: f"launch-notice job=www-data/prod/{n}" in self.c.scheduler.log, 30)
            self.assertEqual(self.named(rf"prod/{name}(\n  .*)*: No new task can start: image"), [True, True])

    def test_only_secrets_of_the_own_role(self):
        for path in ("www-data@db", "db"):
            (self.dir / path).write_text(VALUE)
        self.apply("own", secrets={"TOKEN": "db"})
        self.apply("other", role="nobody", secrets={"TOKEN": "db"})
        self.apply("dot", role=".", secrets={"TOKEN": "db"})
        self.wait_value("own", VALUE)
        self.wait_reason("other", "Secret nobody/db is missing")
        self.wait_reason("dot", "is not allowed")
        for secrets in ({"TOKEN": "../db"}, {"TOKEN": ".."}, {"TOKEN": ""}, {"A;B": "db"}, ["db"]):
            self.apply("bad", secrets=secrets, expect=400)

    def test_files_from_editors_and_shells(self):
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            (self.dir / "www-data" / encoding).write_bytes(f"\ufeff{VALUE}\r\n".encode(encoding))
            self.apply(encoding, secrets={"TOKEN": encoding})
        empty = [b"\n", b"\r\n", b"\r", b"\xef\xbb\xbf", b"\xef\xbb\xbf\r\n", "\ufeff\r\n".encode("utf-16-le")]
        for i, content in enumerate(empty):
            (self.dir / f"www-data/empty{i}").write_bytes(content)
            self.apply(f"empty{i}", secrets={"TOKEN": f"empty{i}"})
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            self.wait_value(encoding, VALUE)
        for i in range(len(empty)):
            self.wait_reason(f"empty{i}", "is empty")

    def test_limits_and_unusable_files(self):
        for name, text in {"full": "x" * 16384, "large": "x" * 16385, "empty": "", "nul": "a\0b"}.items():
            (self.dir / "www-data" / name).write_text(text)
        os.mkfifo(self.dir / "www-data/pipe")
        for name, reason in {"large": "too large", "empty": "is empty", "nul": "NUL", "pipe": "regular file"}.items():
            self.apply(name, secrets={"TOKEN": name})
            self.wait_reason(name, reason)
        self.apply("full", secrets={"TOKEN": "full"})
        self.wait_value("full", "x" * 16384)
        self.apply("many", secrets={f"V{i}": "db" for i in range(65)}, expect=400)
        self.apply("many", secrets={f"V{i}": "db" for i in range(64)})


if __name__ == "__main__":
    unittest.main()
