"""`aurora-setup init` for one server, under systemd and without Docker. test/server.py tries it in a new Debian."""
import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from debian_image import install_build
from machines import Machines
from one_server import OUTSIDE, RESTIC_ENV, RESTIC_PASSWORD, SERVER, SERVER_V6, ServerTest
from releases import RELEASES, build_release
from test_docs import steps
from tiers import extended
from tree import MESOS_SHARE, ROOT

sys.path.insert(0, f"{ROOT}/admin")
from setup.base import credentials, machine, settings, versions  # noqa: E402
from setup.cluster import add_agent  # noqa: E402
from setup.features import receivers  # noqa: E402

TIER = "ci"

OPTIONS = f"--email ops@example.com --acme-directory https://{OUTSIDE}:14000/dir --offsite ~ops/restic.env"
FILES = "/etc/aurora* /etc/default /etc/systemd/system /var/lib/aurora/*.* ~ops"
# Answers on a port that it was not given, by TCP and UDP, on all addresses.
LISTENER = """from socket import *
tcp = create_server(("", 20000), family=AF_INET6, dualstack_ipv6=True)
udp = socket(AF_INET6, SOCK_DGRAM)
udp.bind(("", 20000))
while True: udp.sendto(*udp.recvfrom(99))
"""
RECEIVER = """from http.server import *
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        print(self.command, self.path, file=open("/srv/received", "a"), flush=True)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()
    do_POST = do_GET
HTTPServer(("", 8000), Handler).serve_forever()
"""
PASSWORDS = ".aurora/passwords"
# Kills a command and its children a moment after it has printed a number of lines.
INTERRUPT = """import os, random, subprocess, sys, time
p = subprocess.Popen(sys.argv[2:], stdout=subprocess.PIPE, text=True, start_new_session=True)
lines = [p.stdout.readline() for _ in range(int(sys.argv[1]))]
time.sleep(random.uniform(0, 0.05))
os.killpg(p.pid, 9)
p.wait()
print(lines[-1])
"""


class InitTest(ServerTest):
    def setUp(self) -> None:
        machines = self.enterContext(Machines())
        self.server, self.outside = machines.add("server", SERVER), machines.add("outside", OUTSIDE)
        self.server.run("ln -s / /host && useradd -m ops && ln -s /dev/null /etc/systemd/system/docker.service")
        install_build(self.server)
        self.server.run("echo LOCAL_FLAGS=--container-engine=none >>/etc/default/aurora-local")

    def init(self, options: str = "", status: int = 0, under: str = "") -> str:
        """With the umask and the variables of a careful operator."""
        p = self.server.run("umask 077; SUDO_USER=ops http_proxy=http://127.0.0.1:1 AURORA_URL=http://127.0.0.1:1 "
                            f"{under} aurora-setup init {options}", check=False)
        self.assertEqual(p.returncode, status, self.journal() + p.stdout)
        return p.stdout

    def files(self) -> str:
        return self.server.run(f"find {FILES} -printf '%p %m %T@\\n'", check=False).stdout

    def run_listener(self) -> None:
        job = {"command": "/usr/bin/python3 listen.py", "files": {"listen.py": {"text": LISTENER}},
               "update": {"watch": "1s"}}
        self.save("job.json", json.dumps(job))
        self.type("aurora job run www-data/production/listen job.json")
        self.until("it listens", lambda: 20000 in self.listening_ports())

    def echoes(self, address: str) -> bool:
        return self.outside.run(f"exec 3<>/dev/udp/{address}/20000; echo >&3; read -t 10 <&3", False).returncode == 0

    def test_a_server_runs_a_job_behind_its_firewall(self) -> None:
        self.server.run(f"sed -i 's/^{SERVER} /127.0.1.1 /' /etc/hosts")  # as Debian's installer writes it
        self.server.run("md5sum /etc/default/aurora-* >/srv/sums")
        output = self.init()
        self.server.run("md5sum --check /srv/sums")
        self.assertEqual(self.server.run("journalctl -u aurora-scheduler").stdout.count("dns-agent-loopback"), 1)
        self.assertRegex(output, r"files +passed")
        self.assertTrue(self.is_closed())
        self.assertTrue(output.endswith(f"https://{SERVER}:8443/scheduler\n"), output)
        self.assertRegex(output, "Warning: .*--notify.\nWarning: .*--heartbeat")
        self.assertNotIn(".netrc", output)
        self.assertEqual(self.type(f"stat -c '%a %U' .aurora {PASSWORDS}; test ! -e .netrc"), "700 ops\n600 ops\n")
        get = f"curl -s --netrc-file {PASSWORDS} http://127.0.0.1:8081"
        for flag in "cluster_name local", "dlog_config_references true", f"web_url https://{SERVER}:8443":
            self.assertIn(f"flag_{flag}\n", self.type(f"{get}/vars"))
        self.assertIn('"path":"/var/lib/aurora-local', self.type(f"{get}/api/v1/machine"))
        self.assertIn("401", self.server.run("aurora job list", check=False).stdout)

        self.save("web.yaml", "command: date\nports: {http: {host: 80}}\n")
        self.assertIn("does not offer the host port 80", self.type("aurora job plan www-data/prod/web web.yaml", 10))
        self.assertEqual(self.server.run("systemctl show --value -p OOMPolicy aurora-scheduler").stdout, "continue\n")

        self.server.run("systemd-run -q --socket-property=ListenStream=31500 sleep infinity")
        self.run_listener()
        self.add_ipv6()
        for address in SERVER, SERVER_V6:
            self.assertEqual(self.reachable(address), {80, 443, 8443, 31500})
            self.assertFalse(self.echoes(address))

    @extended
    def test_the_firewall_returns_and_opens(self) -> None:
        self.init()
        self.run_listener()
        for command in "nft flush ruleset", "nft flush table inet aurora", "systemctl kill -s KILL aurora-firewall":
            self.server.run(command)
            self.until(f"closed after {command}", lambda: self.reachable(SERVER) == {80, 443, 8443})

        self.add_ipv6()
        for setting, more in ("OPEN_PORTS=99,19999-20001", {20000}), ("FIREWALL=false", {20000, 8081, 8600}):
            self.server.run(f"echo {setting} >>/etc/default/aurora-local; systemctl restart aurora-local")
            self.until(setting, lambda more=more: self.reachable(SERVER) == {80, 443, 8443} | more)
            self.assertTrue(self.echoes(SERVER) and self.echoes(SERVER_V6))

    @extended
    def test_the_loss_of_dockers_rules_is_a_problem(self) -> None:
        def is_reported() -> bool:
            return "systemctl restart docker" in self.type("aurora status", None)

        # This stands in for a start of Docker.
        start = """systemd-run -q bash -c 'echo $$$$ >/run/docker.pid; exec sleep infinity'
            for table in filter nat; do iptables -t $table -N DOCKER; iptables -t $table -A OUTPUT -j DOCKER; done"""
        self.server.run(start)
        self.init()
        self.assertFalse(is_reported())
        self.server.run("nft flush ruleset")
        self.until("it is reported", is_reported)
        self.server.run(start)
        self.until("it has ended", lambda: not is_reported())

    @extended
    def test_a_second_run_changes_only_what_is_asked(self) -> None:
        self.serve_restic()
        before = self.files()
        self.assertIn("would start aurora-local", self.init(f"--dry-run {OPTIONS}"))
        self.assertEqual((self.files(), self.listening_ports()), (before, set()))

        shown = self.init(OPTIONS, under="strace -f --seccomp-bpf -e execve -s 9999")
        shown += self.server.run("journalctl; ps axww").stdout
        secrets = self.server.run("cat /etc/aurora-edge.token /var/lib/aurora/secrets.key").stdout.split()
        for secret in *secrets, RESTIC_PASSWORD, self.type(f"cat {PASSWORDS}").split()[5]:
            self.assertNotIn(secret, shown)

        self.run_listener()
        before, pids, tasks = self.files(), self.pids(), self.running("www-data")
        self.init()
        self.assertEqual((self.files(), self.pids()), (before, pids))

        self.assertIn("    - -acme_email=ops@example.com\n    + -acme_email=new@example.com\n",
                      self.init("--dry-run --email new@example.com"))
        self.init("--host aurora.example.com --email new@example.com")
        self.server.run("grep ops@example.com /etc/aurora-setup/scheduler.flags.old")
        self.assertEqual([old == new for old, new in zip(pids, self.pids(), strict=True)], [True, True, False, True])
        self.assertEqual(self.running("www-data"), tasks)
        token = self.type("aurora token create laptop 2>/dev/null").strip()
        self.outside.run(f"ln -s / /host; echo {SERVER} aurora.example.com >>/etc/hosts")
        install_build(self.outside)
        for host in SERVER, "aurora.example.com":
            listed = self.outside.run(f"AURORA_URL=https://{host}:8443 AURORA_TOKEN={token} aurora job list").stdout
            self.assertIn("production/listen", listed)

    @extended
    def test_check_says_how_to_move_a_login_out_of_netrc(self) -> None:
        self.init()
        other = "machine ftp.example.com login operator password oats\n"
        self.type(f"mv {PASSWORDS} .netrc; rmdir .aurora; printf %s '{other}' >>.netrc")

        findings = json.loads(self.type("aurora_admin check --json"))["findings"]
        (command,) = re.findall(r"~/.netrc, .*run: (.*)", "\n".join(f["message"] for f in findings))
        self.type(command)
        self.assertEqual(self.type(f"cat .netrc; stat -c %a {PASSWORDS}"), f"{other}600\n")
        self.assertNotIn("netrc", self.type("aurora_admin check"))

    def test_root_does_not_run_the_schedulers_settings(self) -> None:
        self.server.run("echo 'id -un >>/tmp/readers' >>/etc/default/aurora-scheduler")
        self.init("--dry-run")
        self.assertEqual(self.server.run("sort -u /tmp/readers").stdout, "aurora\n")

    def test_programs_before_the_last_release_are_not_upgraded(self) -> None:
        self.init()

        # Only the running scheduler is old: the installed packages are ours.
        version = self.server.run("aurora-scheduler -version").stdout.split()[1]
        program = Path(os.environ["BUILD"], "aurora-scheduler").read_bytes()
        old = Path(self.enterContext(tempfile.TemporaryDirectory(dir=os.environ["BUILD"])), "aurora-scheduler")
        old.write_bytes(program.replace(version.encode(), b"0.10.0-".ljust(len(version), b"x")))
        self.server.run(f"install {old.resolve()} /usr/sbin/aurora-scheduler; systemctl restart aurora-scheduler")
        install_build(self.server)

        before = self.files(), self.pids()
        refusal = self.server.run("SUDO_USER=ops aurora-setup upgrade", check=False)
        self.assertEqual(refusal.returncode, 1)
        self.assertRegex(refusal.stdout, "nothing was changed.*\n.* it runs 0.10.0.* Install the packages of 0.11.0")
        self.assertEqual((self.files(), self.pids()), before)

    def is_closed(self) -> bool:
        return "bridge aurora-addresses" in self.server.run("nft list tables").stdout

    @extended
    def test_the_upgrade_of_an_open_server_asks_once(self) -> None:
        def upgrade(options: str = "", status: int = 0) -> str:
            p = self.server.run(f"SUDO_USER=ops aurora-setup upgrade {options}", check=False)
            self.assertEqual(p.returncode, status, p.stdout)
            return p.stdout

        # Releases before 0.11.0 stored no choice, and 0.11.0 has asked only if there were several environments.
        install_build(self.server, Path(build_release(RELEASES[-1])))
        self.init("--closed-environments=off")
        self.run_listener()
        self.server.run("sed -i /^-closed_environments=/d /etc/aurora-setup/scheduler.flags")
        self.server.run("systemctl restart aurora-scheduler")
        install_build(self.server)
        upgrade("--dry-run")

        self.type("""aurora job run www-data/staging/idle - <<<'{"command": "sleep 1d", "update": {"watch": 0}}'""")
        before = self.files(), self.pids()
        self.assertRegex(upgrade(status=1), "nothing was changed.*\n.* www-data/production and www-data/staging")
        self.assertIn("would wait until the environments are closed", upgrade("--closed-environments --dry-run"))
        self.assertEqual((self.files(), self.pids()), before)

        upgrade("--closed-environments=off")
        upgrade()
        self.init()
        self.assertFalse(self.is_closed())
        upgrade("--closed-environments")
        self.assertTrue(self.is_closed())

    def test_trusted_proxies_reach_a_running_edge(self) -> None:
        self.server.run("echo EDGE_FLAGS=--leave-seconds=0 >>/etc/default/aurora-edge")
        for value, believed in (("192.0.2.0/24,fd00::/8", "192.0.2.0/24 fd00::/8"), ("none", "")):
            self.init(f"--trusted-proxies {value}")
            rules = self.server.run("awk '/acl from_proxy/ { print $NF }' /var/lib/aurora-edge/haproxy.cfg").stdout
            self.assertEqual(set(believed.split()), set(rules.split()))
        self.assertIn("--leave-seconds=0", self.server.run("systemctl status --full aurora-edge").stdout)
        self.assertIn("must be none, or look like", self.init("--trusted-proxies 192.0.2.1/24", status=2))

    @extended
    def test_an_upgrade_and_two_purges_keep_the_data(self) -> None:
        self.serve_restic()
        install_build(self.server, Path(build_release(RELEASES[-1])))
        self.init("--offsite ~ops/restic.env")
        self.type("aurora secret set shop/precious <<<barley")
        self.run_listener()

        install_build(self.server)
        before = self.pids()
        self.server.run("aurora-setup upgrade --dry-run")
        self.assertEqual(self.pids(), before)
        self.server.run("aurora-setup upgrade && ls /var/lib/aurora/scheduler/backups/scheduler-backup-*")
        upgraded = self.pids()
        self.assertEqual(set(before) & set(upgraded), set())
        self.server.run("aurora-setup upgrade")
        self.assertEqual(self.pids(), upgraded)

        # The first purge takes the settings that the last release has written, and the second leaves today's.
        for _ in range(2):
            self.server.run("systemctl disable --now aurora-{scheduler,edge,local,firewall}; rm /etc/default/aurora-*")
            install_build(self.server)
            self.server.run("echo LOCAL_FLAGS=--container-engine=none >>/etc/default/aurora-local")
            self.init()
            self.assertIn("shop/precious", self.type("aurora secret list shop && aurora_admin offsite_backup_now"))
            self.until("the job is back", lambda: 20000 in self.listening_ports())

        # Settings that are lost are not inferred.
        self.server.run("mv /etc/aurora-setup /srv/settings")
        self.assertIn("has the data of a server, but not its settings", self.init(status=1))
        self.server.run("mv /srv/settings /etc/aurora-setup")

        install_build(self.server, Path(build_release(RELEASES[-1])))
        self.server.run("aurora-setup upgrade")
        self.assertIn("shop/precious", self.type("aurora secret list shop && aurora_admin offsite_backup_now"))

    @extended
    def test_each_step_is_interrupted(self) -> None:
        self.serve_restic()
        for number, line in enumerate(re.findall("(?m)^server: .*", self.init(f"--dry-run {OPTIONS}")), 1):
            last = self.init(OPTIONS, under=f"/usr/bin/python3 -c {shlex.quote(INTERRUPT)} {number}")
            self.assertIn(line.replace("would ", ""), last)
        self.init(OPTIONS)
        self.run_listener()
        self.assertEqual(self.type("aurora token list").count(" valid "), 2, "those of the edge and the addresses")
        self.assertNotIn(".aurora-setup", self.files())

    @extended
    def test_somebody_hears_of_a_missing_data_disk(self) -> None:
        def received() -> str:
            return self.outside.run("cat /srv/received", check=False).stdout

        self.outside.run(f"systemd-run -q /usr/bin/python3 -c {shlex.quote(RECEIVER)}")
        self.until("the receiver listens", lambda: self.outside.run("ss -Hltn sport 8000").stdout)
        output = self.init(f"--notify http://{OUTSIDE}:8000/barley --heartbeat 'http://{OUTSIDE}:8000/barley?up=1&a'")
        self.assertNotRegex(output + self.server.run("journalctl").stdout, "barley|Warning: no")
        self.assertEqual(self.server.run("stat -c '%a %U' /var/lib/aurora/notify.json").stdout, "600 aurora\n")
        self.until("a heartbeat follows the test", lambda: received().count("GET /barley?up=1&a\n") > 1)
        self.assertEqual(received().count("POST /barley\n"), 1)
        self.assertNotIn("data_disk_missing", self.type("aurora status --json"))

        self.server.run("systemctl stop aurora-local; mv /var/lib/aurora-local /srv/disk; systemctl start aurora-local")
        self.until("it is named", lambda: "The data disk is missing" in self.type("aurora_admin check", None))
        self.until("the chat hears of it", lambda: received().count("POST /barley\n") > 1)
        self.server.run("systemctl stop aurora-local; rm -r /var/lib/aurora-local; mv /srv/disk /var/lib/aurora-local; "
                        "systemctl start aurora-local")
        self.until("it is back", lambda: "data_disk_missing" not in self.type("aurora status --json"))

    @extended
    def test_an_unfit_machine_stays_as_it_is(self) -> None:
        def rejects(options: str, *messages: str) -> None:
            before = self.files()
            output = self.init(options, status=1)
            self.assertEqual([m for m in ("nothing was changed", *messages) if m not in output], [], output)
            self.assertEqual(self.files(), before)

        self.serve_restic()
        self.server.run(f"{RESTIC_ENV.replace(chr(10), ' ')} restic init")
        for text, message in ((RESTIC_ENV.split()[0], "RESTIC_PASSWORD"),
                              (RESTIC_ENV.replace("barley", "oats"), "wrong password"),
                              (RESTIC_ENV.replace("8000", "8001"), "refused")):
            self.save("restic.env", text)
            rejects(OPTIONS, message)

        # A scheduler that was started before the set-up.
        self.server.run("systemctl start aurora-scheduler")
        self.type("aurora job list")
        self.init("--dry-run")
        self.type("""echo '{"command": "date"}' | aurora job create www-data/prod/early -""")
        rejects("", "jobs from before")

        self.server.run("""systemd-run -q --socket-property=ListenStream=443 sleep infinity
            echo OPEN_PORTS=sql >>/etc/default/aurora-local
            echo MESOS_MASTER=10.0.0.9:5050 SECRETS_KEY_FILE=/lost >>/etc/default/aurora-scheduler""")
        rejects("", "needs port 443", "OPEN_PORTS must", "init --mesos", "/lost is missing")
        self.assertIn("sudo", self.type("/usr/sbin/aurora-setup init", status=1))

    @extended
    def test_only_a_file_that_protects_the_data_replaces_the_one_of_offsite(self) -> None:
        def give(text: str, status: int, options: str = "") -> str:
            self.save("restic.env", text)
            return self.init(f"--offsite ~ops/restic.env {options}", status)

        def local(path: str) -> str:
            return f"RESTIC_REPOSITORY={path}\nRESTIC_PASSWORD=oats\n"

        self.serve_restic()
        give(RESTIC_ENV, 0)
        confirmed = "--allow-local-offsite"
        self.server.run("install -d -o aurora /srv/mounted")
        self.assertIn("single quotes", give(RESTIC_ENV.replace(RESTIC_PASSWORD, '"$(cat /etc/pw)"'), 1))
        self.assertIn(confirmed, give(local("/var/lib/aurora/restic"), 1))
        self.assertIn("would be deleted", give(local("local:/var/tmp/restic"), 1, confirmed))
        self.assertIn("read-only file system", give(local("/srv/mounted/restic"), 1, confirmed))
        self.assertEqual(self.server.run("cat /var/lib/aurora/offsite.env*").stdout, RESTIC_ENV)

        self.server.run("""mkdir -p /etc/systemd/system/aurora-scheduler.service.d && cd $_
            printf '[Service]\\nReadWritePaths=/srv/mounted\\n' >mounted.conf; systemctl daemon-reload""")
        give(local("/srv/mounted/restic"), 0, confirmed)
        self.assertEqual(self.server.run("cat /var/lib/aurora/offsite.env.old").stdout, RESTIC_ENV)
        self.assertNotIn("aurora-setup", self.server.run("aurora-scheduler restic ~ops/restic.env snapshots "
                                                         "--no-lock --no-cache").stdout)

        # A server from before these checks has such a file.
        doubtful = local("/srv/mounted/restic").replace("oats", "oats&barley")
        self.save("restic.env", doubtful)
        self.server.run("cat ~ops/restic.env >/var/lib/aurora/offsite.env")
        give(doubtful, 0, "--dry-run")

    @extended
    def test_new_credentials_and_a_new_name(self) -> None:
        self.init()
        old = self.type(f"head -1 {PASSWORDS}")
        self.type("aurora token create --edge spare")
        self.server.run("hostname renamed")
        (_, commands), = steps("docs/reference/one-server.md")
        for command in commands:
            self.server.run(command.text.replace("sudo ", "SUDO_USER=ops "))
        self.assertNotEqual(self.type(f"head -1 {PASSWORDS}"), old)
        self.assertEqual(re.findall(r"(?m)^(edge-\S+|spare) +valid ", self.type("aurora token list")), ["edge-renamed"])
        self.run_listener()
        self.until("the edge follows", lambda: "server" in self.type("aurora route list --json"))
        for path in "/run/aurora-local/own.pem", "/run/aurora-scheduler/https.pem", "/etc/aurora-bundles/ca.pem":
            self.assertIn(" 9999 GMT", self.server.run(f"openssl x509 -noout -enddate -in {path}").stdout)


class FilesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.path = Path(self.enterContext(tempfile.TemporaryDirectory()), "aurora-scheduler")
        self.enterContext(mock.patch.object(settings, "SCHEDULER_SETTINGS", str(self.path)))
        self.own = self.path.with_name("own")
        self.enterContext(mock.patch.multiple(settings, OWN_SETTINGS=str(self.own),
                                              OWN_FLAGS=f"{self.own}/scheduler.flags"))
        self.machine = machine.Machine()

        # This machine has no user and no group aurora.
        self.enterContext(mock.patch.object(settings, "AS_SCHEDULER", []))
        write, me = self.machine.write, f"{os.getuid()}:{os.getgid()}"
        self.enterContext(mock.patch.object(self.machine, "write", lambda path, data, *_: write(path, data, owner=me)))

    def started_with(self) -> list[str]:
        """$0 leads the script to the files that are installed beside it."""
        script = Path(ROOT, "admin/packaging/start").read_text(encoding="utf-8")
        for old, new in (("/etc/default", self.path.parent), ("/etc/aurora-setup", self.own),
                         ("/usr/local/sbin/aurora-scheduler", r"printf '%s\n'")):
            script = script.replace(old, str(new))
        return self.machine.run("bash", "-c", script, f"{MESOS_SHARE}/start").splitlines()

    def test_of_an_option_and_an_edit_the_later_one_counts(self) -> None:
        for encoding, flags in ("utf-8-sig", '"-a=1 -aa=1"'), ("utf-16", "(-aa=1 -a=1)"):
            self.path.write_text(f"CLUSTER_NAME='x |'\r\nZK_ENDPOINTS=(x y)\r\nEXTRA_SCHEDULER_ARGS={flags}", encoding)
            before = self.path.read_bytes()
            settings.update(self.machine, str(self.path), {"CLUSTER_NAME": "$(a 'b')", "ZK_ENDPOINTS": "z"})
            settings.update_flags(self.machine, {"a": "2", "b": "$(3) *="})
            self.assertEqual(self.path.read_bytes(), before)
            self.assertEqual(self.started_with(),
                             ["-cluster_name=$(a 'b')", "-zk_endpoints=z", "-aa=1", "-a=2", "-b=$(3) *="])
            self.assertEqual(settings.read(self.machine, str(self.path))["CLUSTER_NAME"], "$(a 'b')")
            self.assertEqual(settings.flags(self.machine), {"aa": "1", "a": "2", "b": "$(3) *="})

        self.path.write_text("CLUSTER_NAME=mine EXTRA_SCHEDULER_ARGS='-a=4 -no_b'")
        self.assertEqual(self.started_with(), ["-cluster_name=mine", "-zk_endpoints=z", "-a=4", "-no_b"])
        self.assertEqual(settings.read(self.machine, str(self.path))["CLUSTER_NAME"], "mine")
        self.assertEqual(settings.flags(self.machine), {"a": "4", "no_b": "true"})

    def test_an_option_replaces_a_default_of_the_start_script_for_mesos(self) -> None:
        self.enterContext(mock.patch.object(settings, "MESOS_SETTINGS", str(self.path)))
        scripts = shutil.copytree(MESOS_SHARE, self.path.with_name("scripts"))
        start, master = scripts / "start", scripts / "mesos-master"
        entries = self.own / self.path.name
        start.write_text(start.read_text().replace("/etc/aurora-setup/aurora-mesos", str(entries)))
        master.touch(0o755)
        self.path.write_text(f"MESOS_BIN={scripts} MASTER=zk://10.0.0.1:12181/mesos IP=10.0.0.1")

        def assert_flags(quorum: str, port: str, domain: str) -> None:
            self.assertIn(f"--quorum={quorum}", self.machine.run(str(start), "--print", "master", str(self.path)))
            self.assertIn(f"--server=/{domain}/10.0.0.1#{port}",
                          self.machine.run(str(start), "--print", "dns", str(self.path)))
            values = settings.read(self.machine, str(self.path))
            self.assertEqual((values["QUORUM"], values["DNS_PORT"], values["DNS_DOMAIN"]), (quorum, port, domain))

        # The entry that 0.8.0 wrote has no effect.
        self.own.mkdir()
        entries.write_text("""case "${QUORUM[*]-}" in '' ) unset QUORUM; QUORUM=3 ;; esac""")
        assert_flags("2", "8600", "aurora")
        step = settings.step(self.machine, str(self.path), {"QUORUM": "3"})
        self.assertFalse(step.is_done())

        settings.update(self.machine, str(self.path), {"QUORUM": "3", "DNS_PORT": "53", "DNS_DOMAIN": "jobs"})
        assert_flags("3", "53", "jobs")
        self.assertTrue(step.is_done())

    def test_a_resolver_follows_the_scheduler_back_to_the_defaults(self) -> None:
        agent = self.path.with_name("aurora-mesos")
        for module in settings, add_agent:
            self.enterContext(mock.patch.object(module, "MESOS_SETTINGS", str(agent)))

        def resolver_with(flags: str, operators: str = "") -> tuple[str, str]:
            self.path.write_text(f'EXTRA_SCHEDULER_ARGS="{flags}"')
            agent.write_text(operators)
            settings.update(self.machine, str(agent), add_agent.resolver_values(self.machine, self.machine))
            values = settings.read(self.machine, str(agent))
            return values["DNS_PORT"], values["DNS_DOMAIN"]

        self.assertEqual(resolver_with("", "DNS_PORT=5353"), ("5353", "aurora"))
        self.assertEqual(resolver_with("-dns_port=53 -dns_domain=jobs"), ("53", "jobs"))
        self.assertEqual(resolver_with("-dns_port=8600"), ("8600", "aurora"))

    def test_variables_are_read_as_bash_reads_them(self) -> None:
        self.own.write_text("B=included\n")
        for text in ("A=a#b # it's", 'B=1; export A="${B}/$B\\$ \\x"\'$B\'\\ ', "A=(a # b\n 'c d')\nA+=(e)", "A=a\\\nb",
                     "A=a\nA=b true", "A=a\nunset A\nA+=${B:-c}", f"[ -r {self.own} ] && . {self.own}\nA=$B",
                     'f() { B=$(echo "$(date)"); }\ncase a in b) C=1 ;; esac\nA="a\nb"', 'A=(a)\nA=("${A[@]}" b)'):
            self.path.write_text(text)
            expected = self.machine.sh(r""". "$1"; IFS=$'\n'; echo "${A[*]}." """, str(self.path))
            self.assertEqual(settings.read(self.machine, str(self.path))["A"] + ".", expected, text)

    def test_an_option_replaces_a_computed_value(self) -> None:
        self.path.write_text("set -u; echo noise; f() { CLUSTER_NAME=$(echo old); }; f; set +u")
        self.assertEqual(settings.read(self.machine, str(self.path))["CLUSTER_NAME"], "old")
        settings.update(self.machine, str(self.path), {"CLUSTER_NAME": "new"})
        self.assertIn("-cluster_name=new", self.started_with())

        self.path.write_text(f"CLUSTER_NAME=old\n. {self.own}/{self.path.name}")
        with self.assertRaisesRegex(machine.Failure, "Remove that line"):
            settings.update(self.machine, str(self.path), {"CLUSTER_NAME": "newer"})

    def test_a_file_of_systemd_is_not_run(self) -> None:
        self.assertEqual(settings.of_systemd("# it's\n A = --a \\\n--b='c' \nB=\"$(a)\\\"\"\n;C=1"),
                         {"A": "--a --b='c'", "B": '$(a)"'})

    def test_an_error_names_the_line_and_does_not_quote_it(self) -> None:
        for line in "PASSWORD=a (barley", "PASSWORD=a barley", "false barley":
            self.path.write_text(f"A=1\n{line}\nB=1\n")
            with self.assertRaisesRegex(machine.Failure, r"^\S+ read \S+ on \S+: Bash stops at line 2$"):
                settings.read(self.machine, str(self.path))

    def test_a_mark_decides_the_encoding_and_other_files_are_utf_8(self) -> None:
        text = "# ours\r\nCLUSTER_NAME=café\r\n"
        for encoding in "utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be":
            self.path.write_bytes(f"\ufeff{text}".encode(encoding))
            self.assertEqual(settings.read(self.machine, str(self.path))["CLUSTER_NAME"], "café")
            self.assertEqual(self.started_with(), ["-cluster_name=café"])

        for content, error in ((text.encode("latin-1"), "line 2 is not UTF-8"),
                               ("A=1\nB=2\n".encode("utf-16-le"), "line 1 is not UTF-8"),
                               (text.encode("utf-16") + b"a", "line 3 is not UTF-16")):
            self.path.write_bytes(content)
            self.assertRaisesRegex(machine.Failure, error, settings.read, self.machine, str(self.path))
            self.assertRaisesRegex(machine.Failure, f"status 78: .*{error}", self.started_with)

    def test_lines_that_a_shell_would_miss(self) -> None:
        self.path.write_bytes(b"# ours\rA=1\r")
        with self.assertRaisesRegex(machine.Failure, "end in CR"):
            settings.read(self.machine, str(self.path))

    def test_half_an_input_is_not_written(self) -> None:
        self.path.write_text("old")
        self.machine.attempt(*machine.bash(machine.WRITE, str(self.path), "600", "", "3"), input=b"ne")
        self.assertEqual([path.read_text() for path in self.path.parent.iterdir()], ["old"])

    def test_a_receiver_replaces_only_the_one_of_its_kind(self) -> None:
        team, beat = {"url": "http://team", "jobs": ["shop"]}, {"url": "http://beat", "format": "heartbeat"}
        file = self.path.with_name("notify.json")
        file.write_text(json.dumps([team, beat, {"url": "http://old", "format": "slack", "after": "5m"}]))
        self.path.write_text(f"EXTRA_SCHEDULER_ARGS=-notify_config={file}\n")
        options = argparse.Namespace(notify="https://discord.com/api/webhooks/1", heartbeat=None)
        self.assertEqual(receivers.wanted(self.machine, options),
                         [team, beat, {"url": options.notify, "format": "discord", "after": "5m"}])

        for text in "example.com", "ftp://a", "https://", "https://a b", "https://a:0", "https://a:65536", "http://ä", "http://[:":
            with self.assertRaises(argparse.ArgumentTypeError, msg=text):
                receivers.url(text)

    def test_passwords_that_a_shell_would_read_differently(self) -> None:
        same = ["a#b*=", "'$(a) `b` \\n'", '"a b\'c"', '"a\\$b"', "$SAFE", "a # b c"]
        different = ['"$(cat a)"', "$(a)", "`a`", '"`a`"', "a b", "a;b", "a$$b", '"a\\nb"', "'a\\'b'", "~/a", "a\\b",
                     "$COMMAND"]
        for password in same + different:
            self.path.write_text(f'SAFE=a\nCOMMAND="$(a)"\nRESTIC_REPOSITORY=sftp:a:b\nRESTIC_PASSWORD={password}\n')
            said = self.machine.run(os.path.abspath(f"{os.environ['BUILD']}/aurora-scheduler"), "restic",
                                    str(self.path), "--describe").splitlines()
            self.assertEqual((said[0], len(said)), ("sftp:", 1 if password in same else 2), password)

    def test_versions_outside_the_manual_s_table_are_noted(self) -> None:
        rows = Path(ROOT, "docs/upgrading.md").read_text(encoding="utf-8")
        for one in versions.TESTED:
            self.assertRegex(rows, rf"\| {one.name} \| ({one.oldest} to )?{one.newest}\b")

        printed = {"dockerd": "Docker version 99.0.1, build 1", "haproxy": "HAProxy version 2.10.1 2025/01/01",
                   "lego": "lego version dev linux/amd64", "restic": "restic 0.9.6 compiled with go1.19",
                   "mesos-agent": "mesos 1.11.7"}
        for name, text in printed.items():
            self.path.with_name(name).write_text(f"#!/bin/sh\necho {text}\n", encoding="utf-8")
            self.path.with_name(name).chmod(0o755)
        with mock.patch.object(self.machine, "attempt", lambda *argv: subprocess.run(
                argv, env={"PATH": f"{self.path.parent}:{os.defpath}"}, capture_output=True, check=False)):
            self.assertEqual(list(versions.untested(self.machine)), ["Docker 99.0.1", "restic 0.9.6"])

    def test_other_logins_stay(self) -> None:
        old = b"default login me password x\nmachine a login operator password old"
        self.assertEqual(credentials.with_logins(old, ["a"], "new"),
                         b"machine a login operator password new\ndefault login me password x\n")


if __name__ == "__main__":
    unittest.main()
