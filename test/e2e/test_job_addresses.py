"""One file runs as production, staging and two previews, each with PostgreSQL on 5432 and Redis on 6379: on a server
that `aurora-setup init` has made, and with $TEST_MESOS_BIN on a real Mesos with two agents.

$OUTAGE_S is the time without a scheduler. The tests of each class run in the order of their names.
"""
import json
import os
import re
import shlex
import unittest

import official_images
from address_cluster import AddressCluster, Images
from cluster import wait_until

TIER = "full"

ENVIRONMENTS = "prod", "staging", "pr-1", "pr-2"
OUTAGE_S, DEADLINE_S = int(os.environ.get("OUTAGE_S", "20")), 600
SQL = "psql -h db -U postgres -qAt -c"
STORE = """application: shop/{{env}}/store
jobs:
  - job: shop/{{env}}/db
    docker: {image: "postgres:17"}
    cpus: 0.05
    ram: 256 MB
    args: [-c, fsync=off]
    env: {POSTGRES_PASSWORD: barley}
    ports: {sql: {container: 5432}}
    data: {size: 200 MB, mount: /var/lib/postgresql/data}
    health: {command: pg_isready -q -h 127.0.0.1, every: 5s, timeout: 1m, grace: 5m, failures: unlimited}
    stop_signal: SIGINT
    update: {watch: 1s}
  - job: shop/{{env}}/redis
    docker: {image: "redis:7"}
    cpus: 0.05
    ram: 64 MB
    ports: {redis: {container: 6379}}
    update: {watch: 1s}
  - job: shop/{{env}}/web
    instances: 2
    docker: {image: "postgres:17"}
    cpus: 0.05
    ram: 64 MB
    env: {PGPASSWORD: barley, PGCONNECT_TIMEOUT: "5", BUILD: "{{build}}"}
    ports: {http: {container: 8080}}
    health: {path: /, every: 2s, timeout: 1m, grace: 5m}
    update: {watch: 1s}
    command: |
      echo {{env}} >/www/index.html
      while [ $AURORA_INSTANCE = 0 ] && sleep 2; do
        SQL "create table if not exists t(e text); insert into t values ('{{env}}')" 2>&1
        printf 'rpush t {{env}}\\r\\nquit\\r\\n' | nc -w 5 redis 6379 2>&1
      done >/dev/null &
      exec httpd -f -p 8080 -h /www
""".replace("SQL", SQL)
# A command, which looks its service up only once, as nginx does. Each line of its output is the result of a call.
CALLER = {"job": "shop/prod/caller", "cpus": 0.05, "ram": "64 MB", "update": {"watch": "1s"},
          "command": """exec python3 -uc 'import http.client, socket, time
address = socket.gethostbyname("web")
while not time.sleep(0.05):
    try:
        c = http.client.HTTPConnection(address, 8080, timeout=30)
        c.request("GET", "/")
        print(c.getresponse().read().decode().strip())
    except Exception as e:
        print(time.strftime("%X"), repr(e))'"""}


class Scenario(AddressCluster):
    @classmethod
    def setUpClass(cls):
        cls.set_up_cluster()
        for agent in cls.agents:
            agent.run("useradd -r -s /usr/sbin/nologin shop")
            official_images.add_postgres(Images(agent), "postgres:17")
            official_images.add_redis(Images(agent), "redis:7")
        cls.type(f"printf %s {shlex.quote(STORE)} >store.yaml")

    def release(self, build, environments=ENVIRONMENTS):
        run = f"aurora job run --bind env={{}} --bind build={build} store.yaml"
        self.type(f"printf '%s\\n' {' '.join(environments)} | xargs -P4 -I{{}} {run}")

    def in_container(self, environment, command):
        """In an instance of `web`, and without the scheduler. Empty while there is none."""
        for agent in self.agents:
            script = f"""for c in $(docker ps -q); do
                docker inspect -f '{{{{.Config}}}}' $c | grep -q 'echo {environment} >' || continue
                docker exec $c sh -c {shlex.quote(command)}; exit; done"""
            if output := agent.run(script, check=False).stdout:
                return output
        return ""

    def rows(self, environment):
        """The writer of each row in PostgreSQL, and of each in Redis."""
        output = self.in_container(environment, f"{SQL} 'select e from t'; echo ---; "
                                   r"printf 'lrange t 0 -1\r\nquit\r\n' | nc -w 5 redis 6379")
        writers = "|".join(ENVIRONMENTS)
        return [re.findall(rf"(?m)^({writers})\r?$", part) for part in output.partition("---")[::2]]

    def check_rows(self):
        """Each environment goes on writing, and has only its own rows."""
        before = {environment: self.rows(environment) for environment in ENVIRONMENTS}
        for environment, old in before.items():
            def grown(environment=environment, old=old):
                new = self.rows(environment)
                return all(len(a) > len(b) for a, b in zip(new, old, strict=True)) and new
            for writers in wait_until(grown, DEADLINE_S, pause=2, what=f"{environment} has new rows"):
                self.assertEqual({environment}, set(writers))

    def first_task(self, job):
        return json.loads(self.type(f"aurora job status --json {job}"))[0]["active"][0]["assignedTask"]

    def calls(self):
        return self.type("aurora task logs shop/prod/caller/0 2>/dev/null").splitlines()

    def test_1_each_environment_has_only_its_own_rows(self):
        self.release(1)
        self.check_rows()

    def test_2_another_port_is_refused_and_other_names_are_as_before(self):
        self.assertIn("refused", self.in_container("staging", "wget -O- http://db:6379/ 2>&1"))
        self.assertEqual("prod\n", self.in_container("staging", "wget -qO- http://web.prod.shop.aurora:8080/"))
        task = self.first_task("shop/pr-1/web")
        url = f"http://{task['instanceId']}.web.pr-1.shop.aurora:{task['assignedPorts']['http']}/"
        self.assertEqual("pr-1\n", self.in_container("pr-2", f"wget -qO- {url}"))

    def test_3_a_release_fails_no_call(self):
        self.type(f"aurora job run shop/prod/caller - <<<{shlex.quote(json.dumps(CALLER))}")
        wait_until(self.calls, DEADLINE_S, pause=1)
        self.release(2, ("prod", "staging"))
        self.assertEqual({"prod"}, set(self.calls()))
        self.check_rows()

    def test_5_calls_need_no_scheduler_and_survive_a_flush(self):
        self.server.run("systemctl stop aurora-scheduler")
        for agent in self.agents:
            agent.run("systemctl restart 'aurora-*-dns' 'aurora-*-addresses'")
        end = int(self.server.run("date +%s").stdout) + OUTAGE_S
        while int(self.server.run("date +%s").stdout) < end:
            self.check_rows()

        for agent in self.agents:
            agent.run("nft flush ruleset")
        self.check_rows()
        self.server.run("systemctl start aurora-scheduler")

    def test_6_a_reboot_changes_no_address(self):
        lookup = "nslookup -type=a db.prod.shop.aurora | tail -n 2"
        address = self.in_container("prod", lookup)
        self.assertIn("198.19.", address)
        self.agents[-1].reboot()
        self.check_rows()
        self.assertEqual(address, self.in_container("prod", lookup))

    def test_7_a_machine_that_lags_is_a_problem(self):
        for action, is_problem in ("stop", True), ("start", False):
            self.agents[-1].run(f"systemctl {action} {self.UNIT}")
            wait_until(lambda p=is_problem: ("addresses of jobs" in self.type("aurora status", check=False)) == p,
                       DEADLINE_S, pause=3, what=f"the problem follows `{action}`")


@unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "one server has mesos-local")
class OneServerTest(Scenario, unittest.TestCase):
    UNIT = "aurora-local-addresses"

    @classmethod
    def set_up_cluster(cls):
        cls.add_one_server()
        cls.type("sudo aurora-setup init --closed-environments=off")

    def test_4_there_is_no_gateway(self):
        self.assertNotIn("gateway", self.server.run("docker ps --all --no-trunc").stdout)

    def test_8_addresses_are_turned_off_and_on(self):
        self.type("for job in shop/{pr-1,pr-2,staging}/{web,db,redis}; do aurora job stop $job; done")
        self.type("sudo aurora-setup init --job-addresses=off")
        self.assertNotIn("aurora-addresses", self.server.run("nft list tables").stdout)
        wait_until(lambda: "172.17." in self.in_container("prod", "nslookup -type=a db.prod.shop.aurora | tail -n 2"),
                   DEADLINE_S, pause=2, what="the name gives the gateway")

        # Containers that have begun with the gateway need no restart.
        self.type("aurora job killall shop/prod/caller", check=False)
        containers = set(self.server.run("docker ps -q").stdout.split())
        self.type("sudo aurora-setup init --job-addresses=10.78.0.0/24")
        wait_until(lambda: self.rows("prod")[0], DEADLINE_S, pause=2, what="production has its database")
        self.assertLessEqual(containers, set(self.server.run("docker ps -q").stdout.split()))


@unittest.skipUnless(os.environ.get("TEST_MESOS_BIN"), "needs a real Mesos: make test-mesos")
class MesosTest(Scenario, unittest.TestCase):
    """The first agent is there before the addresses, and the second one comes after them."""
    UNIT = "aurora-mesos-addresses"

    @classmethod
    def set_up_cluster(cls):
        cls.add_mesos_machines()
        cls.type("sudo aurora-setup init --mesos --ip 10.0.0.1 --job-addresses=off --closed-environments=off")
        cls.type("sudo aurora-setup add-agent --no-probe node1")
        cls.type("sudo aurora-setup init --mesos --job-addresses")
        cls.type("sudo aurora-setup add-agent --no-probe node2")

    def test_4_a_database_moves(self):
        def host():
            return self.first_task("shop/prod/db")["slaveHost"]

        old_host, old_rows = host(), len(self.rows("prod")[0])
        self.type("aurora volume move --yes shop/prod/db/0")
        self.check_rows()
        self.assertNotEqual(old_host, host())
        self.assertGreater(len(self.rows("prod")[0]), old_rows)


if __name__ == "__main__":
    unittest.main()
