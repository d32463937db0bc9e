"""docs/examples/stack.yaml with real HAProxy, Redis and dnsmasq, through updates, a drain and a failover."""
import base64
import csv
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import threading
import time
import unittest

from cluster import Cluster, Process, free_port, wait_until
from command_line import run_aurora
from dns_client import dig
from private_network import enter_private_network
from schedules import MIDDAY_FLAG
from tiers import extended, in_ci
from tree import ROOT

TIER = "full"

DEADLINE_S = 240
AGENTS = {f"agent{n}": f"10.1.0.{n}" for n in (1, 2, 3)}
STACK = pathlib.Path(ROOT, "docs/examples/stack.yaml")
PASSWORD = "change-me"
# One change for each job.
EDITS = {"appendonly yes": "appendonly yes\n        maxclients 500", '"queue", 5': '"queue", 4',
         "Visit {visit}": "Hello {visit}", "maxconn 1000": "maxconn 900", "date +%A": "date +%a"}


def setUpModule():
    enter_private_network([f"{address} {name}" for name, address in AGENTS.items()], AGENTS.values())


class Visitor(threading.Thread):
    """Looks the proxy up for each request, and tries neither a second address nor a second time."""

    def __init__(self):
        super().__init__(daemon=True)
        self.responses, self.failures, self.stop = [], [], threading.Event()

    def visit(self):
        addresses = socket.getaddrinfo("proxy.prod.www-data.aurora", 8080, type=socket.SOCK_STREAM)
        connection = http.client.HTTPConnection(*addresses[len(self.responses) % len(addresses)][4], timeout=DEADLINE_S)
        try:
            connection.request("GET", "/")
            response = connection.getresponse()
            body = response.read().decode()
        finally:
            connection.close()
        word, count = re.fullmatch(r"(\w+) (\d+)\n", body).groups() if response.status == 200 else (None, None)
        if not word:
            raise OSError(f"status {response.status}: {body}")
        return word, int(count)

    def run(self):
        while not self.stop.wait(0.03):
            try:
                self.responses.append(self.visit())
            except (OSError, http.client.HTTPException, AttributeError) as e:
                self.failures.append(f"{time.strftime('%H:%M:%S', time.gmtime())} {e!r}")


def forward_domain(test, ports):
    """As the guide says."""
    guide = pathlib.Path(ROOT, "docs/reference/addresses.md").read_text()
    config = re.search(r"```ini\n(server=.*?)```", guide, re.S)[1]
    path = pathlib.Path(test.c.dir, "dnsmasq.conf")
    path.write_text(re.sub(r"10\.0\.0\.(\d)#8600", lambda m: f"127.0.0.1#{ports[int(m[1]) - 1]}", config))
    # With --no-daemon, one TCP connection would block all other queries.
    argv = ["dnsmasq", "--keep-in-foreground", "--log-facility=-", "--pid-file=", "--user=root", "--no-resolv"]
    dnsmasq = Process("dnsmasq", [*argv, f"--conf-file={path}"], test.c.dir)
    dnsmasq.spawn()
    test.addCleanup(dnsmasq.stop)
    dnsmasq.wait_ready(lambda: "started" in dnsmasq.log and dig(53, "aurora", "SOA").answer)


@extended
class Stack(unittest.TestCase):
    def setUp(self):
        c = self.c = self.enterContext(Cluster(
            agents=len(AGENTS), schedulers=3, start=False, session_ms=10000, flags=["-mesos_role=aurora"],
            master_flags=["--agent-hostname=agent%d", "--shared-ports=[6379-6379,8080-8080]"]))
        pathlib.Path(c.dir, "secrets.key").write_bytes(base64.b64encode(os.urandom(32)))
        ports = [free_port() for _ in c.schedulers]
        for s, port in zip(c.schedulers, ports, strict=True):
            s.argv += [f"-dns_port={port}", f"-secrets_key_file={c.dir}/secrets.key", MIDDAY_FLAG]
        cluster = {"name": "local", "zk": c.zk.address, "scheduler_zk_path": "/aurora/scheduler"}
        pathlib.Path(c.dir, "clusters.json").write_text(json.dumps([cluster]))
        c.start()
        forward_domain(self, ports)
        pathlib.Path(c.dir, "password").write_text(PASSWORD)
        self.aurora("secret", "set", "--file", f"{c.dir}/password", "www-data/redis")

    def aurora(self, *args):
        env = {"AURORA_CONFIG_ROOT": self.c.dir, "HOME": self.c.dir, "PATH": os.environ["PATH"]}
        began = time.monotonic()
        done = run_aurora(*map(str, args), env=env, build=self.c.build, timeout=DEADLINE_S)
        print(time.strftime("%H:%M:%S", time.gmtime()), f"{time.monotonic() - began:5.1f} s", *args, flush=True)
        return done.stdout

    def running(self, job):
        return {t["assignedTask"]["taskId"]: t["assignedTask"] for t in self.c.tasks(jobName=job, statuses=["RUNNING"])}

    def addresses(self, job):
        return sorted({AGENTS[task["slaveHost"]] for task in self.running(job).values()})

    def assert_still_served(self):
        """Two more responses, so that one request began after the last step."""
        n = len(self.visitor.responses)
        wait_until(lambda: self.visitor.failures or len(self.visitor.responses) >= n + 2, DEADLINE_S, what="responses")
        self.assertEqual([], self.visitor.failures)
        counts = [count for _, count in self.visitor.responses]
        self.assertEqual(sorted(set(counts)), counts, "the counter never goes back")

    def deploy(self):
        self.assertEqual(5, self.aurora("job", "plan", STACK).count("Would "))
        self.aurora("job", "run", STACK)
        self.assertEqual(sorted(AGENTS.values()), dig(53, "proxy.prod.www-data.aurora").data)
        self.assertEqual(sorted(f"0 1 {t['assignedPorts']['http']} {t['instanceId']}.app.prod.www-data.aurora."
                                for t in self.running("app").values()),
                         dig(53, "_http._tcp.app.prod.www-data.aurora", "SRV").data)

    def update_every_job(self):
        text = STACK.read_text()
        for old, new in EDITS.items():
            self.assertEqual(1, text.count(old), old)
            text = text.replace(old, new)
        edited = pathlib.Path(self.c.dir, "stack.yaml")
        edited.write_text(text)
        outcomes = json.loads(self.aurora("job", "run", "--json", edited))
        self.assertEqual(["UPDATE"] * 4 + ["SCHEDULE"], [outcome["action"] for outcome in outcomes])

    def drain_an_agent_of_the_app(self):
        hosts = {job: {task["slaveHost"] for task in self.running(job).values()} for job in ("app", "redis")}
        host = min(hosts["app"] - hosts["redis"])
        self.aurora("agent", "drain", "--yes", host)
        wait_until(lambda: len(self.running("app")) == 2, DEADLINE_S, what="the app has its size")
        for job in ("app", "proxy"):
            self.assertNotIn(AGENTS[host], self.addresses(job))
            wait_until(lambda job=job: dig(53, f"{job}.prod.www-data.aurora").data == self.addresses(job), DEADLINE_S)

    def restart_redis(self):
        before = self.running("redis").keys()
        self.assertEqual("OK", self.c.rpc("restartShards", job=self.key("redis"), shardIds=[0])["responseCode"])
        wait_until(lambda: self.running("redis").keys() - before, DEADLINE_S, what="Redis runs again")

    def kill_the_leader(self):
        self.c.scheduler.kill9()
        self.c.leader()

    def back_up(self):
        self.aurora("cron", "start", "local/www-data/prod/backup")
        ended = wait_until(lambda: self.c.tasks(jobName="backup", statuses=["FINISHED", "FAILED"]), DEADLINE_S)
        self.assertEqual("FINISHED", ended[0]["status"], ended[0]["taskEvents"])
        dump, = pathlib.Path(self.c.dir).glob("**/volumes/**/???.rdb")
        self.assertIn(b"visits", dump.read_bytes())

    @staticmethod
    def key(name):
        return {"role": "www-data", "environment": "prod", "name": name}

    def test_no_request_fails_and_no_count_is_lost(self):
        self.deploy()
        self.visitor = Visitor()
        self.visitor.start()
        self.addCleanup(self.visitor.stop.set)
        self.assert_still_served()
        for step in (self.update_every_job, self.drain_an_agent_of_the_app, self.restart_redis, self.kill_the_leader,
                     self.back_up):
            step()
            self.assert_still_served()

        responses = self.visitor.responses
        self.assertEqual((("Visit", 1), "Hello"), (responses[0], responses[-1][0]))
        processed = subprocess.run(["redis-cli", "-h", "redis.prod.www-data.aurora", "get", "processed"], check=True,
                                   env=dict(os.environ, REDISCLI_AUTH=PASSWORD), capture_output=True).stdout
        self.assertGreater(int(processed), len(responses) // 2, "the workers keep up")
        print(f"{len(responses)} requests")


@extended
@unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "only mesos-local simulates tasks")
class LargeJob(unittest.TestCase):
    def start_proxy(self):
        """With the example's resolver, and the command that finds its address."""
        text = STACK.read_text()
        resolvers = re.search(r"resolvers system\n.*?(?=frontend)", text, re.S)[0]
        servers = re.search(r"server-template app \d+ (.*)", text)[1]
        pathlib.Path(self.c.dir, "haproxy.cfg").write_text(f"""global
            stats socket {self.c.dir}/stats
            defaults
            timeout connect 2s
            {resolvers}
            listen app
            bind 127.0.0.1:{free_port()}
            server-template app 400 {servers}\n""")
        command = re.search(r"export RESOLVER.*\n.*", text)[0]
        proxy = Process("haproxy", ["sh", "-c", f"cd '{self.c.dir}'; {command}"], self.c.dir)
        proxy.spawn()
        self.addCleanup(proxy.stop)
        proxy.wait_ready(pathlib.Path(self.c.dir, "stats").exists)

    def backends(self):
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(f"{self.c.dir}/stats")
            s.sendall(b"show stat\n")
            rows = list(csv.DictReader(s.makefile()))
        return sum(row["svname"].startswith("app") and not row["status"].startswith("MAINT") for row in rows)

    def start_20_instances(self):
        ports = [free_port() for _ in range(3)]  # only the last scheduler is up
        self.c = self.enterContext(Cluster(agents=3, simulate=True, flags=[f"-dns_port={ports[2]}"],
                                           master_flags=["--agent-hostname=agent%d"]))
        forward_domain(self, ports)
        self.c.rpc("applyJob", job="www-data/prod/app", command="true", instances=20, ports=["http"], cpus=0.01, ram=1,
                   disk=1)
        self.start_proxy()
        wait_until(lambda: self.backends() == 20, DEADLINE_S)

    def test_haproxy_keeps_its_backends_without_a_scheduler(self):
        self.start_20_instances()
        self.c.scheduler.stop()
        time.sleep(45)  # HAProxy's default is to drop them after 30 seconds
        self.assertEqual(self.backends(), 20)

    @in_ci
    def test_haproxy_follows_300_instances(self):
        self.start_20_instances()
        for instances in (30, 300, 299):
            self.c.rpc("scaleJob", job=Stack.key("app"), instances=instances)

            def has_followed(wanted=instances):
                self.assertGreaterEqual(found := self.backends(), 20)
                return found == wanted
            wait_until(has_followed, DEADLINE_S, pause=0.2, what=f"{instances} backends")


if __name__ == "__main__":
    unittest.main()
