"""Runs the clients and calls the RPC on a scheduler's machine, as `operator`."""
import json
import re
from collections.abc import Iterator
from typing import Any

from .credentials import PASSWORDS
from .machine import TIMEOUT_S, Failure, Machine, Result, bash, text_of
from .paths import CA, HTTP_PORT
from .steps import Step, holds_soon, say, wait_until

CHECK_WARNING = 1  # an exit status of `aurora_admin check`
ADVICE = "See `journalctl -u aurora-scheduler`."

# A home of its own keeps out root's other clusters. The login is for any host, since a standby redirects to the leader.
# During a rotation, this scheduler and the leader may each have either of two passwords.
AS_OPERATOR = f"""
HOME=$(mktemp -d /run/aurora-setup.XXXXXX)
trap 'rm -rf "$HOME"' EXIT
[[ ! -e {CA} ]] || export SSL_CERT_FILE={CA}
passwords=$({PASSWORDS})
for own in $passwords; do
  for leaders in $passwords; do
    printf '%s login operator password %s\\n' 'machine 127.0.0.1' "$own" default "$leaders" >"$HOME/.netrc"
    [[ $own != "$passwords" ]] || break 2
    ! curl -sfLn -m 10 --fail-early http://127.0.0.1:{HTTP_PORT}/{{replica,api/v1/getRoleSummary}} >/dev/null || break 2
  done
done
AURORA_CONFIG_ROOT=$HOME AURORA_URL=http://127.0.0.1:{HTTP_PORT} "$@"
"""


class Rejection(Failure):
    """The scheduler has responded, and trying again would not help."""


def attempt(machine: Machine, *argv: str, input: bytes = b"", timeout: float = TIMEOUT_S) -> Result:
    return machine.attempt(*bash(AS_OPERATOR, *argv), input=input, timeout=timeout)


def run(machine: Machine, *argv: str, timeout: float = TIMEOUT_S) -> str:
    return text_of(machine.checked(f"`{' '.join(argv)}`", attempt(machine, *argv, timeout=timeout)))


def aurora(machine: Machine, *args: str, timeout: float = TIMEOUT_S) -> str:
    return run(machine, "aurora", *args, timeout=timeout)


def admin(machine: Machine, *args: str, timeout: float = TIMEOUT_S) -> str:
    return run(machine, "aurora_admin", *args, timeout=timeout)


def call(machine: Machine, method: str, **args: object) -> Any:
    p = attempt(machine, "curl", "-sSL", "--netrc", "--data-binary", "@-",
                f"http://127.0.0.1:{HTTP_PORT}/api/v1/{method}", input=json.dumps(args).encode())
    try:
        response = json.loads(machine.checked(method, p))
    except ValueError:
        raise Failure(f"{method} has failed: {text_of(p.stdout)[:200]}") from None
    if response.get("responseCode") == "OK":
        return response.get("result")

    message = f"{method} has failed: " + " ".join(detail.get("message", "") for detail in response.get("details", []))
    if response.get("responseCode") == "ERROR_TRANSIENT":
        raise Failure(message)
    raise Rejection(message)


def call_leader(machine: Machine, method: str, **args: object) -> Any:
    """Waits through a failover, so the method must be safe to repeat."""
    outcomes: list[Any] = []

    def has_response() -> bool:
        try:
            outcomes.append(call(machine, method, **args))
        except Rejection as e:
            outcomes.append(e)
        return True

    wait_until("a scheduler leads", has_response, advice=ADVICE)
    if isinstance(outcomes[0], Rejection):
        raise outcomes[0]
    return outcomes[0]


def is_ready(machine: Machine) -> bool:
    """Whether this scheduler, or the leader that it knows, serves requests."""
    p = attempt(machine, "curl", "-sfL", "--netrc", "--max-time", "10",
                f"http://127.0.0.1:{HTTP_PORT}/api/v1/getRoleSummary")
    return b'"responseCode":"OK"' in p.stdout


def leader_problems(machine: Machine) -> Iterator[str]:
    if not holds_soon(lambda: is_ready(machine)):
        yield "no leading scheduler responds here. See `journalctl -u 'aurora-*'`; `init` starts what is stopped."


def ready_step(machine: Machine) -> Step:
    return Step(machine, "wait for the scheduler", lambda: wait_until(
        "the scheduler responds", lambda: is_ready(machine), advice="See `journalctl -u 'aurora-*'`."))


def probe_step(machine: Machine, *options: str) -> Step:
    """A warning is shown and is no failure, since it may be about a job or another machine."""
    def probe() -> None:
        p = attempt(machine, "aurora_admin", "check", "--probe", *options)

        # The note on ~/.netrc would be about the temporary home of AS_OPERATOR, which no other program reads.
        say(re.sub(r"(?m)^NOTE .*~/\.netrc.*\n?", "", text_of(p.stdout + p.stderr)))
        if p.returncode not in (0, CHECK_WARNING):
            raise Failure("the check has failed. Correct what it names, and run this command again.")

    return Step(machine, "try each feature, with `aurora_admin check --probe`", probe)
