"""Completion in a real zsh and a real fish. test_client_completion.py has bash, and the candidates themselves."""
import os
import pty
import re
import select
import subprocess
import tempfile
import unittest

TIER = "ci"

CASES = {"aurora job resta": "aurora job restart ", "aurora job kill --bat": "aurora job kill --batch-size=",
         "aurora job create --wait-until=R": "aurora job create --wait-until=RUNNING ",
         "aurora_admin sla_h": "aurora_admin sla_host_drain ", "aurora job plan www/prod/a we": None}
ZSHRC = """PS1=
autoload -U compinit && compinit -u -D
source <(aurora completion zsh)
show() { print -rn "<$BUFFER>"; BUFFER= }
zle -N show && bindkey '^G' show
print '<ready>'
"""


class ShellsTest(unittest.TestCase):
    def setUp(self):
        self.home = self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-shells-"))
        self.env = {"PATH": f"{os.path.abspath(os.environ['BUILD'])}:/usr/bin:/bin", "HOME": self.home, "TERM": "dumb",
                    "AURORA_CONFIG_ROOT": "/nowhere", "AURORA_URL": "http://127.0.0.1:1"}
        for name, text in [("web.json", "{}"), (".zshrc", ZSHRC)]:
            with open(f"{self.home}/{name}", "w", encoding="utf-8") as f:
                f.write(text)
        self.cases = {typed: line or f"{typed}b.json " for typed, line in CASES.items()}

    def test_fish(self):
        for typed, line in self.cases.items():
            script = f"aurora completion fish | source; complete -C '{typed}'"
            found = subprocess.check_output(["fish", "--no-config", "-c", script], env=self.env, cwd=self.home,
                                            text=True, timeout=60)
            self.assertEqual([row.split("\t")[0] for row in found.splitlines()], line.split()[-1:])

    def answer(self, terminal):
        text = ""
        while not (answer := re.search("<([^<>]*)>", text)):
            self.assertTrue(select.select([terminal], [], [], 60)[0], text)
            text += os.read(terminal, 4096).decode()
        return answer[1]

    def test_zsh(self):
        terminal, end = pty.openpty()
        self.addCleanup(os.close, terminal)
        shell = subprocess.Popen(["zsh", "-d", "-i"], stdin=end, stdout=end, stderr=end, env=self.env, cwd=self.home,
                                 start_new_session=True)
        os.close(end)
        self.addCleanup(shell.wait)
        self.addCleanup(shell.kill)
        self.assertEqual(self.answer(terminal), "ready")
        for typed, line in self.cases.items():
            os.write(terminal, f"{typed}\t\x07".encode())
            self.assertEqual(self.answer(terminal), line)


if __name__ == "__main__":
    unittest.main()
