"""aurora-addresses alone, beside a real Docker: where calls from containers, commands and other machines end."""
import collections
import contextlib
import os
import signal
import socket
import subprocess
import threading
import unittest

from address_machine import RANGE, AddressMachine, in_network_of, job
from cluster import die_with_parent, wait_until
from debian_image import BUILD
from engines import BUSYBOX, Engine
from tiers import extended, in_ci

TIER = "full"

LOOPBACK, HERE, THERE = "127.0.0.1", "10.0.0.1", "10.0.0.2"
DB, OTHER, WEB = "198.19.1.1", "198.19.1.2", "198.19.1.3"
DEADLINE_S = 30
pids = {}  # of a process in each network


def sh(command, place="host"):
    return subprocess.run(["nsenter", f"--net=/proc/{pids[place]}/ns/net", "sh", "-ec", command], check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def serve(place, address, port, name):
    """Answers each connection and each datagram with its name."""
    def sockets():
        udp = socket.socket(type=socket.SOCK_DGRAM)
        udp.bind((address, port))
        return socket.create_server((address, port)), udp

    def accept():
        while True:
            with tcp.accept()[0] as connection, contextlib.suppress(OSError):
                connection.sendall(name.encode())

    def reply():
        while True:
            udp.sendto(name.encode(), udp.recvfrom(100)[1])

    tcp, udp = in_network_of(pids[place], sockets)
    for loop in accept, reply:
        threading.Thread(target=loop, daemon=True).start()


def open_socket(place, kind=socket.SOCK_STREAM):
    s = in_network_of(pids[place], lambda: socket.socket(type=kind))
    s.settimeout(2)
    return s


def ask(s, address, port):
    """The name of whoever answers, "refused" or "silent"."""
    try:
        s.connect((address, port))
        if s.type == socket.SOCK_DGRAM:
            s.send(b"?")
        return s.recv(100).decode()
    except ConnectionRefusedError:
        return "refused"
    except OSError:
        return "silent"


def call(place, address, port, kind=socket.SOCK_STREAM):
    with open_socket(place, kind) as s:
        return ask(s, address, port)


def setUpModule():
    engine = Engine("docker").start()
    unittest.addModuleCleanup(engine.stop)
    pids["host"] = os.getpid()
    for name, published in ("db", f"{LOOPBACK}:31001"), ("other", f"{LOOPBACK}:5432"), ("public", "31003"):
        ports = f"-p{published}:5432", f"-p{published}:5432/udp"
        engine.run("run", "-d", f"--name={name}", *ports, BUSYBOX, "sleep", "999")
        pids[name] = int(engine.run("inspect", "-f", "{{.State.Pid}}", name))
        serve(name, "0.0.0.0", 5432, name)

    neighbor = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, preexec_fn=die_with_parent)
    unittest.addModuleCleanup(neighbor.communicate)
    neighbor.stdout.readline()
    pids["neighbor"] = neighbor.pid
    sh(f"ip link add eth0 type veth peer name eth0 netns {neighbor.pid}")
    sh(f"ip addr add {HERE}/24 dev eth0; ip link set eth0 up")
    sh(f"ip addr add {THERE}/24 dev eth0; ip link set eth0 up", "neighbor")
    serve("neighbor", THERE, 31004, "remote")
    serve("host", LOOPBACK, 31005, "command")
    serve("host", HERE, 31006, "command")


class Case(unittest.TestCase):
    OPTIONS = ()

    def setUp(self):
        self.machine = AddressMachine(str(BUILD), *self.OPTIONS)
        self.addCleanup(self.machine.close)

    def until(self, condition):
        wait_until(condition, DEADLINE_S, what=f"line {condition.__code__.co_firstlineno}")

    def check_calls(self, expected, places=("host", "db", "other")):
        for place in places:
            for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
                self.assertEqual(expected, {end: call(place, *end, kind) for end in expected}, (place, kind))


def both(host, port, host_port):
    return (host, "tcp", port, host_port), (host, "udp", port, host_port)


class ServerTest(Case):
    JOBS = (job("db", DB, *both(LOOPBACK, 5432, 31001)), job("other", OTHER, *both(LOOPBACK, 5432, 5432)),
            job("web", WEB, *both(LOOPBACK, 80, 31005)))
    CALLS = {(DB, 5432): "db", (OTHER, 5432): "other", (WEB, 80): "command"}

    @in_ci
    def test_an_address_leads_to_its_job_or_nowhere(self):
        self.machine.apply(*self.JOBS)
        self.check_calls(self.CALLS)
        for place in "host", "db":
            for end in (WEB, 5432), (DB, 31005), (DB, 22), ("198.19.9.9", 5432), ("198.19.0.1", 31005):
                self.assertEqual("refused", call(place, *end), (place, end))

    def test_containers_reach_the_ports_of_tasks_on_the_loopback(self):
        ports = job("", "", *both(LOOPBACK, 31001, 31001), *both(LOOPBACK, 31005, 31005))["endpoints"]
        self.machine.apply(job("db", DB) | {"loopbackEndpoints": ports})
        self.check_calls({("198.19.0.1", 31001): "db", ("198.19.0.1", 31005): "command"})
        self.assertEqual("refused", call("other", "198.19.0.1", self.machine.feed.server_port))

    def test_other_machines_reach_nothing_new(self):
        self.machine.apply(*self.JOBS)
        sh(f"ip route replace {RANGE} via {HERE}", "neighbor")
        self.assertEqual("silent", call("neighbor", DB, 5432))

    def test_docker_proxy_carries_no_call(self):
        self.machine.apply(*self.JOBS)
        for place in "host", "other":
            with open_socket(place) as s:
                self.assertEqual("db", ask(s, DB, 5432))
                self.assertNotIn(":31001 ", sh("ss -Htn state established state close-wait state fin-wait-2"))

    def test_a_flow_of_datagrams_follows_its_job(self):
        self.machine.apply(*self.JOBS)
        with open_socket("other", socket.SOCK_DGRAM) as s:
            self.assertEqual("db", ask(s, DB, 5432))
            self.machine.apply(job("db", DB, *both(LOOPBACK, 5432, 31005)))
            self.assertEqual("command", ask(s, DB, 5432))

    def test_connections_are_spread_and_none_fails_during_changes(self):
        ends = [(LOOPBACK, "tcp", 80, port) for port in (31001, 5432, 31005)]
        self.machine.apply(job("web", WEB, *ends))
        counts = collections.Counter(call("public", WEB, 80) for _ in range(300))
        self.assertEqual({"db", "other", "command"}, {name for name, n in counts.items() if n > 50}, counts)

        def change():
            for i in range(12):
                self.machine.apply(job("web", WEB, *ends[:i % 3], *ends[i % 3 + 1:]), *self.JOBS[:i % 2])

        changes = threading.Thread(target=change)
        changes.start()
        while changes.is_alive():
            counts[call("public", WEB, 80)] += 1
        self.assertEqual({"db", "other", "command"}, set(counts))

    def test_the_rules_return_without_a_scheduler(self):
        self.machine.apply(*self.JOBS)
        self.machine.feed.shutdown()
        with open_socket("other", socket.SOCK_DGRAM) as s:
            self.machine.process.stop()
            self.check_calls(self.CALLS)

            sh("nft delete table ip aurora-addresses")
            self.assertEqual("silent", ask(s, DB, 5432))
            sh("ip link delete aurora0")
            self.machine.process.spawn()
            self.until(lambda: ask(s, DB, 5432) == "db")

        sh("nft delete table ip aurora-addresses")
        self.until(lambda: call("other", DB, 5432) == "db")

    @extended
    def test_the_rules_return_to_an_emptied_table(self):
        self.machine.apply(*self.JOBS)
        sh("nft flush table ip aurora-addresses")
        self.until(lambda: call("other", DB, 5432) == "db")

    @extended
    def test_a_frozen_program_leaves_no_address_of_a_container(self):
        self.machine.apply(*self.JOBS)
        self.machine.process.popen.send_signal(signal.SIGSTOP)
        self.addCleanup(self.machine.process.popen.send_signal, signal.SIGCONT)
        self.until(lambda: "172.17." not in sh("nft list table ip aurora-addresses"))
        self.check_calls(self.CALLS)

    def test_calls_pass_a_firewall_that_drops_input(self):
        sh("iptables -A INPUT -i docker0 -m conntrack --ctstate NEW -j DROP")
        self.addCleanup(sh, "iptables -D INPUT -i docker0 -m conntrack --ctstate NEW -j DROP")
        self.machine.apply(*self.JOBS)
        self.check_calls(self.CALLS)

    def test_what_cannot_be_applied_is_reported_and_changes_nothing(self):
        self.machine.apply(*self.JOBS)
        for jobs, fields, words in (
                ([], {"range": "10.0.0.0/16"}, "overlaps the machine's network 10.0.0.0/24"),
                ([job("db", "10.0.0.2")], {}, "outside the range"),
                ([job("db", DB, (LOOPBACK, "tcp; flush ruleset", 1, 1))], {}, "invalid value")):
            self.machine.feed.set(jobs, **fields)
            self.until(lambda w=words: w in self.machine.feed.error)
            self.assertEqual("db", call("other", DB, 5432))

        self.machine.feed.set(list(self.JOBS))
        self.until(lambda: not self.machine.feed.error)
        self.machine.feed.set([], frameworkId="second")
        self.until(lambda: "new log" in self.machine.feed.error)
        self.check_calls(self.CALLS)

    def test_without_the_flag_nothing_is_left(self):
        self.machine.apply(*self.JOBS)
        self.machine.apply(range=None)
        self.assertFalse((self.machine.state / "names").exists())
        left = sh("nft list tables; ip link; iptables -S; grep -H 1 /proc/sys/net/ipv4/conf/*/route_localnet || true")
        self.assertNotRegex(left, "aurora|198.19|route_localnet")


@in_ci
class AgentTest(Case):
    OPTIONS = "--name=here", f"--ip={HERE}"

    def test_calls_reach_this_agent_and_others(self):
        """Neither agent's name resolves."""
        self.machine.apply(job("db", DB, *both("here", 5432, 31003)), job("other", OTHER, *both("there", 5432, 31004)),
                           job("web", WEB, *both("here", 80, 31006)),
                           machines=[{"name": "here", "address": HERE}, {"name": "there", "address": THERE}])
        self.check_calls({(DB, 5432): "public", (OTHER, 5432): "remote", (WEB, 80): "command"},
                         ("host", "db", "public"))


if __name__ == "__main__":
    unittest.main()
