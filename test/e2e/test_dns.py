"""-dns_port on one scheduler: the names of jobs, the protocol, and its limits."""
import contextlib
import json
import socket
import struct
import subprocess
import threading
import unittest

from cluster import Cluster, free_port, wait_until
from dns_client import ask_quickly, dig, query_bytes, summary
from private_network import enter_private_network
from secured import require_logins, succeed
from tiers import in_ci

TIER = "full"

DEADLINE_S = 60
HOSTS = {"v4": "10.1.0.1", "also": "10.1.0.2", "v6": "2001:db8::1", "named": "both.example", "lost": "unknown.example"}
CONNECTION_LIMIT = 256


def setUpModule():
    enter_private_network(["10.1.0.9 both.example", "2001:db8::9 both.example"])


class Case(unittest.TestCase):
    @classmethod
    def start(cls, *flags, agents=0, master_flags=()):
        cls.port = free_port()
        cls.c = Cluster(agents=agents, simulate=True, flags=[f"-dns_port={cls.port}", *flags],
                        master_flags=["--allocation-interval=100ms", *master_flags])
        cls.enterClassContext(cls.c)

    @classmethod
    def add_agent(cls, kind, host):
        cls.c.master.post("/control/agents/add", {"hostname": host, "attributes": f"kind:{kind}"})

    @classmethod
    def deploy(cls, key, kind=None, instances=1, available=None, **fields):
        job = {"job": key, "command": "sleep 600", "cpus": 0.01, "ram": "1 MB", "disk": "1 MB", "ports": ["http"],
               "instances": instances, **({"where": {"kind": kind}} if kind else {}), **fields}
        status, _, body = cls.c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(job))
        assert status == 200, body
        available = instances if available is None else available
        wait_until(lambda: len(cls.endpoints(key)) == available, DEADLINE_S, what=f"{key} is available")

    @classmethod
    def endpoints(cls, key):
        response = json.loads(cls.c.scheduler.get(f"/api/v1/getJobEndpoints?job={key}"))
        return response["result"]["jobEndpointsResult"]["endpoints"]

    def kill(self, key, *instances):
        job = dict(zip(("role", "environment", "name"), key.split("/"), strict=True))
        succeed(self.c, "killTasks", job=job, **({"instances": instances} if instances else {}))

    def dig(self, *arguments, **options):
        return dig(self.port, *arguments, **options)


@in_ci
class Names(Case):
    @classmethod
    def setUpClass(cls):
        cls.start()
        for kind, host in HOSTS.items():
            cls.add_agent(kind, host)
        cls.deploy("www/prod/web", ["v4", "also"], 4, ports=["http", "Admin"])
        cls.deploy("www/prod/six", "v6")

    def assert_negative(self, status, *arguments):
        reply = self.dig(*arguments)
        self.assertEqual((status, ["qr", "aa", "rd"], []), (reply.status, reply.flags, reply.answer), arguments)
        self.assertEqual([("aurora.", 2, "SOA", "aurora. hostmaster.aurora. 1 3600 600 86400 2")], reply.authority)

    def test_addresses(self):
        for transport in ("+notcp", "+tcp"):
            reply = self.dig("web.prod.www.aurora", transport)
            self.assertEqual([("web.prod.www.aurora.", 2, "A", f"10.1.0.{n}") for n in (1, 2)], sorted(reply.answer))
        self.assertEqual(["2001:db8::1"], self.dig("six.prod.www.aurora", "AAAA").data)
        self.assertEqual(["10.1.0.1", "10.1.0.2"], self.dig("web.prod.www.aurora", "ANY").data)

    def test_the_order_varies(self):
        firsts = {self.dig("web.prod.www.aurora", f"+qid={n}").answer[0][3] for n in range(1, 9)}
        self.assertEqual(2, len(firsts))

    def test_services_are_the_endpoints_and_resolve(self):
        endpoints = {f"{e['instanceId']}.web.prod.www.aurora.": e for e in self.endpoints("www/prod/web")}
        for port in ("http", "Admin"):
            reply = self.dig(f"_{port.lower()}._tcp.web.prod.www.aurora", "SRV")
            self.assertEqual(sorted(f"0 1 {e['ports'][port]} {name}" for name, e in endpoints.items()), reply.data)
            self.assertEqual(sorted((name, 2, "A", e["host"]) for name, e in endpoints.items()),
                             sorted(reply.additional))
        for name, endpoint in endpoints.items():
            self.assertEqual([endpoint["host"]], self.dig(name).data)

    def test_udp_ports(self):
        self.deploy("www/prod/syslog", "v4", ports={"logs": {"protocol": "udp"}, "http": {}})
        port = self.endpoints("www/prod/syslog")[0]["ports"]["logs"]
        self.assertEqual([f"0 1 {port} 0.syslog.prod.www.aurora."],
                         self.dig("_logs._udp.syslog.prod.www.aurora", "SRV").data)
        self.assert_negative("NXDOMAIN", "_logs._tcp.syslog.prod.www.aurora", "SRV")
        self.assertEqual(1, len(self.dig("_http._tcp.syslog.prod.www.aurora", "SRV").answer))

    def test_a_name_without_such_records_exists(self):
        for query in ("web.prod.www.aurora AAAA", "six.prod.www.aurora A", "web.prod.www.aurora SRV", "aurora A",
                      "0.web.prod.www.aurora TXT", "_http._tcp.web.prod.www.aurora A", "_tcp.web.prod.www.aurora SRV",
                      "prod.www.aurora A", "www.aurora NS", "www.aurora SOA"):
            self.assert_negative("NOERROR", *query.split())
        reply = self.dig("aurora", "SOA")
        self.assertEqual((1, []), (len(reply.answer), reply.authority))

    def test_other_names_do_not(self):
        for name in ("ads", "devel.www", "nope.prod.www", "4.web.prod.www", "00.web.prod.www",
                     "4294967296.web.prod.www", "x.web.prod.www", "0.0.web.prod.www", "_ftp._tcp.web.prod.www",
                     "_http._udp.web.prod.www", "http._tcp.web.prod.www", "a._http._tcp.web.prod.www",
                     "www/prod", ".".join("a" * 123)):
            self.assert_negative("NXDOMAIN", f"{name}.aurora", "SRV")

    def test_it_never_recurses(self):
        for query in ("example.com", ". NS", "notaurora", "x\\006aurora", "aurora.example", "-c CH -t TXT aurora"):
            reply = self.dig(*query.split())
            self.assertEqual(("REFUSED", ["qr", "rd"]), (reply.status, reply.flags), query)

    def test_the_case_of_the_question_is_kept(self):
        reply = self.dig("0.wEb.PROD.wWw.AuRoRa")
        self.assertEqual(["0.wEb.PROD.wWw.AuRoRa."], [record[0] for record in reply.answer])

    def test_keys_with_capitals_and_dots(self):
        name = "my-app.prod.shop.aurora"
        self.deploy("Shop/prod/My.App", "v4")
        self.assertEqual(["10.1.0.1"], self.dig(name).data)
        self.assert_negative("NOERROR", "shop.aurora")
        self.deploy("shop/prod/my.app", "also")
        self.assertEqual("SERVFAIL", self.dig(name).status)
        self.kill("Shop/prod/My.App")
        wait_until(lambda: self.dig(name).data == ["10.1.0.2"], DEADLINE_S)

        self.deploy("shop/prod/my-app", "v4")
        self.assertEqual(["10.1.0.1"], self.dig(name).data)
        self.kill("shop/prod/my-app")
        self.assert_negative("NOERROR", name)

    def test_an_instance_leaves_before_it_is_killed(self):
        self.deploy("www/prod/slow", "v4", 2, shutdown_delay="10m")
        self.kill("www/prod/slow", 0)
        self.assertEqual(["1.slow.prod.www.aurora."],
                         [d.split()[3] for d in self.dig("_http._tcp.slow.prod.www.aurora", "SRV").data])
        self.assert_negative("NOERROR", "0.slow.prod.www.aurora")
        self.kill("www/prod/slow", 1)
        self.assert_negative("NOERROR", "slow.prod.www.aurora")
        self.assert_negative("NOERROR", "_http._tcp.slow.prod.www.aurora", "SRV")

    def test_all_has_the_instances_that_are_not_available(self):
        script = {"label": "org.apache.aurora.metadata.kind", "value": "slow", "script": "running=3600000"}
        self.c.master.post("/control/tasks/script", script)
        self.deploy("www/prod/peers", ["v4", "also"], 3, available=0, metadata={"kind": "slow"},
                    where={"kind": ["v4", "also"], "per host": 1})
        wait_until(lambda: self.dig("all.peers.prod.www.aurora").data == ["10.1.0.1", "10.1.0.2"], DEADLINE_S)
        self.assert_negative("NOERROR", "peers.prod.www.aurora")
        self.assert_negative("NOERROR", "0.peers.prod.www.aurora")
        for kind in ("A", "ANY"):
            found = sorted(self.dig(f"{n}.all.peers.prod.www.aurora", kind).data for n in range(3))
            self.assertEqual([[], ["10.1.0.1"], ["10.1.0.2"]], found, "one instance is pending")
        for name in ("3.all", "all.all", "all.0", "_http.all", "0.0.all"):
            self.assert_negative("NXDOMAIN", f"{name}.peers.prod.www.aurora")

    def test_jobs_that_are_spelled_like_our_labels(self):
        self.deploy("ns/prod/all", "also")
        for name in ("all", "0.all", "all.all", "0.all.all"):
            self.assertEqual(["10.1.0.2"], self.dig(f"{name}.prod.ns.aurora").data, name)

    def test_the_name_server(self):
        self.assertEqual([("aurora.", 2, "NS", "ns.aurora.")], self.dig("aurora", "NS").answer)
        self.assertEqual(["127.0.0.1"], self.dig("ns.aurora").data)

    def test_the_plan_warns_of_a_name_that_is_too_long(self):
        def plan(key):
            job = json.dumps({"job": key, "command": "true"})
            return self.c.scheduler.request("POST", "/api/v1/planJob", job)[2].decode()

        self.assertNotIn("DNS name", plan(f"www/prod/{'a' * 63}"))
        self.assertIn("no DNS name: its name must have at most 63 characters for that (got 64)",
                      plan(f"www/prod/{'a' * 64}"))

    def test_agents_with_host_names(self):
        self.deploy("www/prod/named", "named")
        wait_until(lambda: self.dig("named.prod.www.aurora").data == ["10.1.0.9"], DEADLINE_S)
        self.assertEqual(["10.1.0.9", "2001:db8::9"],
                         [r[3] for r in self.dig("_http._tcp.named.prod.www.aurora", "SRV").additional])

        # That an address is unknown must not be taken for the absence of instances.
        self.deploy("www/prod/lost", "lost")
        self.deploy("www/prod/half", ["lost", "v4"], 2, where={"kind": ["lost", "v4"], "per host": 1})
        wait_until(lambda: "dns-agent-unresolved host=unknown.example" in self.c.scheduler.log, DEADLINE_S)
        self.assertEqual("SERVFAIL", self.dig("lost.prod.www.aurora").status)
        self.assertEqual(["10.1.0.1"], self.dig("half.prod.www.aurora").data)
        self.assertEqual(1, len(self.dig("_http._tcp.half.prod.www.aurora", "SRV").data))

    def test_a_silent_name_server_delays_no_query(self):
        with socket.socket(type=socket.SOCK_DGRAM) as name_server:
            name_server.bind(("127.0.0.1", 53))
            name_server.settimeout(DEADLINE_S)
            self.add_agent("silent", "silent.example")
            while b"silent" not in (lookup := name_server.recvfrom(512))[0]:
                name_server.sendto(lookup[0][:2] + b"\x81\x83" + lookup[0][4:], lookup[1])
            failures = self.c.scheduler.var("dns_agent_lookup_failures")
            self.assertEqual(("NOERROR", 2), ask_quickly(self.port, "web.prod.www.aurora"))
            self.assertEqual(failures, self.c.scheduler.var("dns_agent_lookup_failures"), "the lookup is in progress")
            for query, client in (lookup, name_server.recvfrom(512)):  # A and AAAA
                name_server.sendto(query[:2] + b"\x81\x83" + query[4:], client)

    def test_edns(self):
        self.assertIn("EDNS: version: 0, flags: do; udp: 1232", self.dig("aurora", "+dnssec", "+ednsopt=65001").text)
        self.assertNotIn("EDNS", self.dig("aurora", "+noedns").text.split("\n", 3)[3])
        self.assertEqual("BADVERS", self.dig("aurora", "+edns=1", "+noednsnegotiation").status)
        self.assertEqual("NOTIMP", self.dig("aurora", "+opcode=update").status)

    def test_bad_datagrams(self):
        good = query_bytes("web.prod.www.aurora", query_id=7)
        malformed = [good[:20], good[:4] + b"\0\2" + good[6:], good[:12] + b"\xc0\x0c\0\1\0\1", good[:12]]
        with socket.socket(type=socket.SOCK_DGRAM) as s:
            s.settimeout(DEADLINE_S)
            s.connect(("127.0.0.1", self.port))
            for message in (b"", good[:11], good[:2] + b"\x80" + good[3:], *malformed, good):
                s.send(message)
            self.assertEqual([(7, "FORMERR", 0)] * 4 + [(7, "NOERROR", 2)], [summary(s.recv(2000)) for _ in range(5)])
        self.assertIn(b'aurora_dns_responses_total{code="FORMERR"} 4\n', self.c.scheduler.get("/metrics"))


class Limits(Case):
    INSTANCES = 1500

    @classmethod
    def setUpClass(cls):
        cls.start("-dns_domain=Jobs.Example.", "-ip=0.0.0.0", "-max_starting_tasks_per_agent=0", agents=100,
                  master_flags=["--agent-hostname=10.2.0.%d"])
        cls.deploy("www/prod/big", instances=cls.INSTANCES)
        cls.deploy("www/prod/some", instances=40, where={"per host": 1})

    def connect(self):
        return self.enterContext(socket.create_connection(("127.0.0.1", self.port), DEADLINE_S))

    @staticmethod
    def framed(name, kind="A", query_id=1):
        query = query_bytes(name, kind, query_id)
        return struct.pack("!H", len(query)) + query

    @staticmethod
    def receive(reader):
        return summary(reader.read(struct.unpack("!H", reader.read(2))[0]))

    def test_truncation(self):
        name = "some.prod.www.jobs.example"
        whole = self.dig(name)
        self.assertEqual((40, False), (len(whole.answer), "tc" in whole.flags))
        for size, answers in ((whole.size, 40), (whole.size - 1, 39), (100, 28)):
            reply = self.dig(name, f"+bufsize={size}", "+ignore")
            self.assertEqual((answers, answers < 40), (len(reply.answer), "tc" in reply.flags), size)
        self.assertEqual(29, len(self.dig(name, "+noedns", "+ignore").answer))
        self.assertEqual(whole.data, self.dig(name, "+noedns").data, "dig falls back on TCP")
        self.assertLessEqual(self.dig("big.prod.www.jobs.example", "+bufsize=65535", "+ignore").size, 1232)

    def test_an_answer_beyond_the_largest_message(self):
        self.assertEqual(len({e["host"] for e in self.endpoints("www/prod/big")}),
                         len(self.dig("big.prod.www.jobs.example").answer))
        reply = self.dig("_http._tcp.big.prod.www.jobs.example", "SRV", "+tcp")
        self.assertTrue(65400 < reply.size <= 65535 and "tc" not in reply.flags, reply.size)
        self.assertEqual(len(reply.answer), len(set(reply.answer)))

    def test_the_response_comes_from_the_address_that_was_asked(self):
        self.assertEqual("NOERROR", self.dig("-b", "127.0.0.1", "jobs.example", server="127.0.0.7").status)

    def test_pipelined_queries_before_the_end_of_the_stream(self):
        s = self.connect()
        queries = b"".join(self.framed("0.big.prod.www.jobs.example", query_id=n) for n in range(300))
        s.sendall(queries[:1])
        s.sendall(queries[1:])
        s.shutdown(socket.SHUT_WR)
        with s.makefile("rb") as reader:
            self.assertEqual([(n, "NOERROR", 1) for n in range(300)], [self.receive(reader) for _ in range(300)])
            self.assertEqual(b"", reader.read())

    def test_a_query_that_is_too_large_ends_the_connection(self):
        s = self.connect()
        s.sendall(struct.pack("!H", 1233))
        self.assertEqual(b"", s.recv(1))

    def test_idle_connections_make_room(self):
        wait_until(lambda: self.c.scheduler.var("dns_connections") == 0, DEADLINE_S)
        idle = [self.connect() for _ in range(CONNECTION_LIMIT)]
        self.assertEqual("NOERROR", self.dig("jobs.example", "+tcp").status)
        self.assertEqual(b"", idle[0].recv(1))
        self.assertEqual(1, self.c.scheduler.var("dns_evicted_connections"))

    def test_a_flood_and_a_client_that_does_not_read(self):
        deaf = self.connect()
        deaf.sendall(self.framed("_http._tcp.big.prod.www.jobs.example", "SRV") * 1000)  # 65 MB of responses
        before, stop = self.c.scheduler.var("dns_truncated_responses"), threading.Event()

        def flood():
            query = query_bytes("big.prod.www.jobs.example")
            with socket.socket(type=socket.SOCK_DGRAM) as s:
                while not stop.is_set():
                    s.sendto(query, ("127.0.0.1", self.port))

        flooder = threading.Thread(target=flood)
        flooder.start()
        try:
            wait_until(lambda: self.c.scheduler.var("dns_truncated_responses") > before + 1000, DEADLINE_S)
            self.deploy("www/prod/meanwhile")
            self.assertEqual(1, len(self.dig("meanwhile.prod.www.jobs.example", "+tcp").answer))
        finally:
            stop.set()
            flooder.join()
        # The deaf client is served only as far as the kernel buffers its responses.
        responses = self.c.scheduler.vars()
        self.assertLess(responses["dns_responses_NOERROR"] - responses["dns_truncated_responses"], 1000)


class MassFailure(Case):
    def test_instances_that_are_reported_lost_stay_if_they_are_most(self):
        self.start("-mass_failure_max_tasks=1", "-mass_failure_max_agents=0", "-mass_failure_tasks_per_min=0", agents=6,
                   master_flags=["--agent-hostname=10.3.0.%d"])
        self.deploy("www/prod/web", instances=6, where={"per host": 1})
        expected = {1: range(2, 7), 2: range(3, 7), 3: range(4, 7), 4: range(2, 7)}  # only the first is given up
        for agent, hosts in expected.items():
            self.c.master.post("/control/agents/lose", {"agent": f"10.3.0.{agent}", "how": "unreachable"})
            wait_until(lambda agent=agent: len(self.endpoints("www/prod/web")) == 6 - agent, DEADLINE_S)
            self.assertEqual([f"10.3.0.{n}" for n in hosts], self.dig("web.prod.www.aurora").data)


class UnreachableAgent(Case):
    def test_an_instance_with_data_keeps_its_names_and_its_task(self):
        self.start("-mesos_role=aurora", agents=1, master_flags=["--agent-hostname=10.4.0.%d"])
        self.deploy("www/prod/db", data={"size": 1})
        self.deploy("www/prod/web")
        before = self.endpoints("www/prod/db")

        self.c.master.post("/control/agents/lose", {"agent": "10.4.0.1", "how": "unreachable"})
        wait_until(lambda: self.c.tasks(statuses=["PARTITIONED"]) and not self.endpoints("www/prod/web"), DEADLINE_S)
        for name in ("db", "0.db", "all.db"):
            self.assertEqual(["10.4.0.1"], self.dig(f"{name}.prod.www.aurora").data)

        self.c.master.post("/control/agents/return", {"agent": "10.4.0.1"})
        wait_until(lambda: self.c.tasks(jobName="db", statuses=["RUNNING"]), DEADLINE_S)
        self.assertEqual(before, self.endpoints("www/prod/db"))


class Start(unittest.TestCase):
    def assert_rejected(self, reason, *flags, private=False):
        with contextlib.closing(Cluster(start=False, flags=flags)) as c:
            if private:
                require_logins(c, "-private_reads=true")
            done = subprocess.run(c.scheduler.argv, capture_output=True, text=True, timeout=DEADLINE_S, check=False)
        self.assertEqual(1, done.returncode, done.stderr)
        self.assertIn(reason, done.stderr)

    def test_rejected_flags(self):
        self.assert_rejected("cannot be combined with -private_reads", "-dns_port=0", private=True)
        for domain in ("", ".", "a..b", "a b", "x" * 64):
            self.assert_rejected("flag -dns_domain: must be a domain name", "-dns_port=0", f"-dns_domain={domain}")
        with socket.socket(type=socket.SOCK_DGRAM) as taken:
            taken.bind(("127.0.0.1", port := free_port()))
            self.assert_rejected(f"cannot listen on 127.0.0.1:{port} (flags -ip, -dns_port)", f"-dns_port={port}")

    def test_a_free_port_on_all_addresses_and_a_clean_stop(self):
        with Cluster(start=False, flags=["-dns_port=0"]) as c:
            c.scheduler.argv.remove("-ip=127.0.0.1")
            c.start()
            port = int(c.scheduler.log.split(" dns_port=")[1].split()[0])
            self.assertEqual("NOERROR", dig(port, "-b", "127.0.0.1", "aurora", server="127.0.0.7").status)
            with socket.create_connection(("127.0.0.1", port)):
                wait_until(lambda: c.scheduler.var("dns_connections") == 1, DEADLINE_S)
                self.assertEqual(0, c.scheduler.stop())


if __name__ == "__main__":
    unittest.main()
