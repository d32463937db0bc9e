"""Images as they come from a registry: their users, data and checks, tags that change, and logins.

Like test_containers.py, it runs on mesos-local and on a real Mesos.
"""

import json
import unittest

import test_containers
from cluster import wait_until
from registry import AUTH, Registry
from test_containers import DEADLINE_S, ENGINE, IS_REAL, SECRET, SHELL, root_processes_of_the_host
from test_launch_table import IDLE, OnAgents
from tiers import extended, in_ci

TIER = "full"

setUpModule = test_containers.setUpModule

NO_ACCOUNT = "no-account"


class StockImages(OnAgents):
    @classmethod
    def configure(cls):
        super().configure()
        cls.c.scheduler.argv.append("-volume_reuse_delay=0secs")
        cls.public = cls.enterClassContext(Registry(cls.dir, private=False))
        cls.private = cls.enterClassContext(Registry(cls.dir, private=True))
        (cls.secrets.parent / NO_ACCOUNT).mkdir()
        (cls.secrets.parent / NO_ACCOUNT / "db").write_text(SECRET)
        for agent in cls.c.master.agents if IS_REAL else ():
            agent.argv = [word for word in agent.argv if not word.startswith("--docker_registry=")]
            agent.argv.append(f"--docker_registry=http://{cls.public.address}")

    def run_job(self, key, **fields):
        response = self.c.rpc("applyJob", job=key, cpus=0.1, ram="64 MB", **fields)
        self.assertEqual(response["responseCode"], "OK", response)
        return " ".join(detail["message"] for detail in response.get("details", []))

    def wait_next(self, name, *earlier):
        """The running task of the job that is none of the earlier ones."""
        known = {task["assignedTask"]["taskId"] for task in earlier}

        def new():
            return [t for t in self.c.tasks(jobName=name) if t["assignedTask"]["taskId"] not in known]

        wait_until(lambda: {t["status"] for t in new()} & {"RUNNING", "FAILED", "LOST"}, DEADLINE_S, pause=0.1)
        (task,) = new()
        self.assertEqual(task["status"], "RUNNING", f"{task['taskEvents']}\n{self.output(task, 'stderr')}")
        return task

    def restart(self, task):
        config = task["assignedTask"]["task"]
        self.assertEqual(self.c.rpc("restartShards", job=config["job"], shardIds=[0])["responseCode"], "OK")
        return self.wait_next(config["job"]["name"], task)

    def wait_updates(self):
        query = {"updateStatuses": ["ROLLING_FORWARD"]}
        wait_until(lambda: "ROLLING" not in str(self.c.rpc("getJobUpdateSummaries", jobUpdateQuery=query)), DEADLINE_S)

    def wait_reason(self, name, words):
        query = {"jobName": name}
        wait_until(lambda: words in str(self.c.rpc("getPendingReason", query=query)), DEADLINE_S, pause=0.1, what=words)

    def test_a_database_of_a_role_without_an_account(self):
        # The check has quotes and a substitution, which a shell of the host would run.
        trace = self.dir / "trace"
        check = f'test -e /tmp/ready -a "$DB" = "$(cat /etc/db)" -a "$PLAIN" = \'"x\' && ! touch {trace}'
        job = {
            "docker": {"image": ENGINE.add_database_image()},
            "data": {"size": "10 MB", "mount": "/srv/db"},
            "env": {"PLAIN": '"x'},
            "secrets": {"DB": "db"},
            "files": {"db": {"text": "%secret:db%", "template": True, "mount": "/etc/db"}},
            "health": {"command": check, "every": "1s", "timeout": "30s", "grace": "2m"},
            "stop": "1m",
        }
        self.run_job(f"{NO_ACCOUNT}/prod/db", **job)
        first = self.wait_next("db")
        self.wait_output(first, "started as 1234\n")
        self.wait_output(self.restart(first), "started as 1234\nstopped\nstarted as 1234\n")
        self.assertFalse(trace.exists())
        self.assertEqual([name for name, variables in root_processes_of_the_host() if b"PLAIN=" in variables], [])

    @in_ci
    def test_a_failing_check_ends_a_docker_task(self):
        check = {"command": "exit 1", "every": "1s", "grace": "0s", "failures": 0}
        self.apply("sick", docker={"image": SHELL}, command=IDLE, health=check, stop="0s")
        self.assertIn("health check", self.wait_task("sick", "FAILED")["taskEvents"][-1]["message"].lower())

    @extended
    def test_the_role_can_stay_the_owner(self):
        image = ENGINE.add_image("localhost/www:test", cmd=["/bin/sh"], settings=("USER 33",))
        command = 'cd "$MESOS_SANDBOX" && touch own && stat -c %u .'
        self.assertEqual(self.run_batch("owner", docker={"image": image, "owner": "role"}, command=command), "33\n")

    @extended
    def test_several_directories_of_a_volume(self):
        image = ENGINE.add_image("localhost/user:test", cmd=["/bin/sh"], settings=("USER 1234",))
        key, job = "www-data/prod/parts", {"docker": {"image": image}, "stop": "0s", "update": {"watch": "0s"}}

        def change(earlier, command, **data):
            self.wait_updates()
            file = {"job": key, "cpus": 0.1, "ram": "64 MB", "command": f"{command}; {IDLE}",
                    "data": {"size": "10 MB", **data}, **job}
            response = self.c.rpc("applyJob", request={"file": json.dumps(file), "startEmpty": True})
            self.assertEqual(response["responseCode"], "OK", response)
            return str(response.get("details")), self.wait_next("parts", *earlier)

        setup = "cd /all; mkdir a; echo top >top; echo old >a/f; ln -s /etc link; echo done"
        _, first = change([], setup, mount="/all")
        self.wait_output(first, "done")

        use = "echo new >/b/f; cat /a/f /b/f $MESOS_SANDBOX/data/top 2>&1; echo done"
        warnings, second = change([first], use, mounts={"a": "/a", "b": "/b"})
        self.assertIn("no longer has the files of its volume at /all", warnings)
        self.wait_output(second, "old\nnew\n")

        self.wait_updates()
        self.kill_all()
        linked = {"job": key, "cpus": 0.1, "ram": "64 MB", "command": IDLE,
                  "data": {"size": "10 MB", "mounts": {"link": "/link"}}, **job}
        response = self.c.rpc("applyJob", request={"file": json.dumps(linked), "startEmpty": True})
        self.assertEqual(response["responseCode"], "OK", response)
        self.wait_reason("parts", "is a file or a link")
        self.assertEqual([f.read_text() for f in self.dir.glob("**/volumes/**/roles/aurora/*/top")], ["top\n"])

    def test_a_user_without_the_group_writes_a_mounted_directory(self):
        as_apache = "busybox start-stop-daemon -S -c 33:33 -n none -a /bin/sh -- -c"
        command = f"{as_apache} ': >/a/upload'; echo ended $?; {IDLE}"
        self.apply("apache", docker={"image": SHELL}, command=command, stop="0s",
                   data={"size": "10 MB", "mounts": {"a": "/a"}})
        self.wait_output(self.wait_next("apache"), "ended 0")
        (upload,) = self.dir.glob("**/volumes/**/roles/aurora/*/a/upload")
        self.assertEqual(upload.stat().st_uid, 33)
        self.assertFalse(upload.parents[1].stat().st_mode & 0o007)

    def test_a_link_that_replaces_a_directory_is_not_mounted_at_the_next_start(self):
        command = f"cd $MESOS_SANDBOX/data && chmod 777 . && mv a moved && ln -s /etc a && echo done; {IDLE}"
        data = {"size": "10 MB", "mounts": {"a": "/a"}}
        self.apply("swap", docker={"image": SHELL}, command=command, stop="0s", data=data)
        first = self.wait_next("swap")
        self.wait_output(first, "done")
        self.c.rpc("restartShards", job=first["assignedTask"]["task"]["job"], shardIds=[0])
        self.wait_reason("swap", "is a file or a link")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.wait_reason("swap", "is a file or a link")
        (moved,) = self.dir.glob("**/volumes/**/roles/aurora/*/moved")
        self.assertFalse(moved.parent.stat().st_mode & 0o002)

    def check_pull(self, name, image):
        self.public.push(name, "first")
        self.apply(name, **image, command=f"cat /etc/edition; {IDLE}", pull="always", stop="0s")
        first = self.wait_next(name)
        self.wait_output(first, "first")

        self.public.push(name, "second")
        self.assertEqual(self.run_batch(f"{name}-cached", **image), "first")
        self.wait_output(self.restart(first), "second")

    def test_docker_pulls_a_tag_again(self):
        self.check_pull("docker", {"docker": {"image": f"{self.public.address}/docker"}})

    @extended
    def test_image_pulls_a_tag_again(self):
        self.check_pull("image", {"image": f"{self.public.address}/image:latest"})

    def test_a_login_reaches_only_the_pull(self):
        job = {"docker": {"image": self.private.push("app", "private")}, "service": False}
        login = {"registry": {"secret": "login"}, **job}
        self.assertRegex(self.failure("anonymous", **job), "registry.secret.*(authentication required|no basic auth)")

        # This is what `docker login` writes where it has a credential helper.
        (self.secrets / "login").write_text(json.dumps({"auths": {self.private.address: {}}, "credsStore": "desktop"}))
        search = "cd $MESOS_SANDBOX; cat /etc/edition; env; find . -type f ! -name stdout | xargs cat .docker/*"
        self.apply("private", command=f"{search}; ln -s .docker/config.json link; ls -A >list", **login)
        self.wait_reason("private", "a credential helper does not work")

        (self.secrets / "login").write_text(self.private.login()[:-1] + ', "credsStore": "desktop"}')
        task = self.wait_task("private", "FINISHED")
        self.assertRegex(self.output(task), "^private")
        self.assertEqual(self.download(task, ".docker/config.json")[0], 403)
        for path in self.download(task, "list")[1].split():
            self.assertNotIn(AUTH, self.download(task, path)[1], path)
        self.assertNotIn(AUTH, str(self.c.master.get("/state")) + self.c.scheduler.log)

        (self.secrets / "login").write_text(self.private.login("bm86b25l"))
        self.assertRegex(self.failure("wrong", pull="always", **login), "authentication required|unauthorized")

    @extended
    def test_the_formats_of_manifests(self):
        for form, as_list in (("docker", False), ("docker", True), ("oci", False), ("oci", True)):
            with self.subTest(form=form, as_list=as_list):
                name = f"{form}-{'list' if as_list else 'one'}"
                image = self.public.push(name, name, form, as_list=as_list)
                self.assertEqual(self.run_batch(f"docker-{name}", docker={"image": image}), name)
                if IS_REAL and form == "oci":
                    self.assertIn('use "docker"', self.failure(name, image=image, service=False))
                else:
                    self.assertEqual(self.run_batch(name, image=image), name)


if __name__ == "__main__":
    unittest.main()
