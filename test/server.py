"""Types docs/one-server.md and production.md in a new Debian, and then puts the server through its life.

`make test-package` runs it, as root, with the packages in $BUILD. The server's network has only one other machine.
With TEST_GUEST=yes the server has a kernel of its own, and so all limits of cgroups v2.
That needs a linux.uml with NF_TABLES_INET, which Debian's lacks.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

sys.path[1:1] = [str(Path(__file__).resolve().with_name(name)) for name in ("lib", "e2e")]
from clock import LIBRARY  # noqa: E402
from debian_image import BUILD, debian, install_build, install_packages  # noqa: E402
from engines import root_file_system  # noqa: E402
from guest_machine import add_guest  # noqa: E402
from machines import Machines, lasting_boot  # noqa: E402
from official_images import add_postgres, add_python  # noqa: E402
from one_server import ALL_UNITS, OUTSIDE, SERVER, SERVER_V6, ServerTest  # noqa: E402
from package import with_version  # noqa: E402
from production import ACME, ORDER, SITE, Docker, ProductionTest, put  # noqa: E402
from releases import RELEASES, build_release  # noqa: E402
from test_docs import Command, steps  # noqa: E402

PUBLIC_PORTS = {22, 80, 443, 8443}
CONTAINERS = "docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q) | sort"
FAST_CLOCK = f"""[Service]
Environment=LD_PRELOAD={LIBRARY} FAKETIME_TIMESTAMP_FILE=/etc/%N.clock FAKETIME_NO_CACHE=1
Environment=FAKETIME_DONT_FAKE_MONOTONIC=0
"""


def restart_under_requests(test: ServerTest, url: str, units: tuple[str, ...]) -> None:
    """No request of the other machine fails, and no container restarts."""
    def statuses() -> list[str]:
        return test.outside.run("cat /srv/statuses").stdout.split()

    before = test.server.run(CONTAINERS).stdout, test.running("shop")
    test.outside.run("rm -f /srv/statuses; systemd-run -q --unit=visitor -p StandardError=file:/srv/statuses "
                     f"curl -s -m 60 --rate 5/s -w '%{{stderr}}%{{http_code}}\\n' '{url}?[1-99999]'")
    for unit in *units, "docker":
        test.server.run(f"systemctl restart {unit}")
        n = len(statuses())
        test.until(f"requests after the restart of {unit}", lambda n=n: len(statuses()) > n + 25)
        test.assertEqual(set(statuses()), {"200"}, unit)
    test.outside.run("systemctl stop visitor")
    print(f"{len(statuses())} requests have succeeded while {', '.join(units)} and docker restarted", flush=True)
    test.assertEqual((test.server.run(CONTAINERS).stdout, test.running("shop")), before)


class LifeTest(ProductionTest):
    def setUp(self) -> None:
        self.dir = self.enterContext(tempfile.TemporaryDirectory(prefix="server-", dir=BUILD))
        self.orders = 1
        self.volume_copies: set[str] = set()
        machines = self.enterContext(Machines())
        self.outside = machines.add("outside", OUTSIDE)
        if os.environ.get("TEST_GUEST") != "yes":
            self.server = machines.add("server", SERVER, debian())
        else:
            self.server = add_guest(machines, "server", SERVER, debian())
        self.server.run(f"cp /host{BUILD}/aurora-*.deb ~ops; rm -f ~ops/*-dbgsym_*")
        self.server.run("echo 'APT::Get::Assume-Yes 1;' >/etc/apt/apt.conf.d/yes")
        self.prepare()

    def follow(self, block: list[Command]) -> None:
        for command in block:
            own_ca = f" --acme-directory {ACME}" if "--email" in command.text else ""
            output = self.type(command.text + own_ca)
            print(f"$ {command.text}\n{output}", flush=True)
            self.assertTrue(re.search(command.shape(), output, re.S), command.shown)
            self.assertNotRegex(output, r"(?m)^WARNING  ")

    def sells(self, after: str) -> None:
        """The shop takes one more order over HTTPS, and has all earlier ones."""
        began = time.monotonic()
        self.until(f"two tasks after {after}", lambda: len(self.running("shop")) == 2)
        self.await_orders(self.orders)
        self.outside.run(ORDER)
        self.orders += 1
        self.await_orders(self.orders)
        print(f"order {self.orders}: {time.monotonic() - began:.0f} s after {after}", flush=True)

    def check_boots_before_the_set_up(self) -> None:
        """A boot starts the scheduler without logins only after the operator has done so."""
        self.server.reboot()
        self.assertEqual(self.type("systemctl is-active aurora-scheduler", None), "inactive\n")
        self.assertEqual(self.listening_ports(), {22})

        self.type("sudo systemctl start aurora-scheduler")
        self.server.reboot()
        self.assertIn(8081, self.listening_ports())
        self.type("sudo systemctl stop aurora-scheduler && sudo rm -r /var/lib/aurora/scheduler/db")

    def check_ports(self) -> None:
        self.add_ipv6()
        for address in SERVER, SERVER_V6:
            self.assertEqual(self.reachable(address), PUBLIC_PORTS)

    def check_containers_are_closed(self) -> None:
        """One on the host's network, and the database for a neighbor with a route to Docker's bridge."""
        self.save("open.json", json.dumps({"image": "postgres:17", "command": "httpd -f -p 20000"}))
        self.type("aurora job create www-data/test/open open.json")
        self.until("it listens", lambda: 20000 in self.listening_ports())
        self.check_ports()
        self.type("aurora job killall www-data/test/open")

        inspect = "docker inspect -f '{{.NetworkSettings.Networks.bridge.IPAddress}}' $(docker ps -qf expose=5432)"
        address = self.server.run(inspect).stdout.strip()
        self.outside.run(f"ip route add {address} via {SERVER}")
        self.assertEqual(self.reachable(address, {5432}), set())
        self.server.run("nft flush chain inet aurora forward")
        if self.server.run("docker version -f '{{.Server.Version}}'").stdout < "28":
            self.assertEqual(self.reachable(address, {5432}), {5432}, "without the rule, Docker admits it")
        self.server.run("systemctl restart aurora-firewall")

    def outlast_docker(self) -> None:
        """A visitor places orders all the time. None fails, no container restarts, and a long outage is reported."""
        def results() -> list[str]:
            return self.outside.run("cat /srv/results").stdout.split()

        def problems() -> list[str]:
            found = json.loads(self.type("aurora status --json", None)).get("problems", [])
            return [problem["kind"] for problem in found]

        def goes_on(after: str) -> None:
            self.until(f"Docker works after {after}",
                       lambda: "containerd" in self.server.run("docker version", check=False).stdout)
            n = len(results())
            self.until(f"orders after {after}", lambda: len(results()) > n + 25)
            self.assertEqual(set(results()), {"0"}, after)

        def problems_of_docker() -> list[str]:
            """The hourly dump fails if it begins during a fault. By the end, it must have been repeated."""
            has_begun = time.time() // 3600 != hour
            return [kind for kind in problems() if not (has_begun and kind == "volume_backup_failing")]

        hour = time.time() // 3600

        # The reboot may have interrupted the backup that follows the guide's restore.
        self.until("the backup is repeated", lambda: "volume_backup_failing" not in problems())
        before, usual = (self.server.run(CONTAINERS).stdout, self.running("shop")), problems()
        put(self.outside, "/srv/buyer",
            f"until [ -e /srv/enough ]; do {ORDER} >/dev/null; echo $? >>/srv/results; sleep 0.2; done")
        self.outside.run("touch /srv/results; systemd-run -q --unit=buyer sh /srv/buyer")
        for fault in "kill -s KILL --kill-who=main docker", "kill -s KILL --kill-who=main containerd":
            self.server.run(f"systemctl {fault}")
            goes_on(fault)
            self.assertEqual(problems_of_docker(), usual)

        self.server.run("systemctl stop docker.socket docker")
        time.sleep(120)
        self.assertCountEqual(problems_of_docker(), [*usual, "docker_down"])
        self.assertIn("systemctl restart containerd docker", self.type("aurora_admin check", 2))
        self.server.run("systemctl restart containerd docker")
        goes_on("two minutes without Docker")
        self.until("the problem has ended", lambda: problems() == usual)

        self.outside.run("touch /srv/enough; while systemctl -q is-active buyer; do sleep 0.2; done")
        self.assertEqual(set(results()), {"0"})
        print(f"{len(results())} orders have succeeded while Docker failed", flush=True)
        self.orders += len(results())
        self.sells("the failures of Docker")
        self.assertEqual((self.server.run(CONTAINERS).stdout, self.running("shop")), before)

    def upgrade(self) -> None:
        for deb in set(BUILD.glob("aurora-*.deb")) - set(BUILD.glob("*-dbgsym_*")):
            with_version(str(deb), "9999", f"{self.dir}/{deb.name}")
        before = self.running("shop"), self.pids()
        self.type(f"sudo sh -c 'apt install /host{self.dir}/*.deb'")
        self.assertEqual(self.type("dpkg-query -Wf '${Version} ' 'aurora-*'"), "9999 " * 5)
        self.sells("an upgrade")
        self.assertEqual((self.running("shop"), self.pids()), before)
        self.assertRegex(self.type("aurora_admin check --probe --image postgres:17"), r"docker +passed")
        restart_under_requests(self, f"{SITE}/", ALL_UNITS)

    def pass_three_days(self) -> None:
        """The scheduler's clock jumps by an hour whenever no backup is in progress. That of mesos-local follows less
        often, since a jump makes a running health check time out."""
        def set_clock(unit: str, hour: int) -> None:
            self.server.run(f"echo +{hour}h >/etc/clock && mv /etc/clock /etc/{unit}.clock")

        self.server.run(f"""echo +0 | tee /etc/aurora-{{scheduler,local}}.clock; cd /etc/systemd/system
            for d in aurora-{{scheduler,local}}.service.d; do mkdir $d; echo '{FAST_CLOCK}' >$d/clock.conf; done
            echo 'EXTRA_SCHEDULER_ARGS+=" -native_log_write_timeout=2hrs"' >>/etc/default/aurora-scheduler
            systemctl daemon-reload && systemctl restart aurora-scheduler aurora-local""")
        self.sells("a change of clocks")
        before = self.pids(), self.running("shop/prod/web")
        for hour in range(1, 73):
            set_clock("aurora-scheduler", hour)
            half_an_hour_ago_ms = (time.time() + (hour - 0.5) * 3600) * 1000
            self.until("the backups have ended", lambda since_ms=half_an_hour_ago_ms: self.is_idle(since_ms))
            if hour % 12 == 0:
                set_clock("aurora-local", hour)
                self.sells(f"hour {hour}")
        self.assertEqual((self.pids(), self.running("shop/prod/web")), before)
        self.assertGreaterEqual(len(self.volume_copies), 3, "one for each night")

    def is_idle(self, since_ms: float) -> bool:
        """The hourly copy of the state must be over, or the next jump could hit its time limit."""
        response = json.loads(self.type("curl -s --netrc-file .aurora/passwords http://127.0.0.1:8081/api/v1/listVolumes"))
        (result,) = response["result"].values()
        items = result["offsite"]["items"]
        self.assertEqual([item for item in items if "error" in item], [])
        self.volume_copies |= {item["copyId"] for item in items if item["kind"] == "VOLUME" and "copyId" in item}
        if items[0]["copiedMs"] < since_ms:
            return False
        return not any(item["pending"] for item in items) and len(self.running("shop")) == 2

    def test_the_life_of_a_server(self) -> None:
        _, (install, init), open_port, restart = (block for _, block in steps("docs/one-server.md"))
        self.follow([install])
        self.check_boots_before_the_set_up()
        self.follow([init])
        self.follow_the_guide()
        self.sells("the release")
        self.check_containers_are_closed()

        self.server.reboot()
        self.sells("a reboot")
        self.outlast_docker()
        self.check_ports()

        self.upgrade()
        fixed = "{command: exec python3 -m http.server 5432, ports: {main: {host: 5432}}, update: {watch: 1s}}"
        self.type(f"aurora job run www-data/prod/fixed - <<<'{fixed}'")
        self.follow(restart + open_port)
        self.until("the job has its port open", lambda: self.reachable(SERVER, {5432}))
        self.sells("a restart")
        self.assertEqual(self.reachable(SERVER), PUBLIC_PORTS | {5432})
        self.pass_three_days()

        self.type("sudo apt purge 'aurora-*'")
        self.assertEqual(self.server.run("docker ps -q").stdout, "")
        self.assertIn("PG_VERSION", self.server.run("find /var/lib/aurora-local -name PG_VERSION").stdout)


class BadDaysTest(ServerTest):
    """A server that the last release has set up."""

    SITE = "http://shop.example.com"
    IDLE = "while :; do sleep 0.2; done"
    JOBS = {
        "db": {"command": "trap 'echo db >>/state/notes; exit' INT; echo start >>/state/notes; "
                          f"httpd -p 5432 -h /state; {IDLE}",
               "stop_signal": "SIGINT", "data": {"size": "16 MB", "mount": "/state"},
               "ports": {"sql": {"host": 5432, "container": 5432}}},
        "worker": {"command": f"trap 'sleep 3; wget -qO- http://db:5432/notes && echo stored; exit' QUIT; {IDLE}",
                   "stop_signal": "SIGQUIT"},
        "web": {"command": "httpd -p 8000 -h /www; trap exit TERM; while :; do seq 100 | xargs; sleep 0.2; done",
                "ports": {"http": {"container": 8000}}, "health": {"path": "/", "timeout": "1m"},
                "routes": [{"host": "shop.example.com", "certificate": "none"}]},
    }

    def setUp(self) -> None:
        self.dir = self.enterContext(tempfile.TemporaryDirectory(prefix="server-", dir=BUILD))
        machines = self.enterContext(Machines())
        self.outside = machines.add("outside", OUTSIDE)
        self.outside.run(f"echo {SERVER} shop.example.com >>/etc/hosts")
        subprocess.run(["mkfs.ext4", "-q", f"{self.dir}/disk", "1500M"], check=True, capture_output=True)
        boot = lasting_boot(f'mount -o loop {self.dir}/disk "$1"')
        self.enterContext(mock.patch("machines.lasting_boot", return_value=boot))
        self.server = machines.add("server", SERVER, debian())

    def serves(self) -> bool:
        return self.outside.run(f"curl -s -m 30 {self.SITE}", check=False).stdout == "hello\n"

    def await_all(self) -> None:
        self.until("all jobs run", lambda: len(self.running("shop")) == len(self.JOBS) and self.serves())

    def set_up_last_release(self) -> None:
        install_build(self.server, Path(build_release(RELEASES[-1])))
        self.type("sudo aurora-setup init")
        commands = subprocess.check_output(["/bin/busybox", "--list"], text=True).split()
        Docker(self.server).run("import", "--change=ENV PATH=/bin", "-", "busybox", data=root_file_system(commands, {}))
        for name, job in self.JOBS.items():
            small = {"docker": {"image": "busybox"}, "cpus": 0.1, "ram": "32 MB", "disk": "16 MB", "stop": "1m"}
            self.save("job.json", json.dumps(small | job))
            self.type(f"aurora job run --detach shop/prod/{name} job.json")
        self.await_all()

    def upgrade(self) -> None:
        """The containers of the last release are adopted."""
        before = self.running("shop")
        install_build(self.server)
        self.server.run("aurora-setup upgrade && grep live-restore /etc/docker/daemon.json")
        self.await_all()
        self.assertEqual(self.running("shop"), before)

    def fill_the_disk(self) -> None:
        before = self.running("shop")
        self.server.run("fallocate -l 2G /var/filler", check=False)
        for _ in range(20):
            self.server.run("cat /dev/zero >>/var/rest; sleep 0.2", check=False)
            self.assertTrue(self.serves())
        self.server.run("rm /var/filler /var/rest")
        self.until("the scheduler responds", lambda: self.type("aurora job list shop", None).count("shop/prod/") == 3)
        self.assertEqual(self.running("shop"), before)

    def shut_down(self) -> None:
        before = self.running("shop")
        self.server.run("systemctl poweroff --no-block", check=False)
        self.server.popen.wait(300)
        self.server.power_off()
        self.server.power_on()
        self.server.wait_booted()
        self.until("the scheduler responds", lambda: self.type("aurora job list shop", None).count("shop/prod/") == 3)
        self.until("the tasks are replaced", lambda: not before & self.running("shop"))
        self.await_all()

        jobs = json.loads(self.type("aurora job status --json shop"))
        ends = [t["status"] for job in jobs for t in job["inactive"] if t["assignedTask"]["taskId"] in before]
        self.assertEqual(ends, ["KILLED"] * len(before))
        (worker,) = (task for task in before if "worker" in task)
        executors = "/var/lib/aurora-local/slaves/*/frameworks/*/executors"
        output = self.server.run(f"cat {executors}/*{worker}/runs/latest/stdout")
        self.assertEqual(output.stdout.split()[-2:], ["start", "stored"])
        notes = self.server.run("cat /var/lib/aurora-local/volumes/1/roles/*/*/notes").stdout
        self.assertEqual(notes.split()[:3], ["start", "db", "start"])

    def test_an_upgrade_restarts_a_full_disk_and_a_shutdown(self) -> None:
        self.set_up_last_release()
        self.upgrade()
        restart_under_requests(self, f"{self.SITE}/", ("aurora-local", "aurora-scheduler", "aurora-firewall"))
        self.fill_the_disk()
        self.shut_down()

        self.server.run("systemctl stop aurora-local")
        self.assertEqual((self.server.run("docker ps -aq").stdout, self.running("shop")), ("", set()))


class WayBackTest(ServerTest):
    """From the last release's packages to ours and back, while a visitor writes to PostgreSQL and SQLite."""

    IMAGE = "localhost/shop:latest"
    CURL = "curl -s -m 60 -H 'Host: shop.test'"
    # Responds with the number of orders in each database.
    WEB = """
import os, sqlite3, psycopg2
from contextlib import closing
from wsgiref.simple_server import make_server

def count(connection, is_order):
    with closing(connection), connection:
        cursor = connection.cursor()
        cursor.execute("create table if not exists orders (n int)")
        if is_order:
            cursor.execute("insert into orders values (1)")
        cursor.execute("select count(*) from orders")
        return cursor.fetchone()[0]

def app(request, respond):
    connections = psycopg2.connect(os.environ["DATABASE_URL"]), sqlite3.connect("/state/shop.db")
    body = " ".join(str(count(connection, request["PATH_INFO"] == "/order")) for connection in connections)
    respond("200 OK", [])
    return [body.encode()]

make_server("", 8000, app).serve_forever()
"""
    JOBS = [
        {"job": "shop/prod/db", "docker": {"image": "postgres:17"}, "ram": "256 MB",
         "ports": {"sql": {"container": 5432}}, "data": {"size": "200 MB", "mount": "/var/lib/postgresql/data"},
         "secrets": {"POSTGRES_PASSWORD": "db"}, "stop_signal": "SIGINT", "update": {"watch": "1s"},
         "health": {"command": "pg_isready -q -t 0 -U postgres -h 127.0.0.1", "timeout": "1m", "grace": "5m"}},
        {"job": "shop/prod/web", "docker": {"image": IMAGE}, "args": ["python3", "-c", WEB], "ram": "128 MB",
         "ports": {"http": {"container": 8000}}, "data": {"size": "16 MB", "mount": "/state"}, "stop": "1s",
         "env": {"DATABASE_URL": {"template": "postgres://postgres:%secret:db%@db/postgres"}},
         "health": {"path": "/", "timeout": "1m"}, "update": {"watch": "1s"},
         "routes": [{"host": "shop.test", "certificate": "none", "password": {"secret": "site"}}]},
    ]

    def setUp(self) -> None:
        machines = self.enterContext(Machines())
        self.outside = machines.add("outside", OUTSIDE)
        self.server = machines.add("server", SERVER, debian())

    def open_shop(self) -> None:
        self.type("sudo aurora-setup init")
        add_postgres(Docker(self.server), "postgres:17")
        add_python(Docker(self.server), self.IMAGE)
        self.type("aurora secret set shop/prod/db <<<barley && aurora secret set shop/prod/site <<<guest:oats")
        self.save("shop.json", json.dumps({"application": "shop/prod/store", "jobs": self.JOBS}))
        self.type("aurora job run shop.json")
        self.until("the site responds", lambda: self.orders() == "0 0")

        # The tag now names an image that cannot run the site.
        Docker(self.server).run("import", "-", self.IMAGE, data=root_file_system(["sh"], {}))

    def orders(self) -> str:
        return self.outside.run(f"{self.CURL} -u guest:oats {SERVER}", check=False).stdout

    def statuses(self, visitor: str) -> list[str]:
        return self.outside.run(f"cat /srv/{visitor}").stdout.split()

    def start_visitor(self, name: str, options: str) -> None:
        request = f"{self.CURL} {options} -o /dev/null -w '%{{http_code}}\\n' {SERVER}/order"
        put(self.outside, f"/srv/{name}.sh", f"until [ -e /srv/enough ]; do {request} >>/srv/{name}; sleep 0.1; done")
        self.outside.run(f"touch /srv/{name}; systemd-run -q --unit={name} sh /srv/{name}.sh")

    def change_to(self, build: Path) -> None:
        before = self.server.run(CONTAINERS).stdout, self.running("shop")
        install_packages(self.server, build)
        version = (build.parent / "VERSION").read_text().strip()
        self.assertIn(f"Upgraded to {version}", self.type("sudo aurora-setup upgrade"))
        n = len(self.statuses("buyer"))
        self.until(f"orders under {version}", lambda: len(self.statuses("buyer")) > n + 100)
        self.assertEqual((self.server.run(CONTAINERS).stdout, self.running("shop")), before)
        self.assertEqual((set(self.statuses("buyer")), set(self.statuses("stranger"))), ({"200"}, {"401"}))

    def test_no_task_restarts_and_no_request_fails(self) -> None:
        last = Path(build_release(RELEASES[-1], targets=["deb"]))
        install_packages(self.server, last)
        self.open_shop()
        self.start_visitor("buyer", "-u guest:oats")
        self.start_visitor("stranger", "")

        self.change_to(BUILD)
        self.assertIn("OK: A rollback", self.type("aurora_admin check --rollback-to=0.11.0"))
        self.change_to(last)
        self.change_to(BUILD)
        self.outside.run("touch /srv/enough; while systemctl -q is-active buyer; do sleep 0.2; done")
        orders = self.statuses("buyer")
        self.assertEqual(set(orders), {"200"})
        print(f"{len(orders)} orders have succeeded", flush=True)

        # New tasks have the released image, and every order.
        self.type("aurora app restart shop/prod/store")
        self.assertEqual(self.orders(), f"{len(orders)} {len(orders)}")


if __name__ == "__main__":
    unittest.main()
