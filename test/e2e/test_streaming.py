"""Large responses are streamed in every encoding, clients pay for what they hold, and a broken body shows."""
import gzip
import http.client
import json
import re
import resource
import socket
import unittest
from pathlib import Path

import thrift_api
from cluster import Cluster, free_port, wait_until
from thrift.protocol import TBinaryProtocol
from thrift.transport import TSocket, TTransport
from tiers import in_ci

TIER = "full"

ttypes, service = thrift_api.generate()
MB = 1 << 20


def key(role):
    return {"role": role, "environment": "prod", "name": "job"}


def create(cluster, role, instances, command, cpus=1000, disk_mb=32):
    task = {"resources": [{"numCpus": cpus}, {"ramMb": 32}, {"diskMb": disk_mb}],
            "executorConfig": {"name": "CommandExecutor", "data": command}}
    response = cluster.rpc("createJob", description={"key": key(role), "instanceCount": instances, "taskConfig": task})
    assert response["responseCode"] == "OK", response


class HttpTest(unittest.TestCase):
    def connect(self, source="127.0.0.1"):
        sock = socket.create_connection(("127.0.0.1", self.cluster.scheduler.http_port), 60, (source, 0))
        self.addCleanup(sock.close)
        return sock

    def get(self, path, source="127.0.0.1", version="1.1", headers=""):
        """The response, with its body still unread."""
        with self.connect(source) as sock:
            sock.sendall(f"GET {path} HTTP/{version}\r\nHost: x\r\n{headers}\r\n".encode())
            response = http.client.HTTPResponse(sock)
        self.addCleanup(response.close)
        response.begin()
        return response


class StreamingTest(HttpTest):
    @classmethod
    def setUpClass(cls):
        cls.thrift_port = free_port()
        cls.cluster = Cluster(simulate=True, flags=[f"-thrift_port={cls.thrift_port}"],
                              env={"ASAN_OPTIONS": "quarantine_size_mb=1"})
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start()
        create(cls.cluster, "medium", 60, "é<" * 3000)
        create(cls.cluster, "large", 1500, "x" * 100000)

    @in_ci
    def test_every_encoding_equals_its_small_pages(self):
        s = self.cluster.scheduler
        pages = [{"role": "medium", "offset": i, "limit": 5} for i in range(0, 60, 5)]
        for prefix in ("/api/v1", "/apibeta"):
            def read(query, chunked, prefix=prefix):
                _, headers, body = s.request("POST", f"{prefix}/getTasksStatus", json.dumps({"query": query}))
                self.assertEqual("Transfer-Encoding" in headers, chunked)
                return json.loads(body)["result"]["scheduleStatusResult"]["tasks"]
            self.assertEqual(read({"role": "medium"}, True), [t for page in pages for t in read(page, False)])

        clients = [thrift_api.client(service, s.http_port, t)[0] for t in thrift_api.PROTOCOLS]
        for kind in (TTransport.TFramedTransport, TTransport.TBufferedTransport):
            sock = TSocket.TSocket("127.0.0.1", self.thrift_port)
            sock.setTimeout(60000)
            sock.open()
            self.addCleanup(sock.close)
            clients.append(service.Client(TBinaryProtocol.TBinaryProtocol(kind(sock))))

        def tasks(client, **query):
            return client.getTasksStatus(ttypes.TaskQuery(**query)).result.scheduleStatusResult.tasks
        expected = [t for page in pages for t in tasks(clients[0], **page)]
        for client in clients:
            self.assertEqual(tasks(client, role="medium"), expected)
            self.assertEqual(tasks(client, role="nobody"), [])

    def test_gzip_http_1_0_head_and_pipelining(self):
        path = "/api/v1/getTasksStatus?role=medium"
        expected = self.get(path).read()
        for version in ("1.0", "1.1"):
            response = self.get(path, version=version, headers="Accept-Encoding: gzip\r\n")
            self.assertEqual(gzip.decompress(response.read()), expected)
        self.assertEqual(self.get(path, version="1.0").length, len(expected))

        sock = self.connect()
        sock.sendall("".join(f"{verb} {path} HTTP/1.1\r\nHost: x\r\n\r\n" for verb in ("GET", "HEAD", "GET")).encode()
                     + b"GET /health HTTP/1.0\r\n\r\n")
        responses = b"".join(iter(lambda: sock.recv(MB), b"")).split(b"HTTP/1.1 200")[1:]
        bodies = [re.sub(rb"(?:^|\r\n)[0-9a-f]+\r\n", b"", r.split(b"\r\n\r\n", 1)[1]).strip() for r in responses]
        self.assertEqual(bodies, [expected, b"", expected, b"OK"])

    def test_a_read_takes_little_memory(self):
        proc = Path(f"/proc/{self.cluster.scheduler.pid}")

        def peak():
            return int(re.search(r"VmHWM:\s+(\d+)", (proc / "status").read_text())[1]) << 10
        before = peak()
        unread = self.get("/api/v1/getTasksStatus?role=large")
        response = self.get("/api/v1/getTasksStatus?role=large")
        self.assertGreater(sum(map(len, iter(lambda: response.read(MB), b""))), 140 * MB)
        self.assertEqual(unread.status, 200)
        self.assertLess(peak() - before, 32 * MB)

    def test_a_response_shows_one_moment(self):
        create(self.cluster, "doomed", 300, "x" * 100000)
        response = self.get("/api/v1/getTasksStatus?role=doomed")
        self.assertEqual(self.cluster.rpc("killTasks", job=key("doomed"))["responseCode"], "OK")
        tasks = json.loads(response.read())["result"]["scheduleStatusResult"]["tasks"]
        self.assertEqual([t["status"] for t in tasks], ["PENDING"] * 300)

    def test_unread_responses_are_charged_to_their_client(self):
        greedy = [self.connect("127.0.0.3") for _ in range(7)]
        for sock in greedy:
            sock.sendall(b"GET /api/v1/getTasksStatus?role=large HTTP/1.1\r\nHost: x\r\n\r\n" * 64)
        wait_until(lambda: self.get("/state", "127.0.0.3").status == 429, 30, 0.1)
        self.assertEqual(self.get("/api/v1/getJobs", "127.0.0.3").status, 503)
        self.assertEqual(self.get("/health", "127.0.0.3").status, 200)
        self.assertEqual(len(self.cluster.tasks(role="medium")), 60)

        for sock in greedy:
            sock.close()
        wait_until(lambda: self.get("/state", "127.0.0.3").status == 200, 30, 0.1)


class BrokenBodyTest(HttpTest):
    def test_a_shutdown_truncates_a_response_visibly(self):
        self.cluster = self.enterContext(Cluster(simulate=True))
        create(self.cluster, "large", 300, "x" * 100000)
        self.cluster.rpc("performBackup")
        backup, = self.cluster.rpc("listBackups")["result"]["listBackupsResult"]["backups"]
        self.cluster.rpc("stageRecovery", backupId=backup)
        staged = self.cluster.rpc("queryRecovery", query={})["result"]["queryRecoveryResult"]
        self.assertEqual(len(staged["tasks"]), 300)

        responses = [self.get("/api/v1/getTasksStatus", version="1.0"), self.get("/api/v1/queryRecovery")]
        self.assertEqual(self.cluster.scheduler.stop(), 0)
        for response in responses:
            self.assertRaises(http.client.IncompleteRead, response.read)

    def test_downloads(self):
        self.cluster = self.enterContext(Cluster())
        create(self.cluster, "www", 1, "touch empty; yes abcdefgh | head -c 30000000 >big; cp big rotated; touch done; "
               "sleep 600", cpus=0.1, disk_mb=128)
        sandbox = wait_until(lambda: next(Path(self.cluster.dir).rglob("done"), None), 60).parent
        path = f"/api/v1/download?task={self.cluster.tasks()[0]['assignedTask']['taskId']}&file="
        self.assertEqual(self.get(path + "empty").read(), b"")

        response = self.get(path + "rotated")
        (sandbox / "rotated").write_bytes(b"")
        self.assertRaises(http.client.IncompleteRead, response.read)

        responses = [self.get(path + "big", version=version) for version in ("1.0", "1.1")]
        self.cluster.master.stop()
        for response in responses:
            self.assertRaises(http.client.IncompleteRead, response.read)


class DescriptorTest(HttpTest):
    def test_clients_cannot_take_the_last_descriptors(self):
        self.cluster = self.enterContext(Cluster(simulate=True, start=False))
        s = self.cluster.scheduler
        s.argv = ["prlimit", "--nofile=128:256", *s.argv]
        self.cluster.start()
        self.assertEqual(resource.prlimit(s.pid, resource.RLIMIT_NOFILE), (256, 256))
        self.assertIn("WARN low-file-limit", s.log)
        operator = self.connect()
        operator.sendall(b"POST /api/v1/performBackup HTTP/1.1\r\n")

        def occupy(source):
            for _ in range(150):
                self.connect(source).sendall(b"GET /vars HTTP/1.1\r\n")
        occupy("127.0.0.2")
        self.assertEqual([self.get(path, "127.0.0.2").status for path in ("/tiers", "/health")], [429, 200])
        self.assertEqual(self.get("/tiers", version="1.0").status, 200)
        occupy("127.0.0.3")
        occupy("127.0.0.4")
        self.assertEqual([self.get(path).status for path in ("/health", "/leaderhealth")], [200, 200])

        operator.sendall(b"Host: x\r\n\r\n")
        self.assertIn(b"200 OK", operator.recv(1000))
        self.assertEqual(len(list(Path(self.cluster.dir, "backups").glob("*[0-9]"))), 1)
        with socket.create_connection(("127.0.0.1", s.libprocess_port), 30) as peer:
            peer.sendall(b"GET /metrics/snapshot HTTP/1.0\r\n\r\n")
            self.assertIn(b"200 OK", peer.recv(1000))


if __name__ == "__main__":
    unittest.main()
