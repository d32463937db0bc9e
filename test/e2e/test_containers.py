"""docs/containers.md, and what it promises of images, files, mapped ports and sidecars.

On mesos-local the tasks run in Podman. With $TEST_MESOS_BIN they run on the guide's agents, with both containerizers.
"""
import base64
import contextlib
import datetime
import hashlib
import http.client
import http.server
import io
import json
import os
import re
import socket
import subprocess
import tarfile
import threading
import time
import unittest
from pathlib import Path

from certs import Authority
from cluster import Cluster, Process, free_port, wait_until
from container_agents import HAS_CGROUPS_V2, container_agents, guide_blocks
from engines import BUSYBOX, Engine
from real_mesos import has_container_exec
from secured import require_logins
from tiers import extended, in_ci
from transfers import start_meters

TIER = "full"

IS_REAL = bool(os.environ.get("TEST_MESOS_BIN"))
ENGINE = Engine("docker" if IS_REAL else "podman")
NGINX, SHELL = "nginx:1.27", "busybox:test"
KINDS = ("image", "docker")
ENDED = {"FINISHED", "FAILED", "KILLED", "LOST"}
DEADLINE_S = 120
SECRET = "open-barley 'not' $sesame"
IDLE = "while :; do sleep 0.1; done"
BALANCER = """
daemon off; master_process on; user root; pid nginx.pid; events {}
http {
    access_log off;
    client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    upstream site { include servers; }
    server { listen 127.0.0.1:%d; location / { proxy_pass http://site; proxy_next_upstream off; } }
}
"""
UDP_ECHO = """socket(S, 2, 2, 0); bind(S, pack("Snx12", 2, shift)) or die $!;
              while ($peer = recv(S, $text, 99, 0)) { send(S, "$text $ENV{PORT_echo}", 0, $peer) }"""


def archive(files):
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            if name.endswith("/"):
                entry.type, entry.mode = tarfile.DIRTYPE, 0o1777
            tar.addfile(entry, io.BytesIO(content))
    return data.getvalue()


def add_nginx_image():
    """Debian's nginx and perl with their libraries, and no shell."""
    programs = ["/usr/sbin/nginx", "/usr/bin/perl"]
    libraries = re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", *programs], text=True))
    files = {path[1:]: Path(path).read_bytes() for path in programs + libraries}
    files |= {"tmp/": b"", "etc/nginx/nginx.conf": b"the image's own", "etc/passwd": b"nobody:x:99:99::/:\n",
              "etc/group": b"nogroup:x:99:\n"}
    ENGINE.run("import", "--change=ENV PATH=/usr/sbin:/usr/bin", '--change=ENTRYPOINT ["nginx"]',
               '--change=CMD ["-g", "daemon off;"]', "-", NGINX, data=archive(files))


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start().stop)
    ENGINE.run("tag", BUSYBOX, SHELL)
    add_nginx_image()


def in_container(kind, image):
    return {"image": image} if kind == "image" else {"docker": {"image": image}}


def root_processes_of_the_host():
    """The name and the variables of each."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if process.stat().st_uid == 0 and (process / "root").samefile("/"):
                yield (process / "comm").read_text(), (process / "environ").read_bytes()


def get(address, path="/"):
    """The status and body of one request, or 0 and the error."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as e:
            return 0, repr(e)


class OnCluster(unittest.TestCase):
    without, schedulers = (), 1

    @classmethod
    def setUpClass(cls):
        flags = ["-allowed_container_types=MESOS,DOCKER", "-enable_mesos_fetcher=true", "-allow_container_volumes=true"]
        cls.c = Cluster(start=False, flags=flags, schedulers=cls.schedulers, session_ms=10000)
        cls.addClassCleanup(cls.c.close)
        cls.dir = Path(cls.c.dir)
        cls.dir.chmod(0o755)
        cls.secrets = cls.dir / "build/run/secrets/www-data"
        cls.secrets.mkdir(parents=True)
        (cls.secrets / "db").write_text(SECRET)
        (cls.dir / "secrets.key").write_bytes(base64.b64encode(os.urandom(32)))
        for s in cls.c.schedulers:
            s.argv += [f"-secrets_dir={cls.secrets.parent}", f"-secrets_key_file={cls.dir}/secrets.key"]
        if IS_REAL:
            cls.enterClassContext(container_agents(cls.c, ENGINE, [NGINX, SHELL], cls.without))
        cls.configure()
        cls.c.start()

    @classmethod
    def configure(cls):
        pass

    def setUp(self):
        self.addCleanup(self.kill_all)

    def kill_all(self):
        for key in {json.dumps(t["assignedTask"]["task"]["job"]) for t in self.c.tasks()}:
            self.c.rpc("killTasks", job=json.loads(key))
        wait_until(lambda: {t["status"] for t in self.c.tasks()} <= ENDED, DEADLINE_S, what="all tasks end")

    def apply(self, name, **fields):
        response = self.c.rpc("applyJob", job=f"www-data/prod/{name}", cpus=0.1, ram="64 MB", **fields)
        self.assertEqual(response["responseCode"], "OK", response)

    def wait_task(self, name, status):
        """The job's first task, once it has this status. It must not have ended with another."""
        def first():
            task = min(self.c.tasks(jobName=name), key=lambda t: t["taskEvents"][0]["timestamp"])
            return task["status"] in ENDED | {status} and task
        task = wait_until(first, DEADLINE_S, pause=0.1, what=f"{name} is {status}")
        if task["status"] != status:
            stderr = ""
            with contextlib.suppress(OSError):  # a task that has not started may have none
                stderr = self.output(task, "stderr")
            self.fail(f"{task['taskEvents']}\n{stderr}")
        return task

    def output(self, task, file="stdout", sidecar=None):
        path = f"/api/v1/output?task={task['assignedTask']['taskId']}&file={file}"
        response = json.loads(self.c.scheduler.get(path + (f"&sidecar={sidecar}" if sidecar else "")))
        return response.get("data", str(response))

    def wait_output(self, task, text, sidecar=None):
        wait_until(lambda: text in self.output(task, sidecar=sidecar), DEADLINE_S, pause=0.1, what=text)

    def run_batch(self, name, **fields):
        self.apply(name, service=False, **fields)
        return self.output(self.wait_task(name, "FINISHED"))

    def failure(self, name, **fields):
        self.apply(name, **fields)
        return self.wait_task(name, "FAILED")["taskEvents"][-1]["message"]

    def serve(self, content, gate=None):
        """The URL of a server that responds when the gate is open, and an event for its first request."""
        asked = threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                asked.set()
                if gate:
                    gate.wait(DEADLINE_S)
                self.send_response_only(200)
                self.end_headers()
                self.wfile.write(content)

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}", asked


class Containers(OnCluster):
    def env(self):
        return {"AURORA_URL": f"http://127.0.0.1:{self.c.scheduler.http_port}", "HOME": self.c.dir,
                "AURORA_CONFIG_ROOT": self.c.dir, "PATH": f"{self.c.build}:{os.environ['PATH']}"}

    def type(self, command):
        done = subprocess.run(["bash", "-c", command], cwd=self.dir, env=self.env(), capture_output=True, text=True,
                              timeout=3 * DEADLINE_S, check=False)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def spawn(self, name, *argv):
        process = Process(name, list(argv), self.c.dir, self.env())
        process.spawn()
        self.addCleanup(process.stop)

    def update_behind_nginx(self, job):
        port, results, done = free_port(), [], threading.Event()
        (self.dir / "nginx.conf").write_text(BALANCER % port)
        nginx = ["/usr/sbin/nginx", "-p", self.c.dir, "-c", "nginx.conf", "-e", "stderr"]
        self.type(f"aurora job endpoints --format=nginx --output=servers {job}")
        self.spawn("nginx", *nginx)
        wait_until(lambda: get(f"127.0.0.1:{port}")[0] == 200, DEADLINE_S, what="nginx responds")
        self.spawn("watcher", f"{self.c.build}/aurora", "job", "endpoints", "--watch", "--format=nginx",
                   f"--output={self.dir}/servers", f"--reload={' '.join(nginx)} -s reload", job)

        def send_requests():
            while not done.wait(0.02):
                results.append(get(f"127.0.0.1:{port}"))
        traffic = threading.Thread(target=send_requests, daemon=True)
        traffic.start()
        self.addCleanup(done.set)
        self.type("sed -i s/Hello/Hi/ front.conf && aurora job run front.yaml")
        updated = {(200, "Hi from instance 0\n"), (200, "Hi from instance 1\n")}
        wait_until(lambda: set(results[-20:]) == updated, DEADLINE_S, what="both instances are updated")
        done.set()
        traffic.join()
        self.assertEqual([r for r in results if r[0] != 200], [])
        print(f"{job}: 0 of {len(results)} requests failed", flush=True)

    def test_the_guide(self):
        (self.dir / "front.yaml").write_text(guide_blocks("yaml")[1])
        (self.dir / "front.conf").write_text(guide_blocks("nginx")[0])
        for command, shown in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", guide_blocks("console")[0], re.M):
            shape = ".*".join(map(re.escape, shown.strip().split("...")))
            wait_until(lambda c=command, s=shape: re.search(s, self.type(c)), DEADLINE_S, pause=0.5, what=command)
        self.assertEqual(len(self.c.tasks(jobName="front")), 2)
        self.update_behind_nginx("www-data/prod/front")

    @unittest.skipUnless(IS_REAL, "mesos-local runs both kinds in the same engine")
    def test_the_guide_with_docker(self):
        job = "www-data/prod/docked"
        shared_fields = re.sub(r"(?m)^(job|image|sidecars):.*\n", "", guide_blocks("yaml")[1])
        (self.secrets / "token").write_text("front-door")
        (self.dir / "front.yaml").write_text(f'job: {job}\ndocker: {{image: "{NGINX}"}}\n{shared_fields}')
        (self.dir / "front.conf").write_text(guide_blocks("nginx")[0].replace("shared/", ""))
        self.type("aurora job run front.yaml")
        address = self.type(f"aurora job endpoints {job}").split()[0]
        self.assertEqual(get(address, "/front-door"), (200, "Welcome\n"))
        self.update_behind_nginx(job)

    def test_output_is_filtered_by_its_arrival(self):
        start_meters(self, self.c)
        for kind in KINDS:
            with self.subTest(kind):
                job, name = f"www-data/prod/timed-{kind}", f"timed-{kind}"
                self.apply(name, **in_container(kind, SHELL),
                           command="trap 'echo late; exit' TERM; echo early; sleep 999 & wait")
                self.wait_output(self.wait_task(name, "RUNNING"), "early")

                def moment_after_output(job=job):
                    now = datetime.datetime.now(datetime.UTC).isoformat()
                    return now if self.type(f"aurora task logs --since {now} {job}") == "" else None

                between = wait_until(moment_after_output, DEADLINE_S, 0.2, "the first line is noted")
                time.sleep(2)  # the input: a silence longer than the second between two notes
                self.type(f"aurora job killall {job}")

                def periods(job=job, at=between):
                    return [self.type(f"aurora task logs {option} {at} {job}") for option in ("--until", "--since")]

                wait_until(lambda p=periods: p() == ["early\n", "late\n"], DEADLINE_S, 0.5, "the end is noted")

    def test_arguments_and_udp_without_a_shell(self):
        for kind in KINDS:
            self.apply(f"udp-{kind}", **in_container(kind, NGINX), entrypoint=["perl", "-e", UDP_ECHO],
                       args=["%port:echo%"], ports={"echo": {"container": 5353, "protocol": "udp"}}, stop="0s")
        for kind in KINDS:
            with self.subTest(kind), socket.socket(type=socket.SOCK_DGRAM) as s:
                self.assertIn("nginx version", self.output(self.wait_version(kind), "stderr"))
                task = self.wait_task(f"udp-{kind}", "RUNNING")["assignedTask"]
                s.settimeout(0.5)
                s.connect((task["slaveHost"], task["assignedPorts"]["echo"]))
                self.assertEqual(wait_until(lambda s=s: s.send(b"ping") and s.recv(99), DEADLINE_S), b"ping 5353")

    @unittest.skipUnless(IS_REAL, "the host of mesos-local is 127.0.0.1")
    def test_a_task_reaches_a_mapped_port_of_its_agent(self):
        script = "httpd -p 8000 -h /www; until timeout 2 wget -qO- http://%host%:%host_port:http%/; do sleep 1; done"
        for kind in KINDS:
            self.assertIn("hello", self.run_batch(f"self-{kind}", **in_container(kind, SHELL),
                                                  entrypoint=["sh", "-c", script], ports={"http": {"container": 8000}}))

    def wait_version(self, kind):
        self.apply(f"version-{kind}", **in_container(kind, NGINX), args=["-v"], service=False)
        return self.wait_task(f"version-{kind}", "FINISHED")

    def test_variables_secrets_and_volumes(self):
        (self.dir / "volume").mkdir(exist_ok=True)
        (self.dir / "volume/greeting").write_text("from the host")
        script = ('$| = 1; open F, "/in/greeting"; open G, "/etc/db.conf"; '
                  'print join("|", $ENV{PLAIN}, $ENV{DB}, <F>, <G>, $ENV{AURORA_INSTANCE}), "|\n"; sleep 999')
        for kind in KINDS:
            self.apply(f"env-{kind}", **in_container(kind, NGINX), entrypoint=["perl", "-e", script], stop="0s",
                       env={"PLAIN": "two\nlines $HOME"}, secrets={"DB": "db"}, volumes=[f"{self.dir}/volume:/in:ro"],
                       files={"db": {"text": "p=%secret:db%", "template": True, "mount": "/etc/db.conf"}})
        self.apply("env-host", command='echo "$DB"; sleep 999', secrets={"DB": "db"}, files={"a": {"text": ""}})
        for kind in KINDS:
            task = self.wait_task(f"env-{kind}", "RUNNING")
            self.wait_output(task, f"two\nlines $HOME|{SECRET}|from the host|p={SECRET}|0|")
        self.wait_output(self.wait_task("env-host", "RUNNING"), SECRET)

        state = self.c.master.get("/state").decode()
        for agent in json.loads(self.c.master.get("/slaves"))["slaves"] if IS_REAL else ():
            state += get(agent["pid"].partition("@")[2], "/state")[1]
        self.assertNotIn("/taskfiles/", state)
        commands = subprocess.check_output(["ps", "-eww", "-o", "args"], text=True, errors="replace")
        for text in (state, commands, self.c.scheduler.log):
            self.assertNotRegex(text, "open-barley|b3Blbi1iYXJsZXk")  # also in base64
        self.assertEqual([name for name, variables in root_processes_of_the_host() if b"PLAIN=two" in variables], [])

    @in_ci
    def test_files(self):
        deep = "directory/" * 9 + "0123456789"
        files = {"run": {"text": f"#!/bin/sh\ncat {deep} plain; stat -c %a key; wc -c <large; wc -c <.aurora-files.tar",
                         "mode": "755"},
                 deep: {"text": "%job% %instance% 100%\n", "template": True}, "plain": {"text": "%job%\n"},
                 "key": {"text": "", "mode": "600"}, "large": {"text": "x" * 200000}}
        self.assertIn("www-data/prod/files 0 100%\n%job%\n600\n200000\n0\n",
                      self.run_batch("files", command="./run", files=files))

    def test_checksums(self):
        content = archive({"tool": b"echo unpacked"})
        url = self.serve(content)[0] + "/tool.tar"
        good = [{"url": url, "sha256": hashlib.sha256(content).hexdigest()}]
        self.assertIn("unpacked", self.run_batch("good", command=". ./tool", fetch=good))
        bad = [{"url": url, "sha256": "0" * 64}]
        self.assertIn("does not have its sha256", self.failure("bad", command="echo it-ran", fetch=bad, service=False))
        self.assertNotIn("it-ran\n", self.output(self.wait_task("bad", "FAILED")))

    def test_a_command_in_an_image_gets_its_grace_period(self):
        """Its sidecar runs until then."""
        ask = "touch shared/ping; until [ -f shared/pong ]; do sleep 0.1; done"
        echo = f"until [ -f shared/ping ]; do sleep 0.1; done; touch shared/pong; {IDLE}"
        child = f"trap '{ask}; echo cleaned up; exit' TERM; echo ready; {IDLE}"
        self.apply("stop", image=SHELL, files={"child": {"text": child}}, command="sh child; true", stop="10m",
                   health={"command": "test -f child", "every": "1s"}, sidecars={"echo": {"command": echo}},
                   service=False)
        if IS_REAL and HAS_CGROUPS_V2:
            # The check cannot run (test_launch_table.BROKEN_ON_V2), so the scheduler stops the task by itself.
            task = self.wait_task("stop", "FAILED")
            self.assertIn("never ran", task["taskEvents"][-1]["message"])
        else:
            task = self.wait_task("stop", "RUNNING")
            self.wait_output(task, "ready")
            self.kill_all()
        self.assertIn("cleaned up", self.output(task))

    def test_a_failing_sidecar_restarts_the_instance(self):
        sidecar = {"image": SHELL, "command": 'until [ -f shared/go ]; do sleep 0.1; done; echo "$DB"; exit 3',
                   "secrets": {"DB": "db"}, "cpus": 0.1, "ram": "32 MB"}
        message = self.failure("pair", command="touch shared/go; sleep 999", sidecars={"helper": sidecar})
        self.assertEqual(message, "Sidecar helper: Command exited with status 3")
        self.wait_output(self.wait_task("pair", "FAILED"), SECRET, "helper")
        self.assertGreater(len(self.c.tasks(jobName="pair")), 1)

    def test_a_batch_instance_ends_with_its_main_process_across_a_failover(self):
        slow = f"trap 'touch shared/stopping; sleep 1; echo flushed; exit' TERM; touch shared/up; {IDLE}"
        self.apply("batch", service=False, command="until [ -f shared/up ]; do sleep 0.1; done",
                   sidecars={"flusher": {"command": slow, "cpus": 0.1, "ram": "32 MB"}})
        wait_until(lambda: list(self.dir.glob("*/**/executors/*batch*/runs/*/shared/stopping")), DEADLINE_S)
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.assertIn("flushed", self.output(self.wait_task("batch", "FINISHED"), sidecar="flusher"))
        self.assertEqual(len(self.c.tasks(jobName="batch")), 1)

    @extended
    def test_limits(self):
        for kind in KINDS:
            with self.subTest(kind):
                job = in_container(kind, NGINX) | {"entrypoint": ["perl", "-e", '$x = "x"; $x x= 150e6; print "fits"']}
                self.assertIn("fits", self.run_batch(f"burst-{kind}", **job, limits={"cpus": 1, "ram": "400 MB"}))
                self.assertRegex(self.failure(f"tight-{kind}", **job, service=False), "ram: 64 MB|status 137")


class FilesOfASecuredScheduler(OnCluster):
    @classmethod
    def configure(cls):
        authority = Authority(cls.c.dir)
        certificate, key = authority.issue("scheduler")
        trusted = "/etc/ssl/certs/ca-certificates.crt"  # in the engine's mount namespace
        subprocess.run(["mount", "--bind", authority.cert, trusted], check=True)
        cls.addClassCleanup(subprocess.run, ["umount", trusted], check=True)
        require_logins(cls.c, "-private_reads=true", f"-https_port={free_port()}", f"-tls_cert={certificate}",
                       f"-tls_key={key}", "-vlog=FINEST")

    def test_files_survive_a_failover_and_secrets_are_served_once(self):
        gate = threading.Event()
        url, asked = self.serve(b"", gate)
        self.apply("held", command="cat db; sleep 999", fetch=[f"{url}/slow"],
                   health={"command": "false", "grace": "1h"}, files={"db": {"text": "%secret:db%", "template": True}})
        self.assertTrue(asked.wait(DEADLINE_S))
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        gate.set()
        task = self.wait_task("held", "STARTING")
        self.wait_output(task, SECRET)

        path = re.search(r"/taskfiles/www-data-prod-held[\w-]+/\w+", self.c.scheduler.log)[0]  # that of the secrets
        other_task = path.replace("held", "other")
        statuses = [self.c.scheduler.request("GET", p)[0] for p in (path, path[:-1], other_task, "/taskfiles/")]
        self.assertEqual(statuses, [410, 404, 404, 404])

    @extended
    def test_a_download_that_fails_in_a_failover_is_not_the_fault_of_the_task(self):
        gate = threading.Event()
        url, asked = self.serve(b"", gate)
        self.apply("cut", image=SHELL, command="true", service=False, fetch=[f"{url}/slow"], files={"a": {"text": ""}})
        self.assertTrue(asked.wait(DEADLINE_S))
        self.c.scheduler.kill9()
        gate.set()
        wait_until(lambda: b"TASK_FAILED" in self.c.master.get("/state"), DEADLINE_S)
        self.c.scheduler.start()
        self.c.wait_statuses(["LOST", "FINISHED"], DEADLINE_S, jobName="cut")


@extended
class FilesOfAGroup(OnCluster):
    schedulers = 3

    @classmethod
    def configure(cls):
        for s, other in zip(cls.c.schedulers, cls.c.schedulers[1:] + cls.c.schedulers[:1], strict=True):
            s.argv.append(f"-task_files_url=http://127.0.0.1:{other.http_port}/")

    def test_a_standby_redirects_and_a_new_leader_accepts_the_token(self):
        files = {"db": {"text": "%secret:db%", "template": True}}
        wait_until(lambda: self.c.rpc("planJob", job="a/prod/x", command="x", files=files)["responseCode"] == "OK",
                   DEADLINE_S, what="the new group has agreed on its features")
        self.assertIn(SECRET, self.run_batch("redirected", command="cat db", files=files))

        gate = threading.Event()
        url, asked = self.serve(b"", gate)
        self.apply("held", command="cat db", service=False, fetch=[f"{url}/slow"], files=files)
        self.assertTrue(asked.wait(DEADLINE_S))
        self.c.scheduler.kill9()
        self.c.leader()
        for s in self.c.schedulers:
            wait_until(lambda s=s: not s.alive or b"OK" in s.get("/api/v1/getRoleSummary"), DEADLINE_S)
        gate.set()
        self.assertIn(SECRET, self.output(self.wait_task("held", "FINISHED")))


@unittest.skipUnless(IS_REAL, "mesos-local has no such flags")
class AgentWithoutTheFlags(OnCluster):
    without = ("--isolation", "--image_providers", "--containerizers", "--network_cni_config_dir",
               "--network_cni_plugins_dir", "--agent_subsystems", "--default_container_dns")

    def test_a_mapped_port_fails_with_the_flag(self):
        message = self.failure("mapped", command="true", ports={"http": {"container": 8080}}, service=False)
        self.assertIn("--network_cni_config_dir", message)

    def test_a_container_is_told_of_the_flag(self):
        """Once the scheduler has read the agent's flags, it warns and does not launch the task."""
        for kind, flag in (("image", "--image_providers"), ("docker", "--containerizers")):
            with self.subTest(kind):
                response = self.c.rpc("applyJob", job=f"www-data/prod/{kind}", **in_container(kind, SHELL),
                                      service=False)
                self.assertEqual(response["responseCode"], "OK", response)
                if flag in str(response["details"]):
                    self.wait_task(kind, "PENDING")
                else:
                    self.assertIn(flag, self.wait_task(kind, "FAILED")["taskEvents"][-1]["message"])

    def test_a_command_check_needs_the_subsystem_if_mesos_has_it(self):
        check = {"command": "true", "every": "1s", "timeout": "20s", "grace": "0s"}
        job = {"command": IDLE, "sidecars": {"s": {"command": IDLE, "health": check}}, "service": False}
        if has_container_exec():
            self.assertIn("--agent_subsystems", self.failure("checked", **job))
        else:
            self.apply("checked", **job)
            self.wait_task("checked", "RUNNING")

    def test_sidecars_share_a_directory(self):
        sidecar = {"command": "id -un >shared/new; mv shared/new shared/user; sleep 999"}
        self.assertIn("www-data\n", self.run_batch("shared", command="until cat shared/user; do sleep 0.1; done",
                                                   sidecars={"writer": sidecar}))


if __name__ == "__main__":
    unittest.main()
