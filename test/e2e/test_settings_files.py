"""Flags and settings files as people write them, and as other releases of Aurora left them."""

import base64
import json
import subprocess
import time
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from stored import encode, read_backup
from tree import MESOS_SHARE, ROOT

BASIC = "-http_authentication_mechanism=BASIC"
KEY = {"role": "www", "environment": "prod", "name": "web"}


def job(*resources, name="web", **fields):
    key = dict(KEY, name=name)
    task = {
        "job": key,
        "resources": [{"numCpus": 1}, {"ramMb": 32}, {"diskMb": 32}, *resources],
        "executorConfig": {"name": "CommandExecutor", "data": "true"},
    }
    return {"key": key, "instanceCount": 1, "taskConfig": task, **fields}


def run(*argv, **options):
    return subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False, **options)


class SettingsTest(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(simulate=True, start=False))
        self.s, self.encoding = self.c.scheduler, "utf-8"

    def write(self, name, text):
        path = Path(self.c.dir, name)
        path.write_text(text, encoding=self.encoding, newline="\r\n")
        return path

    def start(self, *flags):
        self.s.argv += flags
        self.c.start()

    def call(self, method, **args):
        response = self.c.rpc(method, **args)
        self.assertEqual(response["responseCode"], "OK", response)
        return response.get("result")

    def test_files_from_a_windows_editor(self):
        self.encoding = "utf-16"
        self.c.master.argv += ["--authenticate", "--credentials=" + str(self.write("known", "# who\naurora YQ==\n"))]
        master = self.s.argv.pop(next(i for i, flag in enumerate(self.s.argv) if "master_address" in flag)).split("=")[
            1
        ]
        files = {
            "tier_config": '// ours\n{"default": "a", "tiers": {"a": {"preemptible": "true",},},}',
            "custom_executor_config": '[{"task_prefix": "x", "executor": {"name": "x", "command": {},'
            '"shutdown_grace_period": {"nanoseconds": "3"}}}, /* more */]',
            "framework_authentication_file": "aurora_authentication_principal aurora\n"
            "aurora_authentication_secret=YQ\\=\\=",
            "shiro_ini_path": "[main]\n[users] # us\nann = pear, admin, # on call\nbob = fig, dev #, admin\n"
            "[roles]\nadmin = * ; all\ndev = none",
        }
        lines = [f"-{flag} = {self.write(flag, text)}" for flag, text in files.items()]
        lines += [
            f"-mesos_master_address=file://{self.write('master', 'master@' + master)}",
            "-framework_announce_principal # needed",
            '-framework_name "a -ip # b" # quoted',
            "-backup_interval 1h30m \\",
            "-thermos_executor_cpu=250m",
        ]
        self.start(BASIC, "@" + str(self.write("flags", "\n".join(lines))))

        self.assertNotIn("WARN settings", self.s.log)
        self.assertEqual(self.s.var("flag_framework_name"), "a -ip # b")
        self.assertTrue(json.loads(self.s.get("/tiers"))["tiers"]["a"]["preemptible"])
        for login, allowed in (b"ann:pear", True), (b"bob:fig", False):
            headers = {"Authorization": "Basic " + base64.b64encode(login).decode()}
            status = self.s.request("POST", "/api/v1/killTasks", json.dumps({"job": KEY}).encode(), headers)[0]
            self.assertEqual(status == 200, allowed)

    def test_doubtful_settings_cause_warnings(self):
        tiers = self.write("tiers", '{"default": "a", "tiers": {"a": {},\n"a": {}}}\n}')
        users = self.write(
            "users",
            '[users]\nann = a\nann = b, admn\nbob = top,hidden\ncy = hidden # old\ndi\xa0= x\ned = "hidden, admin"',
        )
        flags = self.write(
            "flags", "\n-framework_name=a # b\n-thermos_executor_ram=128Mb\n-cron_timezone=America/NewYork"
        )
        self.start(
            BASIC, f"-tier_config={tiers}", f"-shiro_ini_path={users}", f"@{flags}", "-http_offer_set_timeout=1secs"
        )
        for warning in (
            "tiers:2:1: field .* is repeated",
            "tiers:3:1: text after the end",
            "users:3: 'ann' is repeated",
            "users:3: role 'admn' of user 'ann' is not defined",
            "users:4: role number 1 of user 'bob'",
            "users:5: the comment is part of the password",
            "users:6: a non-breaking space",
            "users:7: user 'ed' has no role",
            "flags:2: flag -framework_name: the comment",
            "'128Mb' counts bits",
            "time-zone-unknown",
            "-http_offer_set_timeout has no effect",
        ):
            self.assertRegex(self.s.log, f"WARN.*{warning}")
        self.assertNotIn("hidden", self.s.log)

    def test_errors_name_file_line_and_cause(self):
        for flag, text, message in (
            ("@", "\n-framework_name=a -zk_digest_credentials=u:hidden", "contains the flag -zk_digest_credentials"),
            ("@", "\nzk_digest_credentials=u:hidden", "flags begin with a dash"),
            ("@", "\n-backup_interval=5", "a duration with a unit"),
            ("@", "\n-vlog=FINE\0", "NUL"),
            ("-tier_config=", '{"default": "a", "tiers":\n{"a": ["preemptible"]}}', "a tier must be an object"),
            ("-webhook_config=", '{"targetURL": "http://u:hidden@127.0.0.1/"\n"timeoutMsec": 1}', "comma"),
            ("-custom_executor_config=", '[{"executor": {"command": {\n"shell": []}}}]', "shell"),
            ("-framework_authentication_file=", "\naurora_authentication_secret=hidden\\user", "hexadecimal"),
            ("-shiro_ini_path=", "[main]\nrealm.password = hidden", "are allowed .got .main.."),
        ):
            with self.subTest(text):
                done = run(*self.s.argv, BASIC, f"{flag}{self.write('bad', text)}", env=self.s.env)
                self.assertEqual(done.returncode, 1)
                self.assertRegex(done.stderr, f"/bad:2:.*{message}")
                self.assertNotIn("hidden", done.stderr)

    def test_files_of_the_client(self):
        self.start()
        self.encoding = "utf-16"
        west = '{"name": "west", "zk": "127.0.0.1", "zk_port": "22999", "proxy_url": 1}'
        self.write(
            "clusters.json", f'[{{"name": "a", "scheduler_uri": "http://127.0.0.1:{self.s.http_port}"}},\n{west},]'
        )
        admin, env = f"{self.c.build}/aurora_admin", dict(self.s.env, AURORA_CONFIG_ROOT=self.c.dir, HOME=self.c.dir)
        done = run(admin, "get_cluster_config", "west", env=env)
        self.assertEqual(json.loads(done.stdout)["zk_port"], 22999)
        self.assertRegex(done.stderr, 'clusters.json:2:.*"proxy_url" must be a string')

        hosts = self.write("hosts", "# rack 1\nlocalhost # old disk\n")
        self.assertEqual(run(admin, "host_deactivate", f"--filename={hosts}", "a", env=env).returncode, 0)
        self.write("hosts", "a\nb c\n")
        self.assertIn(
            "hosts:2: 'b c' is not", run(admin, "host_deactivate", f"--filename={hosts}", "a", env=env).stderr
        )

        self.write("clusters.json", '[\n{"name" "a"}]')
        done = run(admin, "get_cluster_config", "a", env=env)
        self.assertEqual((done.returncode, "clusters.json:2:" in done.stderr), (1, True))

    def test_arrays_in_etc_default(self):
        text = """JAVA_OPTS=(-server)
ZK_ENDPOINTS=(a:1 b:2)
THERMOS_EXECUTOR_FLAGS=(--a --b)
AURORA_FLAGS=(
  -cluster_name='a b'  # ours
)
EXTRA_SCHEDULER_ARGS="-x -y"
"""
        script = Path(ROOT, "admin/packaging/start").read_text(encoding="utf-8")
        script = script.replace("/etc/default", self.c.dir).replace("/usr/local/sbin/aurora-scheduler", "printf '%s|'")
        for self.encoding in "utf-8-sig", "utf-16":
            self.write("aurora-scheduler", text)
            done = run("bash", "-c", script, f"{MESOS_SHARE}/start")  # text.sh is beside that
            self.assertEqual(
                done.stdout + done.stderr,
                "-zk_endpoints=a:1,b:2|-thermos_executor_flags=--a --b|-cluster_name=a b|-x|-y|",
            )

    def test_ip_addr_in_a_backup_is_kept(self):
        self.start("-allow_gpu_resource")
        self.assertIn("ipAddr is not supported", str(self.c.rpc("createJob", description=job({"ipAddr": 77}))))
        self.call("createJob", description=job({"numGpus": 77}))
        self.call("performBackup")
        backup = wait_until(lambda: next(Path(self.c.dir, "backups").glob("scheduler-backup-*[0-9]"), None), 30)
        self.s.stop()

        gpus, ips = (bytes([10, 0, field]) + (77).to_bytes(8, "big") for field in (5, 6))
        later, log = Path(self.c.dir, "later"), f"{self.c.dir}/imported"
        later.write_bytes(encode(read_backup(backup)).replace(gpus, ips))  # without the checksum
        done = run(self.s.argv[0], "log", "import", f"--path={log}", "--quorum=1", f"--backup={later}")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.s.argv = [flag.replace(f"{self.c.dir}/log", log) for flag in self.s.argv]
        for _ in range(2):
            self.s.start()
            self.assertIn({"ipAddr": 77}, self.c.tasks()[0]["assignedTask"]["task"]["resources"])
            self.call("snapshot")
            self.s.stop()

    def test_snapshot_keeps_when_a_schedule_was_saved(self):
        self.start("-cron_catch_up=1h")
        passed = time.strftime("%M %H * * *", time.gmtime(time.time() - 600))
        self.call("scheduleCronJob", description=job(cronSchedule=passed))
        self.call("snapshot")
        self.s.stop()
        self.s.start()
        summary = self.call("getJobSummary", role="www")["jobSummaryResult"]["summaries"][0]
        self.assertGreater(summary["nextCronRunMs"], time.time() * 1000)
        self.assertEqual(self.s.var("cron_job_triggers"), 0)


if __name__ == "__main__":
    unittest.main()
