"""docs/monitoring.md, with real receivers. The timing and the text are tested in test/unit/admin/notifications.c."""

import http.client
import http.server
import json
import pathlib
import re
import signal
import ssl
import subprocess
import threading
import time
import unittest

from certs import Authority
from cluster import Cluster, free_port, wait_until
from command_line import client_env, run_aurora
from secured import login, require_logins, succeed, write
from tiers import extended

TOKEN = "s3cr3t-t0ken"


class Receiver:
    """Responds with `status`, and repeats the path in the body, as error pages do. None: it does not respond."""

    def __init__(self, test, status=200, certificate=None):
        self.status, self.messages, self.attempts, self.heartbeats = status, [], [], []
        receiver, over = self, threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                receiver.heartbeats.append(time.monotonic())
                self.send_response_only(receiver.status)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def do_POST(self):
                body, status = json.loads(self.rfile.read(int(self.headers["Content-Length"]))), receiver.status
                receiver.attempts.append(time.monotonic())
                if not self.headers["User-Agent"]:  # as a web firewall does
                    status = 403
                if status is None:
                    over.wait()
                    return
                if status == 200:
                    receiver.messages.append(body)
                self.send_response_only(status)
                self.send_header("Retry-After", "4")
                self.send_header("Content-Length", str(len(self.path)))
                self.end_headers()
                self.wfile.write(self.path.encode())

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
        for cleanup in (server.server_close, server.shutdown, over.set):
            test.addCleanup(cleanup)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{server.server_port}/hooks/{TOKEN}"

    def ids(self, field):
        return [problem["id"] for message in self.messages for problem in message[field]]

    def wait_for(self, field, problem):
        wait_until(lambda: problem in self.ids(field), 120, what=f"{problem} has {field}")


class NotificationsTest(unittest.TestCase):
    def prepare(self, *receivers, **options):
        self.c = self.enterContext(Cluster(start=False, **options))
        for s in self.c.schedulers:
            s.argv.append(f"-notify_config={self.configure(*receivers)}")
        return self.c

    def configure(self, *receivers):
        return write(self.c.dir, "notify.json", json.dumps([
            r if r.get("format") == "heartbeat" else {"after": "1s"} | r for r in receivers]))

    def aurora(self, *words, **options):
        return run_aurora(*words, env=client_env(self.c.scheduler.http_port), **options).stdout

    def fail_a_run(self, name):
        self.aurora("job", "create", f"www/prod/{name}", "-", job={"command": "exit 3", "service": False})
        return f"run_failed/www/prod/{name}"

    def wait_until_stored(self, deliveries):
        wait_until(lambda: self.c.scheduler.var("notifications_delivered") == deliveries)
        succeed(self.c, "getRoleSummary")  # a read waits for earlier changes

    def assert_url_is_secret(self):
        s = self.c.scheduler
        succeed(self.c, "snapshot")
        for text in (s.log, s.get("/vars"), s.get("/metrics"), s.rpc("getClusterStatus")):
            self.assertNotIn(TOKEN, str(text))

        # The search begins again if a file vanishes, as old segments of the log do after a snapshot.
        top = pathlib.Path(self.c.dir)
        names = wait_until(lambda: [f.name for f in top.rglob("*") if f.is_file() and TOKEN.encode() in f.read_bytes()])
        self.assertEqual(names, ["notify.json"])

    def test_the_test_message(self):
        c = self.prepare(simulate=True)
        ca = Authority(c.dir)
        good, gone = Receiver(self, certificate=ca.issue("chat")), Receiver(self, 404)
        untrusted = Receiver(self, certificate=Authority(c.dir, "other").issue("stranger"))
        c.scheduler.env["SSL_CERT_FILE"] = ca.cert
        require_logins(c)
        c.start()
        self.assertEqual(c.rpc("testNotifications")["responseCode"], "INVALID_REQUEST")

        self.configure({"url": good.url}, {"url": gone.url}, {"url": untrusted.url})
        c.scheduler.popen.send_signal(signal.SIGHUP)
        wait_until(lambda: "reloaded" in c.scheduler.log)
        self.configure({"url": TOKEN})
        c.scheduler.popen.send_signal(signal.SIGHUP)
        wait_until(lambda: "reload-failed" in c.scheduler.log)

        self.assertEqual(c.scheduler.request("POST", "/api/v1/testNotifications", "{}", login("owner"))[0], 403)
        succeed(c, "testNotifications?dryRun")
        write(c.dir, ".netrc", "machine 127.0.0.1 login root password pw-root\n")
        env = client_env(c.scheduler.http_port, HOME=c.dir)
        done = run_aurora("notify", "test", program="aurora_admin", env=env, status=1)
        self.assertRegex(done.stdout, r"1: delivered .*200\)\n.*2: failed .*404\)\n.*3: failed .*not trusted\)\n$")
        self.assertEqual([(m["test"], "Sent by root." in m["text"]) for m in good.messages], [(True, True)])
        self.assertEqual(untrusted.attempts, [])
        self.assertRegex(c.scheduler.log, "audit user=root .*method=testNotifications outcome=OK\n")
        self.assert_url_is_secret()

    @extended
    def test_a_failed_release_is_one_message_with_a_link_for_users(self):
        everyone, team, others = Receiver(self), Receiver(self), Receiver(self)
        c = self.prepare({"url": everyone.url}, {"url": team.url, "jobs": ["www/prod/web"]},
                         {"url": others.url, "jobs": ["www/prod/late"]})
        for wrong in ("aurora.test", "https://aurora.test/sub", "https://me:pw@aurora.test"):
            argv = [*c.scheduler.argv, f"-web_url={wrong}"]
            done = subprocess.run(argv, capture_output=True, timeout=60, check=False)
            self.assertIn(b"-web_url must be", done.stderr)
        c.scheduler.argv.append("-web_url=https://aurora.test:444/")
        c.start()

        for command, status in (("exec sleep 999", 0), ("exit 1", None)):
            web = {"job": "www/prod/web", "command": command, "update": {"watch": "3s"}}
            self.aurora("job", "run", "-", job={"application": "www/prod/store", "jobs": [web]}, status=status)
        failed, late = "release_failed/www/prod/store", self.fail_a_run("late")
        for receiver, expected in ((everyone, [failed, late]), (team, [failed]), (others, [late])):
            receiver.wait_for("began", expected[-1])
            self.assertEqual(receiver.ids("began"), expected)
        self.assertRegex(team.messages[0]["text"].splitlines()[0], r"failed at job web\..* exited with status 1")
        self.assertIn(" https://aurora.test:444/applications/www/prod/store", team.messages[0]["text"])

    @extended
    def test_heartbeats_stop_with_the_agents(self):
        monitor, chat = Receiver(self, 503), Receiver(self)
        self.prepare({"url": monitor.url, "format": "heartbeat"}, {"url": chat.url}, simulate=True).start()
        chat.wait_for("began", "notify_failing")
        monitor.status = 200
        chat.wait_for("ended", "notify_failing")
        n = len(monitor.heartbeats)
        wait_until(lambda: len(monitor.heartbeats) > n, 120, pause=0.5)
        self.assertGreater(monitor.heartbeats[n] - monitor.heartbeats[n - 1], 50)

        hosts = [line.split()[0] for line in self.aurora("agent", "list").splitlines()[1:]]
        succeed(self.c, "drainHosts", hosts={"hostNames": hosts})
        chat.wait_for("began", "no_usable_agent")
        n = len(monitor.heartbeats)
        wait_until(lambda: time.monotonic() > monitor.heartbeats[n - 1] + 63, 120, pause=0.5)
        self.assertEqual(len(monitor.heartbeats), n)

        succeed(self.c, "endMaintenance", hosts={"hostNames": hosts})
        wait_until(lambda: len(monitor.heartbeats) > n, pause=0.5)
        self.assertEqual(monitor.attempts, [])
        self.assert_url_is_secret()

    def test_formats_and_patterns(self):
        chats = {name: Receiver(self) for name in ("slack", "mattermost", "google-chat", "discord", "teams")}
        receivers = [{"url": chat.url, "format": name} for name, chat in chats.items()]
        receivers[1]["jobs"] = ["local/www/*", "www/prod/{a}", "www/prod/[a", "wwww", "www/prod/[!a]*", "*/staging?"]
        self.prepare(*receivers, simulate=True).start()
        self.fail_a_run("once")
        done = run_aurora("notify", "test", program="aurora_admin", env=client_env(self.c.scheduler.http_port))
        impossible = receivers[1]["jobs"][:3]
        self.assertEqual(re.findall(r"Receiver 2: (\S+)", done.stderr), [*impossible, "wwww/*/*"])
        self.assertEqual(re.findall(r"WARN .*receiver 2: (\S+)", self.c.scheduler.log), impossible)

        bodies = {name: chat.messages[0] for name, chat in chats.items()}
        card = bodies.pop("teams")["attachments"][0]["content"]
        text = card["body"][0]["text"]
        self.assertEqual((card["type"], text[:13]), ("AdaptiveCard", "Test in test:"))
        self.assertEqual(list(bodies.values()), [{"text": text}] * 3 + [{"content": text}])

    def test_a_url_in_place_of_the_file(self):
        argv = [*self.prepare().scheduler.argv[:-1], f"-notify_config=https://127.0.0.1/{TOKEN}"]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
        self.assertIn("must name a file", done.stderr)
        self.assertNotIn(TOKEN, done.stderr)

    def test_a_shutdown_during_a_test(self):
        silent = Receiver(self, None)
        c = self.prepare({"url": silent.url}, simulate=True)
        c.start()
        connection = http.client.HTTPConnection("127.0.0.1", c.scheduler.http_port)
        self.addCleanup(connection.close)
        connection.request("POST", "/api/v1/testNotifications", "{}")
        wait_until(lambda: silent.attempts)
        self.assertEqual(c.scheduler.stop(), 0)

    @extended
    def test_a_crash_loop_gives_one_message_and_a_deployment_none(self):
        chat, team = Receiver(self), Receiver(self)
        c = self.prepare({"url": chat.url}, {"url": team.url, "jobs": ["www/*/good"]})
        c.start()
        for command in ("sleep 998", "sleep 999"):
            self.aurora("job", "run", "-", job={"job": "www/prod/good", "command": command, "update": {"watch": "1s"}})
        self.aurora("job", "create", "www/prod/bad", "-", job={"command": "exit 3"})
        chat.wait_for("began", "job_crashing/www/prod/bad")
        self.aurora("job", "stop", "www/prod/bad")
        chat.wait_for("ended", "job_crashing/www/prod/bad")

        self.assertEqual(len(chat.messages), 2, chat.messages)
        self.assertRegex(chat.messages[0]["text"], rf"^Problem .*:{c.scheduler.http_port}/scheduler/www/prod/bad$")
        self.assertEqual(team.messages, [])

    @extended
    def test_a_lost_rack_gives_a_summary(self):
        chat = Receiver(self)
        names = ["--agent-hostname=node%d"]
        c = self.prepare({"url": chat.url, "after": "10s"}, simulate=True, agents=40, master_flags=names)
        c.start()
        for i in range(12):
            c.master.post("/control/agents/lose", {"agent": f"S{i}", "how": "unreachable"})
        wait_until(lambda: chat.messages)
        self.assertRegex(chat.messages[0]["text"], r"^Problem in test: Agent lost \(12\): .* and 2 more\. .*$")

    @extended
    def test_a_new_leader_repeats_nothing_and_tells_the_end(self):
        chat = Receiver(self)
        c = self.prepare({"url": chat.url}, schedulers=3)
        c.start()
        first = self.fail_a_run("first")
        self.wait_until_stored(1)
        c.scheduler.kill9()
        c.leader()
        second = self.fail_a_run("second")
        chat.wait_for("began", second)
        self.aurora("job", "forget", "www/prod/first")
        chat.wait_for("ended", first)
        self.assertEqual(chat.ids("began").count(first), 1)

    @extended
    def test_a_restart_from_a_snapshot_repeats_nothing(self):
        chat = Receiver(self)
        c = self.prepare({"url": chat.url})
        c.start()
        first = self.fail_a_run("first")
        self.wait_until_stored(1)
        succeed(c, "snapshot")
        c.scheduler.kill9()
        c.scheduler.start()
        c.scheduler.popen.send_signal(signal.SIGHUP)
        second = self.fail_a_run("second")
        chat.wait_for("began", second)
        self.assertEqual((chat.ids("began"), chat.ids("ended")), ([first, second], []))

    @extended
    def test_failing_receivers_are_retried_and_reported(self):
        chat, busy, silent = Receiver(self), Receiver(self, 429), Receiver(self, None)
        working = [{"url": r.url} for r in (chat, busy, silent)]
        c = self.prepare(*working, {"url": f"http://user:{TOKEN}@127.0.0.1:{free_port()}/"})
        c.start()
        problem = self.fail_a_run("nightly")
        chat.wait_for("began", "notify_failing")
        wait_until(lambda: "2 of -notify_config gets no messages: HTTP status 429" in self.aurora("status"), pause=1)
        self.assertGreater(busy.attempts[1] - busy.attempts[0], 3)
        self.assert_url_is_secret()

        busy.status = silent.status = 200
        self.configure(*working)
        c.scheduler.popen.send_signal(signal.SIGHUP)
        chat.wait_for("ended", "notify_failing")
        for receiver in (chat, busy, silent):
            receiver.wait_for("began", problem)
            self.assertEqual(receiver.ids("began").count(problem), 1)


if __name__ == "__main__":
    unittest.main()
