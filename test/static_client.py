"""Runs the client of `make client` in a root directory with only musl, and its image in Docker. `make test-client`
gives it a network of its own."""
import os
import shutil
import socketserver
import struct
import subprocess
import threading
import unittest
from pathlib import Path

from cluster import Cluster, free_port
from engines import Engine
from secured import require_logins
from test_docs import steps

HOST, BRIDGE = "scheduler.test", "172.17.0.1"
CLIENT = Path(os.environ["BUILD"], "client")
APPLICATION = "application: www-data/prod/app\njobs:\n- {job: www-data/prod/web, command: sleep 999}\n"


class Names(socketserver.BaseRequestHandler):
    """Responds to each DNS query of type A with 127.0.0.1."""

    def handle(self):
        query, server = self.request
        question = query[12:query.index(0, 12) + 5]
        n = question.endswith(b"\0\1\0\1")
        record = struct.pack("!HHHIH4B", 0xc00c, 1, 1, 60, 4, 127, 0, 0, 1)
        server.sendto(query[:2] + struct.pack("!5H", 0x8180, 1, n, 0, 0) + question + record * n, self.client_address)


def setUpModule():
    assert "UP" not in subprocess.check_output(["ip", "link"], text=True), "run it with make test-client"
    unittest.addModuleCleanup(Engine("docker").start().stop)


class StaticClientTest(unittest.TestCase):
    def setUp(self):
        names = self.enterContext(socketserver.UDPServer(("127.0.0.53", 53), Names))
        threading.Thread(target=names.serve_forever, daemon=True).start()
        self.addCleanup(names.shutdown)

        c = self.enterContext(Cluster(agents=1, start=False))
        self.port, self.certificate, self.root = free_port(), Path(c.dir, "cert.pem"), Path(c.dir, "root")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={HOST}", "-addext",
                        f"subjectAltName=DNS:{HOST},IP:127.0.0.1,IP:{BRIDGE}", "-keyout", f"{c.dir}/key.pem",
                        "-out", self.certificate], check=True, capture_output=True)
        c.scheduler.argv += [f"-https_port={self.port}", f"-tls_cert={self.certificate}", f"-tls_key={c.dir}/key.pem"]
        c.scheduler.argv.remove("-ip=127.0.0.1")
        require_logins(c, "-private_reads=true")
        c.start()
        shutil.copytree(CLIENT / "musl/files", self.root, symlinks=True, ignore=shutil.ignore_patterns("etc"))
        self.assertTrue(list(self.root.rglob("ld-musl-*.so.1")))
        shutil.copy(CLIENT / "aurora", self.root)

    def put(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def aurora(self, line, status=0, host=HOST, **env):
        done = subprocess.run([shutil.which("chroot"), self.root, "/aurora", *line.split()], capture_output=True,
                              env={"AURORA_URL": f"https://{host}:{self.port}", **env}, text=True, timeout=120,
                              check=False)
        self.assertEqual(done.returncode, status, done)
        return done.stdout + done.stderr

    def test_names_cas_and_users(self):
        # Without a file of CAs, the built-in ones are loaded, and do not know this certificate.
        self.assertIn("self-signed", self.aurora("job list", 30, host="127.0.0.1"))

        # Without $HOME, the password is found through /etc/passwd.
        self.put("etc/resolv.conf", "nameserver 127.0.0.53\n")
        self.put("etc/nsswitch.conf", "hosts: mdns4_minimal resolve\npasswd: sss systemd\n")
        self.put("etc/passwd", "root:x:0:0::/srv/ci:/bin/sh\n")
        self.put("srv/ci/.netrc", f"machine {HOST} login root password pw-root\n")
        for path in ("etc/ssl/certs/ca-certificates.crt", "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                     "etc/ssl/cert.pem"):
            self.put(path, self.certificate.read_text())
            self.aurora("job list")
            (self.root / path).rename(self.root / "ca.pem")
        token = self.aurora("token create --deploy www-data ci", SSL_CERT_FILE="/ca.pem").split()[0]

        # A pipeline has only its token and its file. The CA that the token names is read through /proc.
        (self.root / "proc").mkdir()
        subprocess.run(["mount", "-t", "proc", "-o", "ro", "proc", self.root / "proc"], check=True)
        self.addCleanup(subprocess.run, ["umount", self.root / "proc"], check=True)
        for directory in ("etc", "srv"):
            shutil.rmtree(self.root / directory)
        self.put("etc/hosts", f"127.0.0.1 {HOST}\n")
        self.put("app.yaml", APPLICATION)
        self.assertIn("is running", self.aurora("job run app.yaml", AURORA_TOKEN=token))
        self.assertIn("Destroyed", self.aurora("app destroy --yes www-data/prod/app", AURORA_TOKEN=token))

    def test_the_image_as_the_manual_runs_it(self):
        self.put("etc/hosts", f"127.0.0.1 {HOST}\n")
        self.put("home/.netrc", f"machine {HOST} login root password pw-root\n")
        self.put("ca.pem", self.certificate.read_text())
        token = self.aurora("token create --deploy www-data ci", HOME="/home", SSL_CERT_FILE="/ca.pem").split()[0]
        self.put("laptop/app.yaml", APPLICATION)
        shutil.copy(CLIENT / "aurora-image.tar", self.root / "laptop")
        env = os.environ | {"AURORA_URL": f"https://{BRIDGE}:{self.port}", "AURORA_TOKEN": token}

        def enter(line):
            done = subprocess.run(["bash", "-c", line], cwd=self.root / "laptop", env=env, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=180, check=False)
            self.assertEqual(done.returncode, 0, done)
            return done.stdout + done.stderr

        load, client = (c.text for where, block in steps("docs/installing.md") if where for c in block
                        if c.matches("docker "))
        self.assertIn("localhost/aurora", enter(load))
        self.assertIn("is running", enter(client.replace("job list", "job run app.yaml")))
        self.assertIn("www-data/prod/web", enter(client))


if __name__ == "__main__":
    unittest.main()
