"""Readers of trimmed output, and commands that must give every byte or fail. Also on a real Mesos.

Most tests write and trim a task's files themselves, so that they decide when a reader is overtaken.
"""
import contextlib
import json
import os
import pathlib
import pty
import random
import re
import tempfile
import unittest

from browser import Browser
from cluster import Process, wait_until
from task_client import DEADLINE_S, TaskClientTest, new_cluster
from tiers import extended
from trimming import HEAD, LINE, append, mark, numbered, trim

TIER = "ci"

HEAD_LINES = HEAD // LINE
MANY = 240000  # lines: more than the buffers between the agent and a reader hold
GAP_LINE = rb"\n\[aurora: (\d+) bytes of output were removed here\]\n"
BINARY = random.Random(1).randbytes(HEAD - 9) + bytes(3 * HEAD) + random.Random(2).randbytes(HEAD)


def removed(text):
    return sum(map(int, re.findall(rb"(\d+) bytes of (?:the )?output were removed", text)))


def replace_trimmed(path, data, resume):
    """No reader sees the file grow before it is trimmed."""
    grown = path.with_name("grown")
    grown.write_bytes(data)
    trim(grown, resume)
    grown.replace(path)


class ReaderTest(TaskClientTest):
    def idle_command(self):
        """A script that runs until finish(), and a function that waits for the path of its stdout."""
        note = pathlib.Path(tempfile.mkdtemp(dir=self.c.dir), "sandbox")
        script = f"ln -s $PWD {note}; until [ -s status ]; do sleep 0.1; done; exit $(cat status)"
        return script, lambda: wait_until(lambda: note.exists() and note / "stdout", DEADLINE_S)

    def finish(self, path, status=0):
        path.with_name("status").write_text(str(status))

    def start(self, data, resume=0):
        """Starts a batch job with this stdout."""
        name = self.id().rpartition(".")[2]
        script, find = self.idle_command()
        self.key, self.task = f"www/prod/{name}", self.deploy(name, script, service=False, disk=500)
        path = find()
        append(path, data)
        if resume:
            trim(path, resume)
        return path

    def ask(self, page, query=""):
        status, _, body = self.c.scheduler.request("GET", f"/api/v1/{page}?task={self.task}&file=stdout&{query}")
        return status, body

    def assert_same(self, got, wanted):
        self.assertTrue(got == wanted, f"{len(got)} bytes, not {len(wanted)}: {got[:150]!r} ... {got[-150:]!r}")

    def overtake(self, client, path):
        """Trims all but ten lines while the client waits for its reader. Returns its stdout and stderr."""
        first = b""
        while len(first) < 3 * HEAD:
            data = os.read(client.stdout.fileno(), HEAD)
            self.assertTrue(data, "the client has ended early")
            first += data
        trim(path, (MANY - 10) * LINE)
        self.finish(path)
        rest, errors = client.communicate(timeout=DEADLINE_S)
        return first + rest, errors

    def overtaken_run(self, program="aurora"):
        script, find = self.idle_command()
        client = self.spawn("run", "www/test", "--disk", "500", "sh", "-c", script, program=program)
        append(find(), numbered(0, MANY))
        output, errors = self.overtake(client, find())
        self.assertEqual(client.returncode, 4, errors)
        self.assertRegex(errors, rb"(?s)were removed.*disk.*its output is incomplete")
        return output


class TodayTest(ReaderTest):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(new_cluster("-enable_task_exec"))
        cls.c.start()

    def test_logs(self):
        path = self.start(numbered(0, 9000))
        for first in (700, 7000, 8990, 9000):
            trim(path, first * LINE)
            with self.subTest(first=first):
                done = self.aurora("task", "logs", "--all", self.key)
                self.assert_same(done.stdout, numbered(0, HEAD_LINES) + numbered(first, 9000))
                self.assertEqual(removed(done.stderr) + len(done.stdout), 9000 * LINE)
            for n in (None, 3, 9000 - first, 9001 - first, 99999):
                with self.subTest(first=first, n=n):
                    done = self.aurora("task", "logs", *([] if n is None else [f"--tail={n}"]), self.key)
                    self.assert_same(done.stdout, numbered(max(first, 9000 - (HEAD_LINES if n is None else n)), 9000))
                    is_reported = n is None or n >= 9000 - first
                    self.assertEqual(removed(done.stderr), (first * LINE - HEAD) * is_reported)

    def test_pieces_around_the_gap(self):
        data, resume = numbered(0, 3000), 2000 * LINE
        self.start(data, resume)
        for offset in (0, HEAD - 37, HEAD - 1, HEAD, HEAD + 127, HEAD + 128, resume - 1, resume):
            for length in (1, HEAD):
                with self.subTest(offset=offset, length=length):
                    piece = json.loads(self.ask("output", f"offset={offset}&length={length}")[1])
                    if HEAD_LINES * LINE <= offset < resume:
                        self.assertEqual((piece["next"], piece["removed"]), (resume, resume - offset))
                        self.assertRegex(piece["data"].encode(), GAP_LINE)
                    else:
                        self.assertGreater(piece["next"], offset)
                        self.assert_same(piece["data"].encode(), data[offset:piece["next"]])

    def test_downloads(self):
        self.start(numbered(0, 3000), 2000 * LINE)
        parts = [numbered(0, HEAD_LINES), b"%d" % ((2000 - HEAD_LINES) * LINE), numbered(2000, 3000)]
        for query in ("", "offset=0&skip=1"):
            self.assert_same(re.split(GAP_LINE, self.ask("download", query)[1]), parts)
        for offset in (0, HEAD, 2000 * LINE - 1):
            status, body = self.ask("download", f"offset={offset}")
            self.assertEqual((status, json.loads(body)["next"]), (410, 2000 * LINE))
        self.assert_same(self.ask("download", f"offset={2000 * LINE}")[1], parts[2])

        done = self.aurora("task", "download", "--json", self.key, "./stdout")
        self.assert_same(re.split(GAP_LINE, pathlib.Path(self.c.dir, "stdout").read_bytes()), parts)
        self.assertEqual([json.loads(done.stdout)["removed"], removed(done.stderr)], [2000 * LINE - HEAD] * 2)

        for destination in ("-", "whole"):
            done = self.aurora("task", "download", "--whole", self.key, "stdout", destination, status=4)
            self.assertEqual((done.stdout, removed(done.stderr)), (b"", 2000 * LINE - HEAD))
        self.assertFalse(pathlib.Path(self.c.dir, "whole").exists())
        self.aurora("task", "download", "--whole", self.key, "stderr", "-")

    def test_a_year_of_output(self):
        path = self.start(numbered(0, 1000), 10**12)
        os.truncate(path, 10**12)
        append(path, b"last\n")
        self.assertEqual(self.aurora("task", "logs", "--tail=5", self.key).stdout, b"last\n")
        self.assertEqual(re.split(GAP_LINE, self.ask("download")[1]), [b"", b"%d" % (10**12 - HEAD), b"last\n"])

        # As after `echo again >/dev/stdout`.
        path.write_bytes(b"again\n")
        done = self.aurora("task", "logs", "--all", self.key)
        self.assertEqual((done.stdout, done.stderr), (b"again\n", b""))

    def test_zeros_and_false_marks_are_data(self):
        data = b"x" * HEAD + mark(10**15) + bytes(3 * HEAD) + b"\n"
        path = self.start(data)
        for words in (("logs", "--all", self.key), ("download", self.key, "stdout", "-")):
            done = self.aurora("task", *words)
            self.assert_same(done.stdout + done.stderr, data)

        copy = path.with_name("copy")
        copy.write_bytes(data)
        trim(copy, 2 * HEAD)
        self.assert_same(self.aurora("task", "download", self.key, "copy", "-").stdout, copy.read_bytes())

    def test_the_tail_of_a_failure_below_records_of_mesos(self):
        path = self.start(b"").with_name("stderr")
        append(path, numbered(0, 3000) + b"the cause\n")
        resume = path.read_bytes().index(b"the cause")
        append(path, b"I0131 10:00:00.000000  4242 checker_process.cpp:1] healthy\n" * 3000)
        trim(path, resume)
        self.finish(path, 1)
        wanted = b"  | (stderr: %d bytes of output were removed)\n  | the cause\n" % (resume - HEAD)
        wait_until(lambda: wanted in self.aurora("job", "status", self.key).stdout, DEADLINE_S, pause=0.3)

    def assert_one_gap(self, output, n_removed):
        self.assertGreater(n_removed, 0)
        self.assertEqual(len(output) + n_removed, MANY * LINE)
        self.assert_same(output, numbered(0, len(output) // LINE - 10) + numbered(MANY - 10, MANY))

    def test_a_follower_is_overtaken(self):
        # Unfiltered pieces end inside lines.
        path = self.start(numbered(0, MANY))
        output, errors = self.overtake(self.spawn("task", "logs", "-f", "--all", "--file=stdout", self.key), path)
        self.assert_one_gap(output, removed(errors))

    def test_a_download_is_overtaken(self):
        path = self.start(numbered(0, MANY))
        output, errors = self.overtake(self.spawn("task", "download", self.key, "stdout", "-"), path)
        self.assertEqual(removed(output), removed(errors))
        self.assert_one_gap(re.sub(GAP_LINE, b"", output), removed(errors))

    def test_logs_end_although_the_task_is_faster(self):
        path = self.start(numbered(0, 9000), 5000 * LINE)
        client = self.spawn("task", "logs", "--all", "--file=stdout", self.key)
        client.stdout.read(1000 * LINE)
        append(path, numbered(9000, 20000))
        output = client.stdout.read()
        self.assertIn(numbered(8999, 9000), output)
        self.assertNotIn(numbered(19999, 20000), output)
        self.assertEqual(len(output) % LINE, 0)

    def test_a_run_that_is_overtaken_fails(self):
        output = self.overtaken_run()
        self.assert_same(output, numbered(0, len(output) // LINE))

    def test_a_terminal_gets_what_follows_the_gap(self):
        script, find = self.idle_command()
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        client = self.spawn("run", "www/test", "sh", "-c", script, stdout=theirs)
        os.close(theirs)
        replace_trimmed(find(), numbered(0, 3000), 2999 * LINE)
        self.finish(find())
        self.assertEqual(client.wait(DEADLINE_S), 4)

        shown = b""
        with contextlib.suppress(OSError):
            while data := os.read(ours, HEAD):
                shown += data
        self.assertEqual(shown.strip(), numbered(2999, 3000).strip())

    @extended
    def test_a_run_that_keeps_up_may_exceed_its_disk(self):
        # Only mesos-local has the trimmer built in.
        for agent in getattr(self.c.master, "agents", []):
            work_dir = next(flag for flag in reversed(agent.argv) if flag.startswith("--work_dir="))
            trimmer = Process("aurora-output", [f"{self.c.build}/aurora-output", work_dir], self.c.dir)
            trimmer.spawn()
            self.addCleanup(trimmer.stop)

        script, find = self.idle_command()
        client = self.spawn("run", "www/test", "--disk", "16", "sh", "-c", script)
        path = find()
        for _ in range(20):
            append(path, BINARY * 4)
            self.assert_same(client.stdout.read(len(BINARY) * 4), BINARY * 4)
            wait_until(lambda: path.stat().st_blocks * 512 < 14 << 20, DEADLINE_S, what="the agent trims")
        self.finish(path)
        self.assertEqual((*client.communicate(timeout=DEADLINE_S), client.returncode), (b"", b"", 0))

    def commands_that_print_binary(self):
        source = self.start(BINARY).resolve()
        return [("run", "www/test", "cat", source), ("task", "exec", "-n", self.key, "cat", source),
                ("task", "download", self.key, "stdout", "-")]

    def test_every_byte_reaches_a_slow_reader_of_a_nonblocking_pipe(self):
        for words in self.commands_that_print_binary():
            with self.subTest(words[:2]):
                client = self.spawn(*words, bufsize=0, pipesize=4096, preexec_fn=lambda: os.set_blocking(1, False))
                self.assert_same(b"".join(iter(lambda c=client: c.stdout.read(16), b"")), BINARY)
                self.assertEqual(client.wait(DEADLINE_S), 0)

    def test_a_full_disk_is_an_error(self):
        for words in (*self.commands_that_print_binary(), ("task", "logs", "--follow", self.key)):
            with self.subTest(words[:2]), open("/dev/full", "wb") as full:
                client = self.spawn(*words, stdout=full)
                self.assertIn(b"cannot be written", client.communicate(timeout=DEADLINE_S)[1])
                self.assertEqual(client.returncode, 1)

    @extended
    def test_after_a_broken_connection_run_resumes_and_exec_fails(self):
        data = BINARY + numbered(0, MANY)
        source = self.start(data).resolve()
        run = self.spawn("run", "www/test", "cat", source, bufsize=0)
        session = self.spawn("task", "exec", "-n", self.key, "sh", "-c", "echo begun; sleep 999")
        first = run.stdout.read(1)
        self.assertEqual(session.stdout.readline(), b"begun\n")
        self.c.scheduler.kill9()
        self.c.scheduler.start()

        self.assert_same(first + run.communicate(timeout=DEADLINE_S)[0], data)
        self.assertIn(b"run the command again", session.communicate(timeout=DEADLINE_S)[1])
        self.assertEqual(run.returncode, 0)
        self.assertNotEqual(session.returncode, 0)

    @extended
    def test_the_web_interface(self):
        path = self.start(numbered(0, 22000) + b"half a li", 21997 * LINE)
        browser = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(browser.close)
        browser.open(f"/scheduler/{self.key}/0", "2 MB of earlier output were removed")
        browser.wait("half a li")

        replace_trimmed(path, numbered(0, 43000), 42998 * LINE)
        browser.wait("000042999")
        gap = b"[aurora: %d bytes of output were removed here]\n" % (20998 * LINE - len("half a li"))
        wanted = numbered(21997, 22000) + gap + numbered(42998, 43000) + b"4 MB of earlier output were removed"
        self.assertIn(wanted.decode(), browser.find(".log").get_attribute("textContent"))


if __name__ == "__main__":
    unittest.main()
