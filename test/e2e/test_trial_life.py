"""What the trial says before it launches a job, and how it stops."""
import json
import signal
import socket
import unittest
from pathlib import Path

from cluster import wait_until
from engines import BUSYBOX, Engine
from task_client import DEADLINE_S, TaskClientTest
from tiers import in_ci
from trial import Trial

TIER = "full"

ENGINE = Engine("podman")
REFUSED = "warning: the trial will not start the tasks. "
AS_ROLE = "warning: the trial will run the container as the role. "
SHARED = "warning: tasks may fail to listen on the trial. "


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start().stop)


class Case(TaskClientTest):
    ROLE = "www-data"

    def warnings(self, key="www-data/prod/new", **job):
        done = self.aurora("job", "plan", key, "-", stdin=json.dumps({"command": "true", **job}).encode())
        return [line for line in done.stderr.decode().splitlines() if line.startswith((REFUSED, AS_ROLE, SHARED))]

    def assert_warns(self, start, text, *key, **job):
        warnings = self.warnings(*key, **job)
        self.assertEqual(1, len(warnings), warnings)
        self.assertTrue(warnings[0].startswith(start), warnings)
        self.assertIn(text, warnings[0])


class Plans(Case):
    @classmethod
    def setUpClass(cls):
        cls.c = Trial("--ports", "80,27017")
        cls.addClassCleanup(cls.c.close)
        cls.c.start()

    def test_a_job_that_will_start_gets_no_warning(self):
        ports = {f"p{n}": {"host": n, "container": 80 + i} for i, n in enumerate((1024, 9999, 27017))}
        self.assertEqual([], self.warnings())
        self.assertEqual([], self.warnings(docker={"image": BUSYBOX, "parameters": ["init=true", "env=A=b"]},
                                           instances=2, ports=ports))
        self.assertEqual([], self.warnings(image=BUSYBOX, volumes=["/usr/share:/x"]))

    def test_it_warns_where_a_real_agent_would_kill_for_disk(self):
        self.deploy("large", "fallocate -l 5M dump; exec sleep 999", disk=4)
        wait_until(lambda: "warning: a real agent would kill a task of www-data/prod/large" in self.c.log, DEADLINE_S)
        self.assertIn("(dump 5.0 MB)", self.c.log)
        self.assertEqual([t["status"] for t in self.c.tasks(jobName="large")], ["RUNNING"])

    def test_accounts(self):
        self.assert_warns(REFUSED, "no account 'shop'", "shop/prod/new")
        self.assert_warns(REFUSED, "without a login shell", "sync/prod/new")

    def test_containers(self):
        self.assert_warns(REFUSED, "Docker parameter privileged",
                          docker={"image": BUSYBOX, "parameters": ["privileged=true"]})
        self.assert_warns(REFUSED, "only into images", volumes=["/usr/share:/x"])
        self.assert_warns(AS_ROLE, "'/usr/share'", docker={"image": BUSYBOX}, volumes=["/usr/share:/x:ro"])
        self.assertEqual([], self.warnings(docker={"image": BUSYBOX}, volumes=["/etc/passwd:/x:ro"]))
        Path(self.c.dir, "state/secrets/role").mkdir()
        for path in ("/nowhere", f"{self.c.dir}/state/secrets/role"):
            self.assert_warns(REFUSED, "all users can reach it", docker={"image": BUSYBOX}, volumes=[f"{path}:/x"])

    def test_parameters_that_only_restrict(self):
        allowed = ["tmpfs=/a", "tmpfs=/a:rw,size=9m", "ulimit=memlock=-1:-1", "security-opt=no-new-privileges"]
        self.assertEqual([], self.warnings(docker={"image": BUSYBOX, "parameters": allowed}))
        for other in "tmpfs=/a:rw,dev", "ulimit=rtprio=9", "security-opt=no-new-privileges:false", "group-add=0":
            self.assert_warns(REFUSED, other.split("=")[0], docker={"image": BUSYBOX, "parameters": [other]})

    def test_a_docker_service_without_ports(self):
        for ports in [], ["http"]:
            job = json.dumps({"docker": {"image": BUSYBOX}, "ports": ports}).encode()
            done = self.aurora("job", "plan", "www-data/prod/new", "-", stdin=job)
            self.assertEqual(b"nothing can connect" in done.stderr, not ports)

    def test_a_parameter_without_a_name(self):
        key = {"role": self.ROLE, "environment": "prod", "name": "new"}
        task = {"job": key, "resources": [{"numCpus": 1}, {"ramMb": 64}, {"diskMb": 64}],
                "container": {"docker": {"image": BUSYBOX, "parameters": [{"value": "1"}]}}}
        plan = self.c.rpc("planJob", request={"description": {"key": key, "instanceCount": 1, "taskConfig": task}})
        self.assertIn("does not allow the Docker parameter", str(plan["details"]))

    def test_a_secret_variable_of_several_lines(self):
        self.aurora("secret", "set", "www-data/line", stdin=b"one\n")
        self.aurora("secret", "set", "www-data/pem", stdin=b"one\ntwo\n")
        self.assertEqual([], self.warnings(image=BUSYBOX, secrets={"A": "line", "B": "missing"}))
        self.assertEqual([], self.warnings(secrets={"A": "pem"}))
        self.assertEqual([], self.warnings(image=BUSYBOX, files={"a": {"text": "%secret:pem%", "template": True}}))
        sidecar = {"image": BUSYBOX, "command": "true", "env": {"A": {"template": "x%secret:pem%"}}}
        for job in ({"image": BUSYBOX, "secrets": {"A": "pem"}}, {"sidecars": {"side": sidecar}}):
            self.assert_warns(REFUSED, "several lines", **job)

    def test_ports_that_are_not_offered(self):
        for port in (443, 1023, 10000):
            self.assert_warns(REFUSED, f"--ports {port}", docker={"image": BUSYBOX},
                              ports={"p": {"host": port, "container": 80}})

    def test_port_80_on_request(self):
        self.deploy("web", "exec httpd -f -p 80 -h /www", docker={"image": BUSYBOX}, where={"host": "127.0.0.1"},
                    ports={"http": {"host": 80, "container": 80}}, health={"path": "/", "every": "1s"})
        socket.create_connection(("127.0.0.1", 80), DEADLINE_S).close()

    def test_one_port_twice(self):
        ports = {"p": {"host": 7100}}
        self.assert_warns(SHARED, "only at $AURORA_HOST", ports=ports, instances=2)
        self.assertEqual([], self.warnings(ports=ports, instances=2, command="serve $AURORA_HOST"))
        with socket.create_server(("127.0.0.1", 7100)):
            self.assert_warns(SHARED, "Another program", ports=ports)

        self.deploy("first", "exec busybox httpd -f -p 7100", ports=ports, health={"port": "p", "every": "1s"})
        self.assert_warns(SHARED, "www-data/prod/first has port 7100 too", ports=ports)
        self.assertEqual([], self.warnings("www-data/prod/first", ports=ports))
        scaled = self.aurora("job", "scale", "--detach", "www-data/prod/first", "2")
        self.assertIn(f"{SHARED}Its agents share one machine", scaled.stderr.decode())


class Stops(Case):
    def notes(self):
        return sorted(path.name for path in Path(self.c.dir, "notes").iterdir())

    @in_ci
    def test_a_stop_and_the_next_start(self):
        self.c = Trial(env={"CONTAINERS_CONF": "/nowhere", "DOCKER_HOST": "unix:///nowhere"})
        self.addCleanup(self.c.close)
        notes = Path(self.c.dir, "notes")
        notes.mkdir()
        notes.chmod(0o777)
        self.c.start()
        self.assert_warns(REFUSED, "needs Docker or Podman", docker={"image": BUSYBOX})

        # Saving takes longer than the 3 seconds that the end of a sidecar would leave.
        saves = (f"cd '{notes}'; trap 'sleep 4; touch saved-$NAME; exit 1' TERM; touch ready-$NAME; "
                 "while :; do sleep 0.1; done")
        self.deploy("alone", saves, stop="1h", env={"NAME": "alone"})
        self.deploy("group", saves, stop="1h", env={"NAME": "group"}, sidecars={"s": {"command": "exec sleep 999"}})
        self.deploy("deaf", f"trap '' TERM; touch '{notes}/ready-deaf'; sleep 999", stop="1h")
        wait_until(lambda: len(self.notes()) == 3, DEADLINE_S)

        self.c.popen.send_signal(signal.SIGINT)
        wait_until(lambda: "waiting for 1 task: www-data/prod/deaf" in self.c.log, DEADLINE_S)
        self.assertEqual(["saved-alone", "saved-group"], self.notes()[3:])
        self.assertIsNone(self.c.popen.poll())

        # The scheduler has released its log, and a second trial would start these tasks again on their volumes.
        second = Trial("--directory", f"{self.c.dir}/state")
        self.addCleanup(second.close)
        with self.assertRaisesRegex(RuntimeError, "another mesos-local still uses"):
            second.start()

        self.c.popen.send_signal(signal.SIGINT)
        self.assertEqual(0, self.c.popen.wait(DEADLINE_S))

        self.c.start()
        for name in ("alone", "group", "deaf"):
            wait_until(lambda n=name: sorted(t["status"] for t in self.c.tasks(jobName=n)) == ["LOST", "RUNNING"],
                       DEADLINE_S, what=name)
            for task in self.c.tasks(jobName=name):
                self.assertEqual(0, task["failureCount"])
                self.assertNotIn("THROTTLED", [event["status"] for event in task["taskEvents"]])

        self.c.popen.terminate()
        wait_until(lambda: self.c.log.count("Another Ctrl-C") == 2, DEADLINE_S)
        self.c.popen.terminate()
        self.assertEqual(0, self.c.popen.wait(DEADLINE_S))


if __name__ == "__main__":
    unittest.main()
