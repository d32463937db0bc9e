"""`routes` from the command line to a request through aurora-edge, with real processes."""
import base64
import contextlib
import json
import os
import shutil
import socket
import ssl
import subprocess
import time
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from edges import Edge, SteadyRequests, web_job
from pebble import Pebble
from private_network import enter_private_network
from secured import login, require_logins
from tiers import extended
from trial import Trial

TIER = "ci"

WEB, HOST = "www/prod/web", "shop.example.com"
PLAIN = {"host": HOST, "certificate": "none"}


def setUpModule():
    enter_private_network([f"127.0.0.1 {HOST}"])


class Case(unittest.TestCase):
    def start(self, orders=False, **options):
        self.c = self.enterContext(Cluster(agents=2, master_flags=["--agent-hostname=127.0.0.%d"], start=False,
                                           **options))
        key = Path(self.c.dir, "secrets.key")
        key.write_bytes(base64.b64encode(os.urandom(32)))
        self.pebble = Pebble(self.c.dir) if orders else None
        for s in self.c.schedulers:
            s.argv += [f"-secrets_key_file={key}", *(self.pebble.flags if self.pebble else [])]
            s.env |= self.pebble.client_env if self.pebble else {}
        self.c.start()

    def edge(self, name="edge1"):
        return self.enterContext(Edge(self.c.dir, [f"http://127.0.0.1:{s.http_port}" for s in self.c.schedulers], name))

    def aurora(self, *words, job=None, status=0):
        env = os.environ | client_env(self.c.leader().http_port, HOME="/nowhere", AURORA_CLIENT_SPEED="5")
        done = run_aurora(*words, *(["-"] if job else []), env=env, job=job, status=status, timeout=300)
        return done.stdout + done.stderr


def basic(login):
    return {"Authorization": f"Basic {base64.b64encode(login.encode()).decode()}"}


class GuardsTest(Case):
    def set_secret(self, name, value):
        Path(self.c.dir, "value").write_text(value, encoding="utf-8")
        return self.aurora("secret", "set", f"--file={self.c.dir}/value", name)

    @extended
    def test_logins_are_read_as_people_write_them(self):
        def is_locked():
            return self.c.scheduler.var("problems_route_locked")

        self.start()
        edge = self.edge()
        hashed = ["a:$apr1$x$OX5bUIr7M0aGbGCHWQBhX.", "b:$$2y$$05$$oisHVfXNta0Kc7QnL3",
                  "c:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="]
        self.assertIn("Line 2 has a hash", self.set_secret("www/site", "\n".join(["# team", *hashed])))
        self.aurora("job", "run", job=web_job(WEB, [PLAIN | {"password": {"secret": "site"}}]))
        wait_until(is_locked)
        self.assertIn(f"No visitor can log in to {HOST}", self.aurora("status", status=None))

        self.set_secret("www/site", "\n".join([*hashed, "  ann: barley \t", "bob :$5 each"]))
        wait_until(lambda: edge.get(HOST, headers=basic("ann:barley")).status == 200)
        self.assertEqual([200, 401, 401, 401],
                         [edge.get(HOST, headers=basic(login)).status for login in ["bob:$5 each", *hashed]])
        wait_until(lambda: not is_locked())

        self.set_secret("www/site", "ann:")
        wait_until(is_locked)
        self.aurora("job", "run", job=web_job(WEB, [PLAIN | {"password": "none"}]))
        wait_until(lambda: not is_locked())

    def test_a_password_and_a_rate(self):
        self.start()
        edge = self.edge()
        password = {"secret": "site", "except": ["prod"]}
        routes = [PLAIN | {"password": password}, {"host": "rated.test", "certificate": "none", "rate": "5/1h",
                                                   "password": "none"}]
        guarded = web_job("www/test/web", routes)
        self.assertIn("secret set www/test/site", self.aurora("job", "run", job=guarded, status=10))
        self.aurora("job", "run", "--even-if-blocked", job=guarded)
        self.aurora("job", "run", job=web_job(WEB, [PLAIN | {"host": "open.test", "password": password}]))
        edge.wait_for("open.test", 200)

        # No visitor gets in without the secret.
        denial = edge.get(HOST)
        self.assertEqual((401, "Basic"), (denial.status, denial.headers["WWW-Authenticate"].split()[0]))
        self.assertEqual({401}, {edge.get(HOST, headers=basic(login)).status for login in (":", "ann:", "ann:barley")})

        self.set_secret("www/site", "ann:barley\r\nbob:o:a ts\u00e9\neve:\n")
        wait_until(lambda: edge.get(HOST, headers=basic("ann:barley")).status == 200)
        self.assertEqual([200, 401, 401, 401], [edge.get(HOST, headers=basic(login)).status
                                                for login in ("bob:o:a ts\u00e9", "bob:barley", "eve:", "ann:barle")])
        self.assertFalse([p for p in edge.state.iterdir() if p.is_file() and b"barley" in p.read_bytes()])

        self.set_secret("www/test/site", "ann:rye")
        wait_until(lambda: edge.get(HOST, headers=basic("ann:rye")).status == 200)
        self.assertEqual(401, edge.get(HOST, headers=basic("ann:barley")).status)

        replies = [edge.get("rated.test") for _ in range(8)]
        self.assertEqual([200] * 5 + [429] * 3, [reply.status for reply in replies])
        self.assertTrue(3000 < int(replies[-1].headers["Retry-After"]) <= 3600)
        exported = self.aurora("job", "export", "www/test/web")
        for text in "5/3600s", "site", "except":
            self.assertIn(text, exported)

        # The passwords need no scheduler.
        self.c.scheduler.stop()
        edge.stop()
        edge.start()
        self.assertEqual([401, 200], [edge.get(HOST, headers=h).status for h in ({}, basic("ann:rye"))])

    @extended
    def test_a_protected_path_and_a_short_period(self):
        self.start()
        edge = self.edge()
        routes = [PLAIN, PLAIN | {"path": "/admin", "password": {"secret": "site"}},
                  PLAIN | {"path": "/api", "rate": "2/3s"}]
        self.set_secret("www/site", "ann:barley")
        self.aurora("job", "run", job=web_job(WEB, routes))
        edge.wait_for(HOST, 200)
        self.assertEqual([401, 401, 400],
                         [edge.get(HOST, path).status for path in ("/Admin/x", "/admin.json", "/admin%20")])
        self.assertNotEqual(401, edge.get(HOST, "/administer").status)
        paths = "/admin", "/admin/x", "//admin", "/x/../admin", "/%61dmin", "/admin%2fx", "/admin;x", "/admin\\x"
        self.assertEqual([401] * 2 + [400] * 6, [edge.get(HOST, path).status for path in paths])
        self.assertNotIn(edge.get(HOST, "/a%20b.txt?x=//").status, (400, 401))

        # The same for a rate, and for the password of another job.
        team = PLAIN | {"path": "/@team/a", "password": {"secret": "site"}}
        self.aurora("job", "run", job=web_job("www/prod/team", [team]))
        wait_until(lambda: edge.get(HOST, "/@team/a").status == 401)
        for path in ("/%61pi", "//api/", "/%40team/a", "/@team//a/b", "/;x/@team/a", "/@team;%2fx/a", "/@team%5ca",
                     "/x/%2e%2e/api", "/x/..;/api", "/%61pi/%zz", "/%61pi/%a", "/api%00"):
            self.assertEqual(edge.get(HOST, path).status, 400, path)
        for path in "/@team/a%40b.test", "/projects/a%2Fb", "//x;y", "/%61pis", "/.well-known/x", "/a..b/100%25":
            self.assertNotIn(edge.get(HOST, path).status, (400, 401), path)

        wait_until(lambda: edge.get(HOST, "/api").status == 429)
        wait_until(lambda: edge.get(HOST, "/api").status != 429, what="the next period")

        for wrong in ({"rate": "0/1s"}, {"rate": 5}, {"rate": "5/2h"}, {"rate": "5/1.5s"}, {"password": "swordfish"},
                      {"password": {"secret": "a", "except": ["pr-*"]}}, {"redirect": "a.test", "rate": "1/s"}):
            self.assertNotIn("swordfish", self.aurora("job", "plan", job=web_job(WEB, [PLAIN | wrong]), status=3))


class RoutesTest(Case):
    def test_a_route_is_published_moved_and_removed(self):
        self.start()
        web, other = web_job(WEB, [PLAIN]), web_job("www/prod/next", [PLAIN], "next", shutdown_delay=0)
        self.assertIn("no aurora-edge is running", self.aurora("job", "plan", job=web))
        self.assertIn("the same host and path", self.aurora("job", "plan", job=[web, other], status=10))
        edge = self.edge()
        self.assertIn(f"Address: http://{HOST}:{edge.http_port}\n", self.aurora("job", "run", job=web))
        edge.wait_for(HOST, b"1")
        self.assertRegex(self.aurora("route", "list"), rf"\n{HOST} +{WEB} +1/1(.*\n)+Edges: edge1")

        self.assertIn(f"Route {HOST} belongs to {WEB}", self.aurora("job", "plan", job=other, status=10))
        with SteadyRequests(edge, HOST):
            self.aurora("job", "run", "--take-routes", job=other)
            edge.wait_for(HOST, b"next")
        self.assertIn("served by www/prod/next", self.aurora("route", "list", WEB))

        self.assertIn("in place", self.aurora("job", "plan", job=web_job(WEB, [])))
        self.aurora("job", "run", job=web_job(WEB, []))
        self.aurora("job", "stop", "www/prod/next")
        edge.wait_for(HOST, 503)
        self.aurora("job", "forget", "www/prod/next")
        edge.wait_for(HOST, 404)

    @extended
    def test_an_instance_that_the_edge_cannot_reach_is_a_problem_before_any_request(self):
        self.start()
        self.edge()
        self.aurora("job", "run", job={"job": WEB, "command": "exec sleep 999", "ports": ["http"], "routes": [PLAIN],
                                       "update": {"watch": "0s"}})
        task = self.c.tasks()[0]["assignedTask"]
        host, port = task["slaveHost"], task["assignedPorts"]["http"]
        wait_until(lambda: f"Edge edge1 cannot connect to instance 0 at port {port} of {host}. It is refused"
                   in self.aurora("status"), pause=1)
        with socket.create_server((host, port)):
            wait_until(lambda: "job_unreachable" not in self.aurora("status"), pause=1)

    @extended
    def test_with_the_defaults_one_instance_fails_no_request(self):
        self.start()
        edge = self.edge()
        self.aurora("job", "run", job=web_job(WEB, [PLAIN]))
        edge.wait_for(HOST, b"1")
        with SteadyRequests(edge, HOST) as requests:
            self.aurora("job", "run", job=web_job(WEB, [PLAIN], "2"))
            self.aurora("job", "run", job=web_job(WEB, [PLAIN], "3", command="exit 1"), status=4)
            self.aurora("job", "restart", WEB)
            self.aurora("agent", "drain", self.c.tasks(statuses=["RUNNING"])[0]["assignedTask"]["slaveHost"])
            wait_until(lambda: not self.c.tasks(statuses=["DRAINING"]))
        self.assertEqual({b"1", b"2"}, set(requests.bodies))
        self.assertNotIn("reloading", edge.log)

    @extended
    def test_a_scheduler_that_has_lost_its_log_takes_no_site_down(self):
        self.start()
        edge = self.edge()
        self.aurora("job", "run", job=web_job(WEB, [HOST]))
        tls = ssl.create_default_context(cadata=self.aurora("route", "ca"))
        edge.wait_for(HOST, b"1", tls=tls)
        with SteadyRequests(edge, HOST, tls):
            self.c.scheduler.kill9()
            shutil.rmtree(f"{self.c.dir}/log")
            self.c.scheduler.start()
            wait_until(lambda: "a new log without routes" in self.aurora("status", status=None), pause=1)
        edge.stop()
        edge.start()
        with SteadyRequests(edge, HOST, tls) as requests:
            requests.wait_for_more(100)

    @extended
    def test_a_login_for_one_environment_takes_no_route_from_another(self):
        c = self.enterContext(Cluster(simulate=True, start=False))
        require_logins(c)
        Path(c.dir, "shiro.ini").write_text(
            "[users]\nroot = pw-root, all\nteam = pw-team, team\nci = pw-ci, ci\n[roles]\nall = *\n"
            "team = thrift.AuroraSchedulerManager:*:www\nci = thrift.AuroraSchedulerManager:*:www:test\n")
        c.start()
        for user, key, status in [("team", WEB, 200), ("ci", "www/test/web", 400), ("team", "www/test/web", 200)]:
            body = json.dumps({"request": {"file": json.dumps(web_job(key, [PLAIN])), "takeRoutes": True}})
            self.assertEqual(status, c.scheduler.request("POST", "/api/v1/applyJob", body, login(user))[0])


@extended
class TrialTest(unittest.TestCase):
    """test_guides publishes a service on it."""

    def test_its_edge_logs_in_at_each_start_and_is_optional(self):
        trial = Trial("--logins")
        self.addCleanup(trial.close)
        for starts in (1, 2):
            self.assertEqual(0, trial.start().stop())
            self.assertEqual(starts, Path(trial.dir, "state/aurora-edge.log").read_text().count("INFO following"))

        subprocess.run(["mount", "--bind", os.devnull, "/usr/sbin/haproxy"], check=True)  # for this module only
        self.addCleanup(subprocess.run, ["umount", "/usr/sbin/haproxy"], check=True)
        self.assertIn("are not served: install haproxy", trial.start().log)


@extended
class TwoEdgesTest(Case):
    """test_edge_cluster has the whole length of this, on a locked cluster."""

    def serial(self, edge):
        with contextlib.closing(edge.connect(HOST, self.tls)) as connection:
            return connection.sock.getpeercert()["serialNumber"]

    def release(self, version, *options):
        self.aurora("job", "run", *options, job=web_job(WEB, [HOST], version, instances=2, shutdown_delay="3s"))

    def test_no_request_fails(self):
        self.start(orders=True, schedulers=3)
        first, second = edges = [self.edge("edge1"), self.edge("edge2")]
        self.tls = self.pebble.start(second.http_port)
        self.addCleanup(self.pebble.stop)
        self.release("1")
        for edge in edges:
            edge.wait_for(HOST, b"1", tls=self.tls)
        self.assertEqual(b"1 2", subprocess.check_output(
            ["curl", "-sk", "--noproxy", "*", "-w", " %{http_version}", f"https://{HOST}:{first.https_port}/"]))

        with SteadyRequests(first, HOST, self.tls) as requests:
            with SteadyRequests(second, HOST, self.tls):
                self.release("2")
                old = self.serial(first)
                self.aurora("route", "renew", WEB, HOST)
                wait_until(lambda: old not in map(self.serial, edges), 120, pause=0.5, what="the renewal")

                self.release("3", "--detach")
                wait_until(lambda: self.c.tasks(statuses=["KILLING"]))
                self.c.scheduler.kill9()
                self.release("3")
                for s in self.c.schedulers:
                    s.popen.allow_exit()
                for s in self.c.schedulers:
                    s.kill9()

            second.stop()
            second.start()
            with SteadyRequests(second, HOST, self.tls):
                time.sleep(40)  # longer than the timeouts of the edge and of HAProxy's resolvers
                for s in self.c.schedulers:
                    s.start(active=False)
                self.c.wait_ready()
                self.release("4")
        self.assertEqual({b"1", b"2", b"3", b"4"}, set(requests.bodies))
        self.assertNotIn("reloading", first.log + second.log)


if __name__ == "__main__":
    unittest.main()
