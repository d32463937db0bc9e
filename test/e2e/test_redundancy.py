"""Whether any one server may fail: missing members, `check --may-stop`, settings, and clients whose leader dies."""
import contextlib
import http.server
import json
import os
import signal
import subprocess
import threading
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from agent_flags import CheckTest
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from secured import DEADLINE_S, write
from tiers import in_ci

TIER = "full"
HOSTS = "127.0.0.1", "127.0.0.2", "127.0.0.3"


@contextlib.contextmanager
def frozen(process: Any) -> Iterator[None]:
    os.kill(process.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(process.pid, signal.SIGCONT)


class Redundancy(CheckTest):
    def group(self, **options: Any) -> Any:
        """Each scheduler has an address of its own. The master is on the first."""
        self.c = self.enterContext(Cluster(simulate=True, schedulers=3, start=False, **options))
        for host, s in zip(HOSTS, self.c.schedulers, strict=True):
            s.argv = [word for word in s.argv if not word.startswith(("-ip=", "-hostname="))] + [f"-hostname={host}"]
            s.env["LIBPROCESS_IP"] = host
        return self.c

    def reason(self, kind: str) -> str:
        problems = self.c.leader().rpc("getClusterStatus")["result"]["clusterStatusResult"]["problems"]
        return "".join(p["reason"] for p in problems if p["kind"] == kind)

    def expect(self, kind: str, text: str) -> None:
        wait_until(lambda: text in self.reason(kind), DEADLINE_S, pause=0.3, what=f"{kind}: {text}")

    def expect_end(self, kind: str) -> None:
        wait_until(lambda: not self.reason(kind), DEADLINE_S, pause=0.3, what=f"{kind} ends")

    @in_ci
    def test_a_server_may_stop_only_while_the_others_keep_a_quorum(self) -> None:
        c = self.group()
        c.schedulers[2].argv.append("-cron_timezone=Europe/Berlin")
        c.start()
        self.expect("settings_differ", "differs in -cron_timezone.")
        self.assert_finding(self.check("--may-stop", HOSTS[1]), "NOTE", "schedulers: 2 of 3 would be left")
        first = self.check("--may-stop", f"{HOSTS[0]}:8081", status=1)
        for group in "ZooKeeper", "masters":
            self.assert_finding(first, "WARNING", f"{group}: 0 of 1 would be left")

        c.schedulers[2].kill9()
        self.expect("scheduler_missing", f"{HOSTS[2]}:{c.schedulers[2].http_port} does not respond")
        self.assert_finding(self.check("--may-stop", HOSTS[1], status=1), "WARNING", f"The one on {HOSTS[2]}")
        self.check("--may-stop", HOSTS[2])
        self.check("--may-stop", "127", status=3)

    def test_the_check_names_an_instance_that_can_run_nowhere_else(self) -> None:
        self.group(agents=1, master_flags=[f"--agent-hostname={HOSTS[1]}"]).start()
        job = {"command": "sleep 9999", "update": {"watch": "0s"}}
        self.aurora("job", "run", "www-data/prod/web", "-", stdin=json.dumps(job).encode())
        report = self.check("--may-stop", HOSTS[1], status=1)
        self.assert_finding(report, "WARNING", "www-data/prod/web/0 can run nowhere else")

    def test_a_server_may_not_stop_with_the_only_instance_of_a_database(self) -> None:
        c = self.group(agents=1, flags=["-mesos_role=aurora"], master_flags=[f"--agent-hostname={HOSTS[1]}"])
        c.start()
        job = {"command": "sleep 9999", "data": {"size": 10}, "update": {"watch": "0s"}}
        self.aurora("job", "run", "www-data/prod/db", "-", stdin=json.dumps(job).encode())
        self.assert_finding(self.check("--may-stop", HOSTS[1], status=1), "WARNING", "www-data/prod/db has its only")
        self.check("--may-stop", HOSTS[2])
        self.aurora("agent", "drain", "--yes", HOSTS[1])
        self.check("--may-stop", HOSTS[1])

    @in_ci
    def test_a_database_holds_its_server_although_the_leader_has_no_list_of_agents(self) -> None:
        c = self.group(agents=1, flags=["-mesos_role=aurora"], master_flags=[f"--agent-hostname={HOSTS[1]}"])
        c.master.start()
        c.master.post("/control/responses", {"path": "/master/slaves", "body": "not a list"})
        c.zk.start()
        for s in c.schedulers:
            s.start(active=False)
        c.wait_ready()

        job = {"command": "sleep 9999", "data": {"size": 10}, "update": {"watch": "0s"}}
        self.aurora("job", "run", "www-data/prod/db", "-", stdin=json.dumps(job).encode())
        self.assert_finding(self.check("--may-stop", HOSTS[1], status=1), "WARNING", "www-data/prod/db has its only")

    def test_the_check_knows_an_agent_that_has_just_joined(self) -> None:
        c = self.group(agents=1)
        c.start()
        for host in HOSTS[1:]:
            c.master.post("/control/agents/add", {"hostname": host})
            self.assert_finding(self.check("--may-stop", host), "NOTE", f"It is also the agent {host}")

    def test_a_zookeeper_that_is_frozen_dead_or_alone(self) -> None:
        c = self.group(zk=3)
        for config in Path(c.dir).glob("zookeeper*.cfg"):
            config.write_text(config.read_text().replace("=127.0.0.1:", "=localhost:"))
        c.start()
        self.assert_finding(self.check("--may-stop", HOSTS[1]), "NOTE", "ZooKeeper needs a repair")
        self.assert_finding(self.check(), "NOTE", "aurora-setup upgrade")

        first, second, third = c.zk.servers
        with frozen(first):
            self.expect("zookeeper_missing", f"work, and a failover needs 2. {first.address} does not respond.")
            self.assert_finding(self.check(status=1), "WARNING", "ZooKeeper servers work")
        self.expect_end("zookeeper_missing")
        first.kill9()
        second.kill9()
        self.expect("zookeeper_missing", f"{third.address} runs, but has not joined")
        self.check("--may-stop", HOSTS[1], status=1)

    def test_files_are_compared_by_their_content_which_stays_secret(self) -> None:
        def configure(s: Any, place: str) -> None:
            write(c.dir, f"{s.name}.env", f"RESTIC_REPOSITORY=rest:http://{s.name}:pw@127.0.0.1:1/{place}\n"
                                          "RESTIC_PASSWORD=example\n")
            write(c.dir, f"{s.name}.json", json.dumps({"url": f"http://127.0.0.1:1/{place}"}))

        c = self.group(flags=["-offsite_read_only"])
        for s in c.schedulers:
            configure(s, "common")
            s.argv += [f"-offsite_file={c.dir}/{s.name}.env", f"-notify_config={c.dir}/{s.name}.json"]
        c.start()
        for s in c.scheduler, c.followers()[0]:
            configure(s, "sword-fish")
            s.popen.send_signal(signal.SIGHUP)
            self.expect("settings_differ", "differs in -offsite_file, -notify_config.")
            self.assertNotIn("sword-fish", json.dumps(self.check(status=1)) + c.scheduler.log)
            configure(s, "common")
            s.popen.send_signal(signal.SIGHUP)
            self.expect_end("settings_differ")

    def test_clients_of_the_leader_and_of_a_standby_outlast_a_frozen_leader(self) -> None:
        c = self.group()
        c.start()
        leader, clients = c.scheduler, []
        for name, s in ("direct", leader), ("redirected", c.followers()[0]):
            job = {"job": f"www/prod/{name}", "command": "x", "update": {"watch": "8s"}}
            env = client_env(s.http_port)
            argv = [f"{c.build}/aurora", "job", "run", write(c.dir, f"{name}.json", json.dumps(job))]
            clients.append(self.enterContext(subprocess.Popen(argv, env=env, stderr=subprocess.PIPE, text=True)))
            self.addCleanup(clients[-1].kill)
        wait_until(lambda: len(c.tasks(statuses=["RUNNING"])) == 2, DEADLINE_S)

        leader.popen.allow_exit()
        with frozen(leader):
            for client in clients:
                output = client.communicate(timeout=DEADLINE_S)[1]
                self.assertEqual(client.returncode, 0, output)

    def test_a_slow_write_is_awaited_and_a_doubtful_one_is_not_repeated(self) -> None:
        writes, probed = [], threading.Semaphore(0)

        class Leader(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def respond(self, status: int) -> None:
                self.send_response(status)
                self.send_header("Location", "/leader/api")
                self.send_header("Content-Length", "0")
                self.end_headers()

            def do_HEAD(self) -> None:
                self.respond(200)
                probed.release()

            def do_POST(self) -> None:
                self.rfile.read(int(self.headers["Content-Length"]))
                if self.path == "/api":
                    self.respond(307)
                    return
                writes.append(all(probed.acquire(timeout=DEADLINE_S) for _ in range(2)))
                self.close_connection = True

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Leader))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        done = run_aurora("host_activate", "--hosts=h1", program="aurora_admin", env=client_env(server.server_port),
                          status=None)
        self.assertIn("may have been executed", done.stderr)
        self.assertEqual(writes, [True])


if __name__ == "__main__":
    unittest.main()
