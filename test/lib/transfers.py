"""For the tests of `aurora volume export`, `import` and `move`."""
import contextlib
import hashlib
import http.server
import io
import json
import os
import stat
import subprocess
import tarfile
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

from cluster import Cluster, Process, wait_until
from command_line import client_env, run_aurora

DEADLINE_S = 180
FLAGS = ["-mesos_role=aurora", "-volume_reuse_delay=1secs", "-initial_flapping_task_delay=1secs",
         "-max_flapping_task_delay=1secs", "-max_reschedule_task_delay_on_startup=1secs"]
TASK_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def service(command="exec sleep 9999", size=50, **fields):
    return {"command": command, "cpus": 0.1, "ram": 64, "disk": 16, "data": {"size": size}, "update": {"watch": "0s"},
            **fields}


def archive(*entries):
    """Each entry is a name, and the content or the fields of its TarInfo."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, value in entries:
            entry, content = tarfile.TarInfo(name), value if isinstance(value, bytes) else b""
            entry.size = len(content)
            for field in value if isinstance(value, dict) else ():
                setattr(entry, field, value[field])
            tar.addfile(entry, io.BytesIO(content))
    return data.getvalue()


def tree(directory):
    """All that a copy must keep of the files below a directory."""
    found = {}
    for parent, directories, files in os.walk(directory):
        for path in (Path(parent, name) for name in directories + files):
            st = path.lstat()
            facts = [stat.filemode(st.st_mode), st.st_uid, st.st_gid, st.st_mtime_ns, st.st_nlink]
            if path.is_symlink():
                facts.append(os.readlink(path))
            elif path.is_file():
                facts += [hashlib.sha256(path.read_bytes()).hexdigest(), st.st_blocks * 1024 < st.st_size,
                          {name: os.getxattr(path, name) for name in os.listxattr(path)}]
            found[str(path.relative_to(directory))] = facts
    return found


def install_on_agents(cluster):
    """Puts aurora-volume into the PATH of the tasks of a real Mesos. Call it before the cluster starts."""
    flag = "--executor_environment_variables="
    for agent in getattr(cluster.master, "agents", []):
        given = next((json.loads(word.removeprefix(flag)) for word in agent.argv if word.startswith(flag)), {})
        agent.argv = [word for word in agent.argv if not word.startswith(flag)]
        agent.argv.append(flag + json.dumps(given | {"PATH": f"{TASK_PATH}:{cluster.build}"}))


def start_meters(case: unittest.TestCase, c: Cluster) -> None:
    """Gives each real agent its aurora-output. mesos-local does that work itself."""
    for i, _ in enumerate(getattr(c.master, "agents", []), 1):
        work = Path(c.dir, f"agent{i}/work")
        meter = Process(f"aurora-output{i}", [f"{c.build}/aurora-output", f"--work_dir={work}"], c.dir)
        meter.spawn()
        case.addCleanup(meter.stop)
        wait_until((work / "aurora-output.status").exists)


class TaskProxy(http.server.ThreadingHTTPServer):
    """Stands between the tasks of transfers and the scheduler. A test replaces edit() to delay or damage requests."""
    request_queue_size = 64

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            path, _, query = self.path.partition("?")
            request = dict(urllib.parse.parse_qsl(query), headers=dict(self.headers))
            request["body"] = self.rfile.read(int(request["headers"].pop("Content-Length")))
            action = request["action"]
            with contextlib.suppress(OSError):
                self.server.edit(request)
                body, headers, status = request.pop("body"), request.pop("headers"), 200
                if request["action"]:
                    target = f"{path}?{urllib.parse.urlencode(request)}"
                    status, _, body = self.server.scheduler.request("POST", target, body, headers)
                if request["action"] != action and status == 200:
                    status, body = 202, b""
                    time.sleep(0.5)
                self.send_response_only(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

    def __init__(self, test, scheduler):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.scheduler = scheduler
        scheduler.argv.append(f"-task_files_url=http://127.0.0.1:{self.server_port}")
        threading.Thread(target=self.serve_forever, daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def edit(self, request):
        """If it changes the action, to "ping" or to None for no request, the task is told to retry."""


class TransferCase(unittest.TestCase):
    """In command lines, @ stands for the role and the environment."""

    def prepare(self, **options):
        self.c = self.enterContext(Cluster(**{"agents": 2, "flags": FLAGS, "start": False,
                                              "master_flags": ["--agent-hostname=host%d"], **options}))
        install_on_agents(self.c)
        return self.c

    def env(self):
        return client_env(self.c.scheduler.http_port, PATH=f"{self.c.build}:{os.environ['PATH']}", HOME=self.c.dir)

    def aurora(self, line, job=None, status=0, **options):
        words = [*line.replace("@", "www-data/prod/").split(), *["-"] * bool(job)]
        done = run_aurora(*words, env=self.env(), job=job, status=status, cwd=self.c.dir, timeout=DEADLINE_S, **options)
        return done.stdout + done.stderr

    def load(self, instance, data, status=0):
        return self.aurora(f"volume import --stop --yes {instance} -", status=status, input=data, text=False).decode()

    def spawn(self, line, **streams):
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE) | streams
        argv = [f"{self.c.build}/aurora", *line.replace("@", "www-data/prod/").split()]
        client = self.enterContext(subprocess.Popen(argv, env=self.env(), cwd=self.c.dir, **pipes))
        self.addCleanup(client.kill)
        return client

    def listed(self, what, name=None):
        result = self.c.rpc("listVolumes")["result"]["volumesResult"]
        return [x for x in result.get(what, []) if name in (None, x["job"]["name"])]

    def current(self, name):
        volume, = (v for v in self.listed("volumes", name) if not v.get("spare") and v["state"] != "DELETING")
        return volume

    def directory(self, volume):
        places = ("mesos/volumes/*", "state/*/volumes/*", "agent*/work/volumes")
        path, = (p for place in places for p in Path(self.c.dir).glob(f"{place}/roles/*/{volume['id']}"))
        return path.resolve()

    def files(self, name):
        return self.directory(self.current(name))

    def wait(self, condition, what):
        return wait_until(condition, DEADLINE_S, 0.25, what)

    def running(self, name):
        return self.wait(lambda: self.c.tasks(jobName=name, statuses=["RUNNING"]), f"{name} runs")[0]["assignedTask"]
