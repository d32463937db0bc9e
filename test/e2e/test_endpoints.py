"""Endpoints of a job, and the promise behind them: no request fails while a service is moved."""
import contextlib
import http.client
import json
import os
import signal
import subprocess
import threading
import time
import unittest
from pathlib import Path

from cluster import Cluster, Process, free_port, wait_until
from command_line import run_aurora
from tiers import extended

TIER = "ci"

JOB, KEY = "www/prod/site", {"role": "www", "environment": "prod", "name": "site"}
HOSTS = ["127.0.0.11", "127.0.0.12", "127.0.0.13"]
INSTANCES, DEADLINE_S = 2, 90
AGENTS = ["--agent-hostname=127.0.0.1%d", "--allocation-interval=200ms"]

# Dies on SIGTERM without finishing its requests. It is unhealthy while a file named after its port exists.
SERVER = """
import http.server, os, socketserver, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if os.path.exists(f"{sys.path[0]}/sick{sys.argv[1]}") else 200)
        self.end_headers()
        self.wfile.write(sys.argv[2].encode())
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", int(sys.argv[1])), Handler).serve_forever()
"""
NGINX = """
daemon off; pid nginx.pid; events {}
http {
    access_log off;
    client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    upstream site { include servers; }
    server { listen 127.0.0.1:%d; location / { proxy_pass http://site; proxy_next_upstream off; } }
}
"""
HAPROXY = """
defaults
    mode http
    timeout connect 10s
    timeout client 10s
    timeout server 10s
frontend front
    bind 127.0.0.1:%d
    default_backend site
"""


def fetch(port):
    """The status and body of one request, or 0 and the error."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=20)) as connection:
        try:
            connection.request("GET", "/")
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as e:
            return 0, repr(e)


class Traffic(threading.Thread):
    def __init__(self, port):
        super().__init__(daemon=True)
        self.port, self.results, self.done = port, [], threading.Event()

    def run(self):
        while not self.done.wait(0.01):
            self.results.append(fetch(self.port))


class EndpointsTest(unittest.TestCase):
    def start(self, master_flags=AGENTS, **more):
        self.c = self.enterContext(Cluster(agents=len(HOSTS), master_flags=master_flags, **more))
        self.dir = Path(self.c.dir)
        self.servers = self.dir / "servers"
        (self.dir / "server.py").write_text(SERVER)

    def env(self):
        return {"AURORA_URL": f"http://127.0.0.1:{self.c.scheduler.http_port}", "HOME": self.c.dir,
                "AURORA_CONFIG_ROOT": self.c.dir}

    def cli(self, *args, program="aurora", status=0):
        p = run_aurora(*args, env=self.env(), status=status, build=self.c.build, program=program, timeout=DEADLINE_S)
        return p.stderr if status else p.stdout

    def spawn(self, name, *argv):
        process = Process(name, list(argv), self.c.dir, self.env())
        process.spawn()
        self.addCleanup(process.stop)
        return process

    def watch(self, reload):
        return self.spawn("watcher", f"{self.c.build}/aurora", "job", "endpoints", "--watch", "--format=nginx",
                          f"--output={self.servers}", f"--reload={reload}", JOB)

    def job_file(self, version, **more):
        job = {"command": f"exec /usr/bin/python3 -S {self.dir}/server.py $PORT_http {version}", "ports": ["http"],
               "instances": INSTANCES, "shutdown_delay": "2s", "update": {"watch": "1s"},
               "health": {"path": "/", "port": "http", "every": "200ms", "grace": "1m", "failures": 1000}, **more}
        (self.dir / "job.json").write_text(json.dumps({k: v for k, v in job.items() if v is not None}))
        return str(self.dir / "job.json")

    def read(self):
        return self.c.rpc("getJobEndpoints", job=KEY)["result"]["jobEndpointsResult"]

    def wait_endpoints(self, n):
        wait_until(lambda: len(self.read()["endpoints"]) == n, DEADLINE_S, what=f"{n} endpoints")
        return self.read()["endpoints"]

    def wait_file(self, endpoints):
        text = "".join(f"server {e['host']}:{e['ports']['http']};\n" for e in endpoints) or "server 127.0.0.1:1 down;\n"
        wait_until(lambda: self.servers.read_text() == text, DEADLINE_S, what=text)

    def wait_update(self, status):
        def latest():
            result = self.c.rpc("getJobUpdateSummaries", jobUpdateQuery={"jobKey": KEY})["result"]
            return result["getJobUpdateSummariesResult"]["updateSummaries"][0]["state"]["status"]
        wait_until(lambda: latest() == status, DEADLINE_S, what=status)

    @contextlib.contextmanager
    def phase(self, name, traffic, version):
        """Instances are replaced, no request fails, and in the end this version responds."""
        before, first, began = self.wait_endpoints(INSTANCES), len(traffic.results), time.monotonic()
        yield
        self.assertNotEqual(self.wait_endpoints(INSTANCES), before)
        self.wait_file(self.wait_endpoints(INSTANCES))
        end = len(traffic.results) + 10
        wait_until(lambda: len(traffic.results) >= end, DEADLINE_S, what="more requests")
        self.assertEqual([r for r in traffic.results if r[0] != 200], [], name)
        self.assertEqual({body for _, body in traffic.results[-10:]}, {version})
        print(f"{name}: 0 of {end - first} requests failed in {time.monotonic() - began:.0f} s", flush=True)

    @extended
    def test_no_request_fails_behind_nginx(self):
        self.start(schedulers=3, session_ms=4000)
        self.cli("job", "create", JOB, self.job_file("v1"))
        self.wait_endpoints(INSTANCES)
        self.cli("job", "endpoints", "--format=nginx", f"--output={self.servers}", JOB)
        port = free_port()
        (self.dir / "nginx.conf").write_text(NGINX % port)
        nginx = ["/usr/sbin/nginx", "-p", self.c.dir, "-c", "nginx.conf", "-e", "stderr"]
        self.spawn("nginx", *nginx)
        wait_until(lambda: fetch(port) == (200, "v1"), DEADLINE_S, what="nginx responds")
        self.watch(" ".join([*nginx, "-s", "reload"]))
        traffic = Traffic(port)
        traffic.start()
        self.addCleanup(traffic.join)
        self.addCleanup(traffic.done.set)

        with self.phase("update", traffic, "v2"):
            self.cli("update", "start", JOB, self.job_file("v2"))
            self.wait_update("ROLLED_FORWARD")
        with self.phase("rollback", traffic, "v2"):
            self.cli("update", "start", JOB, self.job_file("broken", command="exit 1"))
            self.wait_update("ROLLED_BACK")
        with self.phase("restart", traffic, "v2"):
            self.cli("job", "restart", "--watch-secs=1", "--healthcheck-interval-seconds=1", JOB)
        with self.phase("drains", traffic, "v2"):
            for host in HOSTS:
                self.cli("host_drain", f"--hosts={host}", program="aurora_admin")
                self.assertNotIn(host, [e["host"] for e in self.read()["endpoints"]])
                self.cli("host_activate", f"--hosts={host}", program="aurora_admin")
        with self.phase("failover during an update", traffic, "v3"):
            self.cli("update", "start", JOB, self.job_file("v3"))
            self.wait_endpoints(INSTANCES - 1)
            self.c.scheduler.kill9()  # the only address that the watcher was given
            self.c.leader()
            self.wait_update("ROLLED_FORWARD")

    def test_health_events_and_haproxy(self):
        self.start()
        self.cli("job", "create", JOB, self.job_file("v1"))
        sick, well = self.wait_endpoints(INSTANCES)
        events = self.spawn("events", f"{self.c.build}/aurora", "events", "--json", "--recent=100", JOB)
        (self.dir / f"sick{sick['ports']['http']}").touch()
        self.assertEqual(self.wait_endpoints(1), [well])
        labels = [target["labels"] for target in json.loads(self.c.scheduler.get("/api/v1/targets"))]
        self.assertEqual({one["__meta_aurora_task"]: one["__meta_aurora_healthy"] for one in labels},
                         {sick["taskId"]: "false", well["taskId"]: "true"})

        port = free_port()
        (self.dir / "haproxy.cfg").write_text(HAPROXY % port)
        self.cli("job", "endpoints", "--format=haproxy", f"--output={self.servers}", JOB)
        self.spawn("haproxy", "/usr/sbin/haproxy", "-f", f"{self.dir}/haproxy.cfg", "-f", str(self.servers))
        wait_until(lambda: fetch(port)[0], DEADLINE_S, what="HAProxy responds")
        self.assertEqual({fetch(port) for _ in range(4)}, {(200, "v1")})

        (self.dir / f"sick{sick['ports']['http']}").unlink()
        self.wait_endpoints(INSTANCES)
        self.c.rpc("killTasks", job=KEY)
        self.assertEqual(self.read()["endpoints"], [])

        def changes():
            return [(e["available"], e["ports"]) for e in map(json.loads, events.log.splitlines())
                    if e.get("taskId") == sick["taskId"] and "available" in e]
        expected = [(available, sick["ports"]) for available in (True, False, True, False)]
        wait_until(lambda: changes() == expected, DEADLINE_S, what="the events")

    def test_the_watcher_outlasts_failures(self):
        self.start(simulate=True, flags=["-mass_failure_max_tasks=1", "-mass_failure_tasks_per_min=0"])
        watcher = self.watch(f"cd {self.dir} && test ! -e broken && cp servers loaded")
        wait_until((self.dir / "loaded").exists, DEADLINE_S, what="the first reload")
        self.wait_file([])

        (self.dir / "broken").touch()
        self.cli("job", "create", JOB, self.job_file("v1", instances=3))  # simulated tasks pass their checks
        endpoints = self.wait_endpoints(3)
        self.wait_file(endpoints)
        wait_until(lambda: "exited with status 1" in watcher.log, DEADLINE_S, what="the error")
        (self.dir / "broken").unlink()
        wait_until(lambda: (self.dir / "loaded").read_text() == self.servers.read_text(), DEADLINE_S, what="a retry")

        self.c.scheduler.popen.send_signal(signal.SIGSTOP)
        wait_until(lambda: "Keeping the last list" in watcher.log, DEADLINE_S, what="the warning")
        self.wait_file(endpoints)
        self.c.scheduler.popen.send_signal(signal.SIGCONT)

        for e in endpoints:
            self.c.master.post("/control/agents/lose", {"agent": e["host"], "how": "unreachable"})
        self.wait_endpoints(0)
        self.assertEqual(self.read()["reportedLost"][-2:], endpoints[1:])
        self.wait_file(self.read()["reportedLost"])

    def test_errors(self):
        self.start(simulate=True)
        self.cli("job", "create", JOB, self.job_file("v1", health=None, ports=["a", "b"]))
        endpoints = self.wait_endpoints(INSTANCES)
        command = ["job", "endpoints", JOB]
        self.assertEqual(json.loads(self.cli(*command, "--json"))["endpoints"], endpoints)
        self.assertIn("no port named 'http'", self.cli(*command, f"--output={self.servers}", status=6))
        self.assertFalse(self.servers.exists())

        command.append("--port=b")
        self.assertEqual(self.cli(*command).split(), [f"{e['host']}:{e['ports']['b']}" for e in endpoints])
        self.assertEqual(self.cli(*command, "--output=-"), self.cli(*command))
        self.assertIn("requires --output", self.cli(*command, "--reload=true", status=2))
        self.assertIn("Cannot write", self.cli(*command, "--watch", f"--output={self.dir}/no/file", status=4))
        self.assertIn("status 3", self.cli(*command, f"--output={self.servers}", "--reload=exit 3", status=4))

    def test_the_file_keeps_its_port_and_owner(self):
        self.start(simulate=True)
        quick = {"health": None, "shutdown_delay": None, "update": {"watch": "100ms"}}
        self.cli("job", "run", JOB, self.job_file("v1", ports=["web"], **quick))
        self.servers.touch(0o640)
        owner = (1234, 1235) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
        os.chown(self.servers, *owner)
        watcher = self.watch("true")

        # A second port, another only port, and two ports of which neither is meant.
        for ports, listed in ((["web"], "web"), (["http", "web"], "web"), (["api"], "api"), (["a", "b"], None)):
            self.cli("job", "run", JOB, self.job_file("v1", ports=ports, **quick))
            endpoints = self.wait_endpoints(INSTANCES) if listed else []
            self.wait_file([e | {"ports": {"http": e["ports"][listed]}} for e in endpoints])
        self.assertIn("choose one with --port", watcher.log)
        now = self.servers.stat()
        self.assertEqual((now.st_uid, now.st_gid, now.st_mode & 0o777), (*owner, 0o640))

    @extended
    def test_a_name_that_does_not_resolve(self):
        """The client and the load balancers get a hosts file of their own, and no name server."""
        self.start(simulate=True, master_flags=["--agent-hostname=agent%d"])
        self.cli("job", "create", JOB, self.job_file("v1", health=None, instances=3, where={"per host": 1}))
        self.wait_endpoints(3)
        hosts, switch = self.dir / "hosts", self.dir / "nsswitch.conf"
        hosts.write_text("127.0.0.11 agent1\n127.0.0.12 agent2\n")
        switch.write_text("hosts: files\n")
        mounts = f'mount --bind {hosts} /etc/hosts && mount --bind {switch} /etc/nsswitch.conf && exec "$@"'
        isolated = ["unshare", "-rm" if os.geteuid() else "-m", "sh", "-c", mounts, "sh"]
        endpoints = [*isolated, f"{self.c.build}/aurora", "job", "endpoints", f"--output={self.servers}", JOB]
        (self.dir / "nginx.conf").write_text(NGINX % free_port())
        (self.dir / "haproxy.cfg").write_text(HAPROXY % free_port())
        checks = {"haproxy": ["/usr/sbin/haproxy", "-c", "-f", f"{self.dir}/haproxy.cfg", "-f", str(self.servers)],
                  "nginx": ["/usr/sbin/nginx", "-t", "-p", self.c.dir, "-c", "nginx.conf", "-e", "stderr"]}

        def succeed(*argv):
            p = subprocess.run(argv, env=self.env(), capture_output=True, text=True, timeout=DEADLINE_S, check=False)
            self.assertEqual(p.returncode, 0, p.stderr)
            return p.stderr

        def listed():
            return sorted(line.split(":")[0] for line in self.servers.read_text().splitlines())
        for kind, check in checks.items():
            self.assertIn("agent3 does not resolve", succeed(*endpoints, f"--format={kind}"))
            succeed(*isolated, *check)
        self.assertEqual(listed(), ["# server agent3", "server agent1", "server agent2"])

        self.servers.unlink()
        self.spawn("watcher", *endpoints, "--format=nginx", "--watch")
        wait_until(self.servers.exists, DEADLINE_S, what="the first list")
        hosts.write_text("127.0.0.11 agent1\n127.0.0.13 agent3\n")
        expected = ["server 127.0.0.12", "server agent1", "server agent3"]
        wait_until(lambda: listed() == expected, DEADLINE_S, what="new lookups")
        succeed(*isolated, *checks["nginx"])

    def test_host_names_stay_host_names(self):
        self.start(simulate=True, master_flags=["--agent-hostname=a%d; include b"])
        self.cli("job", "create", JOB, self.job_file("v1", health=None))
        self.wait_endpoints(INSTANCES)
        self.assertIn("invalid host name", self.cli("job", "endpoints", "--format=nginx", JOB, status=6))


if __name__ == "__main__":
    unittest.main()
