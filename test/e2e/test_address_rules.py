"""aurora-addresses alone, beside a real Docker: where calls from containers, commands and other machines end."""
import collections
import contextlib
import functools
import os
import signal
import socket
import subprocess
import threading
import time
import unittest

from address_machine import RANGE, AddressMachine, in_network_of, job
from cluster import die_with_parent, wait_until
from debian_image import BUILD
from engines import BUSYBOX, Engine
from tiers import extended, in_ci

TIER = "full"

LOOPBACK, HERE, THERE = "127.0.0.1", "10.0.0.1", "10.0.0.2"
DB, OTHER, WEB = "198.19.1.1", "198.19.1.2", "198.19.1.3"
CLOSED = {"live": ("shop/prod/db", "198.19.2.1"), "staged": ("shop/staging/db", "198.19.2.2"),
          "mail": ("infra/prod/mail", "198.19.2.3")}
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


@functools.cache
def start_resolver():
    """The machine must have its address."""
    serve("host", "198.19.0.1", 53, "resolver")


def address_of(container):
    return sh("ip -4 -brief address show dev eth0", container).split()[2].partition("/")[0]


def setUpModule():
    engine = Engine("docker").start()
    unittest.addModuleCleanup(engine.stop)
    pids["host"] = os.getpid()
    for name, published in ("db", f"{LOOPBACK}:31001"), ("other", f"{LOOPBACK}:5432"), ("public", "31003"):
        ports = f"-p{published}:5432", f"-p{published}:5432/udp"
        engine.run("run", "-d", f"--name={name}", *ports, BUSYBOX, "sleep", "999")
        pids[name] = int(engine.run("inspect", "-f", "{{.State.Pid}}", name))
        serve(name, "0.0.0.0", 5432, name)

    # Tasks behind the wall, whose MAC addresses have the addresses of their jobs.
    for number, (name, (_, address)) in enumerate(CLOSED.items(), 1):
        ports = (f"-p{32000 + number}:5432/{protocol}" for protocol in ("tcp", "udp"))
        engine.run("run", "-d", f"--name={name}", *ports, BUSYBOX, "sleep", "999")
        pids[name] = int(engine.run("inspect", "-f", "{{.State.Pid}}", name))
        sh(f"ip link set eth0 address 02:ae:{socket.inet_aton(address)[2:].hex(':')}:00:00", name)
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
    for place, address in ("host", HERE), ("neighbor", THERE):
        for port in 25, 443, 9100:
            serve(place, address, port, "program")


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
    def test_a_frozen_program_leads_no_call_to_the_address_of_a_container(self):
        self.machine.apply(*self.JOBS)
        self.machine.process.popen.send_signal(signal.SIGSTOP)
        self.addCleanup(self.machine.process.popen.send_signal, signal.SIGCONT)
        self.until(lambda: "elements" not in sh("nft list set ip aurora-addresses lease"))
        self.check_calls(self.CALLS)
        with open_socket("other") as s:
            self.assertEqual("db", ask(s, DB, 5432))
            self.assertIn("docker-proxy", sh("ss -Htnp state established state close-wait state fin-wait-2"))

    def test_no_program_runs_while_nothing_changes(self):
        def page_faults_of_children():
            with open(f"/proc/{self.machine.process.popen.pid}/stat", encoding="ascii") as f:
                return f.read().rpartition(")")[2].split()[8]

        def is_idle():
            before = page_faults_of_children()
            time.sleep(2.5)
            return page_faults_of_children() == before

        self.machine.apply(*self.JOBS)
        self.until(is_idle)

    def test_a_container_reaches_itself_while_its_job_has_no_instance(self):
        instance = job("db/0", "198.19.1.9", *both(LOOPBACK, 5432, 31001))
        del instance["name"]
        self.machine.apply(job("db", DB), instance)
        self.check_calls({(DB, 5432): "db", ("198.19.1.9", 5432): "db"}, ["db"])
        for place in "host", "other":
            self.assertEqual(["refused", "db"], [call(place, address, 5432) for address in (DB, "198.19.1.9")])

        self.machine.apply(job("db", DB, *both(LOOPBACK, 5432, 31005)), instance)
        self.assertEqual("command", call("db", DB, 5432))

    def test_an_overlapping_route_is_reported_and_freezes_nothing(self):
        sh("ip link add wg0 type bridge; ip link set wg0 up; ip route add 128.0.0.0/1 dev wg0")
        self.addCleanup(sh, "ip link delete wg0")
        self.machine.apply(*self.JOBS)
        self.assertEqual(("", ""), (self.machine.feed.error, self.machine.feed.warning))

        self.machine.process.stop()
        sh("ip route add 198.19.200.0/24 dev wg0")
        self.machine.process.spawn()
        self.machine.apply(job("db", DB, *both(LOOPBACK, 5432, 31005)))
        self.assertEqual("command", call("other", DB, 5432))
        self.until(lambda: "overlaps the route to 198.19.200.0/24" in self.machine.feed.warning)

    @extended
    def test_a_firewall_that_drops_lookups_is_reported_with_its_cure(self):
        self.machine.apply(*self.JOBS)
        start_resolver()
        self.until(lambda: "aurora-probe0" in sh("ip link"))
        time.sleep(2)  # lets the first lookups be answered
        sh("nft 'table inet own { chain input { type filter hook input priority 0; policy drop; iif lo accept; "
           "ct state established accept; }; }'")
        self.addCleanup(sh, "nft delete table inet own")
        warning = wait_until(lambda: self.machine.feed.warning, 90, what="the firewall is reported")
        self.assertIn("containers cannot resolve names", warning)

        for rule in warning.split("`")[1::2]:
            sh(f"nft 'add rule inet own input {rule}'")
        self.assertEqual("resolver", call("other", "198.19.0.1", 53, socket.SOCK_DGRAM))
        self.assertEqual("command", call("other", WEB, 80))
        self.until(lambda: not self.machine.feed.warning)

    def test_calls_pass_a_firewall_that_drops_input(self):
        sh("iptables -A INPUT -i docker0 -m conntrack --ctstate NEW -j DROP")
        self.addCleanup(sh, "iptables -D INPUT -i docker0 -m conntrack --ctstate NEW -j DROP")
        self.machine.apply(*self.JOBS)
        self.check_calls(self.CALLS)

        # Nothing else of the machine is opened.
        with socket.create_server(("198.19.0.1", 9200)):
            self.until(lambda: "--ctstate DNAT" in sh("iptables -S INPUT") and
                       "conntrack --ctorigdst" not in sh("iptables -S INPUT"))
            with open_socket("other") as s, self.assertRaises(TimeoutError):
                s.connect(("198.19.0.1", 9200))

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


class WallTest(Case):
    OPTIONS = AgentTest.OPTIONS
    REMOTE = "198.19.2.4"

    def close(self, allow=("shop/prod",), more=(), **fields):
        jobs = [job("", address, *both("here", 5432, 32000 + number)) | {"job": key}
                for number, (key, address) in enumerate(CLOSED.values(), 1)]
        jobs[2]["allow"] = list(allow)
        jobs.append(job("far", self.REMOTE, *both("there", 5432, 31004)))
        self.machine.apply(*jobs, *more, isClosed=True, **fields,
                           machines=[{"name": "here", "address": HERE}, {"name": "there", "address": THERE}])

    def ways_to(self, name):
        """Its address, its host port, and its container's address."""
        return (CLOSED[name][1], 5432), (HERE, 32001 + list(CLOSED).index(name)), (address_of(name), 5432)

    def check_wall(self):
        for caller, allowed in ("live", {"live", "mail"}), ("staged", {"staged"}), ("mail", {"mail"}):
            expected = {}
            for name in CLOSED:
                address, host_port, container = self.ways_to(name)
                expected |= dict.fromkeys((address, host_port), name if name in allowed else "refused")
                expected[container] = name if name == caller else "refused"
            remote = "remote" if caller == "live" else "refused"
            expected |= {(self.REMOTE, 5432): remote, (THERE, 31004): remote}
            expected |= {(agent, port): "refused" for agent in (HERE, THERE) for port in (25, 9100)}
            self.assertEqual(expected, {end: call(caller, *end) for end in expected}, caller)

            # The kernel limits the rate of the errors that refuse datagrams.
            for end, result in expected.items():
                with open_socket(caller, socket.SOCK_DGRAM) as s:
                    s.settimeout(0.05 if result == "refused" else 2)
                    if result == "refused" or end[0] != HERE:
                        self.assertEqual(result, ask(s, *end).replace("silent", "refused"), (caller, end))

    @in_ci
    def test_a_container_reaches_its_environment_and_the_jobs_that_allow_it(self):
        self.close()
        self.addCleanup(sh, "sysctl -qw net.bridge.bridge-nf-call-iptables=1")
        for bridge_filters in 0, 1:
            sh(f"sysctl -qw net.bridge.bridge-nf-call-iptables={bridge_filters}")
            self.check_wall()

        # The edge is open, and so is everything to root and to containers that are no tasks.
        self.assertEqual({"program"}, {call("staged", agent, 443) for agent in (HERE, THERE)})
        self.check_calls({(CLOSED["live"][1], 5432): "live"}, ["host", "other"])

    def test_allow_and_host_ports_change_in_place(self):
        self.close()
        with open_socket("live", socket.SOCK_DGRAM) as flow:
            self.assertEqual("mail", ask(flow, CLOSED["mail"][1], 5432))
            self.close(allow=["sh*/s*"], allowedHostPorts="25,32001")
            self.assertNotEqual("mail", ask(flow, CLOSED["mail"][1], 5432))
        self.assertEqual(["mail", "program", "refused", "refused"],
                         [call("staged", *end) for end in ((CLOSED["mail"][1], 5432), (HERE, 25), (HERE, 9100),
                                                           (HERE, 32001))])

    def test_a_fixed_port_of_a_container_cuts_no_allowed_port_off(self):
        ports = job("", "", *both(LOOPBACK, 25, 25))["endpoints"]
        mail = job("", "198.19.2.9") | {"job": "shop/staging/mail", "loopbackEndpoints": ports}
        self.close(more=[mail], allowedHostPorts="25")
        self.assertEqual(["program", "refused"], [call("live", HERE, 25), call("live", "198.19.0.1", 25)])

        # A command may be what listens at all addresses.
        self.close(more=[mail | {"runsAsRole": True}], allowedHostPorts="25")
        self.assertEqual("refused", call("live", HERE, 25))

    def test_a_fixed_port_leads_to_no_program_of_the_host(self):
        def staged(agent, port, **fields):
            ports = [endpoint | fields for endpoint in job("", "", *both(agent, port, port))["endpoints"]]
            whole = job("", "198.19.2.9") | {"job": "shop/staging/x"}
            instance = job("", "198.19.2.10") | {"job": "shop/staging/x/0", "endpoints": ports}
            return [whole | {"loopbackEndpoints": ports if agent == LOOPBACK else []}, instance]

        # On one server, the container has the number on the loopback, and the program at another address.
        self.close(more=staged(LOOPBACK, 9100))
        self.check_calls({(HERE, 9100): "refused"}, ["staged"])

        # The container cannot start, since the program has its port.
        for agent, address, port in (LOOPBACK, "198.19.0.1", 31005), ("here", HERE, 9100), ("there", THERE, 9100):
            self.close(more=staged(agent, port, isUnbound=True))
            self.assertEqual(["refused"] * 2, [call("staged", at, port) for at in (address, "198.19.2.10")], agent)
        self.close(more=staged("here", 9100, isUnbound=True), allowedHostPorts="9100")
        self.assertEqual("program", call("live", HERE, 9100))

        # A public port is open at all addresses.
        self.close(more=staged(LOOPBACK, 31003))
        self.assertEqual(["public", "refused"], [call(caller, HERE, 31003) for caller in ("staged", "live")])

    def test_a_new_link_fails_no_call_whose_neighbor_is_being_asked_for(self):
        self.close()
        bridge = address_of("live").rpartition(".")[0]
        with open_socket("host") as waiting:
            waiting.setblocking(False)
            sh("sysctl -qw net.ipv4.neigh.docker0.mcast_solicit=100")
            self.addCleanup(sh, "sysctl -qw net.ipv4.neigh.docker0.mcast_solicit=3")
            waiting.connect_ex((f"{bridge}.250", 5432))

            # The entry of a container that is gone shows that the program has seen the link.
            sh(f"ip neighbor replace {bridge}.251 dev docker0 lladdr 02:ae:00:00:00:01 nud stale")
            sh("ip link add new type veth peer name newer; ip link set new master docker0; ip link delete new")
            self.until(lambda: f"{bridge}.251 lladdr" not in sh("ip neighbor show dev docker0"))
            self.assertEqual(0, waiting.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))

    def test_what_is_outside_the_cluster_stays_open(self):
        self.machine.apply(job("", CLOSED["staged"][1]) | {"job": "shop/staging/db"}, isClosed=True)
        self.assertEqual("program", call("staged", THERE, 9100))

    def test_a_container_of_an_unknown_job_reaches_no_job(self):
        self.machine.apply(job("far", self.REMOTE, *both("there", 5432, 31004)), isClosed=True,
                           machines=[{"name": "there", "address": THERE}])
        self.assertEqual(["silent", "refused"], [call("live", self.REMOTE, 5432), call("live", THERE, 31004)])

    def test_a_command_is_judged_by_its_role(self):
        def call_as_role(address, port):
            script = f"import socket; print(socket.create_connection(('{address}', {port}), 5).recv(99).decode())"
            done = subprocess.run(["/usr/bin/python3", "-c", script], user="nobody", capture_output=True, text=True,
                                  check=False)
            return "refused" if "refused" in done.stderr else done.stdout.strip()

        self.close(["nobody/*"], [job("", "198.19.2.9") | {"job": "nobody/prod/cron", "runsAsRole": True}])
        self.assertEqual(["mail", "mail", "refused"], [call_as_role(*end) for end in self.ways_to("mail")])
        self.assertEqual(["refused"] * 3, [call_as_role(*end) for end in self.ways_to("live")])
        self.assertEqual(["refused", "program"], [call_as_role(LOOPBACK, 32001), call_as_role(HERE, 9100)])

    def test_a_command_is_judged_over_ipv6_too(self):
        def connects(port):
            script = f"import socket; socket.create_connection(('::1', {port}), 5)"
            return subprocess.run(["/usr/bin/python3", "-c", script], user="nobody", check=False).returncode == 0

        def command(key, address, port):
            return job("", address, *both("here", port, port)) | {"job": key, "runsAsRole": True}

        for port in 3000, 3001, 3002:
            self.enterContext(socket.create_server(("::", port), family=socket.AF_INET6))
        self.close(more=[command("nobody/test/own", "198.19.2.9", 3000), command("shop/prod/api", "198.19.2.10", 3001)])
        self.assertEqual([True, False, True], [connects(port) for port in (3000, 3001, 3002)])

    def test_the_wall_returns_without_a_scheduler_and_leaves_with_the_flag(self):
        self.close()
        self.machine.feed.shutdown()
        self.machine.process.stop()
        tables = [f"{family} aurora-addresses" for family in ("ip", "bridge", "ip6")]
        sh("; ".join(f"nft delete table {table}" for table in tables))
        self.machine.process.spawn()
        for table in tables:
            self.until(lambda: all(name in sh("nft list tables") for name in tables))
            sh(f"nft delete table {table}")
        self.until(lambda: all(name in sh("nft list tables") for name in tables))
        self.check_wall()

        self.machine.process.stop()
        subprocess.run([*self.machine.program, "--remove"], check=True)
        self.assertNotIn("aurora", sh("nft list tables"))

    @extended
    def test_a_hole_in_the_wall_is_reported(self):
        self.close()
        start_resolver()
        sh("nft insert rule ip aurora-addresses containers accept")
        wait_until(lambda: "a forbidden call" in self.machine.feed.warning, 90, what="the hole is reported")
        sh("nft delete table ip aurora-addresses")
        self.until(lambda: not self.machine.feed.warning)

    @extended
    def test_a_refused_call_is_reported(self):
        self.close()
        self.assertEqual("refused", call("staged", CLOSED["live"][1], 5432))
        self.until(lambda: self.machine.feed.refusals)
        self.assertEqual({"job": "shop/prod/db", "caller": "shop/staging"}, self.machine.feed.refusals[0])


if __name__ == "__main__":
    unittest.main()
