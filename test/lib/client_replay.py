"""Replays the recorded sessions of Aurora's command-line clients with ours.

    with Session(os.environ["BUILD"], "04-job-kill") as s:
        results = s.run()

test/data/client/README.md describes the recordings. mesos-local plays the recorded cluster. The commands run in bash, in a home directory of
their own, where the client's clock is fast. Ids in commands are translated, since each run has its own."""
import concurrent.futures
import contextlib
import http.server
import json
import os
import re
import stat
import subprocess
import tempfile
import threading
import time

import recordings
from cluster import wait_until
from compare import IDS, LISTS_IN_ORDER, PORT, Comparison
from replayer import RACKS, START_S, add_agents, drop_field, new_cluster, without
from thrift_tree import Set

DATA = os.path.join(recordings.ROOT, "test", "data", "client")
SPEED = {"13-scheduler-away": 600, "05-job-kill-in-vain": 100, "26-admin-drain-in-vain": 100}
# What an earlier recording of the same cluster has left behind.
BEFORE = {"23-admin-maintenance": "aurora_admin set_quota devcluster slo 100 100GB 100GB"}
USUAL_SPEED = 10
WITH_ZOOKEEPER = {"16-clusters-json", "17-more"}
# Members of the output that are not compared. An instance that has run for less than watch_secs is watched before it counts as rolled back,
# and our commands follow each other faster.
LEFT_OUT = {("09-update", 58): "instance_update_events"}
STATUSES = (200, 401, 403, 500, 503)  # of servers that are no schedulers
AT_ONCE = 4  # recordings
PATIENCE_S = 120  # for one command
POLL_S = 10       # how long an answer with "poll" may stay wrong: the recorded client was slower
DEAF = "kill=-"   # ignores being killed
WAITS = re.compile(r"(\bsleep |timeout --preserve-status -s INT )(\d+)")
FAKES = ("browser", "ssh", "scp")
# Writes down its arguments, and behaves like the recorded one. Several may run at a time.
FAKE = """#!/bin/sh
line=$(printf '%s\\n' "${0##*/}" "$@" | sed 's/$/\\\\n/' | tr -d '\\n')
printf '%s\\n' "$line" >> "$RAN"
"""
SSH = """[ "${0##*/}" = ssh ] && echo "output of ssh" && eval "last=\\${$#}" && case "$last" in *"exit "*) exit "${last##*exit }";; esac
exit 0
"""


def scenarios():
    return sorted(f[:-6] for f in os.listdir(DATA) if f.endswith(".jsonl"))


def read(scenario):
    with open(os.path.join(DATA, f"{scenario}.jsonl"), encoding="utf-8") as f:
        return [dict(json.loads(line), method="") for line in f]


def read_accepted():
    """The lines of accepted.txt. `field` is "exit", "ran" or "stdout" with a path; "later": the command does not run at all."""
    with open(os.path.join(DATA, "accepted.txt"), encoding="utf-8") as f:
        return [recordings.Accepted(line) for line in f if line.strip() and not line.startswith("#")]


def values(tree, name=""):
    """Output of Aurora's client as values: the order of most lists and lines comes from a hash table, and some booleans are 0 and 1."""
    if isinstance(tree, dict):
        return {k: values(v, k) for k, v in tree.items()}
    if isinstance(tree, list):
        items = [values(v, name) for v in tree]
        return items if name in LISTS_IN_ORDER else Set(items)
    return bool(tree) if name in ("negated", "rollbackOnFailure") else tree


def output(text):
    """JSON, or a set of lines."""
    try:
        return values(json.loads(text))
    except ValueError:
        return Set(text.splitlines())


def programs(ran):
    """In any order, since `task run` starts several at a time, and without the ports of tasks."""
    return Set([PORT.sub("<port>", a) for a in line] for line in ran)


def corrected(ran):
    """Aurora's client runs a remote command also if it cannot enter the sandbox."""
    return [[re.sub(r"^(cd [^;]+);", r"\1 || exit;", a) for a in line] for line in ran]


class NoScheduler(http.server.BaseHTTPRequestHandler):
    """Answers each request with the HTTP status that its path begins with, and a line of HTML."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        text = b"<html>This is not a scheduler</html>\n"
        self.send_response(int(self.path.split("/")[1]))
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *args):
        pass


@contextlib.contextmanager
def no_scheduler():
    """The port of a server that is none."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), NoScheduler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


class Result:
    def __init__(self, scenario, record, command, done, ran, accepted):
        self.record, self.command, self.done = record, command, done
        comparison = Comparison()
        comparison.compare(record["exit"], done.returncode, "exit")
        comparison.compare(programs(corrected(record.get("ran", []))), programs(ran), "ran")
        if "stdout" in record:
            expected = record["stdout"]
            expected, actual = output(expected) if isinstance(expected, str) else values(expected), output(done.stdout)
            drop_field(actual, "waiting_for")
            if (scenario, record["n"]) in LEFT_OUT:
                expected, actual = (without(v, LEFT_OUT[scenario, record["n"]]) for v in (expected, actual))
            comparison.compare(expected, actual, "stdout")
        self.ids = dict(comparison.ids)
        if "ids" in record:
            self.ids.update(zip(record["ids"], dict.fromkeys(IDS.findall(done.stdout + done.stderr))))
        self.all = comparison.differences
        covers = {d: next((a for a in accepted if a.covers(d)), None) for d in self.all}
        self.accepted = {a for a in covers.values() if a}
        self.differences = [d for d, a in covers.items() if not a]

    def __str__(self):
        text = "\n   ".join(str(d) for d in self.differences)
        return f"{self.record['n']} {self.record['name']}\n   $ {self.command}\n   {text}\n   {self.done.stdout[-600:]}{self.done.stderr[-600:]}"


class Session:
    """A cluster, and somebody at a shell."""

    def __init__(self, build, scenario):
        self.build, self.scenario, self.ids, self.stack = os.path.abspath(build), scenario, {}, contextlib.ExitStack()
        self.accepted = [a for a in read_accepted() if recordings.fnmatch.fnmatchcase(scenario, a.scenario)]

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.home = stack.enter_context(tempfile.TemporaryDirectory(prefix="aurora-client-"))
            self.cluster = stack.enter_context(new_cluster(self.build, self.scenario, zk=self.scenario in WITH_ZOOKEEPER))
            other = stack.enter_context(no_scheduler())
            self.cluster.master.start()
            add_agents(self.cluster.master)
            self.cluster.master.post("/control/tasks/script", {"label": "org.apache.aurora.metadata.behaviour", "value": "deaf", "script": DEAF})
            if self.cluster.zk:
                self.cluster.zk.start()
            self.cluster.scheduler.start()
            wait_until(lambda: self.cluster.scheduler.var("outstanding_offers") == len(RACKS), START_S, what="the offers of all agents")
            self.addresses = self.find_addresses(other)
            self.prepare_home()
            self.shell(BEFORE.get(self.scenario, ""))
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *error):
        self.stack.__exit__(*error)

    def write(self, name, text, mode=0o644):
        path = os.path.join(self.home, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as f:
            f.write(self.translate(text))
        os.chmod(path, mode)

    def find_addresses(self, other):
        """Ours, by those of the recording."""
        ours = {"127.0.0.1:8081": f"127.0.0.1:{self.cluster.scheduler.http_port}", "127.0.0.1:8999/": "127.0.0.1:1/"}
        ours |= {f"127.0.0.1:8{status}": f"127.0.0.1:{other}/{status}" for status in STATUSES}
        if self.cluster.zk:
            ours |= {'"zk_port": 2181': f'"zk_port": {self.cluster.zk.port}', "/aurora/local/scheduler": "/aurora/scheduler"}
        return ours

    def prepare_home(self):
        uri = "http://127.0.0.1:8081"
        clusters = [{"name": "devcluster", "scheduler_uri": uri, "slave_root": "/var/lib/mesos", "slave_run_directory": "latest"},
                    {"name": "proxied", "scheduler_uri": uri, "proxy_url": "https://aurora.example"},
                    {"name": "away", "scheduler_uri": "http://127.0.0.1:8999/"}, {"name": "bare"},
                    *({"name": f"answers{status}", "scheduler_uri": f"http://127.0.0.1:8{status}"} for status in STATUSES)]
        self.write("config/clusters.json", json.dumps(clusters))
        for name in FAKES:
            self.write(f"bin/{name}", FAKE + SSH, stat.S_IRWXU)
        for name in ("aurora", "aurora_admin"):
            os.symlink(f"{self.build}/{name}", f"{self.home}/bin/{name}")
        self.env = {"HOME": self.home, "USER": "user", "TZ": "UTC", "LANG": "C.UTF-8", "BROWSER": "browser",
                    "PATH": f"{self.home}/bin:/usr/bin:/bin", "AURORA_CONFIG_ROOT": f"{self.home}/config", "RAN": f"{self.home}/ran",
                    "AURORA_CLIENT_SPEED": str(SPEED.get(self.scenario, USUAL_SPEED))}

    def translate(self, text):
        text = IDS.sub(lambda m: self.ids.get(m[0], m[0]), text)
        for recorded, own in self.addresses.items():
            text = text.replace(recorded, own)
        return text

    def as_recorded(self, text):
        for recorded, own in self.addresses.items():
            text = text.replace(own, recorded)
        return text

    def ran(self):
        """The programs that the client has started since the last call, with their arguments."""
        path = f"{self.home}/ran"
        if not os.path.exists(path):
            return []
        with open(path, encoding="utf-8") as f:
            lines = [line.rstrip("\n").split("\\n")[:-1] for line in f]
        os.remove(path)
        return [[self.as_recorded(a) for a in line] for line in lines]

    def shell(self, command, stdin=""):
        return subprocess.run(["bash", "-c", command], input=stdin, env=self.env, cwd=self.home, capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)

    def faster(self, match):
        """Waits of the shell are as short as those of the client."""
        return f"{match[1]}{int(match[2]) / int(self.env['AURORA_CLIENT_SPEED']):.2f}"

    def one(self, record):
        accepted = [a for a in self.accepted if a.applies(self.scenario, record)]
        for name, text in record.get("files", {}).items():
            self.write(name, text)
        if any(a.field == recordings.LATER for a in accepted):
            return None
        if "scheduler_commit_recovery" in record["command"] and record.get("exit") == 0:
            self.cluster.scheduler.popen.allow_exit()
        result, end = self.attempt(record, accepted), time.monotonic() + POLL_S
        while record.get("poll") and result.differences and time.monotonic() < end:
            result = self.attempt(record, accepted)
        self.ids.update(result.ids)
        return result

    def attempt(self, record, accepted):
        command = WAITS.sub(self.faster, self.translate(record["command"]))
        done = self.shell(command, self.translate(record.get("stdin", "")))
        done.stdout = self.as_recorded(done.stdout)
        return Result(self.scenario, record, command, done, self.ran(), accepted)

    def run(self):
        """A Result for each command that counts."""
        return [r for r in map(self.one, read(self.scenario)) if r]


def check(test, results, accepted):
    """Fails if a command differs from the recording, or an accepted difference no longer occurs."""
    wrong = [str(r) for r in results if r.differences]
    if wrong:
        test.fail(f"{len(wrong)} of {len(results)} commands differ\n" + "\n".join(wrong))
    used = {a for r in results for a in r.accepted}
    gone = [a.line for a in accepted if a.field != recordings.LATER and "*" not in a.scenario and a not in used]
    test.assertEqual(gone, [], "these differences no longer occur: remove them from test/data/client/accepted.txt")


def replay(build, scenario):
    start = time.monotonic()
    with Session(build, scenario) as s:
        results = s.run()
    equal, wrong = sum(not r.all for r in results), sum(bool(r.differences) for r in results)
    print(f"{scenario}: {len(results)} commands, {equal} equal, {len(results) - equal - wrong} differ as accepted, {wrong} differ; "
          f"{time.monotonic() - start:.0f} s", flush=True)
    return results, s.accepted


def recorded_tests(case, names):
    """Adds a test for each of these recordings. They run side by side, as they mostly wait."""
    def set_up(cls):
        pool = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
        cls.addClassCleanup(pool.shutdown, cancel_futures=True)
        cls.runs = {name: pool.submit(replay, os.environ["BUILD"], name) for name in names}

    case.setUpClass = classmethod(set_up)
    for name in names:
        setattr(case, "test_" + name.replace("-", "_"), lambda test, name=name: check(test, *test.runs[name].result()))
