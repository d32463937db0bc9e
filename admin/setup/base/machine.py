"""Runs commands as root, on this machine or on one behind ssh. That one needs only bash and coreutils."""
import os
import pwd
import re
import shlex
import socket
import subprocess
from base64 import b64decode, b64encode
from pathlib import Path

TIMEOUT_S = 600
NO_SUCH_FILE = 44
MAX_IDLE_SHELLS = 100
Result = subprocess.CompletedProcess[bytes]

SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# Commands get none of the caller's variables, such as a proxy or the address of another cluster.
CLEAN = ["env", "-i", "-C", "/", "HOME=/root", "LC_ALL=C.UTF-8", f"PATH={SEARCH_PATH}"]
SSH = ["ssh", "-T", "-oBatchMode=yes", "-oConnectTimeout=15", "-oServerAliveInterval=15"]
# Separates a command's output from whatever the login's own scripts print.
OUTPUT_BEGINS = "aurora-setup-output:"
AS_ROOT = f'printf {OUTPUT_BEGINS}; if [ "$(id -u)" = 0 ]; then exec "$@"; else exec sudo -n "$@"; fi'
# Runs each complete line "COMMAND INPUT", and responds with a line "OUTPUT STATUS ERRORS". The texts are in Base64.
SERVE = f"""
while read -r command input && command=$(echo "$command" | base64 -d); do
  response=$(exec 3>&1
    errors=$({{
      echo "$input" | base64 -d | eval "exec $command" 3>&- | base64 -w0 >&3
      printf ' %s ' "${{PIPESTATUS[2]}}" >&3
    }} 2>&1 | base64 -w0)
    echo "$errors")
  echo "{OUTPUT_BEGINS}$response"
done
"""
RESPONSE = re.compile(OUTPUT_BEGINS.encode() + rb"([\w+/=]*) (\d+) ([\w+/=]*)\n")

# Arguments: path, mode, owner, size. The size is checked because an interruption looks like the end of the input.
WRITE = """
directory=$(dirname "$1")
(umask 022 && mkdir -p "$directory")
new=$1.aurora-setup
trap 'rm -f "$new"' EXIT
rm -f "$new"
umask 077
set -C
exec 3>"$new"
cat >&3
[[ $(stat -Lc %s /dev/fd/3) == "$4" ]]
chown "$3" /dev/fd/3
chmod "$2" /dev/fd/3
sync "$new"
mv -T "$new" "$1"
sync "$directory"
"""


class Failure(Exception):
    """Ends the program with its message, which must not contain a secret."""


def caller() -> pwd.struct_passwd:
    """The user who has typed the command, with or without sudo."""
    try:
        return pwd.getpwnam(os.environ["SUDO_USER"])
    except KeyError:
        return pwd.getpwuid(os.getuid())


def as_caller() -> list[str]:
    """The words that make the command after them the caller's."""
    user = caller()
    return ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--init-groups", "env",
            f"HOME={user.pw_dir}"]


def callers_agent() -> list[str]:
    """The caller's SSH_AUTH_SOCK as an assignment, if any. sudo has it, but does not pass it on."""
    parent = Path(f"/proc/{os.getppid()}")
    if "SSH_AUTH_SOCK" in os.environ or not parent.exists() or (parent / "comm").read_bytes() != b"sudo\n":
        return []
    variables = os.fsdecode((parent / "environ").read_bytes()).split("\0")
    return [variable for variable in variables if variable.startswith("SSH_AUTH_SOCK=")]


def text_of(output: bytes) -> str:
    return output.decode(errors="replace").strip()


class Shell:
    """SERVE behind ssh. A login takes longer than most commands, and firewalls limit the rate of logins."""

    def __init__(self, login: tuple[str, ...]) -> None:
        self.socket, theirs = socket.socketpair()
        with theirs:
            self.ssh = subprocess.Popen(login, stdin=theirs.fileno(), stdout=theirs.fileno(), stderr=subprocess.PIPE)

    def run(self, argv: tuple[str, ...], input: bytes, timeout: float) -> Result | None:
        """None if ssh has ended."""
        self.socket.settimeout(timeout)
        try:
            self.socket.sendall(b"%b %b\n" % (b64encode(os.fsencode(shlex.join(argv))), b64encode(input)))
            found = next(filter(None, map(RESPONSE.search, self.socket.makefile("rb"))))
        except (ConnectionError, StopIteration):
            return None
        except BaseException:
            self.ssh.kill()
            raise
        return subprocess.CompletedProcess(argv, int(found[2]), b64decode(found[1]), b64decode(found[3]))


# By command line. A shell returns only after its response, so no command can get the response of an earlier one.
idle_shells: dict[tuple[str, ...], Shell] = {}


class Machine:
    """Every user can see arguments, so secrets travel only as input and output. No error quotes those."""

    def __init__(self, ssh: str | None = None) -> None:
        """ssh: [USER@]HOST, as the caller would give it to ssh. None is this machine."""
        if ssh is not None and not re.fullmatch(r"(\w[\w.-]*@)?\w[\w.-]*", ssh, re.ASCII):
            raise Failure(f"a machine must be given as HOST or USER@HOST (got {ssh!r})")
        self.ssh = ssh
        self.name = ssh.rpartition("@")[2] if ssh else socket.gethostname()
        self.kept: set[str] = set()

    def command_line(self, *argv: str) -> list[str]:
        if not self.ssh:
            return [*CLEAN, *argv]
        return [*as_caller(), *callers_agent(), *SSH, self.ssh, shlex.join(["sh", "-c", AS_ROOT, "sh", *CLEAN, *argv])]

    def attempt(self, *argv: str, input: bytes = b"", timeout: float = TIMEOUT_S) -> Result:
        """Returns any exit status. A machine that cannot be asked is a Failure, and never counts as a "no"."""
        try:
            if self.ssh:
                return self.attempt_in_shell(argv, input, timeout)
            command = self.command_line(*argv)
            return subprocess.run(command, input=input, capture_output=True, timeout=timeout, check=False)
        except (subprocess.TimeoutExpired, TimeoutError):
            raise Failure(f"{argv[0]} has not ended on {self.name} within {timeout:.0f} seconds") from None

    def attempt_in_shell(self, argv: tuple[str, ...], input: bytes, timeout: float) -> Result:
        login = tuple(self.command_line(*bash(SERVE)))
        shell = idle_shells.pop(login, None)
        if not shell or shell.ssh.poll() is not None:
            shell = Shell(login)
        if p := shell.run(argv, input, timeout):
            idle_shells[login] = shell
            for oldest in list(idle_shells)[:-MAX_IDLE_SHELLS]:
                idle_shells.pop(oldest, None)
            return p

        errors = text_of(shell.ssh.communicate(timeout=timeout)[1])
        if re.search(r"sudo: (a password|not found)|not in the sudoers", errors):
            raise Failure(f"sudo must work on {self.name} without a password; or give it `User root` in ~/.ssh/config")
        raise Failure(f"`ssh {self.ssh}` must work for {caller().pw_name} without a prompt. {errors}")

    def checked(self, what: str, p: Result) -> bytes:
        if p.returncode:
            raise Failure(f"{what} has failed on {self.name} with status {p.returncode}: {text_of(p.stderr)[-2000:]}")
        return p.stdout

    def run(self, *argv: str, input: bytes = b"", timeout: float = TIMEOUT_S) -> str:
        """Returns the output without the white space around it."""
        what = "a command" if argv[0] == "bash" else f"`{shlex.join(argv)}`"
        return text_of(self.checked(what, self.attempt(*argv, input=input, timeout=timeout)))

    def sh(self, script: str, *args: str, input: bytes = b"", timeout: float = TIMEOUT_S) -> str:
        """Values belong in `args`, which are $1, $2 and so on. The script ends at its first error."""
        return self.run(*bash(script, *args), input=input, timeout=timeout)

    def succeeds(self, *argv: str) -> bool:
        return self.attempt(*argv).returncode == 0

    def is_reachable(self) -> bool:
        try:
            return self.succeeds("true")
        except Failure:
            return False

    def exists(self, path: str) -> bool:
        return self.succeeds("test", "-e", path)

    def read(self, path: str) -> bytes | None:
        """None only if there is no such file."""
        p = self.attempt(*bash(f'[[ -e $1 ]] || exit {NO_SUCH_FILE}; exec cat -- "$1"', path))
        return None if p.returncode == NO_SUCH_FILE else self.checked(f"reading {path}", p)

    def write(self, path: str, data: bytes, mode: int = 0o600, owner: str = "root") -> None:
        """Leaves the old file or the new one, also after a power failure. owner: USER or USER:GROUP."""
        script = bash(WRITE, path, f"{mode:o}", owner if ":" in owner else f"{owner}:", str(len(data)))
        self.checked(f"writing {path}", self.attempt(*script, input=data))

    def keep(self, path: str) -> None:
        """Before the first change of a file in this run, copies it to PATH.old, which only root can read."""
        if path not in self.kept and (content := self.read(path)) is not None:
            self.write(f"{path}.old", content)
        self.kept.add(path)

    def rewrite(self, path: str, data: bytes) -> None:
        """Like write() for a file that exists, which it keeps. Its mode, its owner and a symbolic link stay."""
        self.keep(path)
        mode, owner, target = self.sh('stat -c "%a %u:%g %n" "$(realpath "$1")"', path).split(" ", 2)
        self.write(target, data, int(mode, 8), owner)


class Home(Machine):
    """This machine with only the caller's rights, for files that the caller controls."""

    def command_line(self, *argv: str) -> list[str]:
        return [*CLEAN, *as_caller(), *argv]


def bash(script: str, *args: str) -> list[str]:
    return ["bash", "--norc", "-e", "-o", "pipefail", "-c", script, "aurora-setup", *args]
