"""Completion of aurora and aurora_admin, in a real bash on a terminal of its own."""
import json
import os
import pty
import re
import select
import subprocess
import tempfile
import time
import unittest

from cluster import Cluster

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
ANSWER_S = 30
TAB, ALL, SHOW, CLEAR = "\t", "\x1b*", "\x07", "\x15"  # ALL puts all candidates into the line
# SHOW prints the line. Ctrl-G does nothing else in bash.
RC = f"""PS1=; PS2=
bind 'set enable-bracketed-paste off'
bind -x '"\\C-g": printf "<%s>" "$READLINE_LINE"'
source <('{os.environ["BUILD"]}/aurora' completion bash)
echo '<ready>'
"""


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


class Shell:
    """An interactive bash, to which one can type."""

    def __init__(self, home, env):
        with open(f"{home}/.bashrc", "w", encoding="utf-8") as f:
            f.write(RC)
        self.terminal, end = pty.openpty()
        self.popen = subprocess.Popen(["bash", "-i"], stdin=end, stdout=end, stderr=end, cwd=f"{home}/work",
                                      env=env, start_new_session=True)
        os.close(end)
        self.answer()

    def answer(self):
        """What stands between < and >. Readline also writes a < where a line does not fit."""
        text, deadline = "", time.monotonic() + ANSWER_S
        while not (answer := re.search("<([^<>]*)>", text)):
            if not select.select([self.terminal], [], [], max(0, deadline - time.monotonic()))[0]:
                raise AssertionError(f"bash: no answer within {ANSWER_S} s: {text!r}")
            text += os.read(self.terminal, 4096).decode()
        return answer[1]

    def complete(self, text, key=TAB):
        os.write(self.terminal, (text + key + SHOW).encode())
        line = self.answer()
        os.write(self.terminal, CLEAR.encode())
        return line

    def close(self):
        self.popen.kill()
        self.popen.wait()
        os.close(self.terminal)


class CompletionTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.home = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-completion-"))
        with open(f"{cls.home}/key", "w", encoding="utf-8") as f:
            f.write("A" * 43 + "=")
        cls.cluster = cls.enterClassContext(Cluster(agents=1, flags=[f"-secrets_key_file={cls.home}/key"]))
        cls.cluster.rpc("setSecret", role="www-data", name="db", value="x")
        with open(f"{ROOT}/docs/examples/hello.json", encoding="utf-8") as f:
            cls.cluster.rpc("createJob", **json.load(f))
        os.mkdir(f"{cls.home}/.aurora")
        url = f"http://127.0.0.1:{cls.cluster.scheduler.http_port}"
        with open(f"{cls.home}/.aurora/clusters.json", "w", encoding="utf-8") as f:
            json.dump([{"name": "west", "scheduler_uri": url}, {"name": "gone", "scheduler_uri": "http://127.0.0.1:1"}], f)
        os.makedirs(f"{cls.home}/work/files")
        open(f"{cls.home}/work/files/web.json", "w", encoding="utf-8").close()
        cls.url = url
        cls.shell = Shell(cls.home, {"PATH": f"{os.path.abspath(os.environ['BUILD'])}:/usr/bin:/bin", "HOME": cls.home, "TERM": "dumb",
                                     "AURORA_CONFIG_ROOT": "/nowhere"})
        cls.addClassCleanup(cls.shell.close)

    def check(self, pairs):
        for typed, expected in pairs.items():
            with self.subTest(typed):
                self.assertEqual(self.shell.complete(typed), expected)

    def test_verbs_and_options(self):
        self.check({"aurora qu": "aurora quota ", "aurora quota ": "aurora quota get ", "aurora job resta": "aurora job restart ",
                    "aurora job kill --bat": "aurora job kill --batch-size=", "aurora job kill --st": "aurora job kill --strict ",
                    "aurora job create --wait-until=R": "aurora job create --wait-until=RUNNING ",
                    "aurora job create --wait-until F": "aurora job create --wait-until FINISHED ",
                    "aurora events --ki": "aurora events --kind=",
                    "aurora_admin sla_h": "aurora_admin sla_host_drain ", "aurora_admin help que": "aurora_admin help query ",
                    "aurora_admin query --states=RUNNING,FI": "aurora_admin query --states=RUNNING,FINISHED ",
                    "aurora nothing --": "aurora nothing --"})
        self.assertEqual(self.shell.complete("aurora update ", ALL).split()[2:],
                         sorted("start pause promote resume abort rollback list info wait".split()))

    def offered(self, text):
        return [word for word in self.shell.complete(text, ALL)[len(text):].split() if word not in ("help", "events") and word[0] != "-"]

    def test_every_command(self):
        """Completion and the man pages have the same commands: all of Aurora's clients, and a few more."""
        found = {f"aurora {noun} {verb}" for noun in self.offered("aurora ") if noun not in ("status", "completion", "run", "login", "logout")
                 for verb in self.offered(f"aurora {noun} ")}
        nouns = ("notify", "replica", "secret")
        found |= {f"aurora_admin {command}" for command in self.offered("aurora_admin ") if command not in nouns}
        found |= {f"aurora_admin {noun} {verb}" for noun in nouns for verb in self.offered(f"aurora_admin {noun} ")}
        pages = f"{self.home}/pages"
        os.mkdir(pages)
        subprocess.run(["/usr/bin/python3", f"{ROOT}/admin/packaging/man.py", os.environ["BUILD"], pages, "2026-01-01"], check=True)
        text = (read(f"{pages}/aurora.1") + read(f"{pages}/aurora_admin.1")).replace("\\", "")
        self.assertEqual(found, set(re.findall(r"^\.SS (aurora (?!completion)[a-z]+ [a-z-]+|aurora_admin (?:notify |replica |secret )?\w+)", text, re.M)))
        recorded = read(f"{ROOT}/test/data/client/01-help.jsonl") + read(f"{ROOT}/test/data/client/20-admin-help.jsonl")
        known = set(re.findall(r'"command":"(aurora [a-z]+ [a-z-]+) --help"', recorded))
        known |= {f"aurora_admin {name}" for name in re.findall(r'"command":"aurora_admin help (\w+)","exit":0', recorded) if name != "help"}
        self.assertEqual(known - found, set())
        self.assertEqual(found - known, {"aurora update promote", "aurora cron list", "aurora_admin check", "aurora job import"} |
                         {f"aurora task {verb}" for verb in ("logs", "exec", "top", "files", "download")} |
                         {f"aurora app {verb}" for verb in ("list", "status", "history", "logs", "revert", "abort", "restart", "destroy")} |
                         {"aurora_admin offsite_backup_now", *(f"aurora volume {v}" for v in ("backup", "backups", "restore"))} |
                         {f"aurora agent {verb}" for verb in ("list", "drain", "activate")} |
                         {f"aurora route {verb}" for verb in ("list", "ca", "renew")} |
                         {"aurora volume list", "aurora volume delete", "aurora_admin scheduler_download_backup"} |
                         {f"aurora volume {verb}" for verb in ("export", "verify", "import", "move", "use", "abort")} |
                         {"aurora_admin notify test", "aurora job rebalance"} |
                         {f"aurora secret {verb}" for verb in ("set", "list", "copy", "delete", "restore")} |
                         {"aurora_admin secret reencrypt"} |
                         {f"aurora job {verb}" for verb in
                          "export endpoints plan run history usage revert scale stop start forget".split()} |
                         {f"aurora token {verb}" for verb in ("create", "list", "revoke")} |
                         {f"aurora_admin replica {verb}" for verb in ("list", "add", "remove", "replace")})

    def test_what_the_scheduler_knows(self):
        self.check({"aurora job status we": "aurora job status west/", "aurora job status west/": "aurora job status west/www-data/",
                    "aurora job status west/www-data/prod/h": "aurora job status west/www-data/prod/hello ",
                    f"aurora job status {self.url}/w": f"aurora job status {self.url}/www-data/",
                    "aurora task logs west/www-data/prod/hello/": "aurora task logs west/www-data/prod/hello/0 ",
                    "aurora job kill west/www-data/prod/hello/7,": "aurora job kill west/www-data/prod/hello/7,0 ",
                    "aurora job stop west/www-data/prod/hello/": "aurora job stop west/www-data/prod/hello/",
                    "aurora quota get west/": "aurora quota get west/www-data ",
                    "aurora secret delete west/www-data/": "aurora secret delete west/www-data/db ",
                    "aurora_admin set_quota west ": "aurora_admin set_quota west www-data ",
                    "aurora_admin host_status west --hosts=": "aurora_admin host_status west --hosts=localhost "})

    def test_files(self):
        self.check({"aurora job create fi": "aurora job create files/",
                    "aurora job create west/a/b/c files/w": "aurora job create west/a/b/c files/web.json ",
                    "aurora_admin host_status --filename=": "aurora_admin host_status --filename=files/",
                    "aurora_admin host_status --filename=files/": "aurora_admin host_status --filename=files/web.json ",
                    "aurora job create ": "aurora job create "})
        self.assertEqual(self.shell.complete("aurora job create ", ALL).split()[3:], ["files", "gone/", "west/"])

    def test_a_scheduler_that_is_away_delays_nobody(self):
        self.check({"aurora job status gone/": "aurora job status gone/"})


if __name__ == "__main__":
    unittest.main()
