"""-thrift_port without HTTP: Debian's Thrift library over plain sockets, as clients of Aurora's first releases used it."""
import socket
import struct
import unittest

import thrift_api
from cluster import Cluster, free_port
from thrift.protocol.TBinaryProtocol import TBinaryProtocol, TBinaryProtocolAccelerated
from thrift.Thrift import TApplicationException
from thrift.transport.TSocket import TSocket
from thrift.transport.TTransport import TBufferedTransport, TFramedTransport

BODY_MAX = 32 << 20
CALL = b"\x80\1\0\1\0\0\0\x0egetRoleSummary\0\0\0\1\0"


class ThriftSocketTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.ttypes, cls.service = thrift_api.generate()
        cls.port = free_port()
        cls.c = Cluster(simulate=True, flags=[f"-thrift_port={cls.port}", "-thermos_executor_path=/dev/null"])
        try:
            cls.c.start()
        except BaseException:
            cls.c.close(failed=True)
            raise

    @classmethod
    def tearDownClass(cls):
        cls.c.close()

    def client(self, transport=TBufferedTransport, protocol=TBinaryProtocol, **options):
        wire = transport(TSocket("127.0.0.1", self.port))
        wire.open()
        self.addCleanup(wire.close)
        return self.service.Client(protocol(wire, **options))

    def job(self, name, data="true"):
        t = self.ttypes
        key = t.JobKey(role="www", environment="prod", name=name)
        resources = {t.Resource(numCpus=0.1), t.Resource(ramMb=16), t.Resource(diskMb=16)}
        config = t.TaskConfig(job=key, isService=True, priority=0, maxTaskFailures=1, resources=resources, constraints=set(),
                              container=t.Container(mesos=t.MesosContainer()),
                              executorConfig=t.ExecutorConfig(name="CommandExecutor", data=data))
        return t.JobConfiguration(key=key, taskConfig=config, instanceCount=2)

    def test_every_kind_of_client(self):
        ok = self.ttypes.ResponseCode.OK
        for number, (transport, protocol, options) in enumerate((
                (TBufferedTransport, TBinaryProtocol, {}), (TFramedTransport, TBinaryProtocol, {}),
                (TBufferedTransport, TBinaryProtocolAccelerated, {}), (TFramedTransport, TBinaryProtocolAccelerated, {}),
                (TBufferedTransport, TBinaryProtocol, {"strictWrite": False}), (TFramedTransport, TBinaryProtocol, {"strictWrite": False}))):
            with self.subTest(transport=transport.__name__, protocol=protocol.__name__, **options):
                client, job = self.client(transport, protocol, **options), self.job(f"job-{number}")
                self.assertEqual(client.createJob(job).responseCode, ok)
                r = client.getTasksStatus(self.ttypes.TaskQuery(jobKeys={job.key}))
                self.assertEqual({x.assignedTask.instanceId for x in r.result.scheduleStatusResult.tasks}, {0, 1})
                thrift_api.call_unknown(client)
                with self.assertRaises(TApplicationException) as e:
                    client.recv_getJobs()
                self.assertEqual(e.exception.type, TApplicationException.UNKNOWN_METHOD)
                self.assertEqual(client.killTasks(job.key, set(), None).responseCode, ok)

    def test_large_calls(self):
        """The body is decoded in the pool, and the answer is written from its own memory."""
        for transport in (TBufferedTransport, TFramedTransport):
            client, job = self.client(transport), self.job(f"large-{transport.__name__}", "x" * 1500000)
            job.taskConfig.executorConfig.name = "AuroraExecutor"  # a command cannot be so large
            self.assertEqual(client.createJob(job).responseCode, self.ttypes.ResponseCode.OK)
            r = client.getJobSummary("www", None)
            self.assertEqual(r.responseCode, self.ttypes.ResponseCode.OK)
            tasks = client.getTasksStatus(self.ttypes.TaskQuery(jobKeys={job.key})).result.scheduleStatusResult.tasks
            self.assertEqual([len(x.assignedTask.task.executorConfig.data) for x in tasks], [1500000] * 2)

    def raw(self, data):
        """Sends these bytes and returns what comes until the server closes the connection."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=60) as s:
            s.sendall(data)
            s.shutdown(socket.SHUT_WR)
            return b"".join(iter(lambda: s.recv(65536), b""))

    def test_calls_without_waiting(self):
        answer = self.raw(CALL)
        self.assertEqual(answer[:26], b"\x80\1\0\2\0\0\0\x0egetRoleSummary\0\0\0\1")
        self.assertEqual(self.raw(CALL * 50), answer * 50)
        frame = struct.pack(">i", len(CALL)) + CALL
        self.assertEqual(self.raw(frame * 50), (struct.pack(">i", len(answer)) + answer) * 50)

    def test_what_is_no_call_ends_the_connection(self):
        for data in (b"\x80\2" + CALL[2:], CALL[:-1] + b"\x01", CALL[:-1], struct.pack(">i", 4) + CALL, struct.pack(">i", BODY_MAX + 1) + CALL,
                     b"\0\0\0\x64" + b"\x80\1\0\1" + b"\xff" * 96, b"\xff" * 100):
            with self.subTest(data=data[:12]):
                self.assertEqual(self.raw(data), b"")
        self.assertEqual(self.raw(CALL + b"\xff" * 100), self.raw(CALL))  # what came before is answered
        self.assertIn(b" 200 OK\r\n", self.raw(b"GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"))


class FollowerTest(unittest.TestCase):
    def test_a_scheduler_without_a_leader(self):
        """It cannot redirect these clients, and says that they should try again."""
        ttypes, service = thrift_api.generate()
        port = free_port()
        with Cluster(schedulers=3, start=False, flags=["-native_log_auto_initialize=false"]) as c:
            c.zk.start()
            c.scheduler.argv.append(f"-thrift_port={port}")
            c.scheduler.start(active=False)
            wire = TFramedTransport(TSocket("127.0.0.1", port))
            wire.open()
            self.addCleanup(wire.close)
            r = service.Client(TBinaryProtocol(wire)).getRoleSummary()
            self.assertEqual((r.responseCode, r.details[0].message), (ttypes.ResponseCode.ERROR_TRANSIENT, "Storage is not READY"))


if __name__ == "__main__":
    unittest.main()
