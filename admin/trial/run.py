"""`aurora-trial` and `make run`: a Mesos master with agents and one scheduler on loopback, and a job that says hello.

Submits hello.json, follows it to RUNNING, shows its output, prints the URLs and stays up until Ctrl-C, which stops what
was started here and nothing else. The log directory is kept: run it again and the job is still there.
Needs Python's standard library and curl.
"""
from __future__ import annotations

import argparse
import base64
import contextlib
import ctypes
import http.client
import json
import os
import re
import resource
import shlex
import shutil
import signal
import socket
import ssl
import stat
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NoReturn, TypeVar


def shared_flags(program: str) -> list[str]:
    """Those that the trial has in common with a server."""
    lines = Path(__file__).resolve().with_name(f"{program}.flags").read_text(encoding="utf-8").splitlines()
    return [line for line in lines if line.startswith("-")]


T = TypeVar("T")
HELLO = Path(__file__).with_name("hello.json").resolve()
JOB = json.loads(HELLO.read_bytes())["description"]["key"]
UNFINISHED = {"STAGING", "STARTING", "RUNNING", "KILLING"}
WAIT_S, PROGRESS_S = 120, 5
FIXED_PORTS = "1024-9999"
EDGE_PORTS = 18080, 18443  # outside FIXED_PORTS, which jobs may need
EDGE_CALLED = rb"INFO following |WARNING no changes from a scheduler"
STEADY_S, MAX_EARLY_EXITS = 10, 5  # a program that keeps exiting sooner than that is not started again
ADDRESSES_PERMISSION = "thrift.AuroraAdmin:getAddressState"
NAMED_AGENTS = [*shared_flags("mesos-local"), "--agents=2", f"--shared-ports=[{FIXED_PORTS}]"]
AGENTS = [option.partition(";aurora_dns:")[0] for option in NAMED_AGENTS]
# mesos-local --private refuses the parameters and volumes that would give a job root.
CONTAINERS = ["-allowed_container_types=MESOS,DOCKER", "-allow_docker_parameters=true", "-allow_container_volumes=true"]


def say(text: str = "") -> None:
    try:
        print(text, flush=True)
    except OSError:  # the terminal or the pipe is gone, and tasks must still be stopped
        sys.stdout = open(os.devnull, "w", encoding="utf-8")


def find_tutorial() -> str:
    """In a checkout, the zip or an installation."""
    here = Path(__file__).resolve().parent
    places = ("../../docs", "../../../docs", "../../doc/aurora-scheduler/docs")
    pages = (page for place in places for page in (here / place).glob("tutorial.md*"))
    return next((str(page.resolve()) for page in pages), "docs/tutorial.md")


def port_or_free(wanted: int) -> int:
    """The wanted port, so that URLs stay the same from run to run; another one if it is taken."""
    for port in (wanted, 0):
        with socket.socket() as s, socket.socket(type=socket.SOCK_DGRAM) as udp:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", port))
                udp.bind(s.getsockname())  # DNS needs both
                return int(s.getsockname()[1])
            except OSError:
                continue
    raise SystemExit("no free port on 127.0.0.1")


def get(port: int, path: str, body: bytes | None = None, tls: ssl.SSLContext | None = None, login: str = "") -> bytes:
    """Ignores http_proxy: a proxy cannot reach this machine's loopback."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
    if login:
        direct.addheaders.append(("Authorization", "Basic " + base64.b64encode(login.encode()).decode()))
    with direct.open(f"{'https' if tls else 'http'}://127.0.0.1:{port}{path}", body, timeout=10) as r:
        return bytes(r.read())


def make_private_directory(path: str) -> None:
    os.makedirs(path, 0o700, exist_ok=True)
    os.chmod(path, 0o700)  # an earlier run or the user may have made it


def create_once(path: str, text: str) -> None:
    """Keeps a file that exists: another key could not decrypt the secrets that earlier runs have stored."""
    if os.path.exists(path):
        return
    with open(f"{path}.new", "wb", opener=lambda name, flags: os.open(name, flags, 0o600)) as f:
        f.write(text.encode() + b"\n")
        f.flush()
        os.fsync(f.fileno())
    os.rename(f"{path}.new", path)


def flag_values(flags: Sequence[str]) -> dict[str, str]:
    """The first word of each scheduler flag's value, by name. The scheduler reports what is wrong with them."""
    lines = []
    for word in flags:
        if not word.startswith("@"):
            lines.append(word)
            continue
        with contextlib.suppress(OSError):
            content = Path(word[1:]).read_bytes()
            lines += content.decode(json.detect_encoding(content), "replace").splitlines()
    return dict(re.findall(r"""^\s*--?(?:no_)?(\w+)(?:[=\s]+["']?([\w.:]+))?""", "\n".join(lines), re.M))


def die_with_parent() -> None:
    ctypes.CDLL(None).prctl(1, signal.SIGTERM)  # PR_SET_PDEATHSIG: nothing stays behind, however we end


class Process:
    """A child in a session of its own: Ctrl-C on the terminal reaches only us, and we stop it in order."""

    def __init__(self, name: str, argv: list[str], folder: str, env: dict[str, str] | None = None) -> None:
        self.name, self.log = name, os.path.join(folder, f"{name}.log")
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("LIBPROCESS_")}
        self.argv, self.env, self.early_exits = argv, inherited | (env or {}), 0
        self.spawn()

    def spawn(self) -> None:
        self.started = time.monotonic()
        with open(self.log, "ab") as log:
            os.fchmod(log.fileno(), 0o600)
            self.shown_bytes = log.tell()
            self.popen = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                          start_new_session=True, preexec_fn=die_with_parent, env=self.env)

    def restart_if_exited(self) -> None:
        if self.popen.poll() is None:
            return
        self.early_exits = self.early_exits + 1 if time.monotonic() < self.started + STEADY_S else 0
        if self.early_exits > MAX_EARLY_EXITS:
            self.check()
        say(f"warning: {self.name} exited with status {self.popen.returncode}, and starts again; see {self.log}")
        self.spawn()

    def check(self) -> None:
        if self.popen.poll() is not None:
            with open(self.log, encoding="utf-8", errors="replace") as f:
                tail = "".join(f.readlines()[-15:])
            raise SystemExit(f"{self.name} exited with status {self.popen.returncode}; the end of {self.log}:\n{tail}")

    def show_warnings(self) -> None:
        """Those that the log has gained since the last call. It has escaped all that a job could choose."""
        with contextlib.suppress(FileNotFoundError), open(self.log, "rb") as f:
            f.seek(self.shown_bytes)
            text = f.read().decode("utf-8", "replace")
            self.shown_bytes = f.tell()
            for job, message in re.findall(r'^disk-exceeded job=(\S+) message="(.*)"', text, re.M):
                say(f"warning: a real agent would kill a task of {job}. {message}")
            if re.search("^output-unbounded ", text, re.M):
                say(f"warning: the output of tasks is unbounded here; see {self.log}")

    def has_logged(self, pattern: bytes) -> bool:
        return bool(re.search(pattern, Path(self.log).read_bytes()[self.shown_bytes:]))

    def exits_within(self, seconds: float) -> bool:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.popen.wait(seconds)
        return self.popen.returncode is not None

    def stop(self) -> None:
        self.popen.terminate()
        if not self.exits_within(15):
            self.popen.kill()
            self.popen.wait()


class Run:
    def __init__(self, build: str, directory: str | None = None) -> None:
        self.build = os.path.abspath(build)
        self.folder = os.path.abspath(directory or os.path.join(self.build, "run"))
        self.http, self.mesos, self.dns = port_or_free(8081), port_or_free(5050), port_or_free(8600)
        self.processes: list[Process] = []
        self.edge: Process | None = None
        self.flags: list[str] = []  # the user's, for the scheduler
        self.login = ""  # USER:PASSWORD, with --logins

    def use_flags(self, flags: list[str]) -> None:
        self.flags, values = flags, flag_values(flags)
        if values.get("ip", "::") not in ("127.0.0.1", "0.0.0.0", "::"):
            raise SystemExit(f"-ip must be 127.0.0.1, 0.0.0.0 or :: in the trial (got {values['ip']!r})")
        try:
            self.http, self.dns = port_list(f"{values.get('http_port', self.http)},{values.get('dns_port', self.dns)}")
        except argparse.ArgumentTypeError:
            raise SystemExit("-http_port and -dns_port must be from 1 to 65535 in the trial") from None

    def with_user_flags(self, argv: list[str]) -> list[str]:
        """A flag of the user replaces the trial's own, because the scheduler rejects a repeated one."""
        given = flag_values(self.flags).keys()
        return [word for word in argv if not given & flag_values([word]).keys()] + self.flags

    def prepare_logins(self) -> list[str]:
        """The flags for the logins of a locked cluster."""
        create_once(f"{self.folder}/password", os.urandom(24).hex())
        password = Path(self.folder, "password").read_text(encoding="utf-8").strip()
        create_once(f"{self.folder}/shiro.ini", f"[users]\noperator = {password}, admin\n\n[roles]\nadmin = *")
        self.login = f"operator:{password}"
        return ["-http_authentication_mechanism=BASIC", f"-shiro_ini_path={self.folder}/shiro.ini",
                "-private_reads=true", "-public_dns=true"]

    def owner_flags(self) -> list[str]:
        """Without logins, only this user is served, and root, who could become it. Flags that name another address or
        other logins say that more users are wanted."""
        given = flag_values(self.flags)
        if given.get("ip", "127.0.0.1") != "127.0.0.1" or given.get("http_authentication_mechanism", "NONE") != "NONE":
            return []
        owners = {0, os.geteuid()}
        if os.geteuid() == 0 and os.environ.get("SUDO_UID", "").isdecimal():
            owners.add(int(os.environ["SUDO_UID"]))
        return [f"-allowed_uids={','.join(map(str, sorted(owners)))}"]

    def start(self, name: str, argv: list[str], env: dict[str, str] | None = None) -> Process:
        p = Process(name, argv, self.folder, env)
        self.processes.append(p)
        return p

    def check(self, restarts: bool = False) -> None:
        for p in self.processes:
            if restarts:
                p.restart_if_exited()
            else:
                p.check()
            p.show_warnings()
        if self.edge and self.edge.popen.poll() is not None:
            say(f"warning: the edge has ended, so nothing serves routes; see {self.edge.log}")
            self.edge = None

    def wait_for(self, what: str, condition: Callable[[], T | None]) -> T:
        end, error = time.monotonic() + WAIT_S, ""
        while True:
            self.check()
            try:
                value = condition()
                if value:
                    return value
            except OSError as e:
                error = str(e)
            if time.monotonic() > end:
                raise SystemExit(f"waited {WAIT_S} s in vain: {what} {error}; see {self.folder}")
            time.sleep(0.05)

    @property
    def key_file(self) -> str:
        return f"{self.folder}/mesos-key.pem"

    def get_from_mesos(self, path: str) -> bytes:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.load_verify_locations(self.key_file)
        tls.load_cert_chain(self.key_file)
        return get(self.mesos, path, tls=tls)

    def start_mesos(self, options: list[str]) -> dict[str, str]:
        """Starts a mesos-local that accepts only this run's schedulers. Returns their environment."""
        self.start("mesos-local", [f"{self.build}/mesos-local", "--ip=127.0.0.1", f"--port={self.mesos}", *options,
                                   f"--work-dir={self.folder}/mesos", f"--private={self.key_file}"])
        self.wait_for("the master responds", lambda: self.get_from_mesos("/health") is not None)
        # The schedulers require the certificate too: their replicated log decides which commands run.
        files = dict.fromkeys(("CERT_FILE", "KEY_FILE", "CA_FILE"), self.key_file)
        switches = dict.fromkeys(("ENABLED", "REQUIRE_CLIENT_CERT", "VERIFY_IPADD"), "true")
        tls = {f"LIBPROCESS_SSL_{name}": value for name, value in (files | switches).items()}
        return {"LIBPROCESS_IP": "127.0.0.1"} | tls

    def prepare_storage(self) -> list[str]:
        """The flags for `storage`. Both agents have its directory, as if it were a network mount."""
        directory = os.path.realpath(f"{self.folder}/mesos") + "/storage"
        if re.search(r'[,"\x00-\x1f]', directory):
            say(f'warning: jobs cannot have "storage", because Docker cannot mount {directory!r}')
            return []
        make_private_directory(directory)
        make_private_directory(f"{directory}/aurora-storage")
        return [f"-shared_storage={directory}"]

    def start_all(self, more_ports: Sequence[int] = (), has_names: bool = True, has_logins: bool = False,
                  has_addresses: bool = False) -> None:
        os.makedirs(self.folder, 0o755, exist_ok=True)  # the users of jobs must reach their sandboxes
        if os.lstat(self.folder).st_uid != os.geteuid():  # its log decides which commands run
            raise SystemExit(f"{self.folder} belongs to another user; choose a directory with --directory")
        if os.stat(self.folder).st_mode & stat.S_IWOTH:
            raise SystemExit(f"{self.folder} is writable by all users; choose a directory with --directory")
        for name in ("secrets", "log"):
            make_private_directory(f"{self.folder}/{name}")
        create_once(f"{self.folder}/secrets.key", base64.b64encode(os.urandom(32)).decode())
        scheduler = shutil.which("aurora-scheduler", path=f"{self.build}:{self.build}/../sbin")
        if not scheduler:
            raise SystemExit(f"{self.build} has no aurora-scheduler; name its directory with --build")
        ports = ",".join([FIXED_PORTS, *(f"{port}-{port}" for port in more_ports)])
        agents = [*NAMED_AGENTS, f"--dns-port={self.dns}"] if has_names else AGENTS
        addresses = self.prepare_addresses() if has_addresses else []
        if addresses:
            agents = [*agents, f"--job-addresses={self.folder}/addresses/names"]
        environment = self.start_mesos([*agents, f"--shared-ports=[{ports}]"])
        logins = self.prepare_logins() if has_logins else self.owner_flags()
        self.start("aurora-scheduler", self.with_user_flags(
                   [scheduler, "-cluster_name=local", "-ip=127.0.0.1", "-hostname=127.0.0.1",
                    "-allowed_hosts=localhost", *shared_flags("scheduler"), *logins, *addresses,
                    f"-http_port={self.http}", f"-mesos_master_address=127.0.0.1:{self.mesos}",
                    f"-native_log_file_path={self.folder}/log", *CONTAINERS, *self.prepare_storage(),
                    "-thermos_executor_path=/dev/null",  # for .aurora files; mesos-local simulates their tasks
                    f"-secrets_key_file={self.folder}/secrets.key",
                    f"-secrets_dir={self.folder}/secrets", f"-dns_port={self.dns}",
                    # Someone who tries jobs out should not wait for a restart.
                    "-flapping_task_threshold=1secs", "-max_flapping_task_delay=5secs"]),
                   environment)
        self.wait_for("the scheduler is registered", lambda: get(self.http, "/leaderhealth"))
        if addresses:
            self.start_addresses()

    def prepare_addresses(self) -> list[str]:
        """The flag for a range on the loopback. It follows from the port, so that trials side by side differ."""
        shutil.rmtree(f"{self.folder}/addresses", ignore_errors=True)  # its tasks have ended
        return [f"-job_addresses=127.{2 + self.http // 256 % 250}.{self.http % 256}.0/24"]

    def start_addresses(self) -> None:
        grant = f"--permission={ADDRESSES_PERMISSION}"
        token = [f"--token-file={self.prepare_token('addresses', grant)}"] if self.login else []
        self.start("aurora-addresses", [sys.executable, f"{self.build}/aurora-addresses", *token,
                                        f"--scheduler=http://127.0.0.1:{self.http}",
                                        f"--directory={self.folder}/addresses"])
        self.wait_for("jobs have addresses", lambda: os.path.exists(f"{self.folder}/addresses/names"))

    def prepare_token(self, user: str, grant: str) -> str:
        """Returns its file. Each start replaces the token, since the user may have revoked the last one."""
        path, token = f"{self.folder}/{user}.token", [f"{self.build}/aurora", "token"]
        env = {"AURORA_URL": f"http://{self.login}@127.0.0.1:{self.http}", "AURORA_CONFIG_ROOT": os.devnull,
               "HOME": self.folder}
        subprocess.run([*token, "revoke", f"trial-{user}"], env=env, capture_output=True, check=False)
        created = subprocess.run([*token, "create", grant, "--expires", "never", f"trial-{user}"], env=env,
                                 capture_output=True, text=True, check=False)
        if created.returncode:
            raise OSError(created.stderr.strip())
        Path(path).unlink(missing_ok=True)
        create_once(path, created.stdout.strip())
        return path

    def start_edge(self) -> str:
        """Returns where routes are served, or why they are not. The trial goes on in either case."""
        program = f"{self.build}/aurora-edge"
        if not os.path.exists(program):
            return "are not served: install aurora-edge"
        if not shutil.which("haproxy", path=f"{os.environ.get('PATH', os.defpath)}:/usr/local/sbin:/usr/sbin"):
            return "are not served: install haproxy"
        try:
            token = [f"--token-file={self.prepare_token('edge', '--edge')}"] if self.login else []
        except OSError as e:
            return f"are not served: the edge has no token. {e}"

        plain, tls = map(port_or_free, EDGE_PORTS)
        self.edge = Process("aurora-edge",
                            [sys.executable, program, "--name=trial", f"--scheduler=http://127.0.0.1:{self.http}",
                             f"--directory={self.folder}/edge", "--listen=127.0.0.1", f"--http-port={plain}",
                             f"--https-port={tls}", "--access-log-mb=10", *token], self.folder)
        # A job is shown the edge's ports only when the scheduler knows them.
        self.wait_for("the edge has called the scheduler", lambda: not self.edge or self.edge.has_logged(EDGE_CALLED))
        return f"http://HOST:{plain} and https://HOST:{tls}" if self.edge else "are not served"

    def submit(self) -> bool:
        """Returns False if the user's flags or logins keep the example out."""
        direct = ["--noproxy", "127.0.0.1"] if urllib.request.getproxies().keys() & {"http", "all"} else []
        login = ["--config", "-"] if self.login else []  # `ps` would show a password among the arguments
        cmd = ["curl", "-sS", *direct, *login, "-X", "POST", "--data-binary", f"@{HELLO}",
               f"http://127.0.0.1:{self.http}/api/v1/createJob"]
        out = subprocess.run(cmd, check=True, input=f"user = {self.login}", stdout=subprocess.PIPE, text=True).stdout
        answer = json.loads(out)
        text = " ".join(d.get("message", "") for d in answer.get("details", []))
        if answer["responseCode"] == "OK" or "already exists" in text:
            return True
        if not self.flags and not self.login:
            raise SystemExit(f"the job was not accepted: {answer['responseCode']} {text}")
        say("\nWith these settings, the example job is not accepted. The trial runs without it.")
        return False

    def tasks(self) -> Any:
        body = json.dumps({"query": {"role": JOB["role"], "environment": JOB["environment"], "jobName": JOB["name"]}})
        response = json.loads(get(self.http, "/api/v1/getTasksStatus", body.encode(), login=self.login))
        return response["result"]["scheduleStatusResult"]["tasks"]

    def live_tasks(self) -> set[str]:
        """Ids of the tasks that this run's master knows as running."""
        return {t["id"] for t in json.loads(self.get_from_mesos("/state"))["tasks"] if t["state"] == "TASK_RUNNING"}

    def follow(self) -> str:
        """Returns the id of the example's task once it runs."""

        def step() -> str | None:
            tasks = self.tasks()
            live = self.live_tasks()
            return next((t["assignedTask"]["taskId"] for t in tasks
                         if t["status"] == "RUNNING" and t["assignedTask"]["taskId"] in live), None)
        return self.wait_for("the task is RUNNING", step)

    def show_output(self, task_id: str) -> None:
        text = self.wait_for("the task has said something", lambda: self.output(task_id))
        say(f"\nThe cluster is up, and runs the example job {'/'.join(JOB.values())}. Its own output:")
        for line in text.splitlines()[:5]:
            say(f"  {line}")

    def output(self, task_id: str) -> str:
        return self.get_from_mesos(f"/sandbox/{task_id}/stdout").decode("utf-8", "replace")

    def print_urls(self) -> None:
        base, key = f"http://127.0.0.1:{self.http}", "/".join(JOB.values())
        aurora = shlex.quote(f"{self.build}/aurora")
        if self.login:
            password = f"$(cat {shlex.quote(self.folder)}/password)"
            aurora = f"AURORA_URL=http://operator:{password}@127.0.0.1:{self.http} {aurora}"
            say(f"\nLog in as operator, with the password in {self.folder}/password. To create a token:\n"
                f"  {aurora} token create --deploy {JOB['role']} ci")
        elif self.http != 8081:
            aurora = f"AURORA_URL={base} {aurora}"
        say(f"""
Open this page. It shows the job live, and you can change, restart and kill it there:
  {base}/scheduler/{key}

Or talk to the scheduler from another terminal:
  {aurora} job status {key}
  {aurora} task logs -f {key}
  {aurora} job stop {key}

Deploy a job of your own:
  echo '{{job: {JOB["role"]}/test/mine, command: sleep 3600}}' >mine.yaml
  {aurora} job run mine.yaml

  tutorial     {find_tutorial()}
  the cluster  {base}/scheduler
  logs         {self.folder}/*.log""")

    def unfinished_jobs(self) -> list[str]:
        """The job of each process that has not ended."""
        tasks = json.loads(self.get_from_mesos("/state?n=100000"))["tasks"]
        return sorted(t["name"] for t in tasks if t["state"].removeprefix("TASK_") in UNFINISHED)

    def stop_tasks(self, mesos: Process) -> None:
        """mesos-local gives tasks their grace period at the first signal, and kills them at the second."""
        mesos.popen.terminate()
        if mesos.exits_within(0.3):  # also, `make` and `timeout` can deliver one signal twice
            return
        signals: list[int] = []
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda received, _: signals.append(received))

        say("Tasks get their grace period. Another Ctrl-C kills them, and they may lose data.")
        shown: list[str] = []
        shown_at = 0.0
        while not signals:
            with contextlib.suppress(OSError, http.client.HTTPException):  # it exits with the last task
                left = self.unfinished_jobs()
                if left and (left != shown or time.monotonic() > shown_at + PROGRESS_S):
                    jobs = list(dict.fromkeys(left))
                    names = ", ".join(jobs[:5]) + (", ..." if jobs[5:] else "")
                    say(f"  waiting for {len(left)} task{'s' * (len(left) > 1)}: {names}")
                    shown, shown_at = left, time.monotonic()
            if mesos.exits_within(0.1):
                return
        say("Killing the remaining tasks.")
        mesos.popen.send_signal(signal.SIGINT)  # a second SIGTERM could merge with the first

    def stop_all(self) -> None:
        """Schedulers stop first. They then find their tasks lost at the next start, which is no failure of a job."""
        ignore_signals()
        if self.edge:
            self.edge.popen.send_signal(signal.SIGINT)  # after SIGTERM it would wait for the connections of browsers
            if not self.edge.exits_within(5):
                self.edge.stop()
        for p in reversed(self.processes):
            if p.name == "mesos-local":
                self.stop_tasks(p)
            p.stop()


def port_list(text: str) -> list[int]:
    words = text.split(",")
    if not all(word.isdecimal() and 1 <= int(word) <= 65535 for word in words):
        raise argparse.ArgumentTypeError(f"must be numbers from 1 to 65535 with commas between them (got {text!r})")
    return [int(word) for word in words]


def ignore_signals() -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)


def leave(*_: object) -> NoReturn:
    ignore_signals()
    sys.exit(0)


def main() -> None:
    ap = argparse.ArgumentParser(prog=os.environ.get("AURORA_TRIAL_NAME"),
                                 description="Starts a trial cluster on this machine, "
                                             "and runs an example job until Ctrl-C.",
                                 epilog="Flags of the scheduler may follow the options, such as -notify_config=FILE.")
    ap.add_argument("--build", default="build", metavar="DIR", help="where the programs are")
    ap.add_argument("--directory", metavar="DIR", help="where state, process logs and secrets/ROLE/NAME are kept")
    ap.add_argument("--ports", type=port_list, default=[], metavar="N,N",
                    help=f"fixed ports that jobs may have besides {FIXED_PORTS}, such as 80,443")
    names = ap.add_mutually_exclusive_group()
    names.add_argument("--no-names", action="store_true",
                       help="give tasks the host's resolver and no namespaces for names")
    names.add_argument("--job-addresses", action="store_true",
                       help="give each job an address of its own, as aurora-setup does")
    ap.add_argument("--once", action="store_true", help="exit as soon as the task runs")
    ap.add_argument("--logins", action="store_true", help="serve every user who logs in, as a locked cluster does")
    words = sys.argv[1:]
    first_flag = next((i for i, word in enumerate(words) if re.match(r"--$|-\w\w", word)), len(words))
    a = ap.parse_args(words[:first_flag])
    signal.signal(signal.SIGTERM, leave)
    signal.signal(signal.SIGINT, leave)  # a background job of a shell has it ignored
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # as it is under nohup
        signal.signal(signal.SIGHUP, leave)
    # mesos-local relays the connections between containers, with two descriptors each.
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 16384)), hard))
    run = Run(a.build, a.directory)
    run.use_flags([word for word in words[first_flag:] if word != "--"])
    try:
        run.start_all(a.ports, has_names=not a.no_names, has_logins=a.logins, has_addresses=a.job_addresses)
        if run.submit():
            run.show_output(run.follow())
        routes = "are not served with --once" if a.once else run.start_edge()
        run.print_urls()
        say(f"  routes       {routes}")
        say("\nCtrl-C stops everything. The next run finds the job again.")
        while not a.once:
            time.sleep(0.5)
            run.check(restarts=True)
    finally:
        say("\nstopping")
        run.stop_all()


if __name__ == "__main__":
    main()
