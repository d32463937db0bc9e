"""Commands that show how a shell behaves, and what they do when they run directly."""
import collections
import contextlib
import os
import signal
import subprocess
import tempfile

from cluster import wait_until

# These end by themselves. They use only what both dash and busybox have.
ENDING = [
    "true", "false", "exit 0", "exit 3", "exit 130", "exit 137", "exit 143", "exit 255", "exit 7 # it's a comment",
    "echo out; echo err >&2", "no-such-program", "/", "echo 'unterminated", "if then", "-e", "+e",
    'echo "$# ${1-unset} ${0##*/}"', "echo \"it's\" '\"' \\\\ '$HOME' \"a  b\" é",
    "echo one\necho two\n\nno-such-program", "printf '%s|' a 'b c' '' *no-such-file",
    # Nothing of the scheduler is in the shell.
    "trap", "set | grep -i ^aurora_ | grep -v ^AURORA_", "command -v aurora_run aurora_stop aurora_account",
    "grep -E 'Sig(Ign|Blk)' /proc/self/status | cut -f2 | sed 's/.*\\(...\\)$/\\1/'",
    "for fd in 3 4 5 6 7 8 9; do (: >&$fd) 2>/dev/null && echo $fd is open; done", "echo \"[$-] [${!-none}]\"",
    "printf %s \"$IFS\" | od -c", "wait; jobs; echo $?", "cat; echo no input",
    # Traps and signals to itself.
    "trap 'echo exit $?' EXIT; exit 5", "trap 'echo int' INT; kill -INT $$; echo on",
    "trap 'echo quit' QUIT; kill -QUIT $$; echo on", "trap 'echo term; exit 6' TERM; kill $$; echo never",
    "trap '' TERM; kill $$; echo on", "trap 'echo usr1' USR1; kill -USR1 $$; kill -USR1 $$; echo on",
    "kill $$; echo never", "kill -KILL $$", "kill -HUP $$; echo never", "kill -USR2 $$; echo never",
    "ulimit -c 0; kill -SEGV $$", "kill -WINCH $$; echo on", "(sleep 0.2; kill $$) & sleep 600",
    "trap 'trap - TERM; echo cleanup; kill $$' TERM; kill $$; sleep 600",
    "sh -c 'kill -INT $$; echo never'; echo $?", "sh -c 'kill $PPID'; sleep 600",
    "trap 'kill 0' EXIT; sleep 600 & echo started",
    # The shell leads its process group.
    "sleep 600 & trap '' TERM; kill -TERM -$$ && wait; echo $?",
    "exec sh -c 'test $(cut -d \" \" -f 5 /proc/$$/stat) = $$'",
    # Children in the background.
    "sleep 600 & echo leaves", "sleep 600 & false", "(exit 4) & wait $!", "sleep 0.1 & sleep 0.2 & wait; echo $?",
    "sleep 600 & kill -KILL $!; wait $! 2>/dev/null; echo $?", "(sleep 0.1 &); sleep 0.3; echo adopted",
    # Pipelines, here-documents, options and exec.
    "echo a b | tr a-z A-Z | { read x y; echo $y $x; }", "false | true", "true | false", "! true",
    "seq 100000 | head -n 1", "cat <<E\n$((6 * 7)) it's\nexec true\nE\necho after", "cat <<'E'\n$HOME `x`\nE",
    "set -eu; false; echo never", "set -eu; echo $UNSET; echo never", "set -e; false || echo handled; exit 2",
    "set -x; : traced", "exec sh -c 'echo replaced; exit 9'", "exec 2>&1; echo joined >&2",
    "exec >/dev/null; echo lost",
    "if false; then exec true; fi; echo reached", "f() { return 8; }; f",
]

# A server that needs a moment to drain.
SERVER = "sh -c 'trap \"sleep 0.3; echo drained; exit 0\" TERM; (echo ready; exec sleep 600) & wait'"
# These are stopped once they have printed "ready".
STOPPED = [
    SERVER, f"exec {SERVER}", f"cd / && {SERVER}; echo never", f"true | {SERVER}", f"{SERVER} & wait",
    f"({SERVER}; true) 2>&1", f"set -euf; IFS=:; {SERVER}\necho never", f"while :; do {SERVER}; done",
    f'if [ -n "$DEBUG" ]; then exec true; fi; {SERVER}; echo never',
    "echo ready; exec sleep 600",
    "trap 'echo term; exit 3' TERM; (echo ready; exec sleep 600) & wait",
    "trap 'sleep 0.3; echo slow; exit 0' TERM; (echo ready; exec sleep 600) & wait",
    # Where the signal goes to the shell first, its trap decides what the server gets.
    "sh -c 'trap \"echo terminated; exit\" TERM; trap \"echo drained; exit\" USR1; "
    "(echo ready; exec sleep 600) & wait' &"
    "server=$!; trap 'sleep 0.5; kill -USR1 $server 2>/dev/null; wait $server; exit 0' TERM; wait",
]

Result = collections.namedtuple("Result", "status stdout stderr")  # a negative status is a signal


def stop(process, signals_all):
    """As Mesos does it, or else as the manual describes: the shell first, and the others once it is gone."""
    if not signals_all:
        process.terminate()
        process.wait(60)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
    process.wait(60)

    def has_drained():
        states = subprocess.run(["ps", "-o", "state=", "-s", str(process.pid)], capture_output=True, check=False)
        return not states.stdout.replace(b"Z", b"").strip()
    wait_until(has_drained, 60, what="the other processes exit")


def stop_passing_on_ignored_signals():
    """A test that runs in the background, or under nohup, ignores some. Unlike that, a handler is not inherited."""
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


def run_directly(shell, command, signals_all):
    stop_passing_on_ignored_signals()
    with tempfile.NamedTemporaryFile("r") as out, tempfile.NamedTemporaryFile("r") as err:
        process = subprocess.Popen(["sh", "-c", "--", command], executable=shell, stdin=subprocess.DEVNULL,
                                   stdout=out, stderr=err, cwd="/", env={"PATH": "/usr/bin:/bin"},
                                   start_new_session=True)

        def text(file):
            with open(file.name, encoding="utf-8") as f:
                return f.read()
        try:
            if command in STOPPED:
                wait_until(lambda: "ready" in text(out), 60, what=command)
                stop(process, signals_all)
            return Result(process.wait(60), text(out), text(err))
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
