"""The client with private CAs and redirects, and with text that other users wrote."""
import contextlib
import itertools
import json
import os
import pty
import re
import subprocess
import tempfile
import unittest

from certs import Authority, openssl
from cluster import Cluster, free_port, wait_until
from schedules import NOT_DUE
from secured import DEADLINE_S, aurora, job, login, recording_server, run_job, succeed, update_request, write
from tiers import in_ci

TIER = "full"

CONTROLS = "\x1b]0;title\x07\x9b2J\x1b[8m\x08\x01\r\x7f§"
ESCAPED = r"\u001b]0;title\u0007\u009b2J\u001b[8m\u0008\u0001"


class ClientSecurityTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(start=False)
        cls.addClassCleanup(cls.c.close)
        cls.ca, port = Authority(cls.c.dir), free_port()
        cls.pair, cls.url = cls.ca.issue("scheduler"), f"https://127.0.0.1:{port}"
        cls.c.scheduler.argv += [f"-https_port={port}", f"-tls_cert={cls.pair[0]}", f"-tls_key={cls.pair[1]}"]
        cls.c.start()

    def test_private_ca(self):
        for variable in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "SSL_CERT_FILE"):
            self.assertEqual(aurora(self.c, "job list local/www", self.url, **{variable: self.ca.cert}).returncode, 0)
        openssl("rehash", self.c.dir)
        self.assertEqual(aurora(self.c, "job list local/www", self.url, SSL_CERT_DIR=self.c.dir).returncode, 0)
        clusters = [{"name": "west", "scheduler_uri": self.url, "ca_file": self.ca.cert}]
        self.addCleanup(os.unlink, write(self.c.dir, "clusters.json", json.dumps(clusters)))
        self.assertEqual(aurora(self.c, "job list west/www", SSL_CERT_FILE="/nonexistent").returncode, 0)

    def test_the_first_ca_variable_wins(self):
        openssl("rehash", self.c.dir)
        empty = self.enterContext(tempfile.TemporaryDirectory())
        other = Authority(self.enterContext(tempfile.TemporaryDirectory()), "other").cert
        good = dict.fromkeys(("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "SSL_CERT_FILE"), self.ca.cert)
        bad = dict.fromkeys(good, other) | {"SSL_CERT_DIR": empty}
        good["SSL_CERT_DIR"] = self.c.dir
        for first, second in itertools.pairwise(good):
            for a, b, status in ((good, bad, 0), (bad, good, 30)):
                done = aurora(self.c, "job list local/www", self.url, **{first: a[first], second: b[second]})
                self.assertEqual(done.returncode, status, (first, second))

    def test_a_ca_replaces_those_of_the_system(self):
        """In a mount namespace, the system trusts only the scheduler's CA."""
        system, other = (self.enterContext(tempfile.TemporaryDirectory()) for _ in range(2))
        with open(self.ca.cert, encoding="utf-8") as f:
            certificate = f.read()
        write(system, "ca-certificates.crt", certificate)
        openssl("rehash", system)
        other_ca = Authority(other, "other").cert
        openssl("rehash", other)
        for cluster, env, status in (({}, {}, 0), ({"ca_file": other_ca}, {}, 30), ({"ca_file": other}, {}, 30),
                                     ({}, {"REQUESTS_CA_BUNDLE": other_ca}, 30)):
            write(other, "clusters.json", json.dumps([{"name": "west", "scheduler_uri": self.url} | cluster]))
            argv = ["unshare", "-rm" if os.geteuid() else "-m", "sh", "-c",
                    'mount --bind "$0" /etc/ssl/certs && exec "$@"', system,
                    f"{self.c.build}/aurora", "job", "list", "west/www"]
            done = subprocess.run(argv, env=env | {"PATH": os.environ["PATH"], "AURORA_CONFIG_ROOT": other},
                                  capture_output=True, timeout=DEADLINE_S, check=False)
            self.assertEqual(done.returncode, status, (cluster, env, done.stderr))

    def test_https_through_zookeeper(self):
        port = free_port()
        flags = [f"-https_port={port}", f"-tls_cert={self.pair[0]}", f"-tls_key={self.pair[1]}"]
        with Cluster(simulate=True, zk=True, session_ms=20000, flags=[*flags, "-serverset_endpoint_name=https"]) as c:
            west = {"name": "west", "zk": c.zk.address, "scheduler_zk_path": "/aurora/scheduler"}
            for trust, status in (({}, 30), ({"ca_file": self.ca.cert}, 0)):
                write(c.dir, "clusters.json", json.dumps([west | trust]))
                self.assertEqual(aurora(c, "job list west/www").returncode, status)

    def test_certificate_errors_are_not_retried(self):
        for line in ("job list local/www", "events", "job endpoints --watch www/prod/a", "job killall www/prod/a"):
            for env, hint in (({}, "ca_file"), ({"SSL_CERT_FILE": "/nonexistent"}, "Correct SSL_CERT_FILE")):
                done = aurora(self.c, line, self.url, **env)
                self.assertEqual(done.returncode, 30, line)
                self.assertIn(hint, done.stdout)

    def test_an_expired_certificate(self):
        (cert, key), port = self.ca.issue("expired", days=-1), free_port()
        with Cluster(simulate=True, flags=[f"-https_port={port}", f"-tls_cert={cert}", f"-tls_key={key}"]) as c:
            self.assertIn(f"WARN certificate-expired file={cert}", c.scheduler.log)
            done = aurora(c, "job list local/www", f"https://127.0.0.1:{port}", SSL_CERT_FILE=self.ca.cert)
        self.assertIn("expired", done.stdout)
        self.assertNotIn("ca_file", done.stdout)

    @in_ci
    def test_no_password_after_a_downgrade(self):
        password = login("root")["Authorization"]
        for hops, expected in (("https http", None), ("http https http", None), ("https http http", None),
                               ("https https", password), ("http http", password)):
            with self.subTest(hops):
                *redirects, last = [self.pair if hop == "https" else None for hop in hops.split()]
                url, logins = recording_server(self, 401, certificate=last)
                for pair in reversed(redirects):
                    url, first = recording_server(self, 307, url, pair)
                done = aurora(self.c, "job list local/www", url, "root", SSL_CERT_FILE=self.ca.cert)
                self.assertEqual((done.returncode, first, logins), (30, [password], [expected]))
                self.assertEqual("No credentials are sent" in done.stdout, not expected)

    def on_terminal(self, line, cluster=None):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        aurora(cluster or self.c, line, output=theirs, TERM="xterm", COLUMNS="300")
        os.close(theirs)
        data = b""
        with contextlib.suppress(OSError):  # the end of a terminal's output
            while piece := os.read(ours, 65536):
                data += piece
        return data.decode()

    def test_control_characters(self):
        succeed(self.c, "startJobUpdate", request=update_request(job("text")), message=CONTROLS)
        line = "update info www/prod/text"
        self.assertIn("\x1b[1m", self.on_terminal(line), "the client's own colours")
        for text in (self.on_terminal(line), aurora(self.c, line).stdout):
            self.assertIn(ESCAPED, text)
            self.assertIn(r"\u007f§", text)
        self.assertIn(json.dumps(CONTROLS), json.dumps(json.loads(aurora(self.c, line + " --json").stdout)))

    def test_a_message_forges_no_line(self):
        text = "a\u202eb\u2066c\u2026\n9  RUNNING  fake"
        description = job("forged", isService=True, metadata=[{"key": "k", "value": text}])
        run_job(self.c, job("forged", isService=True))
        succeed(self.c, "applyJob", request={"description": description, "message": text})
        unmet = {"name": text, "constraint": {"value": {"values": [text]}}}
        succeed(self.c, "createJob", description=job("stuck", constraints=[unmet]))
        for line in ("job history www/prod/forged", "job status www/prod/stuck"):
            shown = aurora(self.c, line).stdout
            self.assertIn("a\\u202eb\\u2066c\u2026 9  RUNNING  fake", shown)
            self.assertNotIn("\n9  RUNNING", shown)

    def test_no_subcommand_prints_control_characters(self):
        text = CONTROLS + "\tend"
        with Cluster(simulate=True, master_flags=[f"--agent-hostname=h{CONTROLS}"]) as c:
            wrong = {"name": text, "constraint": {"value": {"values": [text]}}}
            common = {"command": text, "metadata": [{"key": text, "value": text}], "contactEmail": text}
            run_job(c, job("web", isService=True, **common))
            succeed(c, "scheduleCronJob", description=job("cron", **common) | {"cronSchedule": NOT_DUE})
            succeed(c, "applyJob", request={"description": job("stuck", constraints=[wrong], isService=True, **common),
                                            "message": text})
            succeed(c, "startJobUpdate", request=update_request(job("next", **common)), message=text)
            run_job(c, job("dead", **common))
            succeed(c, "killTasks", job=job("dead")["key"], message=text)
            file = write(c.dir, "job.json", json.dumps({"job": "www/prod/web", "command": "true", "service": True}))
            lines = [f"job {verb} local/www/prod/{name}" for name in ("web", "stuck")
                     for verb in ("status", "export", "history", "endpoints")] + ["job status local/www/prod/dead"]
            lines += [f"job plan {file}", f"job diff local/www/prod/web {file}", "job list local/www", "agent list",
                      "status", "cron show local/www/prod/cron", "update info local/www/prod/next", "update list local"]
            shown = ""
            for line in lines:
                shown += re.sub(r"\x1b\[([0-4]\d?)?m|\r\n", "", self.on_terminal(line, c))  # the client's own colours
                done = aurora(c, line + " --json")
                self.assertEqual(done.returncode, 0, (line, done.stdout))
                shown += done.stdout
                self.assertNotRegex(shown, r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", line)
            self.assertIn("§\tend", shown)

            os.chmod(write(c.dir, "ssh", "#!/bin/sh\necho started\n"), 0o755)
            self.assertIn("is not a valid user and host", aurora(c, "task ssh local/www/prod/web").stdout)
            self.assertIn(ESCAPED, aurora(c, "task run local/www/prod/web true").stdout)

    def test_task_output_is_unchanged_only_in_pipes(self):
        run_job(self.c, job("loud", command=r"printf '\033[2J\n'; exec sleep 1000"))
        wait_until(lambda: "\x1b[2J" in aurora(self.c, "task logs www/prod/loud").stdout, DEADLINE_S)
        self.assertIn(r"\u001b[2J", self.on_terminal("task logs www/prod/loud"))
        os.chmod(write(self.c.dir, "ssh", "#!/bin/sh\nprintf '\\033[2J\\n'\n"), 0o755)
        self.assertIn("\x1b[2J", aurora(self.c, "task run www/prod/loud true").stdout)
        self.assertIn(r"\u001b[2J", self.on_terminal("task run www/prod/loud true"))

    def test_a_host_is_no_option_of_ssh(self):
        with Cluster(simulate=True, master_flags=["--agent-hostname=-Efile"]) as c:
            run_job(c, job("a"))
            for program in ("ssh", "scp"):
                os.chmod(write(c.dir, program, "#!/bin/sh\necho started\n"), 0o755)
            for line in ("task run {} true", "task ssh {}", "task scp {}:file ."):
                self.assertIn("is not a valid user and host", aurora(c, line.format("local/www/prod/a/0")).stdout)

    def test_a_role_is_no_option_of_ssh(self):
        run_job(self.c, job("a", "-Efile"))
        for program in ("ssh", "scp"):
            os.chmod(write(self.c.dir, program, "#!/bin/sh\necho started\n"), 0o755)
        for line in ("task run {} true", "task ssh {}", "task scp {}:file ."):
            done = aurora(self.c, line.format("local/-Efile/prod/a/0"))
            self.assertEqual(done.returncode, 6)
            self.assertIn("is not a valid user and host", done.stdout)
        self.assertIn("started", aurora(self.c, "task ssh --ssh-user=www local/-Efile/prod/a/0").stdout)


if __name__ == "__main__":
    unittest.main()
