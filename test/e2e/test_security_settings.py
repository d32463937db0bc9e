"""Each security setting acts, or the start reports that it does not."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import unittest

from certs import Authority, openssl
from cluster import Cluster, free_port, wait_until
from secured import DEADLINE_S, job, login, manual_block, recording_server, require_logins, run_job, succeed, write
from tiers import in_ci

TIER = "full"

OWN_NAME = socket.getnameinfo(("127.0.0.1", 0), 0)[0]
V1_2, V1_3 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3


class SecuritySettingsTest(unittest.TestCase):
    def setUp(self):
        self.c = Cluster(simulate=True, start=False)
        self.addCleanup(self.c.close)
        self.s = self.c.scheduler
        self.ca = Authority(self.c.dir)
        self.own = self.ca.issue("own")

    def configure(self, **variables):
        if self.s.alive:
            self.s.kill9()
        pathlib.Path(self.s.log_path).unlink(missing_ok=True)
        usual = {"ENABLED": "true", "CERT_FILE": self.own[0], "KEY_FILE": self.own[1], "CA_FILE": self.ca.cert}
        self.s.env = {k: v for k, v in self.s.env.items() if "_SSL_" not in k}
        self.s.env |= {f"LIBPROCESS_SSL_{k}": v for k, v in (usual | variables).items()}

    def restart(self, **variables):
        self.configure(**variables)
        self.s.start(active=False)

    def expect_log(self, text):
        wait_until(lambda: text in self.s.log, DEADLINE_S, what=text)

    def expect_rejected_start(self, text):
        self.s.spawn()
        self.assertEqual(self.s.popen.wait(DEADLINE_S), 1)
        self.assertIn(text, self.s.log)

    def is_served(self, pair=None, version=V1_3, ciphers="DEFAULT", curve=None, port=None):
        context = ssl.create_default_context(cafile=self.ca.cert)
        context.load_cert_chain(*pair or self.own)
        context.minimum_version = context.maximum_version = version
        context.set_ciphers(ciphers)
        if curve:
            context.set_ecdh_curve(curve)
        c = http.client.HTTPSConnection("127.0.0.1", port or self.s.libprocess_port, timeout=30, context=context)
        try:
            with contextlib.closing(c):
                c.request("GET", "/health" if port else "/metrics/snapshot")
                return c.getresponse().status == 200
        except (ssl.SSLError, ConnectionError):
            return False

    def peers(self):
        return {"name": self.ca.issue("name", f"DNS:{OWN_NAME}"), "ip": self.ca.issue("ip", "IP:127.0.0.1"),
                "cn": self.ca.issue(OWN_NAME, "DNS:other.test"),
                "upper": self.ca.issue("upper", f"DNS:{OWN_NAME.upper()}"),
                "second cn": self.ca.issue(f"first/CN={OWN_NAME}", "DNS:other.test", "second"),
                "other": self.ca.issue("other", "DNS:other.test,IP:127.0.0.9")}

    def test_names_of_clients(self):
        peers = self.peers()
        for variables, accepted in (({}, {"name", "cn"}), ({"VERIFY_IPADD": "1"}, {"name", "cn", "ip"}),
                                    ({"HOSTNAME_VALIDATION_SCHEME": "openssl"}, set(peers))):
            self.restart(REQUIRE_CLIENT_CERT="true", **variables)
            for version in (V1_2, V1_3):
                self.assertEqual({k for k, pair in peers.items() if self.is_served(pair, version)}, accepted)

    def sends_to_master(self, pair, host="127.0.0.1", refusal="mismatch", **variables):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*pair)
        self.configure(VERIFY_SERVER_CERT="true", **variables)
        self.s.argv = [a for a in self.s.argv if not a.startswith("-mesos_master_address=")]
        self.s.argv.append(f"-mesos_master_address={host}:{self.c.master.port}")
        with socket.create_server(("127.0.0.1", self.c.master.port)) as server:
            server.settimeout(DEADLINE_S)
            self.s.spawn()
            plain = server.accept()[0]
            plain.settimeout(DEADLINE_S)
            try:
                with context.wrap_socket(plain, server_side=True) as s:
                    return s.recv(4) == b"POST"
            except (ssl.SSLError, ConnectionError):
                self.expect_log(refusal)
                return False

    def test_names_of_servers(self):
        peers = self.peers()
        for scheme, by_ip, accepted in (("legacy", "0", {"name", "cn"}), ("legacy", "1", {"name", "cn", "ip"}),
                                        ("openssl", "0", {"name", "upper"}), ("openssl", "1", {"ip"})):
            variables = {"HOSTNAME_VALIDATION_SCHEME": scheme, "VERIFY_IPADD": by_ip}
            self.assertEqual({k for k, pair in peers.items() if self.sends_to_master(pair, **variables)}, accepted)

    def test_a_master_that_is_given_by_name(self):
        """127.1 serves as a host name that resolves to 127.0.0.1 everywhere, and is not its reverse name."""
        peers = {"given": self.ca.issue("given", "DNS:127.1"), "reverse": self.ca.issue("reverse", f"DNS:{OWN_NAME}"),
                 "ip": self.ca.issue("ip", "IP:127.0.0.1")}
        for scheme, by_ip, accepted in (("legacy", "0", {"reverse"}), ("legacy", "1", {"reverse", "ip"}),
                                        ("openssl", "0", {"given"}), ("openssl", "1", {"given"})):
            variables = {"HOSTNAME_VALIDATION_SCHEME": scheme, "VERIFY_IPADD": by_ip}
            self.assertEqual({k for k in peers if self.sends_to_master(peers[k], "127.1", **variables)}, accepted)

    @in_ci
    def test_causes_of_refusals(self):
        other = self.ca.issue("other", "DNS:other.test")
        self.assertFalse(self.sends_to_master(other, refusal='reason="hostname or IP address mismatch"'))
        self.assertFalse(self.sends_to_master(other, refusal='reason="IP address mismatch"',
                                              HOSTNAME_VALIDATION_SCHEME="openssl", VERIFY_IPADD="1"))
        self.s.kill9()
        self.c.master.start()
        self.restart()
        wait_until(lambda: re.search("closed in the handshake|ECONNRESET", self.s.log), DEADLINE_S)
        self.c.master.stop()

        def plain_is_reported():  # the log has at most one refusal a second
            with socket.create_connection(("127.0.0.1", self.s.libprocess_port), DEADLINE_S) as s:
                s.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return 'reason="not encrypted"' in self.s.log
        wait_until(plain_is_reported, DEADLINE_S, pause=0.2)

    def test_switches_as_mesos_reads_them(self):
        stranger = Authority(self.c.dir, "other").issue("stranger")
        for variables, required in (({}, False), ({"REQUIRE_CLIENT_CERT": ""}, True),
                                    ({"require_client_cert": "1"}, True), ({"VERIFY_SERVER_CERT": "1"}, False)):
            self.restart(**variables)
            self.assertEqual([self.is_served(), self.is_served(stranger)], [True, not required])
            self.assertNotIn("unknown variable", self.s.log)

    def test_the_cas_of_the_system_are_the_default(self):
        for trusted in (False, True):
            self.configure(REQUIRE_CLIENT_CERT="1", CA_FILE="")
            self.s.env["SSL_CERT_FILE"] = self.ca.cert if trusted else "/dev/null"  # OpenSSL's own variable
            self.s.start(active=False)
            self.assertEqual(self.is_served(), trusted)

    def test_old_versions_cannot_be_enabled(self):
        self.restart(ENABLE_TLS_V1_0="1", ENABLE_TLS_V1_1="1", CIPHERS="ALL:@SECLEVEL=0")
        self.assertFalse(self.is_served(version=ssl.TLSVersion.TLSv1_1, ciphers="ALL:@SECLEVEL=0"))
        self.expect_log('reason="unsupported protocol"')

    def test_variables_of_the_manual(self):
        self.ca.issue("scheduler1", "IP:127.0.0.1")
        lines = manual_block("sh", 1).replace("/etc/aurora/tls", self.c.dir)
        self.s.env |= dict(re.findall(r"export (\w+)=(\S+)", lines))
        self.s.start(active=False)
        stranger = Authority(self.c.dir, "other").issue("stranger")
        self.own = self.ca.issue("peer", "IP:127.0.0.1")
        self.assertEqual([self.is_served(), self.is_served(stranger)], [True, False])
        self.assertNotRegex(self.s.log, "no-effect|unprotected")

    def test_default_depth(self):
        signer, chain, peers = self.ca, "", []
        for i in range(5):
            signer = self.intermediate(signer, f"middle{i}")
            chain = pathlib.Path(signer.cert).read_text() + chain
            cert, key = signer.issue(f"leaf{i}")
            peers.append((write(self.c.dir, f"chain{i}.pem", pathlib.Path(cert).read_text() + chain), key))
        self.restart(REQUIRE_CLIENT_CERT="1", VERIFY_IPADD="1")
        self.assertEqual([self.is_served(pair) for pair in peers], [True] * 4 + [False])

    def intermediate(self, signer, name):
        middle = Authority(self.c.dir, name)
        openssl("req", "-x509", "-key", middle.key, "-subj", f"/CN={name}", "-CA", signer.cert, "-CAkey", signer.key,
                "-out", middle.cert)
        return middle

    def test_versions_ciphers_and_curves(self):
        cipher = "ECDHE-ECDSA-AES256-GCM-SHA384"
        for variables, served in (({}, [True, True]), ({"ENABLE_TLS_V1_2": "false"}, [False, True]),
                                  ({"ENABLE_TLS_V1_3": "false"}, [True, False]), ({"CIPHERS": cipher}, [True, False])):
            self.restart(**variables)
            self.assertEqual([self.is_served(version=v) for v in (V1_2, V1_3)], served)
            self.assertEqual(self.is_served(version=V1_2, ciphers="AES128"), served[0] and "CIPHERS" not in variables)
        self.restart(CIPHERS=cipher)
        self.assertFalse(self.is_served(version=V1_2, ciphers="AES128"))
        self.expect_log('reason="no shared cipher"')
        self.restart(ECDH_CURVES="P-256")
        self.assertEqual([self.is_served(curve=c) for c in ("prime256v1", "secp384r1")], [True, False])

    def test_depth_and_ca_directory(self):
        middle = self.intermediate(self.ca, "middle")
        cert, key = middle.issue("leaf")
        chain = write(self.c.dir, "chain.pem", pathlib.Path(cert).read_text() + pathlib.Path(middle.cert).read_text())
        trusted = f"{self.c.dir}/trusted"
        os.mkdir(trusted)
        shutil.copy(self.ca.cert, trusted)
        openssl("rehash", trusted)
        for depth in "01":
            self.restart(REQUIRE_CERT="1", VERIFY_IPADD="1", VERIFICATION_DEPTH=depth, CA_FILE="", CA_DIR=trusted)
            self.assertEqual([self.is_served(), self.is_served((chain, key))], [True, depth == "1"])

    def test_invalid_variables(self):
        for name in ("CIPHERS", "ECDH_CURVES", "VERIFICATION_DEPTH", "HOSTNAME_VALIDATION_SCHEME", "ENABLE_TLS_V1_3"):
            self.configure(**{name: "nonsense"})
            self.expect_rejected_start("nonsense")
        self.configure(ENABLE_TLS_V1_2="0", ENABLE_TLS_V1_3="0")
        self.expect_rejected_start("must be true")

    def test_settings_without_effect(self):
        self.s.argv += [f"-tls_cert={self.own[0]}", "-shiro_ini_path=/nonexistent"]
        for enabled, names in (("1", ["VERIFY_IPADD", "ENABLE_TLS_V1_0", "REQUIRE_CERTS"]), ("0", ["REQUIRE_CERT"])):
            self.restart(ENABLED=enabled, **dict.fromkeys(names, "true"))
            for name in names:
                self.expect_log(f"WARN no-effect variable=LIBPROCESS_SSL_{name} ")
        self.expect_log("WARN no-effect flag=tls_cert ")
        self.expect_log("WARN no-effect flag=shiro_ini_path ")

    def test_open_libprocess_port(self):
        for ip, variables, warns in (("127.0.0.1", {}, False), ("0.0.0.0", {"ENABLED": "0"}, True),
                                     ("0.0.0.0", {}, True), ("0.0.0.0", {"REQUIRE_CERT": "1"}, False),
                                     ("0.0.0.0", {"REQUIRE_CERT": "1", "SUPPORT_DOWNGRADE": "1"}, True)):
            self.s.env |= {"LIBPROCESS_IP": ip, "LIBPROCESS_ADVERTISE_IP": "127.0.0.1"}
            self.restart(**variables)
            self.s.stop()
            self.assertEqual(f"WARN unprotected address={ip}:{self.s.libprocess_port} " in self.s.log, warns)

    def test_peer_address_match(self):
        for required, sender, status in (("1", "127.0.0.2", 400), ("1", "127.0.0.1", 404), ("0", "127.0.0.2", 404),
                                         ("", "127.0.0.2", 400)):
            self.s.env["LIBPROCESS_REQUIRE_PEER_ADDRESS_IP_MATCH"] = required
            self.restart(ENABLED="false")
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.s.libprocess_port, timeout=30)) as c:
                c.request("POST", "/unknown/Message", b"", {"Libprocess-From": f"test@{sender}:1"})
                self.assertEqual(c.getresponse().status, status)

    def test_public_reads(self):
        self.s.argv.append("-private_reads=true")
        self.expect_rejected_start("-private_reads: needs -http_authentication_mechanism")
        require_logins(self.c)
        self.s.start(active=False)
        self.s.stop()
        self.assertNotIn("public-reads", self.s.log)
        self.s.argv.remove("-private_reads=true")
        self.s.start(active=False)
        self.expect_log("WARN public-reads flag=private_reads ")

    def test_key_of_another_type(self):
        port = free_port()
        self.s.argv += [f"-https_port={port}", f"-tls_cert={self.own[0]}", f"-tls_key={self.own[1]}"]
        self.restart()
        client = self.ca.issue("client")
        openssl("genrsa", "-out", self.own[1], "2048")
        os.kill(self.s.pid, signal.SIGHUP)
        wait_until(lambda: self.s.log.count("reload-failed") == 2, DEADLINE_S)
        self.assertEqual([self.is_served(client), self.is_served(client, port=port)], [True, True])
        self.configure()
        self.expect_rejected_start("does not match the certificate")

    def test_certificates_of_the_manual(self):
        subprocess.run(["sh", "-ec", manual_block("sh")], cwd=self.c.dir, check=True, capture_output=True)
        port, stem = free_port(), f"{self.c.dir}/scheduler1"
        self.s.argv += [f"-https_port={port}", f"-tls_cert={stem}.pem", f"-tls_key={stem}.key"]
        self.s.start(active=False)
        context = ssl.create_default_context(cafile=f"{self.c.dir}/ca.pem")
        plain = socket.create_connection(("127.0.0.1", port), timeout=DEADLINE_S)
        with context.wrap_socket(plain, server_hostname="scheduler1.example.com") as s:
            self.assertIn(("IP Address", "10.0.0.1"), s.getpeercert()["subjectAltName"])

    def test_webhook_with_login(self):
        url, logins = recording_server(self, 200)
        config = {"targetURL": url.replace("//", "//hook:pw%2Dhook@"), "timeoutMsec": 5000}
        self.s.argv.append("-webhook_config=" + write(self.c.dir, "hook.json", json.dumps(config)))
        self.c.start()
        run_job(self.c, job("a"))
        self.assertEqual(wait_until(lambda: logins, DEADLINE_S)[0], login("hook")["Authorization"])
        self.assertNotRegex(self.s.log, "pw(-|%2D)hook")

    def test_audit_names_targets(self):
        self.c.start()
        task, hosts = run_job(self.c, job("a")), [f"host-{i:03}.example.com" for i in range(500)]
        quota = {"resources": job("a")["taskConfig"]["resources"]}
        for method, args, target in (
                ("forceTaskState", {"taskId": task, "status": "FAILED"}, f"task={task} status=FAILED"),
                ("setQuota", {"ownerRole": "billing", "quota": quota}, "role=billing"),
                ("pruneTasks", {"query": {"role": "a user=b\n"}}, "role=a%20user%3Db%0A"),
                ("killTasks", {"job": job("a")["key"], "instances": [0, 2]}, "instances=0,2"),
                ("drainHosts", {"hosts": {"hostNames": hosts}}, "hosts=" + ",".join(hosts))):
            succeed(self.c, method, **args)
            self.expect_log(f" {target}\n")
        body = json.dumps({"hosts": {"hostNames": hosts}})
        self.s.request("POST", "/api/v1/drainHosts", body, {"Origin": "http://other.example"})
        self.expect_log(" hosts_omitted=487\n")
        succeed(self.c, "createJob?dryRun", description=job("b"))
        self.expect_log("job=www/prod/b dry_run=true outcome=OK")


if __name__ == "__main__":
    unittest.main()
