"""Inside a task, `db` is the job of that name: on the trial with each engine, and with $TEST_MESOS_BIN on a real Mesos.

The host's own resolver listens on a loopback address, and knows wiki.corp.example.
"""
import os
import signal
import socket
import stat
import subprocess
import unittest
from pathlib import Path

from cluster import Cluster, Process, free_port, wait_until
from container_agents import AGENT_IP, container_agents
from dns_client import dig
from engines import BUSYBOX, PODMAN_SETTINGS, Engine, root_file_system
from task_client import DEADLINE_S, TaskClientTest
from tiers import extended, in_ci
from trial import Trial

TIER = "full"

IS_REAL = bool(os.environ.get("TEST_MESOS_BIN"))
HOST_RESOLVER = "127.0.0.53"
USER = 4321
IMAGE = "busybox:test" if IS_REAL else BUSYBOX
LAUNCHES = {
    "plain": {},
    "docker": {"docker": {"image": IMAGE}},
    "bridge": {"docker": {"image": IMAGE}, "ports": {"p": {"container": 80}}},
    "image": {"image": IMAGE},
    "cni": {"image": IMAGE, "ports": {"p": {"container": 8080}}},
    "group": {"image": IMAGE, "sidecars": {"idle": {"command": "exec sleep 999"}}},
}
# Prints a line for each call. A name of the host's domain leads to a closed port, whose address wget then reports.
CALLS = """for name in db:5432 plain:7000 db.prod.www-data.aurora:5432 0.all.db.prod.www-data.aurora:5432 wiki:1 other:1
do echo "$name=$(busybox wget -qO- http://$name/ 2>&1)"; done; echo done"""
RESULTS = ["db:5432=hello", "plain:7000=plain", "db.prod.www-data.aurora:5432=hello",
           "0.all.db.prod.www-data.aurora:5432=hello",
           "wiki:1=wget: can't connect to remote host (127.0.0.9): Connection refused",
           "other:1=wget: bad address 'other:1'", "done"]


def replace_file(path, text):
    """Only in this process's mount namespace."""
    source = Path("/run", Path(path).name)
    source.write_text(text)
    source.chmod(0o644)
    subprocess.run(["mount", "--bind", source, path], check=True)


class Case(TaskClientTest):
    ROLE = "www-data"

    @classmethod
    def start_engine(cls, name):
        cls.engine = Engine(name).start()
        cls.addClassCleanup(cls.engine.stop)
        replace_file("/etc/resolv.conf", f"nameserver {HOST_RESOLVER}\nsearch under_score.example corp.example\n")
        wiki = "--host-record=wiki.corp.example,127.0.0.9"
        many = [f"--host-record=many.corp.example,10.9.0.{n}" for n in range(100)]
        cls.start_resolver(HOST_RESOLVER, "--no-resolv", "--local=/#/", wiki, *many)

    @classmethod
    def start_resolver(cls, address, *options):
        argv = ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-hosts", "--bind-interfaces"]
        dnsmasq = Process(f"dnsmasq-{address}", [*argv, f"--listen-address={address}", *options], "/run")
        dnsmasq.spawn()
        cls.addClassCleanup(dnsmasq.stop)
        dnsmasq.wait_ready(lambda: "started" in dnsmasq.log and dig(53, "wiki.corp.example", server=address).data)

    def submit(self, key, command, **fields):
        job = {"job": f"{self.ROLE}/{key}", "command": command, "cpus": 0.05, "ram": 64, **fields}
        self.assertEqual("OK", self.c.rpc("applyJob", **job)["responseCode"])

    def is_running(self, name):
        for task in self.c.tasks(jobName=name, statuses=["FAILED", "LOST"]):
            key = "{role}/{environment}/{name}".format(**task["assignedTask"]["task"]["job"])
            self.fail(f"{task['taskEvents'][-1]} {self.aurora('task', 'logs', '--previous', key).stderr.decode()}")
        return self.c.tasks(jobName=name, statuses=["RUNNING"])

    def output(self, name, *options):
        """The lines of the task's stdout, once the last one is there."""
        def lines():
            if not self.is_running(name):
                return None
            text = self.aurora("task", "logs", *options, f"{self.ROLE}/prod/{name}/0").stdout.decode()
            return "done" in text.splitlines() and text.splitlines()
        return wait_until(lines, DEADLINE_S, pause=0.3, what=f"the output of {name}")

    def start_servers(self):
        """On the trial they have different agents, and one listens only on the address of its own."""
        self.submit("test/other", "exec sleep 999")
        self.submit("prod/plain", "echo plain >index.html; exec busybox httpd -f -h . -p $AURORA_HOST:7000",
                    ports={"http": {"host": 7000}},
                    health={"command": "busybox wget -qO- http://$AURORA_HOST:7000/", "every": "1s"},
                    **self.on_agent(2))
        self.submit("prod/db", "exec httpd -f -p 80 -h /www", docker={"image": IMAGE},
                    ports={"http": {"host": 5432, "container": 80}}, health={"path": "/", "every": "1s"},
                    **self.on_agent(1))
        for name in ("other", "plain", "db"):
            wait_until(lambda n=name: self.is_running(n), DEADLINE_S, what=name)

    @staticmethod
    def on_agent(number):
        return {} if IS_REAL else {"where": {"host": f"127.0.0.{number}"}}

    def check_each_launch(self, launches=LAUNCHES):
        self.start_servers()
        command = f"{CALLS}; exec sleep 999"
        for name, fields in launches.items():
            self.submit(f"prod/from-{name}", command, **fields)
            # A guest has one slow CPU. Launches side by side starve the health check of db, which then loses its name.
            if IS_REAL and os.cpu_count() == 1:
                self.output(f"from-{name}")
        self.submit("prod/from-sidecar", "exec sleep 999", sidecars={"s": {"command": command}})
        for name in launches:
            self.assertEqual(RESULTS, self.output(f"from-{name}")[-len(RESULTS):], name)
        self.assertEqual(RESULTS, self.output("from-sidecar", "--sidecar", "s")[-len(RESULTS):])

    def check_addresses(self, launches=("plain", "docker", "image", "cni")):
        """Production has the fixed port, as before jobs had addresses."""
        for environment, ports in ("prod", {"host": 6379}), ("test", {}):
            self.submit(f"{environment}/redis", f"echo {environment} >/tmp/index.html; exec httpd -f -p 6379 -h /tmp",
                        docker={"image": IMAGE}, ports={"p": {"container": 6379, **ports}},
                        health={"path": "/", "every": "1s"})
        self.submit("test/plain", "echo plain >index.html; exec busybox httpd -f -h . -p $AURORA_HOST:7000",
                    ports={"http": {"host": 7000}}, health={"command": "busybox nc $AURORA_HOST 7000", "every": "1s"})
        self.submit("prod/web", "exec httpd -f -p 8000 -h /www", docker={"image": IMAGE},
                    ports={"p": {"container": 8000}})
        wait_until(lambda: len(self.c.tasks(role=self.ROLE, statuses=["RUNNING"])) >= 5, DEADLINE_S)

        calls = {"redis:6379": "prod", "redis.test.www-data.aurora:6379": "test", "web:8000": "hello",
                 "plain.test.www-data.aurora:7000": "plain", "web:6379": "refused", "redis:8000": "refused"}
        command = (f"for name in {' '.join(calls)}; do busybox wget -qO- http://$name/ 2>&1 | busybox sed 's/.* //';"
                   "done; echo done; exec sleep 999")
        for name in launches:
            self.submit(f"prod/from-{name}", command, **LAUNCHES[name])
        for name in launches:
            self.assertEqual([*calls.values(), "done"], self.output(f"from-{name}")[-len(calls) - 1:], name)

    def check_without_scheduler(self, pid, *, asks_before):
        # Earlier tests have left their containers running.
        for task in self.c.tasks(role=self.ROLE):
            self.c.rpc("killTasks", job=task["assignedTask"]["task"]["job"])
        wait_until(lambda: all("gateway" in name for name in self.running_containers()), DEADLINE_S)
        self.start_servers()
        [db] = [name for name in self.running_containers() if "gateway" not in name]
        if asks_before:
            self.engine.run("exec", db, "sh", "-c", CALLS)
        else:
            self.deploy("later")  # mesos-local looks up all names before it starts a task

        os.kill(pid, signal.SIGSTOP)
        try:
            self.assertEqual(RESULTS, self.engine.run("exec", db, "sh", "-c", CALLS).splitlines())
        finally:
            os.kill(pid, signal.SIGCONT)

    def running_containers(self):
        return self.engine.run("ps", "--format={{.Names}}").split()


@unittest.skipIf(IS_REAL, "the trial has mesos-local")
class Docker(Case):
    @classmethod
    def setUpClass(cls):
        cls.start_engine("docker")
        cls.c = Trial()
        cls.addClassCleanup(lambda: cls.assertEqual(cls(), [], cls.engine.containers()))
        cls.addClassCleanup(cls.c.close)
        cls.c.start()

    def exec(self, name, script):
        return self.aurora("task", "exec", f"{self.ROLE}/prod/{name}/0", "--", "sh", "-c", script).stdout.decode()

    def test_each_launch(self):
        self.check_each_launch()

    def test_names_outlast_the_scheduler(self):
        pid = subprocess.check_output(["pgrep", "--parent", str(self.c.pid), "aurora-sched"])
        self.check_without_scheduler(int(pid), asks_before=False)

    def test_a_job_keeps_its_own_hosts_file(self):
        command = "cat /etc/hosts; echo done; exec sleep 999"
        files = {"hosts": {"text": "10.1.2.3 own\n", "mount": "/etc/hosts"}}
        self.submit("prod/own-file", command, image=IMAGE, files=files)
        self.submit("prod/own-volume", command, image=IMAGE, volumes=["/etc/passwd:/etc/hosts:ro"])
        self.assertEqual(["10.1.2.3 own", "done"], self.output("own-file")[-2:])
        self.assertIn(Path("/etc/passwd").read_text().splitlines()[0], self.output("own-volume"))

    @in_ci
    def test_running_tasks_see_a_job_come_and_go(self):
        check = {"command": "busybox wget -qO- http://late:7001/", "every": "1s", "failures": 1000}
        self.submit("prod/checked", "exec sleep 999", health=check)
        self.deploy("early", docker={"image": IMAGE})
        self.deploy("late", "echo late >index.html; exec busybox httpd -f -p 7001", ports={"http": {"host": 7001}})
        wait_until(lambda: self.c.tasks(jobName="checked", statuses=["RUNNING"]), DEADLINE_S)

        call = "busybox wget -qO- http://late:7001/ 2>&1; true"
        for name in ("early", "checked"):
            wait_until(lambda n=name: self.exec(n, call) == "late\n", DEADLINE_S)
        self.c.rpc("killTasks", job={"role": self.ROLE, "environment": "prod", "name": "late"})
        for name in ("early", "checked"):
            wait_until(lambda n=name: "bad address" in self.exec(n, call), DEADLINE_S)

    def test_what_passes_a_gateway(self):
        server = """import os, socket, socketserver, threading, hashlib
class Sum(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(hashlib.md5(self.rfile.read()).hexdigest().encode())
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request[1].sendto(self.request[0].upper(), self.client_address)
threading.Thread(target=socketserver.UDPServer(("", 7002), Echo).serve_forever).start()
socketserver.ThreadingTCPServer(("", 7002), Sum).serve_forever()"""
        self.deploy("sum", f"exec /usr/bin/python3 -c '{server}'", health={"port": "p", "every": "1s"},
                    ports={"p": {"host": 7002}}, **self.on_agent(2))
        self.deploy("caller", docker={"image": IMAGE})

        # The server responds only after the client has closed its direction.
        expected, received = self.exec("caller", "seq 3000000 | md5sum; seq 3000000 | nc sum 7002").split("  -\n")
        self.assertEqual(expected, received)

        gateway = self.exec("caller", "sed -n 's/^nameserver //p' /etc/resolv.conf").strip()
        for transport in ("+notcp", "+tcp"):
            self.assertEqual(100, len(dig(53, "many.corp.example", transport, server=gateway).data))
            reply = dig(53, "_p._tcp.sum.prod.www-data.aurora", "SRV", transport, server=gateway)
            self.assertTrue(reply.additional, reply.text)
            self.assertRegex(reply.additional[0][3], r"^172\.17\.")
        with socket.socket(type=socket.SOCK_DGRAM) as s:
            s.settimeout(DEADLINE_S)
            s.sendto(b"udp", (reply.additional[0][3], 7002))
            self.assertEqual(b"UDP", s.recv(9))

        # As another machine would, which has a route to the bridge.
        subprocess.run(["ip", "address", "add", "192.0.2.7/32", "dev", "lo"], check=True)
        with self.assertRaises(subprocess.CalledProcessError):
            dig(53, "-b", "192.0.2.7", "+tcp", "wiki.corp.example", server=gateway)

    def test_a_job_keeps_its_own_resolver(self):
        self.deploy("own", docker={"image": IMAGE, "parameters": ["dns=192.0.2.53"]})
        text = self.exec("own", "cat /etc/resolv.conf")
        self.assertIn("nameserver 192.0.2.53\n", text)
        self.assertNotIn("aurora", text)


@extended
@unittest.skipIf(IS_REAL, "the trial has mesos-local")
class OtherTrials(Case):
    def start_trial(self, *flags, **options):
        self.c = Trial(*flags, **options)
        self.addCleanup(self.doClassCleanups)
        self.addCleanup(self.c.close)
        self.c.start()

    def add_user(self):
        replace_file("/etc/passwd", Path("/etc/passwd").read_text() + f"trial:x:{USER}:{USER}::/run/trial:/bin/sh\n")
        os.mkdir("/run/trial")
        os.chown("/run/trial", USER, USER)

    def test_podman(self):
        self.start_engine("podman")
        self.start_trial()
        self.check_each_launch()

    def test_docker_without_root(self):
        self.start_engine("docker")
        self.add_user()
        os.chown("/run/docker.sock", USER, USER)
        self.start_trial(user=USER, env={"HOME": "/run/trial"})
        self.check_each_launch()

    def test_addresses_of_jobs_without_root(self):
        self.start_engine("docker")
        self.add_user()
        os.chown("/run/docker.sock", USER, USER)
        self.start_trial("--job-addresses", user=USER, env={"HOME": "/run/trial"})
        self.check_addresses()

        # A job's gateway goes with it.
        def gateways():
            return sum("gateway" in name for name in self.running_containers())

        before, key = gateways(), f"{self.ROLE}/prod/web"
        self.aurora("job", "stop", key)
        wait_until(lambda: self.aurora("job", "forget", key, status=None).returncode == 0, DEADLINE_S, pause=1)
        wait_until(lambda: gateways() == before - 1, DEADLINE_S, pause=0.5)

    def test_without_names_a_command_stays_in_the_namespaces_of_the_trial(self):
        self.start_engine("podman")
        self.add_user()
        self.start_trial("--no-names", user=USER, env={"HOME": "/run/trial"})
        self.submit("prod/plain", "readlink /proc/self/ns/user /proc/self/ns/mnt; echo done; exec sleep 999")
        self.assertEqual([os.readlink(f"/proc/self/ns/{kind}") for kind in ("user", "mnt")], self.output("plain")[:2])

    def start_rootless_podman(self, *options):
        self.start_engine("podman")
        self.add_user()
        for path in ("/etc/subuid", "/etc/subgid"):
            replace_file(path, "trial:200000:65536\n")
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/dev/net"], check=True)
        os.mknod("/dev/net/tun", stat.S_IFCHR, os.makedev(10, 200))
        os.chmod("/dev/net/tun", 0o666)
        Path("/run/trial/containers.conf").write_text(PODMAN_SETTINGS.replace("/run/", "/run/trial/"))
        Path("/run/trial/storage.conf").write_text(
            '[storage]\ndriver = "vfs"\nrunroot = "/run/trial/run"\ngraphroot = "/run/trial/images"\n')
        env = {"HOME": "/run/trial", "XDG_RUNTIME_DIR": "/run/trial", "CONTAINERS_CONF": "/run/trial/containers.conf",
               "CONTAINERS_STORAGE_CONF": "/run/trial/storage.conf"}

        def podman(*words, data=None):
            subprocess.run(["podman", *words], input=data, user=USER, group=USER, extra_groups=[], cwd="/",
                           env=os.environ | env, check=True, stdout=subprocess.DEVNULL)

        self.addClassCleanup(podman, "system", "migrate")  # ends the process that holds its user namespace
        files = root_file_system(["sh", "httpd", "sleep", "id"], {})
        podman("import", "--change=ENV PATH=/bin", "-", IMAGE, data=files)
        self.start_trial(*options, user=USER, env=env)

    def test_rootless_podman(self):
        self.start_rootless_podman()
        self.check_each_launch()

    def test_addresses_of_jobs_with_rootless_podman(self):
        self.start_rootless_podman("--job-addresses")
        self.check_addresses(("plain", "docker"))


@unittest.skipUnless(IS_REAL, "needs a real Mesos")
class RealAgents(Case):
    @classmethod
    def setUpClass(cls):
        cls.start_engine("docker")
        cls.engine.run("tag", BUSYBOX, IMAGE)
        port = free_port()
        flags = [f"-dns_port={port}", "-allowed_container_types=MESOS,DOCKER", "-allow_docker_parameters=true"]
        attributes = f"aurora_dns:{AGENT_IP};aurora_dns_search:under_score.example,corp.example"
        cls.c = cls.enterClassContext(Cluster(agents=1, start=False, flags=flags, master_flags=[
            f"--attributes={attributes}", "--shared-ports=[5432-5432,7000-7000]"]))
        cls.enterClassContext(container_agents(cls.c, cls.engine, [IMAGE]))
        for agent in cls.c.master.agents:
            isolation = next(word for word in agent.argv if word.startswith("--isolation="))
            if "volume/secret" not in isolation:
                agent.argv[agent.argv.index(isolation)] += ",volume/secret"
        keeper = Process("aurora-names", [f"{cls.c.build}/aurora-names", "860", str(port), "127.0.0.1"], "/run")
        keeper.spawn()
        cls.addClassCleanup(keeper.stop)
        cls.start_resolver(AGENT_IP, "--server=/aurora/127.0.0.1#860", "--cache-size=0")
        cls.c.start()

    def test_names_outlast_the_scheduler(self):
        self.check_without_scheduler(self.c.scheduler.pid, asks_before=True)

    def test_each_launch(self):
        self.check_each_launch()


if __name__ == "__main__":
    unittest.main()
