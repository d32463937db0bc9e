"""How aurora-setup runs commands on another machine. A script stands in for ssh; test_setup_machines has ssh."""
import os
import random
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tree import ROOT

sys.path.append(f"{ROOT}/admin")
from setup.base import machine
from setup.base.machine import Failure, Machine

TIER = "ci"

# $0: a directory, $1: the host, $2: the command.
SSH = """[ ! -e "$0/refusal" ] || { cat "$0/refusal" >&2; exit 255; }
echo "$1" >>"$0/logins"; printf 'Welcome\\nno newline'; echo noise >&2; exec sh -c "exec $2" """


@unittest.skipUnless(os.geteuid() == 0, "only root can start machines")
class CommandsTest(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(machine, "SSH", ["sh", "-c", SSH, str(self.dir)]))
        self.enterContext(mock.patch.dict(os.environ, SUDO_USER="root"))
        self.addCleanup(self.end_shells)
        self.node = Machine("node1")

    def end_shells(self):
        while machine.idle_shells:
            _, shell = machine.idle_shells.popitem()
            shell.socket.close()
            shell.ssh.communicate(timeout=60)

    def logins(self):
        return (self.dir / "logins").read_text().split()

    def test_each_machine_has_one_login(self):
        for name in ["node1", "node2"] * 5:
            self.assertEqual(Machine(name).run("echo", name), name)
        self.assertEqual(self.logins(), ["node1", "node2"])

    def test_the_login_that_is_idle_longest_ends_first(self):
        self.node.run("true")
        (oldest,) = (shell.ssh for shell in machine.idle_shells.values())
        with mock.patch.object(machine, "MAX_IDLE_SHELLS", 2):
            for name in "node2", "node3", "node2", "node1", "node2":
                Machine(name).run("true")
        self.assertEqual((self.logins(), oldest.wait(60)), (["node1", "node2", "node3", "node1"], 0))

    def test_results_are_those_of_a_local_command(self):
        data = random.Random(1).randbytes(200_000)
        words = "", " a\tb\n\n", "'\"\\", "$(id) `id` *", "ä\udcff", "-n", f"{machine.OUTPUT_BEGINS} 0 \n"
        for argv in (["cat"], ["tee", "/dev/stderr"], ["true"], ["printf", "<%s>", *words], ["pwd"],
                     ["ls", "/proc/self/fd"], ["sh", "-c", "head -c 1 >&2; exit 255"]):
            theirs, ours = (m.attempt(*argv, input=data) for m in (self.node, Machine()))
            self.assertEqual((theirs.returncode, theirs.stdout, theirs.stderr),
                             (ours.returncode, ours.stdout, ours.stderr), argv)
        self.assertEqual([self.node.attempt(name).returncode for name in ("no-such-program", "exit")], [127, 127])
        self.assertEqual((self.node.run("cat"), self.logins()), ("", ["node1"]))

    def test_a_late_response_reaches_no_other_command(self):
        self.node.run("mkfifo", fifo := f"{self.dir}/fifo")
        with self.assertRaisesRegex(Failure, "cat has not ended on node1 within 1 seconds"):
            self.node.run("cat", fifo, timeout=1)
        Machine().run("tee", fifo, input=b"late", timeout=60)
        self.assertEqual(self.node.run("echo", "own"), "own")

    def test_a_command_that_cannot_be_decoded_has_no_status(self):
        (self.dir / "base64").symlink_to("/bin/false")
        with mock.patch.object(machine, "CLEAN", [*machine.CLEAN, f"PATH={self.dir}:{machine.SEARCH_PATH}"]):
            self.assertRaises(Failure, self.node.exists, "/absent")

    def test_half_a_request_is_not_run(self):
        self.node.run("true")
        (shell,) = machine.idle_shells.values()
        with mock.patch.object(shell, "socket") as socket:
            socket.makefile.return_value = []
            shell.run(("tee", f"{self.dir}/file"), b"abcdef", 60)
        shell.socket.sendall(socket.sendall.call_args.args[0][:-5])
        self.end_shells()
        self.assertFalse((self.dir / "file").exists())

    def test_a_lost_connection_is_no_answer_and_is_made_again(self):
        self.node.run("true")
        (shell,) = machine.idle_shells.values()
        with self.assertRaisesRegex(Failure, "`ssh node1` must work for root"):
            self.node.succeeds("kill", "-KILL", str(shell.ssh.pid))
        self.assertTrue(self.node.is_reachable())

        (shell,) = machine.idle_shells.values()
        shell.ssh.kill()
        shell.ssh.wait()
        self.assertTrue(self.node.is_reachable())
        self.assertEqual(self.logins(), ["node1"] * 3)

    def test_a_refusal_names_its_cause(self):
        for refusal, message in (("Permission denied (publickey).", "without a prompt. Permission denied"),
                                 ("sudo: a password is required", "sudo must work on node1 without a password")):
            (self.dir / "refusal").write_text(refusal)
            for data in b"", bytes(2_000_000):
                self.assertRaisesRegex(Failure, message, self.node.attempt, "cat", input=data)


if __name__ == "__main__":
    unittest.main()
