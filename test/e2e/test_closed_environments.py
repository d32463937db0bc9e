"""One file runs as production, staging and a preview, beside a mail job that allows only production: on a server that
`aurora-setup init` has made, and with $TEST_MESOS_BIN on a real Mesos with two agents. Each container tries every way
to every job. The tests of each class run in the order of their names.
"""
import json
import os
import shlex
import subprocess
import unittest
from pathlib import Path

import engines
from address_cluster import AddressCluster, Images
from cluster import wait_until
from debian_image import install_build
from releases import RELEASES, build_release
from setup_cluster import INTERRUPTER, as_ops
from tree import ROOT

TIER = "full"

ENVIRONMENTS = "shop/prod", "shop/staging", "shop/pr-1"
MAIL, IMAGE, DEADLINE_S = "infra/prod/mail", "localhost/busybox:1", 300
JOBS = [*(f"{environment}/db" for environment in ENVIRONMENTS), MAIL]
CALLERS = [*JOBS, *(f"{environment}/worker" for environment in ENVIRONMENTS)]
# Its first command is a call, whose result it keeps.
FIRST_CALLS = ("for name in db.prod.shop.aurora mail.prod.infra.aurora; do "
               "wget -qO- http://$name:5432/ || echo refused; done >/www/first")
VISITOR = ("while curl -so /dev/null -m 60 -w '%{http_code} ' -H 'Host: shop.test' http://127.0.0.1/; sleep 0.2; "
           "do :; done >/srv/visits")
UNTIL_RESTARTS = """import os, subprocess, sys
run = subprocess.Popen(sys.argv[1:], stdout=subprocess.PIPE, text=True, start_new_session=True)
assert any("wait until the environments are closed" in line for line in run.stdout)
os.killpg(run.pid, 9)"""


def container(key, command, **fields):
    return {"job": key, "docker": {"image": IMAGE}, "cpus": 0.05, "ram": "32 MB", "command": command, "stop": "1s",
            "env": {"KEY": key, "BUILD": "{{build}}"}, "update": {"watch": "1s"}, **fields}


def service(key, **fields):
    """Its health check calls the job by name, and the instance as the members of a cluster do."""
    name = key.rpartition("/")[2]
    health = {"command": f"wget -qO- http://{name}:5432/ http://0.all.{name}:5432/", "every": "2s",
              "timeout": "15s", "grace": "5m"}
    return container(key, "echo $KEY >/www/index.html; exec httpd -f -p 5432 -h /www",
                     ports={"main": {"container": 5432}}, health=health, **fields)


STORE = {"application": "shop/{{env}}/store",
         "jobs": [service("shop/{{env}}/db"),
                  container("shop/{{env}}/worker", f"{FIRST_CALLS}; exec sleep 1d")]}


def is_allowed(caller, called):
    environment = caller.rpartition("/")[0]
    return called.startswith(f"{environment}/") or (called, environment) == (MAIL, "shop/prod")


class Scenario(AddressCluster):
    @classmethod
    def setUpClass(cls):
        cls.set_up_cluster()
        cls.type(f"{cls.INIT} --closed-environments=off")
        commands = subprocess.check_output([engines.PROGRAM, "--list"], text=True).split()
        for agent in cls.agents:
            Images(agent).run("import", "--change=ENV PATH=/bin", "-", IMAGE,
                              data=engines.root_file_system(commands, {}))
            agent.run("mkdir /srv/own; echo program >/srv/own/index.html; "
                      "systemd-run -q python3 -m http.server -d /srv/own 9100")
        for name, file in ("store", STORE), ("mail", service(MAIL, allow=["shop/prod"])):
            cls.type(f"printf %s {shlex.quote(json.dumps(file))} >{name}.json")

    def release(self, build):
        self.type(f"printf '%s\\n' prod staging pr-1 | xargs -P3 -I@ aurora job run --bind env=@ --bind build={build} "
                  "store.json")

    def containers(self):
        """The agent and the description of each job's container."""
        found = {}
        for agent in self.agents:
            # A container that ends between the two commands must not hide the others.
            listed = agent.run("docker ps -q | xargs -r docker inspect 2>/dev/null", check=False).stdout
            for one in json.loads(listed) if listed.startswith("[") and listed.endswith("]\n") else []:
                found |= {text[4:]: (agent, one) for text in one["Config"]["Env"] if text.startswith("KEY=")}
        return found

    def inside(self, key, script):
        agent, one = self.containers()[key]
        return agent.run(f"docker exec {one['Id']} sh -c {shlex.quote(script)}", check=False).stdout

    def fetch(self, key, targets):
        """Who responds at each."""
        script = f"for t in {' '.join(targets)}; do timeout 9 wget -qO- http://$t/ 2>&1 | head -n 1; echo; done"
        lines = [line for line in self.inside(key, script).splitlines() if line]
        return dict(zip(targets, ("refused" if "refused" in line else line for line in lines), strict=False))

    def ways_to(self, key):
        """Those by which the job may be called, and its container's address."""
        agent, one = self.containers()[key]
        name = ".".join(reversed(key.split("/"))) + ".aurora"
        host_port = one["NetworkSettings"]["Ports"]["5432/tcp"][0]["HostPort"]
        names = (agent.run("cat /var/lib/aurora-addresses/names").stdout).split()
        host = "198.19.0.1" if agent is self.server else agent.address
        return ([f"{name}:5432", f"0.{name}:5432", f"all.{name}:5432", f"0.all.{name}:{host_port}",
                 f"{names[names.index(name) - 1]}:5432", f"{host}:{host_port}"],
                f"{one['NetworkSettings']['Networks']['bridge']['IPAddress']}:5432")

    def check_wall(self):
        ways, containers = {key: self.ways_to(key) for key in JOBS}, self.containers()
        programs = [f"{address}:9100" for address in ("198.19.0.1", "172.17.0.1", *(a.address for a in self.agents))]
        arrived = refused = 0
        for caller in CALLERS:
            expected = dict.fromkeys(programs, "refused")
            for key, (usual, direct) in ways.items():
                expected |= dict.fromkeys(usual, key if is_allowed(caller, key) else "refused")
                if key != caller and containers[key][0] is containers[caller][0]:
                    expected[direct] = "refused"
            self.assertEqual(expected, self.fetch(caller, list(expected)), caller)
            refused += list(expected.values()).count("refused")
            arrived += len(expected) - list(expected.values()).count("refused")
        print(f"{self.id()}: {arrived} calls have arrived, and {refused} were refused")

    def wait_for_jobs(self):
        def all_respond():
            has_all = set(CALLERS) <= self.containers().keys()
            return has_all and all(key in self.inside(key, f"wget -qO- http://0.{key.split('/')[2]}:5432/")
                                   for key in JOBS)
        wait_until(all_respond, DEADLINE_S, pause=2, what="all jobs are available")

    def test_1_open_names_lead_to_their_own_job(self):
        self.assertIn("has no effect", self.type("aurora job run --bind build=1 mail.json"))
        self.release(1)
        for key in JOBS:
            usual, _ = self.ways_to(key)
            self.assertEqual(dict.fromkeys(usual, key), self.fetch("shop/staging/db", usual))

        # No other job's host port is behind the names of an instance, or of a container without ports.
        port = self.ways_to("shop/prod/db")[0][-1].partition(":")[2]
        strangers = [f"{name}:{port}" for name in ("0.db", "all.db", "0.all.db", "worker", "0.worker", "all.worker")]
        self.assertEqual(dict.fromkeys(strangers, "refused"), self.fetch("shop/staging/db", strangers))

    def test_2_closing_restarts_the_containers_once(self):
        plan = self.type(f"{self.INIT} --closed-environments --dry-run")
        for key in CALLERS:
            self.assertIn(f"    {key}\n", plan)
        self.assertIn("shop/staging/worker names db.prod.shop.aurora, mail.prod.infra.aurora", plan)
        self.assertNotIn("shop/prod/worker names", plan)

        self.type(f"{self.INIT} --closed-environments")
        self.check_wall()
        self.assertRegex(self.type(f"{self.INIT} --closed-environments --dry-run"),
                         r"restart the containers.*already done")
        wait_until(lambda: '"allow"' in self.type("aurora job status shop/prod/db"), DEADLINE_S, pause=2,
                   what="the refusal is shown")

    def test_2_interruptions_of_the_closing_fail_no_request(self):
        self.type(f"{self.INIT} --closed-environments=off")
        self.release("open")
        site = service("shop/prod/web", routes=[{"host": "shop.test", "certificate": "none"}])
        self.type(f"aurora job run --bind build=1 - <<<{shlex.quote(json.dumps(site))}")
        self.server.run(f"systemd-run -q --unit=visitor sh -c {shlex.quote(VISITOR)}")

        # A closing that stops before the restarts leaves a problem, which any later run cures.
        first = shlex.join(["python3", "-c", UNTIL_RESTARTS])
        self.server.run(f"{first} {as_ops(f'{self.INIT} --closed-environments')}")
        wait_until(lambda: "runs outside the wall" in self.type("aurora status", check=False), DEADLINE_S, pause=2,
                   what="the open containers are a problem")
        self.type(self.INIT)
        self.check_wall()

        self.type(f"{self.INIT} --closed-environments=off")
        self.release("open-again")
        self.type("aurora job restart shop/prod/web")
        interrupter = shlex.join(["python3", "-c", INTERRUPTER, ".", "true"])
        output = self.server.run(f"{interrupter} {as_ops(f'{self.INIT} --closed-environments')}", timeout=1800).stdout
        print(output)
        self.assertRegex(output, "(?s)killed after.*restart the containers")
        self.check_wall()
        wait_until(lambda: "outside the wall" not in self.type("aurora status", check=False), DEADLINE_S, pause=2)
        visits = self.server.run("systemctl stop visitor; cat /srv/visits").stdout.split()
        print(f"{visits.count('200')} of {len(visits)} requests have succeeded")
        self.assertEqual({"200"}, set(visits))

    def test_3_the_first_call_of_a_container_is_judged(self):
        self.release(2)
        self.assertEqual([["shop/prod/db", MAIL], ["refused"] * 2, ["refused"] * 2],
                         [self.inside(f"{environment}/worker", "cat /www/first").split()
                          for environment in ENVIRONMENTS])
        self.check_wall()

    def test_4_allow_and_host_ports_change_without_a_restart(self):
        before = {key: one["Id"] for key, (_, one) in self.containers().items()}
        targets = ["mail.prod.infra.aurora:5432", "172.17.0.1:9100"]
        self.type("sed 's|\"shop/prod\"|\"shop/pr-*\"|' mail.json | aurora job run --bind build=1 -")
        self.type(f"{self.INIT} --allow-host-ports 9100")
        wait_until(lambda: [*self.fetch("shop/pr-1/worker", targets).values()] == [MAIL, "program"], DEADLINE_S,
                   pause=1)
        self.type("aurora job run --bind build=1 mail.json")
        self.assertIn("lose the port 9100", self.type(f"{self.INIT} --allow-host-ports 25 --dry-run"))
        self.type(f"{self.INIT} --allow-host-ports off")
        wait_until(lambda: set(self.fetch("shop/pr-1/worker", targets).values()) == {"refused"}, DEADLINE_S, pause=1)
        self.assertEqual(before, {key: one["Id"] for key, (_, one) in self.containers().items()})

    def test_5_a_plan_says_what_escapes(self):
        plan = "aurora job plan www-data/prod/a - <<<"
        self.assertIn("can reach other environments", self.type(plan + "'command: sleep 1'"))
        self.assertNotIn("not confined", self.type(plan + f"'docker: {{image: \"{IMAGE}\"}}'"))

    def test_6_the_wall_outlasts_a_reboot(self):
        self.agents[-1].reboot()
        self.agents[-1].run("systemd-run -q python3 -m http.server -d /srv/own 9100")
        self.wait_for_jobs()
        wait_until(lambda: "No problems." in self.type("aurora status", check=False), DEADLINE_S, pause=2)
        self.check_wall()

    def test_7_the_wall_needs_no_scheduler_and_survives_a_flush(self):
        self.server.run("systemctl stop aurora-scheduler")
        self.addCleanup(self.server.run, "systemctl start aurora-scheduler")
        self.check_wall()

        # The flush also removes Docker's rules, which only that restores.
        for agent in self.agents:
            agent.run("iptables-save >/run/docker.rules; nft flush ruleset; iptables-restore </run/docker.rules")
            wait_until(lambda a=agent: "bridge aurora" in a.run("nft list tables").stdout, DEADLINE_S)
        self.check_wall()

    def test_z_the_way_back_keeps_the_containers_and_the_wall(self):
        self.type(f"{self.INIT} --allow-host-ports off")
        self.release("last")
        before = {key: one["Id"] for key, (_, one) in self.containers().items() if key in CALLERS}
        page = Path(ROOT, "docs/upgrading.md").read_text(encoding="utf-8").partition("## Rolling back")[2]
        check, upgrade, status = "aurora_admin check --rollback-to=0.11.0", "sudo aurora-setup upgrade", "aurora status"
        self.assertEqual([command for command in (check, upgrade, status) if command not in page], [])

        self.assertIn("would keep all jobs", self.type(check))
        for machine in {self.server, *self.agents}:
            install_build(machine, Path(build_release(RELEASES[-1])))
        self.type(upgrade)
        self.assertIn("build.version 0.11.0", self.type("curl -s --netrc-file ~/.aurora/passwords 127.0.0.1:8081/vars"))
        wait_until(lambda: "No problems." in self.type(status, check=False), DEADLINE_S, pause=2)
        self.assertEqual(before, {key: one["Id"] for key, (_, one) in self.containers().items() if key in CALLERS})
        self.check_wall()
        self.release("earlier")
        self.check_wall()


@unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "one server has mesos-local")
class OneServerTest(Scenario, unittest.TestCase):
    INIT = "sudo aurora-setup init"

    @classmethod
    def set_up_cluster(cls):
        cls.add_one_server()
        cls.type(cls.INIT)

    def test_5_a_plan_says_that_a_fixed_port_is_closed(self):
        job = f"{{job: shop/prod/mqtt, docker: {{image: \"{IMAGE}\"}}, ports: {{a: {{host: 1883, container: 1883}}}}}}"
        self.assertIn("other machines cannot reach port 1883", self.type(f"aurora job plan - <<<'{job}'"))

    def test_8_the_environments_are_opened_again(self):
        self.assertIn("need the addresses of jobs", self.type(f"{self.INIT} --job-addresses=off", check=False))
        self.type(f"{self.INIT} --closed-environments=off")
        usual, _ = self.ways_to("shop/prod/db")
        self.assertEqual(dict.fromkeys(usual, "shop/prod/db"), self.fetch("shop/staging/db", usual))

    def test_9_any_init_completes_a_closing_that_has_failed(self):
        program = "172.17.0.1:9100"
        self.server.run("systemd-run -q python3 -m http.server -d /srv/own 9100", check=False)
        # On a busy machine, its call may take some seconds to fail.
        needy = container("a/prod/web", f"wget -qO- http://{program}/ && exec sleep 1d", update={"watch": "15s"})
        self.type(f"aurora job run --bind build=1 - <<<{shlex.quote(json.dumps(needy))}")
        self.release(3)
        self.assertIn(f"a/prod/web names {program}", self.type(f"{self.INIT} --closed-environments --dry-run"))

        self.assertIn("a/prod/web", self.type(f"! {self.INIT} --closed-environments"))
        self.check_wall()
        self.type(f"{self.INIT} --allow-host-ports 9100")


@unittest.skipUnless(os.environ.get("TEST_MESOS_BIN"), "needs a real Mesos: make test-mesos")
class MesosTest(Scenario, unittest.TestCase):
    INIT = "sudo aurora-setup init --mesos"

    @classmethod
    def set_up_cluster(cls):
        cls.add_mesos_machines()
        cls.type(f"{cls.INIT} --ip 10.0.0.1")
        cls.type("sudo aurora-setup add-agent --no-probe node1 node2")


if __name__ == "__main__":
    unittest.main()
