"""The agent notes when output arrives, and the client and the pages filter and merge by that. Also on a real Mesos."""
import datetime
import json
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

from agent_directory import MB, allocated, noted_parts
from browser import Browser
from cluster import wait_until
from task_client import DEADLINE_S, TaskClientTest, new_cluster
from tiers import extended
from transfers import start_meters
from trimming import LINE, append, numbered

TIER = "ci"


def moment() -> str:
    """For --since and --until. No note that was complete before, or that begins afterwards, touches it."""
    time.sleep(0.1)
    now = datetime.datetime.now(datetime.UTC).isoformat()
    time.sleep(1.5)
    return now


class OutputTimes(TaskClientTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(new_cluster())
        cls.c.start()

    def setUp(self) -> None:
        start_meters(self, self.c)

    def start(self, name: str, **fields: Any) -> Path:
        """Returns the sandbox of a quiet task, in which the test writes the output."""
        link = Path(tempfile.mkdtemp(dir=self.c.dir), "sandbox")
        link.parent.chmod(0o777)
        self.task = self.deploy(name, f"ln -s $PWD {link}; exec sleep 999", **fields)
        wait_until(link.exists, DEADLINE_S)
        return link.resolve()

    def write(self, path: Path, data: bytes) -> None:
        """Returns when the agent has noted it."""
        append(path, data)
        wait_until(lambda: sum(n for n, _, _ in noted_parts(path)) == path.stat().st_size, DEADLINE_S)

    def logs(self, name: str, *options: str) -> tuple[bytes, bytes]:
        done = self.aurora("task", "logs", *options, f"www/prod/{name}")
        return done.stdout, done.stderr

    def requests(self) -> int:
        values = self.c.scheduler.vars()
        return sum(values.get(f"http_{status}_responses_events", 0) for status in (200, 404))

    def test_a_period_has_the_lines_that_were_written_in_it(self) -> None:
        out = self.start("dated") / "stdout"
        self.write(out, b"built 2020-11-30T14:02:11Z\nbegun ")
        first = moment()
        self.write(out, b"earlier\n2099-01-01 00:00:00 is a deadline\n")
        second = moment()
        self.write(out, b"unfinished")

        middle = b"begun earlier\n2099-01-01 00:00:00 is a deadline\n"
        self.assertEqual(self.logs("dated", "--since=1h"), (out.read_bytes() + b"\n", b""))
        self.assertEqual(self.logs("dated", "--until", first), (b"built 2020-11-30T14:02:11Z\n", b""))
        self.assertEqual(self.logs("dated", "--since", first, "--until", second), (middle, b""))
        self.assertEqual(self.logs("dated", "--since", first, "--tail=9"), (middle + b"unfinished\n", b""))
        self.assertEqual(self.logs("dated", "--since", second), (b"unfinished\n", b""))
        self.assertEqual(self.logs("dated", "--since", moment()), (b"", b""))

        # A stream that is emptied and filled again has only new lines.
        third = moment()
        out.write_bytes(numbered(0, 5))
        wait_until(lambda: self.logs("dated", "--since", third) == (numbered(0, 5), b""), DEADLINE_S, pause=0.2)

    def test_files_are_merged_by_arrival(self) -> None:
        a, b = self.start("merged-a"), self.start("merged-b")
        for number, path in enumerate([b / "stderr", a / "stdout", b / "stdout", a / "stdout", b / "stderr"]):
            self.write(path, b"%d\n" % number)
        for options, wanted in (["--since=1h"], "01234"), (["--by-time"], "01234"), (["--by-time", "-n1"], "234"):
            lines = self.logs("merged-*", "--json", *options)[0].splitlines()
            self.assertEqual("".join(json.loads(line)["line"] for line in lines), wanted, options)

    def test_the_end_of_100_mb_takes_few_requests(self) -> None:
        out = self.start("large", disk=500) / "stdout"
        self.write(out, numbered(0, 10000) * 105)
        since, recent = moment(), numbered(0, 7000)
        self.write(out, recent)

        before = self.requests()
        self.assertTrue(self.logs("large", "--since", since) == (recent, b""))
        self.assertIn(self.requests() - before, range(3, 21))

        # Only the user's own limit goes without a remark.
        self.assertIn(b"only the end of 1 file is shown", self.logs("large")[1])
        self.assertEqual(self.logs("large", "--tail=1"), (numbered(6999, 7000), b""))

    def test_without_notes_only_the_life_of_the_task_filters(self) -> None:
        out = self.start("unnoted") / "stdout"
        self.write(out, b"old\n")
        notes, since = out.with_name(".aurora-stdout.times"), moment()
        notes.unlink()
        notes.symlink_to("/etc/passwd")
        self.assertRegex(b"|".join(self.logs("unnoted", "--since", since)), rb"^old\n\|.*stdout: no times are noted")
        self.assertEqual(self.logs("unnoted", "--until=1h")[0], b"")

    @extended
    def test_vague_notes_are_reported(self) -> None:
        out = self.start("vague") / "stdout"
        self.write(out, b"old\n")
        notes = out.with_name(".aurora-stdout.times")
        notes.write_text(notes.read_text().splitlines(keepends=True)[0])
        wait_until(lambda: b"noted only roughly" in self.logs("vague", "--since=1s")[1], DEADLINE_S, pause=1)
        self.assertEqual(self.logs("vague", "--since=1s")[0], b"old\n")

    @extended
    def test_times_outlast_trimming(self) -> None:
        out = self.start("trimmed", disk=32) / "stdout"
        self.write(out, numbered(0, 200000))
        since = moment()
        self.write(out, numbered(200000, 250000))
        append(out, numbered(250000, 260000))
        wait_until(lambda: allocated(out) < 22 * MB, DEADLINE_S)

        self.assertTrue(self.logs("trimmed", "--since", since) == (numbered(200000, 260000), b""))
        lines, warning = self.logs("trimmed", "--until", since)
        self.assertTrue(lines.startswith(numbered(0, 600)) and lines.endswith(numbered(199000, 200000)))
        self.assertIn(b"%d bytes of output were removed" % (200000 * LINE - len(lines)), warning)

    @extended
    def test_a_sidecar_has_its_own_times(self) -> None:
        gate = Path(tempfile.mkdtemp(dir=self.c.dir), "gate")
        gate.parent.chmod(0o755)
        script = f"echo old-$0; until [ -e {gate} ]; do sleep 0.1; done; echo new-$0; exec sleep 999"
        self.deploy("group", f"sh -c '{script}' main", sidecars={"s": {"command": f"sh -c '{script}' s"}})
        wait_until(lambda: b"old-s" in self.logs("group", "--sidecar=s")[0], DEADLINE_S, pause=0.2)
        since = moment()
        wait_until(lambda: self.logs("group", "--sidecar=s", "--since", since)[0] == b"", DEADLINE_S, pause=0.2)
        wait_until(lambda: self.logs("group", "--since", since)[0] == b"", DEADLINE_S, pause=0.2)
        gate.touch()
        for options, line in ([], b"new-main\n"), (["--sidecar=s"], b"new-s\n"):
            wait_until(lambda o=options, x=line: self.logs("group", "--since", since, *o) == (x, b""), DEADLINE_S, 0.2)

    @extended
    def test_the_page(self) -> None:
        sandbox = self.start("shown")
        for name, line in ("stderr", b"2099-01-01T00:00:00Z one\n"), ("stdout", b"two\n"), ("stderr", b"three\n"):
            self.write(sandbox / name, line)
        browser = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(browser.close)
        browser.open("/scheduler/www/prod/shown", "0 v1: 2099-01-01T00:00:00Z one\n0 v1: two\n0 v1: three")
        self.assertNotIn("noted", browser.text())

        # By the page's clock, the last ten minutes begin before the next line.
        since_ms = int(datetime.datetime.fromisoformat(moment()).timestamp() * 1000)
        self.write(sandbox / "stdout", b"four\n")
        browser.js("const now = arguments[0] + 600000; Date.now = () => now", since_ms)
        browser.press("10 min")
        shown = "return document.querySelector('.job-output .log')?.textContent.trim()"
        wait_until(lambda: browser.js(shown) == "0 v1: four", DEADLINE_S, pause=0.2)

        (sandbox / ".aurora-stdout.times").unlink()
        browser.press("24 h")
        browser.wait("No times are noted for 1 file")


if __name__ == "__main__":
    unittest.main()
