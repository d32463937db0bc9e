"""mesos-local runs images through a real Docker and a real Podman, by the rules of Mesos's two containerizers."""

import glob
import os
import pathlib
import shutil
import socket
import tarfile
import unittest
import urllib.request
from unittest import mock

from cluster import wait_until
from engines import BUSYBOX, NO_SHELL, Engine
from peer import ports
from test_local_groups import OWN_CGROUP, SHARED, Launches, limits, task
from tiers import extended, in_ci

TIER = "full"

SECRET = "s3cr3t-" + os.urandom(8).hex()
OFTEN = {"delay_seconds": 0.0, "interval_seconds": 0.3, "timeout_seconds": 60.0, "grace_period_seconds": 600.0}


def image(name, **more):
    return {"type": "MESOS", "mesos": {"image": {"type": "DOCKER", "docker": {"name": name}}}, **more}


def docker(name, parameters=(), volumes=(), **more):
    return {
        "type": "DOCKER",
        "volumes": list(volumes),
        "docker": {"image": name, "parameters": [{"key": k, "value": v} for k, v in parameters], **more},
    }


def program(*arguments, **more):
    return {"shell": False, "arguments": list(arguments), "user": "www-data", **more}


def shell(text, **more):
    return {"value": text, "user": "www-data", **more}


def variables(secrets=None, **plain):
    hidden = [
        {"name": name, "type": "SECRET", "secret": {"type": "VALUE", "value": {"data": value.encode()}}}
        for name, value in (secrets or {}).items()
    ]
    return {"variables": hidden + [{"name": name, "value": value} for name, value in plain.items()]}


def with_ports(t, first, last):
    t["resources"].append(ports(first, last))
    return t


def mapping(host, container, protocol="tcp"):
    return {"host_port": host, "container_port": container, "protocol": protocol}


def page(address, port):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
        f"http://{address}:{port}/", timeout=30
    ) as r:
        return r.read()


def own_processes(name):
    """The contents of a file of /proc/PID, with the owner, for each process in this test's network."""
    for directory in glob.glob("/proc/[0-9]*"):
        try:
            if os.readlink(f"{directory}/ns/net") == os.readlink("/proc/thread-self/ns/net"):
                yield os.stat(directory).st_uid, pathlib.Path(directory, name).read_bytes()
        except OSError:
            continue  # it has ended


class Cases:
    ENGINE = ""

    @classmethod
    def setUpClass(cls):
        cls.engine = Engine(cls.ENGINE).start()
        cls.addClassCleanup(cls.engine.stop)
        cls.app = cls.engine.add_image(
            "localhost/app:test",
            entrypoint=["/bin/echo", "entry"],
            cmd=["default"],
            settings=("USER 1234", "WORKDIR /www", "ENV OWN=image", "ENV BOTH=image"),
        )

    def setUp(self):
        super().setUp()
        os.chmod(self.dir, 0o755)

    def tearDown(self):
        super().tearDown()
        self.assertEqual(self.engine.containers(), [])

    def begin_with_wrapper(self, script):
        """The script runs before each call of the engine's client, which it knows as $real."""
        client = pathlib.Path(self.dir, "bin", self.ENGINE)
        client.parent.mkdir()
        client.write_text(f'#!/bin/sh\nreal={shutil.which(self.ENGINE)}\n{script}\nexec $real "$@"\n')
        client.chmod(0o755)
        with mock.patch.dict(os.environ, PATH=f"{client.parent}:{os.environ['PATH']}"):
            self.begin()

    def result(self, task_id):
        self.assertEqual(self.end(task_id)[0], "TASK_FINISHED", (self.last(task_id), self.output(task_id, "stderr")))
        return self.output(task_id)

    def healthy(self, task_id):
        self.wait(task_id, lambda s: s.get("healthy"))

    def test_commands_users_and_variables(self):
        self.begin()
        facts = 'echo $(id -u) $PWD $OWN $BOTH "[$S]" $MESOS_SANDBOX'
        own = variables({"S": "two\nlines"}, BOTH="task")
        self.launch(
            task("default", program(), container=image(self.app)),
            task("arguments", program("$OWN", "--x"), container=image(self.app)),
            task("only-cmd", program("-c", "pwd"), container=image(BUSYBOX)),
            task("value", program("zero", "one", value="echo"), container=image(self.app)),
            task("facts", shell(facts, environment=own), container=image(self.app)),
            task("docker-value", program("b", value="a"), container=docker(self.app)),
            task("docker-facts", shell(facts, environment=own), container=docker(self.app)),
            task("docker-status", shell("echo oh >&2; exit 3"), container=docker(BUSYBOX)),
            task("ignored-user", shell("echo oh >&2; exit 3"), container=image(self.app)),
        )
        for name, output in {
            "default": "entry default",
            "arguments": "entry $OWN --x",
            "only-cmd": "/mnt/mesos/sandbox",
            "value": "one",
            "facts": "33 /www image task [two\nlines] /mnt/mesos/sandbox",
            "docker-value": "entry a b",
            "docker-facts": "1234 /www image task [] /mnt/mesos/sandbox",
        }.items():
            self.assertEqual(self.result(name), output + "\n", name)
        self.assertEqual(self.end("ignored-user")[0], "TASK_FAILED")
        self.assertRegex(self.output("ignored-user", "stderr"), r"(?s)oh\n.*keeps the image's USER")
        self.assertNotIn("USER", self.output("facts", "stderr"))
        self.assertEqual(self.end("docker-status"), ("TASK_FAILED", "Container exited with status 3"))
        self.assertIn("\noh\n", self.output("docker-status", "stderr"))
        self.assertEqual(self.engine.containers(), [])

    def test_failures(self):
        self.begin()
        # An engine can miss the kill of a process that is the container's first.
        grow = "(x=$(head -c 200000000 /dev/zero | tr '\\0' x)); status=$?; sleep 2; exit $status"
        link = tarfile.TarInfo("link")
        link.type, link.linkname = tarfile.SYMTYPE, f"{self.dir}/mesos-local.log"
        with tarfile.open(f"{self.dir}/link.tar", "w") as tar:
            tar.addfile(link)
        self.launch(
            task("pull", program(), container=image("localhost/missing:test")),
            task("program", program(value="/missing"), container=image(NO_SHELL)),
            task("port", program(), container=docker(NO_SHELL, network="BRIDGE", port_mappings=[mapping(31000, 80)])),
            task(
                "link",
                program(uris=[{"value": f"{self.dir}/link.tar"}]),
                container=docker(NO_SHELL, volumes=[{"container_path": "/x", "host_path": "link", "mode": "RO"}]),
            ),
            task("memory", shell(grow), container=image(BUSYBOX)),
            task("docker-memory", shell(grow), container=docker(BUSYBOX)),
        )
        for name, message in {
            "pull": "Failed to pull image 'localhost/missing:test': ",
            "program": "/missing",
            "port": "Port [31000] not included in resources",
            "link": "Cannot mount 'link'",
            "memory": "Memory limit exceeded: Requested: 64MB",
            "docker-memory": "Container exited with status 137",
        }.items():
            self.assertEqual(self.end(name)[0], "TASK_FAILED")
            self.assertIn(message, self.end(name)[1])
        self.assertIn("connection refused", self.end("pull")[1])

    def test_a_group_shares_its_network_and_a_directory(self):
        self.begin("--agent-hostname=127.0.0.7")
        pathlib.Path(self.dir, "page").write_text("mounted\n", encoding="utf-8")
        mounted = {
            "container_path": "/www/index.html",
            "mode": "RO",
            "source": {"type": "SANDBOX_PATH", "sandbox_path": {"type": "SELF", "path": "page"}},
        }
        network = {
            "type": "MESOS",
            "network_infos": [{"name": "aurora", "port_mappings": [mapping(31000, 8080), mapping(31001, 5353, "udp")]}],
        }
        separate = {"linux_info": OWN_CGROUP["linux_info"]}
        fetch = (
            "until curl -sf -o shared/copy http://127.0.0.1:8080/; do sleep 0.1; done; exec /usr/bin/python3 -uc '"
            'import socket; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("", 5353)); print(s.recv(9)); exit(1)'
            "'"
        )
        self.launch_group(
            task(
                "web",
                program(uris=[{"value": f"{self.dir}/page"}]),
                container=image(NO_SHELL, volumes=[mounted], **separate),
                health_check=dict(OFTEN, type="HTTP", http={"port": 8080, "path": "/"}),
                limits=limits(cpus=0.5, mem=48),
            ),
            task(
                "reader",
                shell("exec sleep 1000", environment=variables({"S": SECRET})),
                container=image(BUSYBOX, volumes=[SHARED], **separate),
                health_check=dict(OFTEN, type="COMMAND", command={"value": 'test -n "$S" && grep mounted shared/copy'}),
            ),
            task(
                "host",
                shell(fetch),
                container=dict(OWN_CGROUP, volumes=[SHARED]),
                health_check=dict(OFTEN, type="TCP", tcp={"port": 8080}),
            ),
            container=network,
        )
        for name in ("web", "reader", "host"):
            self.healthy(name)
        self.assertEqual(page("127.0.0.7", 31000), b"mounted\n")
        self.assertRaises(OSError, page, "127.0.0.8", 31000)
        self.assertIn(
            "50000 50331648",
            self.engine.run(
                "inspect", "--format={{.HostConfig.CpuQuota}} {{.HostConfig.Memory}}", *self.engine.containers()
            ),
        )

        # The receiver fails after its first datagram, and takes the group with it.
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            wait_until(lambda: udp.sendto(b"ping", ("127.0.0.7", 31001)) and "ping" in self.output("host"), 60)
        self.assertEqual(self.end("host"), ("TASK_FAILED", "Command exited with status 1"))
        self.assertEqual([self.end(name)[0] for name in ("web", "reader")], ["TASK_KILLED"] * 2)
        self.assertEqual(self.engine.containers(), [])

    def test_docker_ports_files_and_signals(self):
        self.begin()
        pathlib.Path(self.dir, "variables").write_text(f"S={SECRET}\nHOME\n", encoding="utf-8")
        grace = {"kill_policy": {"grace_period": {"nanoseconds": 600 * 10**9}}}
        self.launch(
            with_ports(
                task(
                    "web",
                    program("-p", "80", "-h", "/www"),
                    kill_policy={"grace_period": {"nanoseconds": 10**8}},
                    health_check=dict(OFTEN, type="HTTP", http={"port": 80, "path": "/"}),
                    container=docker(NO_SHELL, [("user", "33")], network="BRIDGE", port_mappings=[mapping(31000, 80)]),
                ),
                31000,
                31000,
            ),
            task(
                "quits",
                shell(
                    'trap "echo bye; exit 0" QUIT; echo ${#S}; sleep 1000 & wait',
                    uris=[{"value": f"{self.dir}/variables"}],
                ),
                container=docker(BUSYBOX, [("stop-signal", "SIGQUIT"), ("env-file", "variables"), ("user", "33")]),
                **grace,
            ),
            task(
                "sleeps",
                program("sleep", "1000", value="sleep", environment=variables({"S": SECRET})),
                container=image(NO_SHELL),
                **grace,
            ),
        )
        self.healthy("web"), self.running("quits"), self.running("sleeps")
        self.assertEqual(page("127.0.0.1", 31000), b"hello\n")
        wait_until(lambda: self.output("quits") == f"{len(SECRET)}\n", 60)
        self.assertEqual([text for _, text in own_processes("cmdline") if SECRET.encode() in text], [])
        self.assertEqual({uid for uid, text in own_processes("environ") if SECRET.encode() in text}, {33})

        for name in ("web", "quits", "sleeps"):
            self.s.kill(name)
        self.assertEqual(self.end("web"), ("TASK_KILLED", "Container exited with status 137"))
        self.assertEqual(self.end("quits"), ("TASK_KILLED", "Container exited with status 0"))
        self.assertEqual(self.end("sleeps"), ("TASK_KILLED", "Command terminated with signal Terminated"))

    def test_nothing_is_left_after_early_kills_or_a_crash(self):
        self.begin()
        # As if left by an earlier mesos-local that lost its janitor.
        self.engine.run("create", f"--label=mesos-local.work-dir={self.dir}/work", NO_SHELL)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            silent.settimeout(120)
            self.launch(task("pull", program(), container=image(f"127.0.0.1:{silent.getsockname()[1]}/slow")))
            with silent.accept()[0]:
                self.s.kill("pull")
                self.assertEqual(self.last("pull")["reason"], "REASON_TASK_KILLED_DURING_LAUNCH")
        self.assertEqual(self.engine.containers(), [])

        network = {"type": "MESOS", "network_infos": [{"name": "aurora"}]}
        self.launch_group(task("cut", program(), container=image(NO_SHELL)), container=network)
        self.running("cut")
        self.engine.run("kill", *self.engine.run("ps", "--quiet", "--filter=name=-network").split())
        self.assertEqual(self.end("cut"), ("TASK_FAILED", "The container that holds the task's network has exited"))

        self.launch_group(
            task("a", program(), container=image(NO_SHELL)), task("b", shell("sleep 1000")), container=network
        )
        wait_until(self.engine.containers, 60, pause=0.01)
        self.s.kill("a")
        self.assertEqual([self.end(name)[0] for name in "ab"], ["TASK_KILLED"] * 2)
        self.assertEqual(self.engine.containers(), [])

        self.launch(task("c", program(), container=docker(NO_SHELL)))
        self.running("c")
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()
        self.process = None
        wait_until(lambda: not self.engine.containers(), 60, pause=0.2)


class Docker(Cases, Launches):
    ENGINE = "docker"

    @in_ci
    def test_commands_users_and_variables(self):
        super().test_commands_users_and_variables()

    def test_a_task_is_killed_although_the_calls_that_signal_it_hang(self):
        self.begin_with_wrapper('case "$1 $2" in exec* | "container kill") exec sleep 1000 ;; esac')

        self.launch(task("stuck", shell("sleep 1000"), container=image(BUSYBOX)))
        self.running("stuck")
        self.s.kill("stuck")
        self.assertEqual(self.end("stuck")[0], "TASK_KILLED")


@extended
class Podman(Cases, Launches):
    ENGINE = "podman"

    def test_a_task_starts_while_a_related_image_is_being_stored(self):
        """A pull lists an image before it writes the manifest. Here it does so after the first call has failed."""
        other = self.engine.run("image", "inspect", "--format={{.Id}}", self.engine.add_image("localhost/other:test"))
        manifest = pathlib.Path("/run/containers/images/vfs-images", other.strip(), "manifest")
        self.addCleanup(manifest.write_bytes, manifest.read_bytes())
        hidden = manifest.rename(manifest.with_name("hidden"))
        self.begin_with_wrapper(f'[ ! -e {hidden} ] || {{ $real "$@" && exit; mv {hidden} {manifest}; exit 125; }}')

        self.launch(task("early", shell("echo started"), container=docker(BUSYBOX)))
        self.assertEqual(self.result("early").strip(), "started")
        self.assertFalse(hidden.exists(), "no call has failed")


if __name__ == "__main__":
    unittest.main()
