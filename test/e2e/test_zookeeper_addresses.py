"""How schedulers and clients choose among ZooKeeper's addresses, and how long they believe in a session.

Relays in front of one ZooKeeper stand for the servers of an ensemble. The only name is zk.test, and no name server
is asked for it.
"""
import contextlib
import json
import os
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path

from cluster import Master, Scheduler, ZooKeeper, free_port, wait_until
from command_line import run_aurora
from tiers import extended, quick

TIER = "full"

BUILD = os.environ["BUILD"]
DEADLINE_S = 60
# Every name has the address that the file $ADDRESS_FILE holds, if it holds one.
NAME_SERVER = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **ret)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    struct addrinfo numeric = hints ? *hints : (struct addrinfo){ 0 };
    numeric.ai_flags = (numeric.ai_flags | AI_NUMERICHOST) & ~AI_ADDRCONFIG;
    if (real(host, port, &numeric, ret) == 0) return 0;
    char ip[64];
    FILE *f = fopen(getenv("ADDRESS_FILE"), "r");
    int found = fscanf(f, "%63s", ip) == 1;
    fclose(f);
    return found ? real(ip, port, &numeric, ret) : EAI_AGAIN;
}
"""


class Relay:
    """passes: how many more responses get through; None: all. The first one of a connection is its handshake."""

    def __init__(self, target, ip, port, passes):
        self.target, self.passes, self.sockets, self.accepted = target, passes, [], 0
        self.listener = socket.create_server((ip, port), family=socket.AF_INET6 if ":" in ip else socket.AF_INET)
        self.port, self.delay_s = port, 0
        self.address = f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                near = self.listener.accept()[0]
                self.sockets.append(near)
                far = socket.create_connection(("127.0.0.1", self.target))
                self.sockets.append(far)
                threading.Thread(target=self.copy_requests, args=(near, far), daemon=True).start()
                threading.Thread(target=self.copy_responses, args=(far, near), daemon=True).start()

    def copy_requests(self, near, far):
        with contextlib.suppress(OSError):
            is_session = near.recv(4, socket.MSG_PEEK) != b"srvr"  # not the leader's census
            self.accepted += is_session
            while data := near.recv(65536):
                if self.passes != 0:
                    far.sendall(data)
            far.shutdown(socket.SHUT_WR)

    def copy_responses(self, far, near):
        with contextlib.suppress(OSError):
            while data := far.recv(65536):
                if self.passes != 0:
                    self.passes = self.passes and self.passes - 1
                    threading.Event().wait(self.delay_s)
                    near.sendall(data)
            if self.passes != 0:
                near.shutdown(socket.SHUT_WR)

    def close(self):
        for s in [self.listener, *self.sockets]:
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_RDWR)
            s.close()


class AddressTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))
        cls.preload = f"{directory}/name-server.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", cls.preload], input=NAME_SERVER, text=True,
                       check=True)
        cls.zk, cls.master = ZooKeeper(directory), Master(BUILD, directory, free_port(), 1, True, None, [])
        for p in cls.zk, cls.master:
            p.start()
            cls.addClassCleanup(p.kill9)

    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-")))
        self.path = f"/{self.dir.name}"
        self.env = {"LD_PRELOAD": self.preload, "ADDRESS_FILE": f"{self.dir}/address",
                    "ASAN_OPTIONS": "verify_asan_link_order=0"}
        self.resolve_to("")

    def resolve_to(self, ip):
        (self.dir / "new").write_text(ip)
        (self.dir / "new").replace(self.dir / "address")

    def relay(self, ip="127.0.0.1", port=None, passes=None):
        relay = Relay(self.zk.port, ip, port or free_port(), passes)
        self.addCleanup(relay.close)
        return relay

    def start(self, *endpoints, session_s=15):
        flags = [f"-zk_endpoints={','.join(endpoints)}", f"-serverset_path={self.path}", "-fast_failover=false",
                 f"-zk_session_timeout={session_s}secs"]
        self.s = Scheduler(BUILD, str(self.dir), f"127.0.0.1:{self.master.port}", flags, self.env)
        self.s.start(active=False)
        self.addCleanup(self.s.kill9)

    def lead(self, *endpoints, **options):
        self.start(*endpoints, **options)
        wait_until(self.s.leads, DEADLINE_S, what="it leads")

    def assert_session_survives(self, fault):
        before = self.s.log.count("state=reconnected")
        fault()
        wait_until(lambda: self.s.log.count("state=reconnected") > before or not self.s.alive, DEADLINE_S,
                   what="it reconnects")
        self.assertNotRegex(self.s.log, "state=lost|session was lost")
        wait_until(self.s.leads, DEADLINE_S, what="it still leads")

    def assert_client_finds_the_leader(self, zk, **more):
        """Without a cache of schedulers. The client gives up after 10 seconds."""
        with tempfile.TemporaryDirectory(dir=self.dir) as home:
            cluster = {"name": "test", "zk": zk, "scheduler_zk_path": self.path, **more}
            Path(home, "clusters.json").write_text(json.dumps([cluster]))
            env = {"HOME": home, "AURORA_CONFIG_ROOT": home, **self.env}
            p = run_aurora("job", "list", "test", env=env, build=BUILD, timeout=DEADLINE_S)
        self.assertNotIn("ZooKeeper", p.stderr)

    def test_the_end_of_a_connection_does_not_prolong_the_session(self):
        relay = self.relay()
        self.lead(relay.address, session_s=6)
        relay.passes, silent = 0, time.monotonic()
        threading.Event().wait(1.9)  # the client notices by itself after 2 seconds at the earliest
        relay.close()
        threading.Event().wait(max(silent + 6 - time.monotonic(), 0))
        self.assertFalse(self.s.leads())
        self.assertEqual(self.s.popen.wait(DEADLINE_S), 0)

    @quick
    def test_every_address_is_tried(self):
        """Only one is open at a time."""
        ports = [free_port() for _ in range(4)]
        relay = self.relay(port=ports[0])
        self.lead(*(f"127.0.0.1:{port}" for port in ports))
        for port in *ports[1:], ports[0]:
            old, relay = relay, self.relay(port=port)
            self.assert_session_survives(old.close)
            wait_until(lambda relay=relay: relay.accepted, DEADLINE_S, what="it has moved")

    @extended
    def test_silent_servers_get_only_their_share(self):
        """The one in use falls silent, and so has every other but one."""
        relays = [self.relay() for _ in range(4)]
        self.lead(*(r.address for r in relays), session_s=12)
        healthy = [r for r in relays if not r.accepted][-1]
        self.assert_session_survives(lambda: [setattr(r, "passes", 0) for r in relays if r is not healthy])

    def test_slow_servers_get_more_than_their_share_in_the_end(self):
        relays = [self.relay() for _ in range(8)]
        for r in relays:
            r.delay_s = 0.35
        self.start(*(r.address for r in relays), session_s=2)
        wait_until(lambda: "state=connected" in self.s.log, DEADLINE_S, what="it connects")
        self.s.popen.allow_exit()  # such a short session may not last

    def test_a_name_moves_and_its_old_address_stays_silent(self):
        old = self.relay("127.0.0.2")
        self.relay("127.0.0.3", old.port)
        self.resolve_to("127.0.0.2")
        self.lead(f"zk.test:{old.port}", session_s=6)
        self.resolve_to("127.0.0.3")
        self.assert_session_survives(lambda: setattr(old, "passes", 0))

    def test_a_name_that_resolves_only_after_the_start(self):
        self.start(f"zk.test:{self.zk.port}")
        wait_until(lambda: "zookeeper-resolve" in self.s.log, DEADLINE_S, what="the lookup fails")
        self.resolve_to("127.0.0.1")
        wait_until(self.s.leads, DEADLINE_S, what="it leads")

    def test_a_name_keeps_its_address_while_lookups_fail(self):
        relay = self.relay()
        self.resolve_to("127.0.0.1")
        self.lead(f"zk.test:{relay.port}")
        self.resolve_to("")
        relay.close()
        wait_until(lambda: "zookeeper-resolve" in self.s.log, DEADLINE_S, what="the lookup fails")
        self.assert_session_survives(lambda: self.relay(port=relay.port))

    def test_ipv6(self):
        relay = self.relay("::1")
        self.resolve_to("::1")
        self.lead(f"zk.test:{relay.port}")
        self.assertEqual(self.s.stop(), 0)
        self.lead(relay.address)
        self.assert_client_finds_the_leader(relay.address)
        for zk in "zk.test", "[::1]", "::1":
            self.assert_client_finds_the_leader(zk, zk_port=relay.port)

    @extended
    def test_the_client_passes_servers_that_are_or_fall_silent(self):
        self.lead(self.zk.address)
        for passes in 0, 1, 2:  # silent from the start, after the handshake, and in the middle of the reads
            silent = self.relay(passes=passes)
            while not silent.accepted:
                self.assert_client_finds_the_leader(f"{silent.address}, {self.zk.address}")


if __name__ == "__main__":
    unittest.main()
