"""`aurora_admin check` and the warnings of `job plan`, against recorded responses of a real master and real agents.

mesos-local makes the offers, and serves the master's recording. Small servers play the agents.
"""
import http.server
import itertools
import json
import re
import ssl
import threading
import unittest
from pathlib import Path

from agent_flags import RECORDINGS, REQUIRED, CheckTest, recording
from certs import Authority
from cluster import Cluster, wait_until
from private_network import enter_private_network
from secured import login, manual_block, require_logins, write
from task_client import DEADLINE_S
from tiers import extended, in_ci
from tree import ROOT

TIER = "full"

AGENT_IP = "10.76.0.1"
FLAGS = ("-allowed_container_types=MESOS,DOCKER", "-allow_container_volumes=true", "-mesos_role=aurora",
         "-enable_task_exec", "-dns_port=8600")
# Ready flags that are no condition of a feature: addresses, directories and times.
OPTIONAL = {"master", "ip", "hostname", "attributes", "resources", "reconfiguration_policy", "work_dir", "docker",
            "docker_store_dir", "fetcher_cache_dir", "launcher_dir", "executor_registration_timeout",
            "executor_reregistration_timeout", "systemd_enable_support", "default_container_dns", "image_gc_config",
            "external_log_file"}
AGENT_TIME = 1_000_000_000  # far from the scheduler's
REPORT = "/files/read?path=/slave/log&offset=0&length=1024"
# How clusterd rejects a session in a container that does not exist: 0.9.0, and later commits without container_exec.
NO_CONTAINER = (400, b"Root container aurora-check not found")
NO_SUBSYSTEM = (403, b"Remote container execution is disabled; enable it with --agent_subsystems=container_exec")
REGISTRATIONS = itertools.count(1)


def setUpModule():
    enter_private_network([], [AGENT_IP])


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        agent = self.server.agent
        agent.requests.append(self.path)
        body = agent.responses.get(self.path, b"")
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        is_allowed = self.headers["Authorization"] == agent.login or self.path in agent.open_paths
        self.send_response_only(200 if is_allowed else 401)
        self.send_header("Date", self.date_time_string(AGENT_TIME))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        assert "command" not in call["launch_nested_container_session"]
        status, body = self.server.agent.session
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Agent:
    """A recorded agent, after a removal of agent_flags.REQUIRED and with further changes of its flags."""

    def __init__(self, cgroups="v1", removal=None, listed=(), **flags):
        recorded = recording(cgroups)
        changed = recorded["agent"]["/flags"]["flags"] | (recorded["without"][removal] if removal else {}) | flags
        self.responses = recorded["agent"] | {"/flags": {"flags": {k: v for k, v in changed.items() if v is not None}}}
        self.listed = recorded["master"]["/master/slaves"]["slaves"][0]
        self.listed |= {"reregistered_time": 2e9 + next(REGISTRATIONS), **dict(listed)}
        self.requests, self.login, self.open_paths = [], None, ()
        self.session = NO_SUBSYSTEM


class OnRecordings(CheckTest):
    """The agents are n1, n2 and so on, in the racks r1, r2 and so on."""
    tls = None

    @classmethod
    def new_cluster(cls, **options):
        return Cluster(simulate=True, agents=3, start=False, flags=FLAGS,
                       master_flags=["--agent-hostname=n%d", "--attributes=rack:r%d"], **options)

    def serve(self, agent):
        server = http.server.ThreadingHTTPServer((AGENT_IP, 0), Handler, bind_and_activate=False)
        server.agent, server.request_queue_size = agent, 100
        server.server_bind()
        server.server_activate()
        if self.tls:
            server.socket = self.tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server.server_port

    def play(self, *agents, version="1.11.0", **master_flags):
        master = recording("v1")["master"]
        master["/version"]["version"] = version
        master["/master/flags"]["flags"] |= master_flags
        ports = {agent: self.serve(agent) for agent in set(agents)}
        master["/master/slaves"]["slaves"] = [
            agent.listed | {"id": f"S{i}", "hostname": f"n{i}",
                            "pid": f"slave(1)@{agent.listed.get('ip', AGENT_IP)}:{ports[agent]}"}
            for i, agent in enumerate(agents, 1)]
        for path, body in master.items():
            self.c.master.post("/control/responses", {"path": path, "body": json.dumps(body)})

    def warnings(self, subcommand="plan", **fields):
        job = {"job": "www/prod/web", "command": "true"} | fields
        stderr = self.aurora("job", subcommand, write(self.c.dir, "job.json", json.dumps(job))).stderr.decode()
        return [line.removeprefix("warning: ") for line in stderr.splitlines() if "eligible agent" in line]


class Recordings(unittest.TestCase):
    def test_they_have_the_ready_flags_and_each_is_required_or_optional(self):
        text = Path(ROOT, "admin/packaging/mesos/agent.flags").read_text()
        ready = {name: value or "true" for name, value in re.findall(r"^--(\w+)=?(.*)", text, re.M)}
        removed = set(" ".join(removal for removal, _, _ in REQUIRED["v1"] + REQUIRED["v2"]).split())
        self.assertEqual(ready.keys() - OPTIONAL, {part[2:].partition("=")[0] for part in removed})
        self.assertLessEqual({f"--isolation={item}" for item in ready["isolation"].split(",")}, removed)

        for cgroups in ("v1", "v2"):
            recorded = recording(cgroups)["agent"]["/flags"]["flags"]
            for name in ready.keys() - OPTIONAL:
                self.assertEqual(recorded[name], recorded[name] if "$" in ready[name] else ready[name], name)

    def test_they_have_no_path_of_a_test(self):
        for path in RECORDINGS.iterdir():
            self.assertNotRegex(path.read_text(), "aurora-test-")


class Check(OnRecordings):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.new_cluster()
        cls.addClassCleanup(cls.c.close)
        cls.c.start()
        wait_until(lambda: len(json.loads(cls.c.scheduler.get("/offers"))) == 3, DEADLINE_S)

    def surveyed(self, *agents, **master):
        self.play(*agents, **master)
        return self.check(status=None)

    def test_the_ready_flags_are_green_and_the_bug_on_v2_is_a_known_limit(self):
        self.play(Agent("v1"), Agent("v2", containerizers="docker,mesos"))
        report = self.check()
        v1, v2 = sorted(report["agents"], key=lambda agent: agent["host"])
        self.assertEqual((v1["program"], v1["version"], set(v1["features"].values())), ("clusterd", "1.11.0", {"ok"}))
        self.assertEqual(v2["features"], v1["features"] | {"exec": "limited", "group_checks": "limited"})
        self.assert_finding(report, "NOTE", "exec: a known limit", ["n2"])

        text = self.aurora("check", program="aurora_admin").stdout.decode()
        self.assertRegex(text, r"\AOK: 2 agents can run jobs")
        self.assertRegex(text, r"FEATURE +n1 +n2\n(.*\n)*exec +ok +limited\n(.*\n)*access +open +open\n")
        for server, hosts in (("scheduler", []), ("master", []), ("the agent", ["n1", "n2"])):
            self.assert_finding(report, "NOTE", f"access: {server} ", hosts)

    def test_nothing_is_ok_on_an_agent_that_is_gone_or_starts_no_task(self):
        gone = Agent()
        self.surveyed(gone)
        gone.listed["active"] = False
        for agent in self.surveyed(gone, Agent("v2", "--agent_subsystems", containerizers="mesos"))["agents"]:
            self.assertNotIn("ok", agent["features"].values(), agent["host"])

    @in_ci
    def test_each_required_flag_is_named(self):
        for cgroups in ("v1", "v2"):
            self.play(Agent(cgroups), *(Agent(cgroups, removal) for removal, _, _ in REQUIRED[cgroups]))
            report = self.check(status=1)
            for number, (removal, feature, fix) in enumerate(REQUIRED[cgroups], 2):
                with self.subTest(cgroups=cgroups, removal=removal):
                    self.assert_names(report, f"n{number}", feature, fix)
            self.check("--hosts=n1")

    def test_flags_that_the_ready_settings_leave_at_their_defaults(self):
        report = self.surveyed(Agent(launcher="posix"), Agent(switch_user="false"),
                               Agent(authenticate_http_readwrite="true"), Agent(network_cni_plugins_dir=None))
        self.assert_names(report, "n1", "image", "--launcher=linux")
        self.assert_names(report, "n2", "users", "--switch_user")
        self.assert_names(report, "n3", "sidecars", "--authenticate_http_executors")
        self.assert_finding(report, "WARNING", "mapped_ports: needs --network_cni_plugins_dir.", ["n4"])

    def test_other_ways_to_write_the_flags(self):
        isolation = "cgroups/all,disk/xfs,filesystem/linux,docker/runtime,volume/secret"
        self.play(Agent(isolation=isolation, image_providers="APPC,DOCKER", containerizers="mesos,docker"),
                  Agent(cleanup_log_files=None, agent_subsystems=None))
        self.assertEqual({agent["program"] for agent in self.check()["agents"]}, {"clusterd", "mesos"})

    def test_the_release_of_clusterd_is_not_told_to_add_container_exec(self):
        v1, v2 = (Agent(cgroups, "--agent_subsystems=container_exec", containerizers="docker,mesos")
                  for cgroups in ("v1", "v2"))
        v1.session = v2.session = NO_CONTAINER
        self.play(v1, v2)
        report = self.check()
        self.assertNotIn("container_exec", json.dumps(report))
        self.assert_finding(report, "NOTE", "0.9.0 runs no commands in tasks on cgroups v2", ["n2"])
        self.assert_finding(report, "NOTE", '0.9.0 runs no commands in tasks with "docker"', ["n1"])
        self.assertEqual({agent["access"] for agent in report["agents"]}, {"open"})

    def test_agents_with_unbounded_output_are_named_in_a_note(self):
        def reporting(line):
            agent = Agent(external_log_file="/var/lib/mesos/aurora-output.status")
            agent.responses[REPORT] = {"data": line, "offset": 0}
            return agent

        def named(report):
            return sorted(host for f in report["findings"] if f["message"].startswith("output:") for host in f["hosts"])

        good = reporting(f"trimming {AGENT_TIME - 30} 1 2 a notice\n")
        self.play(good, Agent(), reporting(f"trimming {AGENT_TIME - 31} 1 2\n"), reporting(""),
                  reporting(f"off {AGENT_TIME} 1 2\n"), reporting(f"unable {AGENT_TIME} 1 2\n"))
        report = self.check()
        self.assertEqual(named(report), ["n2", "n3", "n4", "n5", "n6"])
        for text, hosts in (("--external_log_file", ["n2"]), ("aurora-output does not run", ["n3", "n4"]),
                            ("turned off", ["n5"]), ("cannot trim", ["n6"])):
            self.assert_finding(report, "NOTE", text, hosts)

        good.responses[REPORT]["data"] = f"stopped {AGENT_TIME} 1 2\n"
        wait_until(lambda: named(self.check("--hosts=n1")) == ["n1"], DEADLINE_S)

    def test_a_cluster_may_do_without_docker(self):
        self.play(Agent(removal="--containerizers"))
        self.assert_finding(self.check(), "NOTE", "docker: needs docker in --containerizers")

    def test_no_usable_agent_is_critical(self):
        self.play(Agent("v2", "--agent_subsystems"), Agent(listed={"active": False}))
        self.assert_finding(self.check(status=2), "CRITICAL", "None of these agents can run a task")
        self.play()
        self.assert_finding(self.check(status=2), "CRITICAL", "There is no agent")

    def test_agents_that_cannot_be_read(self):
        denying, garbled, large = Agent(), Agent(), Agent(docker_config="x" * 300_000)
        denying.login, garbled.responses["/flags"] = "other", b'{"flags": [1'
        self.play(Agent(), denying, garbled, large, Agent(listed={"ip": "10.76.0.2"}))
        report = self.check("--hosts=n1,n2,n3,n4,n5,n9", status=1)
        self.assert_finding(report, "WARNING", "-mesos_agent_http_authentication_file", ["n2"])
        self.assert_finding(report, "WARNING", "does not respond to /flags as an agent does", ["n3", "n4"])
        self.assert_finding(report, "WARNING", "does not respond to the scheduler", ["n5"])
        self.assert_finding(report, "WARNING", "no such agent", ["n9"])

        # That one is on another machine, and this scheduler calls itself 127.0.0.1.
        self.assert_names(report, "n5", "files", "-task_files_url")

        denying.login = None
        self.check("--hosts=n2")
        self.assertIn("No agent matches --hosts", json.dumps(self.check("--hosts=n9", status=2)))

    def test_a_full_disk_and_a_notice_are_problems_until_the_agent_is_gone(self):
        def problems():
            return {name.removeprefix("host_problem_") for name in self.c.scheduler.vars() if "host_problem_" in name}

        agents = [Agent(external_log_file="/var/lib/mesos/aurora-output.status") for _ in range(3)]
        for agent, rest in zip(agents, ("89 89 Restart Docker.", "90 1", "1 90"), strict=True):
            agent.responses[REPORT] = {"data": f"trimming {AGENT_TIME} {rest}\n", "offset": 0}
        self.surveyed(*agents)
        expected = {"agent_notice/n1", "agent_disk_nearly_full/n2", "agent_disk_nearly_full/n3"}
        wait_until(lambda: problems() == expected, DEADLINE_S)
        self.assert_finding(self.check(), "NOTE", "Restart Docker.", ["n1"])
        self.surveyed(Agent())
        wait_until(lambda: not problems(), DEADLINE_S)

    def test_no_flag_is_passed_on(self):
        secret = "zk://user:sword-fish@zk/mesos"
        report = self.surveyed(Agent(master=secret, isolation=secret, listed={"version": secret}), zk=secret)
        shown = json.dumps(report) + self.c.scheduler.get("/api/v1/check").decode() + self.c.scheduler.log
        self.assertNotIn("sword-fish", shown + str(self.warnings(image="debian")))

    def test_an_agent_is_asked_once_until_it_registers_again(self):
        agent = Agent(removal="--image_providers")
        self.play(*[agent] * 100)
        for _ in range(2):
            self.check(status=1)
        self.assertEqual(agent.requests.count("/flags"), 100)
        self.assertIn(b"n1 +99", self.aurora("check", program="aurora_admin", status=1).stdout)

        self.play(*[Agent()] * 100)
        self.check()

    def test_plan_warns_if_no_eligible_agent_has_a_flag(self):
        self.surveyed(Agent(removal="--image_providers"), Agent(), Agent(removal="--image_providers"))
        self.assertEqual(self.warnings(image="debian"), [])
        self.assertEqual(self.warnings(image="debian", where={"rack": ["r9", "r3", "r2", "r1"]}), [])
        self.assertEqual(self.warnings(where={"rack": "r1"}), [])
        expected = ["no eligible agent supports \"image\": n1 needs docker in --image_providers "
                    "(see 'aurora_admin check')"]
        self.assertEqual(self.warnings(image="debian", where={"rack": ["r9", "r3", "r1"]}), expected)
        self.assertEqual(self.warnings(sidecars={"s": {"image": "debian"}}, where={"not rack": "r2"}), expected)

    def test_plan_warns_if_no_single_agent_has_everything(self):
        self.surveyed(Agent(removal="--image_providers"), Agent(network_cni_config_dir=None))
        self.assertEqual(len(self.warnings(image="debian", ports={"http": {"container": 8080}})), 2)

    def test_plan_judges_the_launch(self):
        self.surveyed(Agent("v2", isolation="cgroups/cpu,filesystem/linux,docker/runtime",
                            containerizers="docker,mesos"))
        limits, health = {"limits": {"ram": 256}}, {"health": {"command": "true"}}
        self.assertIn("cgroups/mem in --isolation", self.warnings(**limits)[0])
        self.assertEqual(self.warnings(docker={"image": "debian"}, **limits), [])
        self.assertEqual(self.warnings(**health), [])
        self.assertIn("use an HTTP or TCP check", self.warnings(image="debian", **health)[0])

    def test_no_field_is_dropped_silently_by_an_older_mesos(self):
        for fields, too_old, needed in (({"limits": {"ram": 256}}, "1.9.1", "1.10.0"),
                                        ({"sidecars": {"s": {"command": "true"}}}, "1.9.0-rc2", "1.10.0"),
                                        ({"secrets": {"A": "a"}}, "1.2.3", "1.3.0"),
                                        ({"ports": ["http"], "health": {"path": "/"}}, "1.0.4", "1.1.0"),
                                        ({"partition": {"delay": 5}}, "1.0.4", "1.1.0"),
                                        ({"stop": 30}, "0.28.2", "1.0.0")):
            with self.subTest(fields):
                self.surveyed(Agent(listed={"version": needed}), Agent(listed={"version": too_old}))
                warning, = self.warnings(**fields)
                self.assertRegex(warning, f"^1 of 2 eligible agents .*: n2 needs Mesos {needed} or later on the agent")

        report = self.surveyed(Agent(), version="1.9.0")
        self.assert_names(report, "n1", "limits", "Mesos 1.10.0 or later on the master")
        warning, = self.warnings("run", job="www/prod/cron", limits={"ram": 256}, cron="@yearly")
        self.assertIn("on the master", warning)


class OwnCluster(OnRecordings):
    def test_the_cache_fills_by_itself_with_logins_and_tls(self):
        self.c = self.enterContext(self.new_cluster())
        authority = Authority(self.c.dir, key="rsa")
        cert, key = authority.issue("mesos", f"IP:127.0.0.1,IP:{AGENT_IP}")
        env = {"LIBPROCESS_SSL_ENABLED": "true", "LIBPROCESS_SSL_CERT_FILE": cert, "LIBPROCESS_SSL_KEY_FILE": key}
        self.c.master.env |= env
        self.c.scheduler.env |= env
        self.tls, self.c.master.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.c.master.tls.check_hostname, self.c.master.tls.verify_mode = False, ssl.CERT_NONE
        for context in (self.tls, self.c.master.tls):
            context.load_cert_chain(cert, key)
            context.set_ciphers("ALL")

        path = write(self.c.dir, "agent", re.sub("secret=.*", "secret=other", manual_block("properties")))
        self.c.scheduler.argv.append(f"-mesos_agent_http_authentication_file={path}")
        agent = Agent(removal="--image_providers")
        agent.login = login("aurora", "other")["Authorization"]
        self.c.master.start()
        self.play(agent)
        self.c.scheduler.start()
        wait_until(lambda: self.warnings(image="debian"), DEADLINE_S, pause=0.2)

        half_open = Agent()
        half_open.login, half_open.open_paths = agent.login, ["/api/v1"]
        self.play(agent, half_open)
        report = self.check(status=1)
        self.assertEqual({a["host"]: a["access"] for a in report["agents"]}, {"n1": "closed", "n2": "open"})
        self.assert_finding(report, "NOTE", "Mesos follows links as root", ["n1"])
        self.assert_finding(self.check("--rollback-to=java", status=1), "WARNING", "unlock it first", ["n1"])

    def test_mesos_local_and_what_ends_a_check_early(self):
        self.c = self.enterContext(Cluster(simulate=True, start=False))
        require_logins(self.c, "-private_reads")
        self.c.start()
        self.assert_finding(self.check(status=3), "UNKNOWN", "denied access")
        self.aurora("check", "nowhere", program="aurora_admin", status=3)

        netrc = write(self.c.dir, ".netrc", "default login root password pw-root")
        Path(netrc).chmod(0o600)
        report = self.check()
        self.assertEqual(report["agents"][0]["program"], "mesos-local")
        self.assertEqual({report["agents"][0]["features"][name] for name in ("docker", "image")}, {"off", "unknown"})
        self.assertEqual((report["schedulers"][0]["access"], report["master"]["access"]), ("closed", "open"))
        self.assert_finding(report, "NOTE", "data: off; the scheduler would need -mesos_role")

        self.c.master.kill9()
        wait_until(lambda: self.check(status=None)["status"] == "CRITICAL", DEADLINE_S)
        self.c.scheduler.kill9()
        self.assert_finding(self.check("--timeout=1s", status=2), "CRITICAL", "No scheduler responds")

    def test_a_flag_of_the_master_explains_why_the_scheduler_is_not_registered(self):
        self.c = self.enterContext(self.new_cluster())
        self.c.master.start()
        fault = {"action": "drop", "direction": "in", "message": "SUBSCRIBE", "count": -1}
        self.c.master.post("/control/faults", fault)
        self.c.scheduler.start(active=False)
        for flags, fix in (({"authenticate_frameworks": "true"}, "-framework_authentication_file"),
                           ({"root_submissions": "false"}, "-executor_user"), ({"roles": "a,b"}, "-mesos_role"),
                           ({"roles": "a,aurora"}, "LIBPROCESS_IP")):
            self.play(Agent(), **flags)
            self.assert_finding(self.check(status=2), "CRITICAL", fix)

    @extended
    def test_schedulers_that_differ_or_are_down(self):
        self.c = self.enterContext(Cluster(simulate=True, start=False, schedulers=3, session_ms=10000))
        self.c.schedulers[0].argv.append("-enable_task_exec")
        self.c.start()
        wait_until(lambda: len(self.check(status=None)["schedulers"]) == 3, DEADLINE_S)
        self.assert_finding(self.check(status=1), "WARNING", "lacks -enable_task_exec")

        self.c.followers()[0].kill9()
        wait_until(lambda: "2 of 3 voters" in str(self.check(status=None)), DEADLINE_S)


if __name__ == "__main__":
    unittest.main()
