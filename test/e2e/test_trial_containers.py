"""The trial cluster runs images with a real Docker. It has no login, so as root it must not let a job reach root."""

import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile
import unittest

from cluster import Process, wait_until
from command_line import run_aurora
from engines import BUSYBOX, NO_SHELL, Engine
from test_local_containers import page
from tiers import extended, in_ci

TIER = "full"

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = os.path.abspath(os.environ["BUILD"])
SECONDS = 120


class Trial(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.engine = Engine("docker").start()
        cls.addClassCleanup(cls.engine.stop)
        cls.home = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora test ")))
        cls.home.chmod(0o755)
        trial = Process(
            "trial",
            [
                sys.executable,
                "-B",
                f"{ROOT}/docs/examples/run.py",
                "--build",
                BUILD,
                "--directory",
                f"{cls.home}/state",
            ],
            str(cls.home),
        )
        trial.spawn()
        cls.addClassCleanup(trial.stop)
        wait_until(lambda: "Ctrl-C" in trial.log or trial.popen.poll() is not None, SECONDS, what="the trial")
        cls.url = re.search(r"http://127\.0\.0\.1:\d+(?=/scheduler)", trial.log)[0]

    def aurora(self, *words, job=None):
        env = {"AURORA_URL": self.url, "HOME": str(self.home)}
        done = run_aurora(*words, env=env, job=job, status=None, build=BUILD, timeout=SECONDS)
        return done.stdout + done.stderr

    def batch(self, name, **job):
        return self.aurora("job", "run", f"www-data/test/{name}", "-", job={"service": False, **job})

    def test_a_fixed_port_on_each_agent(self):
        job = {
            "instances": 2,
            "docker": {"image": NO_SHELL},
            "args": ["-p", "80", "-h", "/www"],
            "ports": {"http": {"host": 8080, "container": 80}},
            "update": {"watch": "1s"},
            "files": {"index.html": {"text": "%host%", "template": True, "mount": "/www/index.html"}},
        }
        output = self.aurora("job", "run", "www-data/test/web", "-", job=job)
        for address in ("127.0.0.1", "127.0.0.2"):
            self.assertEqual(wait_until(lambda a=address: page(a, 8080), SECONDS, what=output), address.encode())

    def test_data_and_a_sidecar(self):
        job = {
            "image": BUSYBOX,
            "data": {"size": "10 MB", "mount": "/data"},
            "sidecars": {"s": {"command": "echo side >shared/new; mv shared/new shared/file; exec sleep 1000"}},
            "command": "until [ -e shared/file ]; do sleep 0.1; done; echo $(id -u) $(cat shared/file) >/data/file; "
            "exec sleep 1000",
            "update": {"watch": "1s"},
        }
        output = self.aurora("job", "run", "www-data/test/data", "-", job=job)
        wait_until(
            lambda: [p.read_text() for p in self.home.glob("state/mesos/volumes/*/roles/*/*/file")] == ["33 side\n"],
            SECONDS,
            what=output,
        )

    def test_any_user_writes_its_volume_in_a_restricted_container(self):
        parameters = ["user=1000:1000", "tmpfs=/t:size=1m", "ulimit=nofile=77", "security-opt=no-new-privileges:true"]
        job = {"docker": {"image": BUSYBOX, "parameters": parameters}}
        job["command"] = "touch /srv/d/x /t/x && echo wrote $(id -u) $(ulimit -n)"
        for name, data in ("one", {"mount": "/srv/d"}), ("two", {"mounts": {"d": "/srv/d", "e": "/srv/e"}}):
            self.assertIn("wrote 1000 77", self.batch(name, data={"size": "10 MB", **data}, **job))

    def assert_no_path_leads_to(self, file):
        for user in (33, 1234, 65534):
            self.assertNotEqual(subprocess.run(["test", "-e", file], user=user, group=user, check=False).returncode, 0)

    @extended
    def test_an_official_image_with_data(self):
        key = "no-account/test/db"
        job = {
            "docker": {"image": self.engine.add_database_image()},
            "data": {"size": "10 MB", "mounts": {"db": "/srv/db"}},
            "files": {"motd": {"text": "hello", "mount": "/etc/motd"}},
            "health": {"command": "test -e /tmp/ready", "every": "1s", "timeout": "30s", "grace": "2m"},
            "update": {"watch": "0s"},
            "stop": "1m",
        }
        output = self.aurora("job", "run", key, "-", job=job) + self.aurora("job", "restart", key, "--watch-secs=1")
        expected = "started as 1234\nstopped\nstarted as 1234\n"
        wait_until(lambda: self.aurora("task", "download", f"{key}/0", "data/db/starts", "-"), SECONDS, what=output)
        (starts,) = self.home.glob("state/mesos/volumes/*/roles/*/*/db/starts")
        wait_until(lambda: starts.read_text() == expected, SECONDS, what=output)
        self.assert_no_path_leads_to(starts.parent)

    def test_a_volume_reaches_the_host_without_setuid_bits_and_root_does_not_return(self):
        data, docker = {"size": "10 MB"}, {"image": BUSYBOX}
        command = "cd $MESOS_SANDBOX/data; chmod 777 .; touch marked; chmod 6755 marked; echo user $(id -u)"
        self.assertIn("user 0", self.batch("moves", docker=docker, data=data, command=command))
        (marked,) = self.home.glob("state/mesos/volumes/*/roles/*/*/marked")
        self.assert_no_path_leads_to(marked)

        self.assertIn("mode 755", self.batch("moves", data=data, command="stat -c 'mode %a' data/marked"))
        self.assertIn("user 33", self.batch("moves", docker=docker, data=data, command=command))

    @extended
    def test_root_shares_a_directory_with_commands_but_no_privilege(self):
        self.batch("share", docker={"image": BUSYBOX}, storage={"up": "/up"}, command="echo user $(id -u) >/up/file")
        (file,) = self.home.glob("state/mesos/storage/*/www-data/test/up/file")
        self.assert_no_path_leads_to(file)
        job = {"storage": {"up": "up"}, "command": "cat up/file; findmnt -no options up"}
        self.assertRegex(self.batch("plain", **job), "(?s)user 0.*nosuid,nodev")
        self.assertIn("user 0", self.batch("mapped", ports={"http": {"container": 8000}}, **job))

        job |= {"command": "touch up/$AURORA_HOST; exec sleep 999", "instances": 2, "update": {"watch": "0s"},
                "health": {"command": "test -e up/$AURORA_HOST", "every": "1s"}}
        self.assertIn("2 of 2", self.aurora("job", "run", "www-data/test/both", "-", job=job))
        self.assertIn("user 0", self.aurora("task", "exec", "www-data/test/both/0", "cat", "up/file"))

    def test_it_warns_where_the_ready_settings_would_reject(self):
        def warnings(parameters, volumes):
            job = {"docker": {"image": BUSYBOX, "parameters": parameters}, "volumes": volumes}
            return re.findall(r"will reject the job\. (\S+)", self.aurora("job", "plan", "a/test/b", "-", job=job))

        self.assertEqual(warnings(["shm-size=1g"], ["/etc/localtime:/etc/localtime:ro"]), [])
        self.assertEqual(warnings(["env-file=a"], ["/usr:/x:ro"]),
                         ["-allowed_docker_parameters", "-allowed_host_paths"])

    def test_only_a_public_file_of_the_host_is_shown_to_root(self):
        for name, mode in (("public", 0o644), ("private", 0o600)):
            (self.home / name).write_text(name)
            (self.home / name).chmod(mode)
        for name, volume, expected in (
            ("read", "public:/x:ro", "user 0 public"),
            ("write", "public:/x", "user 33 public"),
            ("unreadable", "private:/x:ro", "user 33\n"),
        ):
            job = {"docker": {"image": BUSYBOX}, "volumes": [f"{self.home}/{volume}"]}
            self.assertIn(expected, self.batch(name, command="echo user $(id -u) $(cat /x)", **job))

    @in_ci
    def test_root_stays_in_its_container(self):
        output = self.batch(
            "root",
            docker={"image": BUSYBOX},
            command=(
                "echo user $(id -u) $(readlink /proc/self/ns/net); cd $MESOS_SANDBOX; chmod 777 .; touch made; "
                "mknod device c 1 3 || echo no-device"
            ),
        )
        self.assertIn("user 0 net:", output)
        self.assertIn("no-device\n", output)
        self.assertNotIn(os.readlink("/proc/thread-self/ns/net"), output)
        made = next(self.home.glob("state/mesos/slaves/*/frameworks/*/executors/*/runs/latest/made"))
        self.assertNotEqual(subprocess.run(["test", "-e", made], user=33, group=33, check=False).returncode, 0)

    def test_what_would_lead_to_root_is_refused(self):
        for name, parameter, message in (
            ("privileged", "privileged=true", "does not allow the Docker parameter privileged"),
            ("volume", f"volume={self.home}:/x", "does not allow the Docker parameter volume"),
            ("file", f"env-file={self.home}/state/mesos-key.pem", "Cannot read the env-file"),
        ):
            self.assertIn(
                message, self.batch(name, docker={"image": BUSYBOX, "parameters": [parameter]}, command="true")
            )

        (self.home / "state/secrets/role").mkdir()
        self.assertIn(
            "all users can reach it",
            self.batch("hidden", image=BUSYBOX, volumes=[f"{self.home}/state/secrets/role:/x"], command="true"),
        )
        self.assertIn(
            "user 33 0",
            self.batch(
                "public",
                docker={"image": BUSYBOX},
                volumes=[f"{self.home}:/x"],
                command="test -d /x/state; echo user $(id -u) $?",
            ),
        )

    def test_a_link_in_an_archive_is_not_followed(self):
        link = tarfile.TarInfo("variables")
        link.type, link.linkname = tarfile.SYMTYPE, f"{self.home}/state/mesos-key.pem"
        with tarfile.open(self.home / "link.tar", "w") as tar:
            tar.addfile(link)
        self.assertIn(
            "Cannot read the env-file",
            self.batch(
                "link",
                docker={"image": BUSYBOX, "parameters": ["env-file=variables"]},
                command="true",
                fetch=[{"url": f"{self.home}/link.tar", "extract": True}],
            ),
        )


if __name__ == "__main__":
    unittest.main()
