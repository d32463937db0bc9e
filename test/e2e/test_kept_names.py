"""aurora-names between a client and a scheduler that exits, hangs and returns."""
import contextlib
import json
import os
import signal
import socket
import struct
import threading
import time
import unittest
from pathlib import Path

from cluster import Cluster, Process, free_port, wait_until
from dns_client import ask_quickly, dig, query_bytes, summary
from secured import succeed
from tiers import extended

TIER = "ci"

DEADLINE_S = 60
DB, WEB = "db.prod.www.aurora", "_http._tcp.web.prod.www.aurora"


class KeptNames(unittest.TestCase):
    def setUp(self):
        self.theirs, self.port = free_port(), free_port()
        self.c = self.enterContext(Cluster(agents=0, simulate=True, flags=[f"-dns_port={self.theirs}"],
                                           master_flags=["--allocation-interval=100ms"]))
        self.c.master.post("/control/agents/add", {"hostname": "10.1.0.1"})
        self.deploy("db", 1)

        # The first scheduler in the list is down.
        argv = [f"{self.c.build}/aurora-names", str(self.port), str(self.theirs), "127.0.0.2", "127.0.0.1"]
        keeper = Process("aurora-names", argv, self.c.dir)
        keeper.spawn()
        self.addCleanup(keeper.stop)
        keeper.wait_ready(lambda: ask_quickly(self.port, DB) == ("NOERROR", 1))

    def deploy(self, name, instances):
        job = {"job": f"www/prod/{name}", "command": "sleep 600", "cpus": 0.01, "ram": "1 MB", "disk": "1 MB",
               "ports": ["http"], "instances": instances}
        self.assertEqual(self.c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(job))[0], 200)
        service = f"_http._tcp.{name}.prod.www.aurora"
        wait_until(lambda: len(dig(self.theirs, service, "SRV").answer) == instances, DEADLINE_S)

    def kill_db(self):
        succeed(self.c, "killTasks", job={"role": "www", "environment": "prod", "name": "db"})

    def test_names_outlast_the_scheduler(self):
        self.deploy("web", 40)
        instances = dig(self.port, WEB, "SRV").data
        self.assertEqual(len(instances), 40)
        self.assertEqual(dig(self.port, "wiki.prod.www.aurora").status, "NXDOMAIN")

        self.c.scheduler.stop()
        for option in ("+notcp", "+tcp", "+noedns"):
            self.assertEqual(dig(self.port, DB.upper(), option).data, ["10.1.0.1"])
            reply = dig(self.port, WEB, "SRV", option)
            self.assertEqual((reply.data, "EDNS" in reply.text), (instances, option != "+noedns"))
        self.assertEqual(dig(self.port, DB, "AAAA").status, "NOERROR")
        self.assertEqual(ask_quickly(self.port, "wiki.prod.www.aurora"), ("NXDOMAIN", 0))
        self.assertEqual(ask_quickly(self.port, "new.prod.www.aurora"), ("SERVFAIL", 0))

        self.c.scheduler.start()
        self.kill_db()
        wait_until(lambda: ask_quickly(self.port, DB)[1] == 0, DEADLINE_S)

    @extended
    def test_the_first_query_after_a_change_sees_it(self):
        self.kill_db()
        self.assertEqual(ask_quickly(self.port, DB)[1], 0)

    @extended
    def test_a_scheduler_that_hangs_and_many_queries_on_one_connection(self):
        os.kill(self.c.scheduler.pid, signal.SIGSTOP)
        self.addCleanup(os.kill, self.c.scheduler.pid, signal.SIGCONT)
        self.assertEqual(ask_quickly(self.port, DB), ("NOERROR", 1))

        queries = [query_bytes(DB, query_id=i) for i in range(1000)]
        with socket.create_connection(("127.0.0.1", self.port), DEADLINE_S) as s, s.makefile("rb") as responses:
            s.sendall(b"".join(struct.pack("!H", len(query)) + query for query in queries))
            s.shutdown(socket.SHUT_WR)
            for i in range(len(queries)):
                self.assertEqual(summary(responses.read(*struct.unpack("!H", responses.read(2)))), (i, "NOERROR", 1))

    @extended
    def test_servfail_hides_neither_another_scheduler_nor_the_last_response(self):
        starting = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        starting.bind(("127.0.0.2", self.theirs))

        def fail_all():
            with contextlib.suppress(OSError):
                while True:
                    query, client = starting.recvfrom(512)
                    starting.sendto(query[:2] + b"\x80\x02" + query[4:], client)

        threading.Thread(target=fail_all, daemon=True).start()
        for i in range(100):
            self.assertEqual(ask_quickly(self.port, f"x{i}.aurora"), ("NXDOMAIN", 0))
        self.c.scheduler.stop()
        self.assertEqual(ask_quickly(self.port, DB), ("NOERROR", 1))

    @extended
    def test_unknown_names_and_malformed_queries_displace_nothing(self):
        with socket.socket(type=socket.SOCK_DGRAM) as s:
            query = query_bytes(DB)
            for i in range(len(query)):
                s.sendto(query[:i], ("127.0.0.1", self.port))
                s.sendto(query[:i] + b"\xff" + query[i + 1:], ("127.0.0.1", self.port))
        for i in range(5000):
            ask_quickly(self.port, f"x{i}.aurora")

        self.c.scheduler.stop()
        self.assertEqual(ask_quickly(self.port, DB), ("NOERROR", 1))
        self.assertEqual([ask_quickly(self.port, f"x{i}.aurora")[0] for i in (0, 4999)], ["SERVFAIL", "NXDOMAIN"])

    @extended
    def test_a_name_that_no_task_asks_for_stays_current(self):
        self.kill_db()
        time.sleep(35)  # any query would refresh the name itself
        self.c.scheduler.stop()
        self.assertEqual(ask_quickly(self.port, DB), ("NOERROR", 0))


class JobAddresses(unittest.TestCase):
    def test_only_a_machine_with_the_file_gets_the_address_of_a_job(self):
        theirs, port = free_port(), free_port()
        c = self.enterContext(Cluster(agents=1, simulate=True, master_flags=["--agent-hostname=127.0.0.2"],
                                      flags=[f"-dns_port={theirs}", "-job_addresses=198.19.0.0/16"]))
        for name, ports in ("db", ["sql"]), ("worker", []):
            job = {"job": f"www/prod/{name}", "command": "sleep 600", "ports": ports}
            self.assertEqual(c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(job))[0], 200)
        c.wait_statuses(["RUNNING"] * 2)

        names = Path(c.dir, "names")
        argv = [f"{c.build}/aurora-names", f"--job-addresses={names}", str(port), str(theirs), "127.0.0.1"]
        keeper = Process("aurora-names", argv, c.dir)
        keeper.spawn()
        self.addCleanup(keeper.stop)
        keeper.wait_ready(lambda: ask_quickly(port, DB) == ("NOERROR", 1))
        self.assertEqual(dig(port, DB).data, ["127.0.0.2"])

        # A file that lags does not bring the agents back. Its malformed lines are skipped.
        malformed = b"\nx y\n\0\xff\n198.19.0.99 tcp 1\n" + b"1" * 9999
        names.write_bytes(b"198.19.0.0\n" + malformed + b"\n198.19.9.9 Unasked.prod.www.aurora")
        wait_until(lambda: dig(port, DB).data != ["127.0.0.2"], DEADLINE_S)
        request = {"machine": {"name": "test"}}
        jobs = succeed(c, "getAddressState", request=request)["result"]["addressState"]["jobs"]
        db, instance = sorted(jobs, key=lambda job: job["job"])
        self.assertEqual([dig(port, DB, option).data for option in ("+notcp", "+tcp")], [[db["address"]]] * 2)
        self.assertEqual(dig(theirs, DB).data, ["127.0.0.2"])
        for name in f"0.{DB}", f"all.{DB}", f"0.all.{DB}":
            self.assertEqual((dig(port, name).data, dig(theirs, name).data), ([instance["address"]], ["127.0.0.2"]))
        self.assertEqual(dig(port, "worker.prod.www.aurora").data, ["198.19.0.2"], "containers reach 127.0.0.2 there")

        c.scheduler.stop()
        self.assertEqual(dig(port, "UNASKED.prod.www.aurora").data, ["198.19.9.9"])
        reply = dig(port, "unasked.prod.www.aurora", "AAAA")
        self.assertEqual((reply.status, reply.data), ("NOERROR", []))


if __name__ == "__main__":
    unittest.main()
