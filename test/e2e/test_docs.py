"""Runs the commands that README.md and the pages in docs/ show, as a reader would type them, on three machines (machines.py).

The machines are set up by following docs/reference/cluster-by-hand.md. The other pages are tried on this locked cluster, where the job of that page runs.

Commands are all fenced blocks of sh, console or no language, and all indented lines, except for blocks that begin like flags, data or log
lines. The words before a block say where it is typed: "on each machine" or "on `aurora2`"; otherwise on the leader.
Where a page shows output, the real one must have the same shape: numbers and ids may differ, and "..." stands for anything.
A file that a command names and that does not exist gets the data that the page has shown last.
"""
import fnmatch
import json
import os
import re
import shlex
import subprocess
import tempfile
import time
import unittest

import strict_cluster
from cluster import wait_until
from machines import Machines, installed
from tiers import quick
from tree import ROOT, make

TIER = "full"

FIRST = "docs/reference/cluster-by-hand.md"
WITH_SETUP = "docs/first-cluster.md"  # test_setup_mesos types it
FROM_ZIP = "docs/running.md"
TUTORIAL = "docs/tutorial.md"  # test_tutorial types it on the cluster of `make run`
# test_guides types these on the trial.
GUIDES = [f"docs/{name}.md" for name in ("availability", "cron-and-quotas", "data", "database", "releases",
                                         "routes", "placement")]
GUIDES += ["docs/reference/edge.md#run-your-own-proxy"]
GUIDES += ["docs/one-server.md", "docs/reference/one-server.md"]  # test/server.py and test_setup type these
GUIDES += ["docs/production.md"]  # test_production types it
GUIDES += ["docs/compose.md"]  # test_compose types it
GUIDES += ["docs/registry.md"]  # test_own_registry types it
# test_production also types these in their order, each on what the one before has left.
FIRST_STEPS = [f"docs/{name}.md" for name in ("one-server", "production", "database", "secrets", "recovery")]
GUIDES += ["docs/offsite.md"]  # test_offsite types it, with a repository
GUIDES += ["docs/reference/offsite.md#point-in-time-recovery"]  # test_dump_presets types it
CREDENTIALS = "docs/reference/access.md#the-clusters-credentials"
USERS = "docs/reference/access.md#users-with-passwords"
EDGES = "docs/reference/edge.md#running-edges"
ROUNDS = ("trust", "switch", "drop")
NAMES = ("aurora1", "aurora2", "aurora3")
PATIENCE_S = 40
ID = "(?:[0-9a-f]{8}-[0-9a-f-]{27}|[0-9a-f]{16})"
LOOK_S = 2  # at what goes on for ever
LOG_LINES = 50  # of each scheduler, shown when a command fails

# Each key below is a pattern for the beginning of commands.
# What is not run here: the test that runs it, or the reason.
NOT_RUN = {
    r".*(front\.yaml|prod/front|front-door)": "test_containers; it needs a container engine",
    r".*(cache\.yaml|prod/cache)": "test_guides; it needs a container engine",
    r"(ip|resolvectl) .*aurora-dns": "these machines have no systemd-resolved",
    r".*(shop\.yaml|shop/prod/web)": "test_compose; it needs a container engine",
    r"aurora job usage --since 7d shop/": "test_slow_night; it needs a week of history",
    r"sudo aurora-setup restore": "test_setup_restore",
    r"sudo aurora-setup (upgrade|replace-server|remove-agent)|aurora_admin check --may-stop": "test_setup_machines",
    r"sudo aurora-setup (add-servers aurora4|rotate-credentials)": "test_one_master",
    r"curl .*prod/greeter": "test_tutorial; the agents' names do not resolve here",
    r"sudo aurora-setup init --email": "test/server.py",
    r"sudo aurora-setup init --closed-environments": "test_closed_environments",
    r".*(init --job-addresses|AuroraAdmin:getAddressState)": "test_job_addresses; this cluster has no real agents",
    r"make (run|run-ha|demo)": "test_run, test_demo",
    r"make test$": ".ci/run",
    r"docker (load -i aurora-image|run .* localhost/aurora )": "test/static_client.py",
    r"sudo -u aurora aurora-scheduler log import .*--quorum=1 ": "docs/log.md does the same for a group",
    r"make (deb|deps dist)|sudo apt install": "test_package, and test/package.py in a new Debian",
}
# Here mesos-local stands in for the masters and agents. test_first_cluster types these too, on a real Mesos.
NEED_MESOS = (r".*(aurora-mesos-agent|aurora-bundles/agent|10\.0\.0\.4|:5050/slaves)", r"echo (MESOS_)?MASTER=zk:", r"aurora_admin check --probe")
# It has the master's certificate, and its fetcher trusts the schedulers.
MESOS_LOCAL = """until test -e /etc/aurora-bundles; do sleep 0.1; done
    . /usr/share/aurora-mesos/bundle.sh
    CREDENTIALS=$(mktemp -d)
    extract_bundle $BUNDLES/master master $CREDENTIALS
    use_certificate 10.0.0.1
    chmod 644 $CREDENTIALS/trusted.pem
    mount --bind $CREDENTIALS/trusted.pem /etc/ssl/certs/ca-certificates.crt
    exec mesos-local --ip=10.0.0.1 --port=5050 --agents=2 --agent-hostname=node%d"""
NO_MASTER = r"""cd /usr/local/sbin
    printf '#!/bin/sh\nexec sleep infinity\n' >mesos-master
    printf '#!/bin/sh\necho --jwt_secret_key= http_executor_domain_sockets\n' >mesos-agent
    chmod +x mesos-master mesos-agent"""
# What the text takes for granted. The reader does it before each attempt.
BEFORE = {
    r".*>/var/lib/aurora/secrets\.key": "rm -f /var/lib/aurora/secrets.key",
    r"curl .*/explain": """echo '{"cpus": 8, "command": "true"}' >web.json; aurora job create www-data/prod/web web.json""",
    r"curl .*key.id=ID": """echo '{"command": "date", "update": {"watch": "1s"}}' >new.json; aurora update start www-data/test/new new.json""",
    # The job of the first cluster is the only one, and runs on node1.
    r"aurora agent drain --dry-run node1": """aurora job list | grep -v /prod/hello$ | xargs -rn1 aurora job killall
        aurora agent drain --yes node2; aurora agent activate node2""",
    r"grep -Ex .* db\.sql": "tar -c .curlrc | split -b512 --filter='echo -- $(base64 -w0)' >db.sql",
    r"curl -N .*/events": "(sleep 0.5; aurora job restart www-data/prod/hello/0) >/dev/null 2>&1 &",
    r"sudo -u aurora aurora-scheduler log import": r"""backups=9000/var/lib/aurora/scheduler/backups/
        for m in aurora1 aurora2 aurora3; do curl $m:$backups | sed -n "s|.*>\(scheduler-backup[0-9-]*\)<.*|\1 $m:$backups\1|p"; done |
        sort | tail -1 | cut -d' ' -f2 | xargs curl -o /tmp/backup""",
}
# Words that stand for something else, and a command that prints it.
PLACEHOLDERS = {
    "key.job=www-data/prod/hello&key.id=ID": "echo key.job=www-data/test/new\\&key.id=$(aurora update list www-data/test/new --json | jq -r '.[0].id')",
    "scheduler-backup-2026-01-31-12-00": "cd /var/lib/aurora/scheduler/backups; ls | tail -1",
    "aurora1:2181": "echo aurora1:12181",  # the ZooKeeper of a Java cluster
    # A follower, as in make run-ha.
    "'http://127.0.0.1:8082": r"echo --cacert /etc/aurora-bundles/ca.pem \'https://$(hostname | tr 123 231):8443",
}
# What goes on until somebody presses Ctrl-C. Programs get a network of their own, since their ports are in use here.
PROGRAM = r"(build/)?(aurora-scheduler|mesos-local) [-@]"
ENDLESS = rf"{PROGRAM}|curl -N|(build/)?aurora task logs -f|journalctl -f"
# What only looks. It is repeated until it shows what the page shows.
LOOKS = r"(?!.* (-d|-X) )(sudo )?(curl|journalctl|systemctl (status|is-active)|/usr/share/zookeeper/\S+ status|aurora job status" \
        r"|aurora status|aurora_admin (check$|replica list|host_status|scheduler_(list|print)\w+))"

READ_MEMBER = """/usr/bin/python3 -c 'from kazoo.client import KazooClient
k = KazooClient("10.0.0.1:2181"); k.start()
members = [k.get(f"/aurora/scheduler/{n}")[0] for n in k.get_children("/aurora/scheduler") if n.startswith("member_")]
print(members[0].decode() if len(members) == 1 else "null")'"""

# What the machines of a reader have besides the packages.
READER = r"""
cat >/usr/local/bin/sudo <<'END'
#!/bin/bash
[ "$1" != -u ] || exec runuser -u "$2" -- "${@:3}"
exec "$@"
END
cat >/usr/local/bin/ssh <<'END'
#!/bin/sh
# Stands in for `ssh HOST sudo cat FILE`.
exec curl -q -sf "$1:9000$4"
END
chmod +x /usr/local/bin/sudo /usr/local/bin/ssh
systemd-run -q python3 -m http.server -d / 9000
mkdir -p /srv/reader/docs /srv/reader/build
cd /srv/reader
printf 'fail-with-body\nsilent\nshow-error\n' >.curlrc
ln -s /usr/share/doc/aurora-scheduler/examples docs
ln -s /usr/sbin/aurora-scheduler /usr/bin/aurora /usr/bin/mesos-local build
"""


class Command:
    def __init__(self, text):
        self.text, self.shown = text, []

    def matches(self, pattern):
        return re.match(pattern, self.text)

    def shape(self):
        """A pattern for the output that the page shows."""
        def part(text):
            if re.search(r"\.\.\.|…", text):
                return ".*?"
            if re.fullmatch(ID, text):
                return ID
            return r"\d+" if text.isdigit() else r"\s+" if text.isspace() else re.escape(text)
        tokens = rf"(\s*\w*(?:\.\.\.|…)\s*|{ID}|\d+|\s+)"
        return ".*?".join("".join(map(part, re.split(tokens, line.strip()))) for line in self.shown)


def blocks(text):
    """The language, the paragraph before and the lines of each block of a page. Indented blocks have no language."""
    before, paragraph, lines = "", [], text.splitlines()
    while lines:
        line = lines.pop(0)
        fence = re.match(r"( *)```(\w*)$", line)
        if fence or (re.match(r" {4,}\S", line) and not paragraph):
            block = [] if fence else [line]
            while lines and (lines[0].strip() != "```" if fence else re.match(r" {4}|$", lines[0])):
                block.append(lines.pop(0))
            if fence:
                lines.pop(0)
            indent = min(len(x) - len(x.lstrip()) for x in block if x.strip())
            yield fence[2] if fence else "", before, [x[indent:] for x in block]
            before = ""
        elif line.strip():
            paragraph.append(line.strip())
        elif paragraph:
            before, paragraph = " ".join(paragraph), []


def commands(lines):
    """The commands of a block, each with the output that is shown below it."""
    prompts, found = any(x.startswith("$ ") for x in lines), []
    while lines:
        line = lines.pop(0)
        if not line.strip() or line.startswith("#"):
            continue
        if line.startswith("{") or (prompts and not line.startswith("$ ")):
            found[-1].shown.append(line)
            continue
        text = line[2 * prompts:]
        here = re.search(r"<<'?(\w+)", text)
        while lines and (text.endswith(("\\", "|")) or (here and text.splitlines()[-1] != here[1])):
            text += "\n" + lines.pop(0)
        found.append(Command(text))
    return found


def anchor_of(heading):
    """The name that GitHub gives to it."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def read(page):
    """The text of a file. PAGE#ANCHOR is only the section with that heading of the second level."""
    path, _, anchor = page.partition("#")
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        text = f.read()
    if not anchor:
        return text
    (section,) = (part for part in re.split(r"(?m)^(?=## )", text) if anchor_of(part[3:].partition("\n")[0]) == anchor)
    return section


def steps(page, without=()):
    """The blocks of a page: where the commands are typed, and the commands; or None and the data that it shows.

    `without` names pages and sections to leave out."""
    text = read(page)
    for part in without:
        if part.partition("#")[0] == page:
            text = text.replace(read(part), "")
    for language, before, lines in blocks(text):
        if language not in ("", "sh", "console") or re.match(r'[-{}"\[\d]', lines[0]):
            yield None, "\n".join(lines) + "\n"
        else:
            place = re.search(r"\bon (each machine|`node1`|`aurora\d`(?:(?:,| and) `aurora\d`)*)", before, re.I)
            yield place[1] if place else "the leader", commands(lines)


def credential_steps():
    """The blocks of that page for clients, and those of a round of a rotation."""
    found = list(steps(CREDENTIALS))
    n = next(i for i, (_, block) in enumerate(found) if block[0].matches(".*--rotate"))
    return found[:n], found[n:]


def round_steps(name):
    found = credential_steps()[1]
    first = found[0][1][0]
    first.text = first.text.replace(ROUNDS[0], name)
    return [(where, block) for where, block in found if name == "switch" or not block[0].matches("aurora agent")]


def anchors(text):
    """The names that GitHub gives to the headings of a page."""
    text = re.sub(r"^( *)```.*?^ *```", "", text, flags=re.M | re.S)
    return {anchor_of(heading) for heading in re.findall(r"^#+ (.*?) *$", text, re.M)}


def files(pattern):
    """The paths of the source tree that match; * also matches a slash. It need not be a git repository."""
    found = []
    for directory, below, names in os.walk(ROOT):
        below[:] = [d for d in below if d not in (".git", "__pycache__") and (d != "build" or directory != ROOT)]
        found += [os.path.relpath(os.path.join(directory, name), ROOT) for name in names]
    return sorted(path for path in found if fnmatch.fnmatchcase(path, pattern))


def pages():
    return ["README.md", *files("docs/*.md")]


@quick
class TextTest(unittest.TestCase):
    """What needs no cluster."""

    def test_each_exception_is_needed(self):
        shown = [c for page in pages() for where, block in steps(page) if where for c in block]
        patterns = [*NOT_RUN, *NEED_MESOS, *BEFORE]
        self.assertEqual([p for p in patterns if not any(c.matches(p) for c in shown)], [])
        self.assertEqual([w for w in PLACEHOLDERS if not any(w in c.text for c in shown)], [])

    def test_links(self):
        wrong = []
        for page in files("*.md"):
            for link in re.findall(r"\]\(([^)\s]+)\)", read(page)):
                path, _, anchor = link.partition("#")
                target = os.path.normpath(os.path.join(os.path.dirname(page), path)) if path else page
                if re.match(r"\w+:", link):
                    continue
                if not os.path.exists(os.path.join(ROOT, target)) or (anchor and anchor not in anchors(read(target))):
                    wrong.append(f"{page}: {link}")
        self.assertEqual(wrong, [])

    def test_messages_in_troubleshooting(self):
        """What the first column of a table quotes is in the sources, part by part."""
        sources = "".join(map(read, files("*.[ch]") + files("*.def")))
        sources = re.sub(r'"\s*"', "", sources)  # parts of one text
        tables = read("docs/troubleshooting.md") + read("docs/reference/replicas.md#messages")
        tables += read("docs/reference/replicas.md#faults-of-a-replica")
        quoted = [q for row in re.findall(r"^\| ([^|]+) \|", tables, re.M) for q in re.findall("`([^`]+)`", row)]
        parts = [part.strip() for q in quoted for part in re.split(r"\.\.\.|\d+|\w+=|: |_nanos_\w+|^-", q)]
        self.assertEqual([part for part in parts if part not in sources], [])

    def test_pages_that_the_programs_name(self):
        named = subprocess.run(["grep", "-IhoE", r"docs/[a-z/-]+\.md(#[a-z0-9_-]+)?", *files("*")], cwd=ROOT,
                               check=True, capture_output=True, text=True).stdout
        places = [name.partition("#")[::2] for name in sorted(set(named.split()))]
        self.assertEqual([path for path, _ in places if not os.path.exists(os.path.join(ROOT, path))], [])
        self.assertEqual([(path, name) for path, name in places if name and name not in anchors(read(path))], [])


class Reader(unittest.TestCase):
    """Types pages on three machines. It has no tests; test_first_cluster adds a real Mesos."""
    not_run, patience_s = NOT_RUN, PATIENCE_S

    @classmethod
    def setUpClass(cls):
        cls.cluster = Machines()
        cls.addClassCleanup(cls.cluster.close)
        cls.machines = {name: cls.cluster.add(name, f"10.0.0.{i}") for i, name in enumerate(NAMES, 1)}
        cls.install = installed(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-test-")))
        for m in cls.machines.values():
            m.run(f"{cls.install}\n{READER}")

    @classmethod
    def type(cls, machine, text):
        p = machine.run(f"export HOME=/srv/reader; cd; {text}", check=False, timeout=cls.patience_s * 2)
        return p.returncode, p.stdout

    @classmethod
    def leader(cls):
        return wait_until(lambda: next((m for m in cls.machines.values() if cls.type(m, "curl -s http://127.0.0.1:8081/leaderhealth")[0] == 0),
                                       None), cls.patience_s, what="a scheduler leads")

    @classmethod
    def follow(cls, page, blocks=None):
        """Types all commands of a page, or some of its blocks. If one fails, the error begins with what the schedulers logged."""
        try:
            cls.type_all(page, blocks or steps(page))
        except AssertionError as e:
            logs = (f"{m.name}:\n" + m.run(f"journalctl -u 'aurora-*' -o short-precise -n {LOG_LINES}", check=False).stdout
                    for m in cls.machines.values())
            raise AssertionError(f"{''.join(logs)}{e}") from None

    @classmethod
    def type_all(cls, page, blocks):
        data = ""
        for where, block in blocks:
            if not where:
                data = block
                continue
            for name in NAMES if where == "each machine" else re.findall(r"`(\w+)`", where) or [None]:
                for command in block:
                    if not any(command.matches(p) for p in cls.not_run):
                        machine = cls.machines[name] if name else cls.leader()
                        cls.carry_out(page, machine, command, data)

    @classmethod
    def carry_out(cls, page, machine, command, data):
        began = time.monotonic()
        while True:
            status, output = cls.type(machine, cls.prepare(machine, command, data))
            if cls.is_right(command, status, output):
                break
            if not command.matches(LOOKS) or time.monotonic() > began + cls.patience_s:
                shown = "\n".join(["", "the page shows:", *command.shown]) if command.shown else ""
                raise AssertionError(f"{page}: on {machine.name}: {command.text}\nexit status {status}\n{output}{shown}")
            time.sleep(0.2)
        print(f"{page}: {time.monotonic() - began:4.1f} s  {machine.name}# {command.text.splitlines()[0]}", flush=True)

    @classmethod
    def prepare(cls, machine, command, data):
        """Does what the text takes for granted, and returns what the reader types."""
        for pattern, text in BEFORE.items():
            if command.matches(pattern):
                cls.type(machine, text)
        typed = command.text
        for word, text in PLACEHOLDERS.items():
            if word in typed:
                typed = typed.replace(word, cls.type(machine, text)[1].strip())
        for name in re.findall(r"(?<![>\w/.-])[\w-]+\.(?:json\b|aurora$)", typed):
            cls.type(machine, f"test -e {name} || printf %s {shlex.quote(data)} >{name}")
        if not command.matches(ENDLESS):
            return typed
        alone = "unshare --net " if command.matches(PROGRAM) else ""
        return f"{alone}timeout -s INT {LOOK_S} sh -c {shlex.quote(typed)}; test $? = 124"

    @staticmethod
    def is_right(command, status, output):
        if command.shown:
            return re.search(command.shape(), output, re.S)
        return status == 0 and not re.search(r'"responseCode":"(?!OK|WARNING)', output)


class CommandsTest(Reader):
    not_run = [*NOT_RUN, *NEED_MESOS]

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.machines["aurora1"].run(f"echo {shlex.quote(MESOS_LOCAL)} >/srv/mesos; systemd-run --unit=mesos unshare -m bash -e /srv/mesos")
        for m in cls.machines.values():
            m.run(NO_MASTER)
        cls.follow(FIRST)

    def setUp(self):
        """Each page finds the cluster well, and none of the files of others."""
        for m in self.machines.values():
            m.run("systemctl start aurora-scheduler; rm -f /srv/reader/*.json")
        for m in self.machines.values():
            wait_until(lambda m=m: '"votes":true' in self.type(m, "curl -sn http://127.0.0.1:8081/replica")[1], PATIENCE_S, what="votes")

    def test_credentials(self):
        self.follow(CREDENTIALS, credential_steps()[0])
        strict_cluster.check_monitoring(self)

    def test_the_cluster_is_strict(self):
        strict_cluster.check_https(self)
        strict_cluster.check_zookeeper(self)
        strict_cluster.check_no_password_is_shown(self)

    def test_edges(self):
        """The edge is removed again, because its token would stand in the way of a rollback."""
        first = self.machines["aurora1"]
        self.addCleanup(self.type, first, "aurora token revoke edge-aurora1")
        self.addCleanup(first.run, "systemctl disable --now aurora-edge")
        self.follow(EDGES)

    def test_users(self):
        """Between its commands, the reader edits a file, and later becomes the new user."""
        for m in self.machines.values():
            # The next restart returns to the users of the bundle, whose passwords a rotation replaces.
            self.addCleanup(m.run, "sed -i /-shiro_ini_path=/d /etc/default/aurora-scheduler")
        set_up, (_, additions), copy, reload, log_in = steps(USERS)
        first = self.machines["aurora1"]

        self.follow(USERS, [set_up])
        for section, line in re.findall(r"\[(\w+)]\n(.+)", additions):
            first.run(rf"sed -i '/^\[{section}]/a {line}' /var/lib/aurora/shiro.ini")
        self.follow(USERS, [copy, reload])

        self.type(first, "mv .netrc operator.netrc")
        self.addCleanup(self.type, first, "mv operator.netrc .netrc")
        self.follow(USERS, [log_in])
        status, output = self.type(first, "aurora secret set shop/by-deployer <<<value")
        self.assertEqual(status, 0, output)

    def test_z_the_credentials_are_replaced(self):
        """It comes last, since mesos-local forgets its tasks in a restart."""
        with strict_cluster.replacing_credentials(self):
            for name in ROUNDS:
                self.follow(CREDENTIALS, round_steps(name))
                self.machines["aurora1"].run("systemctl restart mesos")
                self.assertIn("prod/hello", self.type(self.machines["aurora2"], "aurora job list")[1])


class TaskPortsTest(unittest.TestCase):
    def test_the_rules_of_the_first_cluster_admit_only_its_machines(self):
        (rules,) = re.findall(r"(?s)```text\n(table .*?)```", read(WITH_SETUP))
        machines = self.enterContext(Machines())
        server, agent, stranger = (machines.add(f"host{i}", f"10.0.0.{i}") for i in (1, 4, 100))
        for m in agent, stranger:
            m.run(f"ip address add fd00::{m.address.rpartition('.')[2]}/64 nodad dev eth0")
        for port in 5432, 31000, 20000:
            agent.run(f"systemd-run -q python3 -m http.server --bind :: {port}")

        def reached(caller, address):
            return {port for port in (5432, 31000, 20000)
                    if caller.run(f"timeout 5 bash -c ': </dev/tcp/{address}/{port}'", check=False).returncode == 0}

        wait_until(lambda: len(reached(stranger, "fd00::4")) == 3, PATIENCE_S, what="all ports are open without the rules")
        agent.run(f"nft -f - <<'END'\n{rules}END")
        self.assertEqual([reached(stranger, "10.0.0.4"), reached(stranger, "fd00::4"), reached(server, "10.0.0.4")],
                         [{20000}, {20000}, {5432, 31000, 20000}])


class ZipTest(Reader):
    """The machines have nothing of ours but the zip."""

    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))
        make("dist", f"ZIP={directory}/aurora-scheduler.zip")
        cls.cluster = Machines()
        cls.addClassCleanup(cls.cluster.close)
        cls.machines = {name: cls.cluster.add(name, f"10.0.0.{i}") for i, name in enumerate(NAMES, 1)}
        for m in cls.machines.values():
            m.run(f"{READER}\nrm -r docs build; cp {directory}/aurora-scheduler.zip .")
        cls.machines["aurora1"].run(f"""systemctl start zookeeper
            systemd-run {os.environ["BUILD"]}/mesos-local --ip=10.0.0.1 --port=5050 --agents=1""")

    def test_three_schedulers_outlast_their_leader(self):
        def state():
            leader = self.leader()
            tasks = self.type(leader, "curl -s http://127.0.0.1:8081/api/v1/getTasksStatus?role=www-data")[1]
            return leader, re.findall(r'"taskId":"([^"]+)"', tasks)

        page = list(steps(FROM_ZIP))
        job, kill = (next(i for i, (_, block) in enumerate(page) if block[0].matches(command))
                     for command in ("curl .*applyJob", "sudo systemctl kill"))
        self.follow(FROM_ZIP, page[:job])
        wait_until(lambda: self.type(self.machines["aurora2"], "curl -L 127.0.0.1:8081/api/v1/getRoleSummary")[0] == 0, PATIENCE_S,
                   what="the standby knows the leader")
        self.follow(FROM_ZIP, page[job:kill])
        leader, tasks = state()
        self.assertEqual(len(tasks), 1)

        self.follow(FROM_ZIP, page[kill:])
        successor, tasks_afterwards = state()
        self.assertIsNot(successor, leader)
        self.assertEqual(tasks_afterwards, tasks)

        published = wait_until(lambda: json.loads(successor.run(READ_MEMBER).stdout), PATIENCE_S, what="one leader is published")
        self.assertEqual(published["additionalEndpoints"], {"http": {"host": successor.address, "port": 8081}})
        self.assertEqual(published["otherEndpoints"], {"thrift": {"host": successor.address, "port": 8082}})
        metrics = json.loads(self.type(successor, "curl -s http://127.0.0.1:8081/vars.json")[1])
        watched = re.findall(r"(?m)^\| `(\w+)` \|", read(FROM_ZIP).partition("| alert when |")[2].partition("\n\n")[0])
        self.assertEqual(len(set(watched) & set(metrics)), 5)


TYPED_ELSEWHERE = (FIRST, WITH_SETUP, FROM_ZIP, TUTORIAL, CREDENTIALS, USERS, EDGES, *GUIDES)


def page_test(page):
    return lambda self: self.follow(page, steps(page, TYPED_ELSEWHERE))


for name in pages():
    if any(place for place, _ in steps(name, TYPED_ELSEWHERE)):
        setattr(CommandsTest, "test_" + re.sub(r"\W", "_", name.removeprefix("docs/")[:-3]), page_test(name))


if __name__ == "__main__":
    unittest.main()
