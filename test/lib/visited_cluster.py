"""A cluster of setup_cluster.py that the last release sets up, and whose site has a visitor who writes and reads."""
import fcntl
import json
import re
import shlex
import time
from collections.abc import Callable
from pathlib import Path

from cluster import wait_until
from releases import RELEASES, build_release
from setup_cluster import AGENTS, DEADLINE_S, SetupCluster, lend

# Like a browser, it tries the next address only if it cannot connect. The lock keeps a cable from being pulled in the
# middle of a request, which no server could answer.
VISITOR = """import fcntl, http.client, itertools, random, time
def request(method, n):
    for address in random.sample([f"10.0.0.{i}" for i in (1, 2, 3, 6, 7, 8)], 6):
        connection = http.client.HTTPConnection(address, timeout=0.2)
        try:
            connection.connect()
        except OSError:
            continue
        connection.sock.settimeout(90)
        try:
            connection.request(method, f"/{n}", headers={"Host": "shop.test"})
            response = connection.getresponse()
            body = response.read()
            return "ok" if response.status == 200 else f"{address}: {response.status} {body[:200]}"
        except (OSError, http.client.HTTPException) as e:
            return f"{address}: {e!r}"
    return "no edge"
for n in itertools.count():
    with open("/srv/visits", "a") as log:
        fcntl.flock(log, fcntl.LOCK_EX)
        for method in "POST", "GET":
            print(time.strftime("%T"), method, n, request(method, n), file=log)
    time.sleep(0.5)
"""
DATABASE = """PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
if [ ! -d data/pg ]; then
  initdb -D data/pg -U shop --auth=trust --no-sync --wal-segsize=1
  echo 'host all all all trust' >>data/pg/pg_hba.conf
  echo 'create table orders (n int)' | postgres --single -D data/pg postgres
fi
exec postgres -D data/pg -h '*' -k '' -c dynamic_shared_memory_type=mmap -c shared_buffers=8MB"""
# POST /N stores a row, and GET returns all rows. Each request looks the database up, and connects to it.
WEB = """import glob, http.server, os, subprocess
PSQL = [*glob.glob("/usr/lib/postgresql/*/bin/psql"), "-At", "postgres://shop@db/postgres?connect_timeout=30", "-c"]
class Handler(http.server.BaseHTTPRequestHandler):
    def query(self, sql):
        p = subprocess.run([*PSQL, sql], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.send_response(500 if p.returncode else 200)
        self.end_headers()
        self.wfile.write(p.stdout)
    def do_GET(self):
        self.query("select n from orders")
    def do_POST(self):
        self.query(f"insert into orders values ({int(self.path[1:])})")
http.server.ThreadingHTTPServer(("", int(os.environ["PORT_http"])), Handler).serve_forever()
"""
ZOOKEEPER = "exec 3<>/dev/tcp/127.0.0.1/12181; echo srvr >&3; cat <&3"
MASTER_GAP_S = 30
ELECTED, RECOVERED = "Elected as the leading master", "agents from the registry"


class VisitedCluster(SetupCluster):
    @classmethod
    def setUpClass(cls) -> None:
        cls.first_build = Path(build_release(RELEASES[-1]))
        super().setUpClass()
        cls.visitor = cls.cluster.add("visitor", "10.0.0.100")

    def servers(self) -> list[str]:
        return sorted(self.machines.keys() - AGENTS)

    def visits(self) -> list[str]:
        return self.visitor.run("cat /srv/visits", check=False).stdout.splitlines()

    def setUp(self) -> None:
        self.earlier_visits = len(self.visits())

    def failed_requests(self) -> list[str]:
        """Those of this test. Also checks that the site works now, and has each acknowledged row."""
        n = len(self.visits())
        wait_until(lambda: sum(line.endswith(" ok") for line in self.visits()[n:]) > 4, DEADLINE_S, pause=1,
                   what="requests succeed")
        visits = self.visits()
        rows = self.visitor.run(f"curl -sSf -H 'Host: shop.test' http://{self.home}/").stdout.split()
        self.assertEqual(set(re.findall(r"POST (\d+) ok", "\n".join(visits))) - set(rows), set())
        failed = [line for line in visits[self.earlier_visits:] if not line.endswith(" ok")]
        print(f"{len(failed)} of {len(visits) - self.earlier_visits} requests failed; {len(rows)} rows", flush=True)
        return failed

    def await_redundancy(self) -> None:
        for name in self.servers():
            self.wait_for(ZOOKEEPER, "Mode: ", name)
            # The server may also be the database's agent.
            has_no_other_reason = "! grep '^WARNING  ' /tmp/answer | grep -v volumes:"
            self.wait_for(f"aurora_admin check --may-stop {name} >/tmp/answer; [ $? -le 1 ] && {has_no_other_reason} "
                          "&& echo it may stop", "it may stop")

    def assert_undisturbed(self, tasks: set[str]) -> None:
        self.await_redundancy()
        self.run_job("once", command="true", service=False)
        self.assertEqual(self.running(), tasks)
        self.assertEqual(self.failed_requests(), [])

    def unplug(self, name: str) -> None:
        with Path(f"/proc/{self.visitor.pid}", "root", "srv/visits").open("rb") as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            self.machines[name].run("ip link set eth0 down")

    def reboot(self, name: str) -> None:
        self.unplug(name)
        self.machines[name].reboot()

    def lend_postgresql(self) -> None:
        for name in AGENTS:
            lend(self.machines[name], "/usr/lib/postgresql", "/usr/share/postgresql")

    def open_shop(self) -> None:
        self.type("sudo aurora-setup init --mesos --ip 10.0.0.1")
        self.type("sudo aurora-setup add-agent --no-probe node1")
        self.lend_postgresql()
        self.run_job("db", command=DATABASE, ports={"sql": {"host": 5432}}, ram="256 MB", data={"size": "200 MB"},
                     stop_signal="SIGINT")
        self.run_job("upload", command="echo barley >up/file", storage={"uploads": "up"}, service=False)
        self.type("sudo aurora-setup add-agent --no-probe node2")
        self.type("sudo aurora-setup add-servers aurora2 aurora3")

        self.run_job("web", command="exec python3 web.py", files={"web.py": {"text": WEB}}, ports=["http"], instances=2,
                     routes=[{"host": "shop.test", "certificate": "none"}])
        self.start_visitor()

    def assert_runs_installed_programs(self) -> None:
        for name, machine in self.machines.items():
            self.assertNotRegex(machine.run("ls -l /proc/*/exe", check=False).stdout, r"bin/aurora.*deleted", name)

    def start_visitor(self) -> None:
        for name in self.servers():
            self.wait_for(f"curl -s -w '%{{http_code}}.' -H 'Host: shop.test' http://{name}/", "200.")
        self.visitor.run(f"systemd-run -q /usr/bin/python3 -c {shlex.quote(VISITOR)}")
        self.assertEqual(self.failed_requests(), [])

    def master_log(self, name: str) -> list[tuple[float, str, str]]:
        """The time, the process and the text of each line."""
        lines = self.machines[name].run("journalctl -t mesos-master -o json --output-fields=MESSAGE,_PID").stdout
        return [(int(entry["__REALTIME_TIMESTAMP"]) / 1e6, entry.get("_PID", ""), str(entry["MESSAGE"]))
                for entry in map(json.loads, re.findall(r"(?m)^{.*", lines))]

    def last_event(self, text: str) -> tuple[float, str]:
        """When and where a master has last logged it."""
        return max(((at, name) for name in self.servers() for at, _, line in self.master_log(name) if text in line),
                   default=(0, ""))

    def lose_with_name(self, name: str) -> None:
        self.unplug(name)
        self.assert_master_returns(lambda: self.lose(name))

    def assert_master_returns(self, meanwhile: Callable[[], object] = list) -> None:
        """Call it right after the loss of servers. The gap ends when the last new master has read its registry."""
        lost = time.time()
        meanwhile()
        self.wait_for("aurora job list && echo a scheduler leads", "a scheduler leads")
        self.run_job("once", command="true", service=False)

        gap = max(self.last_event(RECOVERED)[0] - lost, 0)
        print(f"without a master for {gap:.0f} s; a task had run after {time.time() - lost:.0f} s", flush=True)
        self.assertLess(gap, MASTER_GAP_S)
