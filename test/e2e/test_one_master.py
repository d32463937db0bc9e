"""A cluster with Docker keeps one master, its rows and its site through each command of aurora-setup.

The last release sets it up. The tests run in the order of their names, and each command loses the leading scheduler
once. Run them with `make test-mesos`.
"""
import re
import shlex
import time
import unittest

from cluster import wait_until
from debian_image import install_build
from official_images import add_postgres
from production import Docker, put
from setup_cluster import AGENTS, DEADLINE_S, as_ops
from visited_cluster import ELECTED, VisitedCluster

TIER = "mesos"

UNREPAIRED_S = 600
IMAGE = {"image": "localhost/postgres"}
LOGIN = {"PGHOST": "db", "PGUSER": "postgres"}
# POST /N stores a row, and GET returns all rows. Each request looks the database up, and connects to it.
# The health check does not, so that the edges keep their instances while the database moves.
HANDLER = r"""
read -r method path _
while read -r line && [ ${#line} -gt 1 ]; do :; done
[ $path != /alive ] || { printf 'HTTP/1.0 200 -\r\nContent-Length: 0\r\n\r\n'; exit; }
sql='select n from orders'
[ $method = GET ] || sql="insert into orders values (${path#/})"
if rows=$(psql -Atc "$sql" 2>&1); then status=200; else status=500; fi
printf 'HTTP/1.0 %s -\r\nContent-Length: %s\r\n\r\n%s' $status ${#rows} "$rows"
"""
IS_LEADER = "curl -sf -m 5 http://127.0.0.1:8081/leaderhealth"
ASK_MASTER = "curl -sSk -m 20 --cert /srv/old/own.pem --key /srv/old/host.key https://{}"


class OneMasterTest(VisitedCluster):
    has_docker = True
    terms: dict[tuple[str, float], float] = {}  # when each master has last been heard of, by its server and election
    cut_off: set[tuple[str, float]] = set()

    def note_terms(self) -> None:
        for name in self.servers():
            log = self.master_log(name)
            ends = {process: at for at, process, _ in log}
            self.terms.update({(name, at): ends[process] for at, process, line in log
                               if ELECTED in line and (name, at) not in self.cut_off})

    def unplug(self, name: str) -> None:
        """A master that reaches nobody leads nobody, although it takes some seconds to notice."""
        self.note_terms()
        super().unplug(name)
        self.cut_off.update(term for term in self.terms if term[0] == name)

    def tearDown(self) -> None:
        self.note_terms()
        terms = sorted((begin, end, name) for (name, begin), end in self.terms.items())
        self.assertEqual([(a, b) for a, b in zip(terms, terms[1:], strict=False) if b[0] < a[1]], [])

    def type_with_failover(self, command: str, step: str) -> str:
        """Kills the leader when the command prints the step. It may then fail, but not when it is run again."""
        home = self.machines[self.home]
        script = shlex.quote(as_ops(command) + "; touch /srv/ended")
        home.run(f"rm -f /srv/ended; setsid -f bash -c {script} &>/srv/out")

        def output() -> str:
            return str(home.run("cat /srv/out").stdout)

        def has_ended() -> bool:
            return home.run("test -e /srv/ended", check=False).returncode == 0

        wait_until(lambda: re.search(step, output()) or has_ended(), DEADLINE_S, pause=0.5, what=step)
        self.assertFalse(has_ended(), output())
        leader = wait_until(lambda: next((m for m in self.machines.values() if not m.run(IS_LEADER, False).returncode),
                                         None), DEADLINE_S, pause=0.5, what="a scheduler leads")
        leader.run("systemctl kill --kill-whom=main -s KILL aurora-scheduler")
        wait_until(has_ended, 2 * DEADLINE_S, pause=1, what=f"{command} ends")
        print(output(), flush=True)
        return self.type(command)

    def test_1_the_last_release_runs_a_shop(self) -> None:
        for name in AGENTS:
            add_postgres(Docker(self.machines[name]), IMAGE["image"])
        self.type("sudo aurora-setup init --mesos --ip 10.0.0.1")
        self.type("sudo aurora-setup add-agent --no-probe node1")
        self.type("aurora secret set www-data/db <<<barley")
        self.run_job("db", docker=IMAGE, args=["postgres"], ports={"sql": {"container": 5432}}, ram="256 MB",
                     data={"size": "300 MB", "mount": "/var/lib/postgresql/data"}, stop_signal="SIGINT",
                     secrets={"POSTGRES_PASSWORD": "db"})
        self.run_job("schema", docker=IMAGE, service=False, env=LOGIN, secrets={"PGPASSWORD": "db"},
                     command="until psql -c 'create table orders (n int)'; do sleep 1; done")
        self.type("sudo aurora-setup add-agent --no-probe node2")
        self.type("sudo aurora-setup add-servers aurora2 aurora3")

        self.run_job("web", docker=IMAGE, command='exec nc -ll -p 8000 -e sh -c "$HANDLER"', instances=2,
                     env=LOGIN | {"HANDLER": HANDLER}, secrets={"PGPASSWORD": "db"},
                     ports={"http": {"container": 8000}},
                     health={"path": "/alive", "every": "5s", "timeout": "30s", "failures": "unlimited"},
                     routes=[{"host": "shop.test", "certificate": "none"}])
        self.start_visitor()

    def test_2_an_upgrade_outlasts_its_leader(self) -> None:
        tasks = self.running()
        for machine in self.machines.values():
            install_build(machine)
        self.assertNotIn("Warning", self.type_with_failover("sudo aurora-setup upgrade", "start aurora-scheduler"))
        self.assert_undisturbed(tasks)

    def test_3_the_first_server_is_installed_anew(self) -> None:
        type(self).home = "aurora2"
        tasks = self.running()
        self.lose_with_name("aurora1")
        self.add_machine("aurora1", "10.0.0.1")
        self.wait_for("exec 3<>/dev/tcp/10.0.0.1/2181; echo srvr >&3; cat <&3", "Mode: standalone")

        # A master that starts chooses its ZooKeeper server at random.
        deadline = time.monotonic() + UNREPAIRED_S
        while time.monotonic() < deadline:
            standby, = {"aurora2", "aurora3"} - {self.last_event(ELECTED)[1]}
            self.machines[standby].run("systemctl restart aurora-mesos-master; sleep 30")
            self.run_job("once", command="true", service=False)

        self.type_with_failover("sudo aurora-setup replace-server aurora1", "aurora1: start aurora-mesos-master")
        self.assert_undisturbed(tasks)

    def test_4_three_servers_become_five_and_two_are_lost(self) -> None:
        tasks, command = self.running(), "sudo aurora-setup add-servers aurora4 aurora5"
        self.add_machine("aurora4", "10.0.0.6")
        self.add_machine("aurora5", "10.0.0.7")
        with self.nothing_changes():
            self.assertIn("name two new machines", self.type(command.removesuffix(" aurora5"), status=1))
            self.assertIn("+ QUORUM=3", self.type(f"{command} --dry-run"))
        self.assertIn("5 voters; quorum 3", self.type_with_failover(command, "aurora4: add its scheduler"))
        for name in self.servers():
            self.assertIn("--quorum=3", self.machines[name].run("pgrep -ax mesos-master").stdout, name)
        self.assert_undisturbed(tasks)

        # The one with the leading master, and another old one.
        leading = self.last_event(ELECTED)[1]
        lost = {leading, min({"aurora1", "aurora3"} - {leading})}
        type(self).home = min({"aurora4", "aurora5"} - lost)
        for name in lost:
            self.unplug(name)
        self.assert_master_returns()
        self.assertEqual(self.failed_requests(), [])
        for name in lost:
            self.reboot(name)
        self.assert_undisturbed(tasks)

    def test_5_the_agent_with_the_database_is_removed(self) -> None:
        self.machines["node1"].run("cp -r /run/aurora-mesos-agent /srv/old")
        output = self.type_with_failover("sudo aurora-setup remove-agent node1", "move the volume")
        self.assertIn("aurora-setup rotate-credentials", output)
        self.assertEqual([line for line in self.failed_requests() if " 500 b'psql: " not in line], [])

    def test_6_its_credentials_are_refused_after_a_rotation(self) -> None:
        retired = self.machines["node1"]
        ports = [f"{self.machines[name].address}:{port}" for name in self.servers() for port in (5050, 8083)]
        self.machines["node2"].run("nft add rule ip manual input tcp dport 5051 accept")

        def accepted() -> list[str]:
            return [at for at in (*ports, "10.0.0.5:5051") if not retired.run(ASK_MASTER.format(at), False).returncode]

        def database() -> set[str]:
            return {task for task in self.running() if "-db-" in task}

        self.assertEqual(len(accepted()), len(ports) + 1)
        before, old_keys = database(), self.type("sudo cat /var/lib/aurora/secrets.key")
        put(self.machines[self.home], "/srv/old.netrc", self.type("cat ~/.aurora/passwords"))
        self.type_with_failover("sudo aurora-setup rotate-credentials", "(?s)switch.*start aurora-scheduler")

        self.assertEqual(accepted(), [])
        for name in self.servers():
            keys = self.type("sudo cat /var/lib/aurora/secrets.key", name)
            self.assertEqual((keys.endswith(old_keys), keys.startswith(old_keys)), (True, False))
            self.type("aurora job list", name)
        self.assertIn("401", self.type("curl -si --netrc-file /srv/old.netrc http://127.0.0.1:8081/vars"))

        # Edges and agents follow the schedulers again, and the secret can be read.
        self.type("aurora job restart --fail-on-give-up www-data/prod/web")
        self.assertEqual(database(), before)
        self.assert_undisturbed(self.running())

    def change_address(self, name: str, address: str) -> None:
        machine = self.machines[name]
        self.unplug(name)
        for other in self.cluster.all:
            other.run(f"sed -i 's/^{machine.address} /{address} /' /etc/hosts")
        machine.address = address
        machine.reboot()
        self.admit_machines()
        machine.run(f"echo IP={address} >>/etc/default/aurora-mesos")

    def test_7_a_server_gets_another_address(self) -> None:
        tasks = self.running()
        self.change_address("aurora3", "10.0.0.8")
        self.type("sudo aurora-setup replace-server aurora3")
        self.assert_undisturbed(tasks)

    def test_8_an_agent_gets_another_address(self) -> None:
        """It is the last one, so the site is down meanwhile."""
        self.change_address("node2", "10.0.0.9")
        self.type("sudo aurora-setup add-agent --no-probe node2")
        self.failed_requests()


if __name__ == "__main__":
    unittest.main()
