"""-private_reads: every route and method needs a login, and none shows a job's private data to other users."""
import http.client
import json
import os
import re
import signal
import socket
import unittest

from browser import Browser
from cluster import Cluster, free_port, wait_until
from schedules import NOT_DUE
from secured import (DEADLINE_S, ROOT, USERS, aurora, job, login, require_logins, run_job, succeed, update_request,
                     usual_arguments, write)
from tiers import in_ci

TIER = "full"

SECRET = "open-sesame"
WEB = job("web", command=f"echo {SECRET}; exec sleep 1000", isService=True)
TBINARY = "application/vnd.apache.thrift.binary"
ALL_TASKS = b"\x80\x01\x00\x01\0\0\0\x0egetTasksStatus\0\0\0\1\x0c\0\1\0\0"
PUBLIC = {"/health", "/healthz", "/leaderhealth", "/assets/", "/taskfiles/"}
PERMITTED = ["root", "owner", "reader", "deployer"]


class PrivateReadsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.thrift_port = free_port()
        c = cls.c = Cluster(start=False, flags=[f"-thrift_port={cls.thrift_port}", "-enable_mesos_fetcher=true",
                                                "-allowed_container_types=MESOS,DOCKER",
                                                "-allow_docker_parameters=true"])
        cls.addClassCleanup(c.close)
        require_logins(c, "-private_reads=true")
        c.start()
        cls.task = run_job(c, WEB)
        docker = {"docker": {"image": "box", "parameters": [{"name": "env", "value": SECRET}]}}
        for never_runs in (job("box", cpus=999, container=docker, mesosFetcherUris=[{"value": f"/{SECRET}"}]),
                           job("large", cpus=999, instances=2000, command=SECRET),
                           job("own", "ads", "own-command", cpus=999)):
            succeed(c, "createJob", description=never_runs)
        for i in range(12):  # large enough for getJobs to be streamed
            cron = job(f"cron{i}", command=SECRET + "x" * 100000) | {"cronSchedule": NOT_DUE}
            succeed(c, "scheduleCronJob", description=cron)
        started = succeed(c, "startJobUpdate", request=update_request(job("next", command=SECRET)))
        cls.update = started["result"]["startJobUpdateResult"]["key"]
        wait_until(lambda: SECRET in cls.ask("root", f"/api/v1/output?file=stdout&task={cls.task}")[1], DEADLINE_S)

    @classmethod
    def ask(cls, user, path, body=None, **headers):
        status, _, data = cls.c.scheduler.request("POST" if body else "GET", path, body, login(user) | headers)
        return status, data.decode("latin-1")

    @in_ci
    def test_every_route(self):
        routes = re.findall(r'^    \{ "(/[^"]*)",\s+(?!POST)', (ROOT / "admin/api/http/endpoints.c").read_text(), re.M)
        rest = {"/structdump/task/": self.task, "/structdump/cron/": "www/prod/cron0"}
        revealing = set()
        for route in routes:
            path = f"{route}{rest.get(route, '')}?task={self.task}&file=stdout"
            with self.subTest(route):
                self.assertEqual(self.ask(None, path)[0] == 401, route not in PUBLIC)
                if route == "/api/v1/events":
                    continue
                status, body = self.ask("stranger", path)
                self.assertFalse(SECRET in body)
                if SECRET in self.ask("root", path)[1] or route == "/api/v1/files":
                    revealing.add(route)
                    self.assertEqual(status, 403)
                    self.assertEqual(self.ask("reader", path)[0], 403 if route == "/state" else 200)
                else:
                    self.assertNotEqual(status, 403, "a page without private data needs the trait ALL_USERS")
        self.assertLessEqual({"/state", "/api/v1/output", "/api/v1/download", *rest}, revealing)

    def test_names_of_images(self):
        def stored(user):
            return json.loads(self.ask(user, "/api/v1/machine")[1]).get("stored")

        self.assertIn("images", wait_until(lambda: stored("root"), DEADLINE_S, pause=0.2))
        self.assertNotIn("images", stored("reader"))

    def test_revisions(self):
        """A revision is a hash of the private data, with which guesses could be tested elsewhere."""
        revision = self.c.rpc("getConfigSummary", job=WEB["key"])["revision"]
        shown = set()
        for method in json.loads(self.ask("root", "/api/v1")[1]):
            arguments = usual_arguments(method, WEB)
            if "query" in arguments:
                arguments["query"] = {"jobKeys": [WEB["key"]]}
            for user in ("stranger", "reader"):
                if revision in self.ask(user, f"/api/v1/{method['name']}?dryRun", json.dumps(arguments))[1]:
                    shown.add(user)
        self.assertEqual(shown, {"reader"})

        kill = json.dumps({"job": WEB["key"]})  # the stranger may kill any job
        self.assertEqual(self.ask("stranger", "/api/v1/killTasks?dryRun", kill)[0], 200)
        right, wrong = (self.ask("stranger", f"/api/v1/killTasks?dryRun&revision={r}", kill) for r in (revision, "0"))
        self.assertEqual((right[0], right), (403, wrong))

    def test_links_stay_in_their_sandbox(self):
        other = f"../../../{self.task}/runs/latest"
        command = f"ln -s {other}/stdout file; ln -s {other} dir; ln -s /etc etc; ln -s $PWD/stdout own"
        task = run_job(self.c, job("links", "ads", command + "; echo ready; sleep 999"))
        wait_until(lambda: "ready" in self.ask("stranger", f"/api/v1/output?task={task}&file=own")[1], DEADLINE_S)
        for target in ("output?file=file", "download?file=file", "output?file=dir/stdout",
                       "files?path=dir", "files?path=etc"):
            status, body = self.ask("stranger", f"/api/v1/{target}&task={task}")
            self.assertEqual(status, 400, target)
            self.assertIn("leads out of the sandbox", body)

    @in_ci
    def test_every_method(self):
        usual = {"job": WEB["key"], "role": "www", "ownerRole": "www", "query": {"role": "www"}, "key": self.update,
                 "jobUpdateQuery": {"role": "www"}, "description": job("web"), "request": update_request(job("web"))}
        special = {"planJob": {"request": {"description": job("web", isService=True)}}, "explain": {"job": WEB["key"]}}
        special["planRelease"] = {"request": {"application": WEB["key"], "jobs": [special["planJob"]["request"]]}}
        revealing = set()
        for method in json.loads(self.ask("stranger", "/api/v1")[1]):
            if method["service"] != "ReadOnlyScheduler":
                continue
            name = method["name"]
            args = json.dumps(special.get(name) or {a: usual[a] for a in method["arguments"] if a in usual})
            for path in (f"/api/v1/{name}", f"/api/v1/{name}?stale", f"/apibeta/{name}"):
                with self.subTest(path):
                    self.assertEqual(self.ask(None, path, args)[0], 401)
                    self.assertFalse(SECRET in self.ask("stranger", path, args)[1])
            if all(SECRET in self.ask(user, f"/api/v1/{name}", args)[1] for user in PERMITTED):
                revealing.add(name)
        self.assertLessEqual({"getTasksStatus", "getJobs", "getJobSummary", "getConfigSummary", "getJobUpdateDetails",
                              "getJobUpdateDiff", "planJob", "exportJob", "exportJobVersion"}, revealing)

    def test_each_job_of_a_response_is_decided_separately(self):
        for path, body, kind in (("/api", ALL_TASKS, TBINARY),
                                 ("/api", '[1,"getTasksStatus",1,1,{"1":{"rec":{}}}]', "application/json"),
                                 ("/api/v1/getJobs", "{}", "application/json")):
            for user in ("stranger", "owner"):
                text = self.ask(user, path, body, **{"Content-Type": kind, "Accept": kind})[1]
                self.assertEqual(["large" in text, SECRET in text, "own-command" in text],
                                 [True, user == "owner", user == "stranger"])

    def exchange(self, port, request, until):
        with socket.create_connection(("127.0.0.1", port), timeout=DEADLINE_S) as s:
            s.sendall(request)
            data = b""
            while until not in data and (piece := s.recv(65536)):
                data += piece
        self.assertIn(until, data)
        self.assertNotIn(SECRET.encode(), data)

    def test_thrift_without_http(self):
        self.exchange(self.thrift_port, len(ALL_TASKS).to_bytes(4, "big") + ALL_TASKS, b"Authentication required: send")

    def test_events(self):
        password = login("stranger")["Authorization"]
        request = f"GET /api/v1/events?recent=20 HTTP/1.0\r\nAuthorization: {password}\r\n\r\n"
        self.exchange(self.c.scheduler.http_port, request.encode(), self.update["id"].encode())

    def reload_users(self, text):
        s = self.c.scheduler
        seen = s.log.count("users-read")
        write(self.c.dir, "shiro.ini", text)
        os.kill(s.pid, signal.SIGHUP)
        wait_until(lambda: s.log.count("users-read") > seen, DEADLINE_S)

    def test_user_is_removed_during_a_response(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.c.scheduler.http_port, timeout=DEADLINE_S)
        self.addCleanup(connection.close)
        connection.request("GET", "/api/v1/events", headers=login("stranger"))
        events = connection.getresponse()
        self.addCleanup(self.reload_users, USERS)
        self.reload_users(USERS.replace("stranger", "newcomer"))
        self.assertEqual(self.ask("stranger", "/api/v1/getJobs")[0], 401)
        succeed(self.c, "createJob", description=job("afterwards", cpus=999))
        self.assertTrue(any(b"afterwards" in line for line in events))

    def test_command_line(self):
        for command, denied in (("task logs", 30), ("job export", 10), ("job status", 0)):
            for user, status in ((None, 30), ("stranger", denied), ("reader", 0)):
                with self.subTest(command=command, user=user):
                    done = aurora(self.c, f"{command} local/www/prod/web", user=user)
                    self.assertEqual(done.returncode, status, done.stdout)
                    if denied or user != "reader":
                        self.assertEqual(SECRET in done.stdout, user == "reader")
                    if denied and user == "stranger":
                        self.assertIn("readJob:www:prod:web", done.stdout)

    def test_history_is_denied(self):
        done = aurora(self.c, "job history local/www/prod/web", user="stranger")
        self.assertEqual(done.returncode, 10, done.stdout)

    @in_ci
    def test_only_the_web_interface_goes_without_the_basic_challenge(self):
        def ask(path, headers):
            connection = http.client.HTTPConnection("127.0.0.1", self.c.scheduler.http_port, timeout=60)
            self.addCleanup(connection.close)
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, response.getheader("WWW-Authenticate", "").partition(" ")[0]

        powershell, java = {"User-Agent": "Mozilla/5.0"}, {"Accept": "text/html, */*"}
        browser = powershell | java | {"Upgrade-Insecure-Requests": "1"}
        data = ("/vars", "/api/v1/getRoleSummary", "/api/v1/events", "/api/v1/machine")
        for headers in ({}, powershell, java, powershell | java):
            self.assertEqual({ask(path, headers) for path in ("/", "/scheduler", "/login", *data)}, {(401, "BASIC")})
        self.assertEqual({ask(path, browser) for path in ("/login", "/index.html", *data)}, {(401, "BASIC")})
        self.assertEqual([ask(path, browser) for path in ("/", "/scheduler")], [(303, ""), (200, "")])
        self.assertEqual({ask(path, {"Aurora-Login": "form"}) for path in data}, {(401, "Bearer")})

    def test_browser(self):
        address = f"127.0.0.1:{self.c.scheduler.http_port}"
        browser = Browser(f"http://{address}")
        self.addCleanup(browser.close)
        browser.driver.get(f"http://stranger:pw-stranger@{address}/login")
        browser.open("/scheduler/www/prod/web", "Its instance runs")
        browser.wait("Hidden: needs the readJob permission")
        browser.open("/scheduler/ads/prod/own", "own-command")


if __name__ == "__main__":
    unittest.main()
