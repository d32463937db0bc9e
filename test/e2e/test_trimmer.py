"""aurora-output on a work directory that the test fills. With a disk of 4 MB, trimming begins at 3 MB."""
import fcntl
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import uuid
from pathlib import Path

from agent_directory import MB, Executor, allocated, append, noted_parts, trimmer
from cluster import wait_until

BUILD = os.path.abspath(os.environ["BUILD"])
DEADLINE_S = 150
HEAD = 65536
needs_root = unittest.skipUnless(os.geteuid() == 0, "only root can mount")


class Trimmer(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.work, self.links = self.dir / "agent [1]", self.dir / "links"

    def start(self, *flags):
        process = trimmer(BUILD, self.dir, self.work, *flags)
        self.addCleanup(process.stop)
        wait_until(self.status, DEADLINE_S)
        return process

    def status(self):
        path = self.work / "aurora-output.status"
        return path.exists() and path.read_text().split()

    def mount(self, *words):
        words[-1].mkdir(parents=True)
        subprocess.run(["mount", *words], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", words[-1]], check=True)

    def link(self, executor):
        path = self.links / executor.job / f"7/{executor.task}.stdout"
        wait_until(path.exists, DEADLINE_S)
        return path

    def wait_trimmed(self, path, megabytes=3):
        wait_until(lambda: allocated(path) <= megabytes * MB, DEADLINE_S)

    def let_it_work(self):
        """Returns when a later task has been found, measured and trimmed."""
        witness = Executor(self.work, "www/prod/witness").launch()
        self.wait_trimmed(append(witness.stdout, 4))
        append(witness.sandbox / "file", 2)
        self.wait_trimmed(witness.stdout, 1)

    def assert_whole(self, *paths):
        for path in paths:
            self.assertFalse(b"\0" in path.read_bytes(), path)

    def test_a_task_that_already_runs_keeps_its_head_its_tail_and_its_quiet_stream(self):
        e = Executor(self.work).launch()
        written = b"".join(b"line %d\n" % i for i in range(600_000))
        e.stdout.write_bytes(written)
        append(e.stderr, 0.5)
        self.start()
        self.wait_trimmed(e.stdout, 2.5)

        kept = self.link(e).read_bytes()
        resume = int(re.match(rb"\n\[aurora: output resumes at byte (\d+)", kept[HEAD:])[1])
        self.assertTrue(kept[:HEAD] == written[:HEAD] and kept[resume:] == written[resume:])
        self.assertTrue(kept[resume:].startswith(b"line "))
        self.assertGreater(len(kept) - resume, 1.9 * MB)
        self.assert_whole(e.stderr)
        self.assertEqual(self.links.stat().st_mode & 0o777, 0o700)

    def test_the_limit_of_the_default_disk(self):
        e = Executor(self.work).launch(128)
        append(e.stdout, 103.9)
        self.start()
        self.let_it_work()
        self.assertGreater(allocated(e.stdout), 103 * MB)
        self.wait_trimmed(append(e.stdout, 0.2), 92)
        self.assertGreater(allocated(e.stdout), 90 * MB)

    def test_output_gives_way_to_files_in_the_image_unless_that_is_in_vain(self):
        self.start()
        fitting, hopeless = Executor(self.work), Executor(self.work)
        for e, megabytes in ((fitting, 3), (hopeless, 5)):
            append(e.stdout, 2)
            append(e.layer / "tmp/file", megabytes)
            e.launch()
        self.wait_trimmed(fitting.stdout, 0.3)
        self.let_it_work()
        self.assert_whole(hopeless.stdout)

    def test_sessions_checks_and_thermos(self):
        self.start()
        nested = f"containers/{uuid.uuid4()}"
        for place in ("containers/aurora-exec-0123456789abcdef", f"{nested}/containers/check-{uuid.uuid4()}",
                      "sandbox/.logs/web/0"):
            e = Executor(self.work).launch()
            self.link(e)
            self.wait_trimmed(append(e.sandbox / place / "stderr", 5))

    def test_truncated_renamed_and_deleted_output_also_after_a_crash(self):
        process = self.start()
        e = Executor(self.work).launch()
        link = self.link(e)
        for change in (lambda: None, lambda: os.truncate(link, 0), lambda: e.stdout.rename(e.sandbox / "old"),
                       (e.sandbox / "old").unlink, lambda: (process.kill9(), process.spawn())):
            change()
            self.wait_trimmed(append(link, 4))
        self.wait_trimmed(append(e.stdout, 4))

    def test_output_that_was_deleted_before_the_start(self):
        e = Executor(self.work).launch()
        with append(e.stdout, 5).open("ab") as f:
            task = self.enterContext(subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=f))
        e.stdout.unlink()
        self.start()
        self.wait_trimmed(f"/proc/{task.pid}/fd/1")

    def test_what_is_not_output_is_neither_changed_nor_linked(self):
        outside = [append(self.dir / name / "stdout", 5) for name in "abc"]
        symbolic, hard, fifo, secret, nested = executors = [Executor(self.work) for _ in range(5)]
        for e in executors:
            e.stdout.unlink()
        symbolic.stdout.symlink_to(outside[0])
        hard.stdout.hardlink_to(outside[1])
        os.mkfifo(fifo.stdout)
        os.utime(append(secret.stdout, 5), (1, 1))
        own = [append(nested.sandbox / name, 5) for name in ("results/stdout", "containers/mine/stdout")]
        (nested.sandbox / f"containers/{uuid.uuid4()}").symlink_to(outside[2].parent)
        for e in executors:
            e.launch()
        foreign = append(Executor(self.work).launch(label="other").stdout, 5)

        self.start()
        self.let_it_work()
        self.assert_whole(*outside, *own, secret.stdout, foreign)
        wait_until(lambda: [p.suffix for p in self.links.glob("www/prod/web/7/*")] == [".stderr"] * 5, DEADLINE_S)

    @needs_root
    def test_volumes_are_neither_counted_nor_changed(self):
        e = Executor(self.work).launch()
        data = append(self.dir / "volume/stdout", 3)
        self.mount("--bind", data.parent, e.sandbox / f"containers/{uuid.uuid4()}")
        append(e.stdout, 2)
        self.start()
        self.let_it_work()
        self.assert_whole(data, e.stdout)

    @needs_root
    def test_links_when_the_agent_has_mounted_its_work_directory(self):
        self.mount("--bind", self.work, self.work)
        self.start()
        e = Executor(self.work).launch()
        self.assertTrue(self.link(e).samefile(e.stdout))

    def test_a_lease_and_a_large_tree_delay_no_other_task(self):
        e = Executor(self.work).launch()
        seed = append(e.sandbox / "containers" / ("d/" * 100) / "file", 0)
        for i in range(10_000):
            os.link(seed, e.sandbox / f"containers/aurora-exec-{i}")
        self.addCleanup(signal.signal, signal.SIGIO, signal.signal(signal.SIGIO, signal.SIG_IGN))
        with append(e.stdout, 5).open() as leased:
            fcntl.fcntl(leased, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            process = self.start()
            wait_until(lambda: f"output-not-trimmed task={e.task}" in process.log, DEADLINE_S)
            self.let_it_work()
        self.wait_trimmed(e.stdout)

    def test_odd_names_and_corrupt_checkpoints(self):
        corrupt, dots = Executor(self.work).launch(), Executor(self.work, "../../..").launch()
        (corrupt.run / "tasks" / corrupt.task / "task.info").write_bytes(b"\xff" * 99)
        self.start()
        wait_until((self.links / f"%../%../%../7/{dots.task}.stdout").exists, DEADLINE_S)
        self.let_it_work()

    def test_a_crash_loop_loses_its_own_oldest_output(self):
        batch, *crashes = [Executor(self.work, f"www/prod/{name}").launch() for name in ["batch"] + ["web"] * 4]
        for second, e in enumerate([batch, *crashes]):
            append(e.stdout, 2)
            e.terminate()
            os.utime(e.run, (second, second))
        self.start("--terminated_output=7MB")
        for e in crashes[:2]:
            self.wait_trimmed(e.stdout, 0.2)
        self.let_it_work()
        self.assert_whole(*(e.stdout for e in [batch, *crashes[2:]]))

    def test_links_and_descriptors_go_with_the_sandbox(self):
        descriptors = Path(f"/proc/{self.start().popen.pid}/fd")
        before = len(os.listdir(descriptors))
        for e in [Executor(self.work).launch() for _ in range(10)]:
            (self.dir / e.task).hardlink_to(self.link(e))
            e.terminate()
            shutil.rmtree(e.sandbox)
        wait_until(lambda: not os.listdir(self.links) and len(os.listdir(descriptors)) <= before, DEADLINE_S)

    def test_the_status(self):
        (self.dir / "notice").write_text("restart Docker\nmore")
        for flags, word in (((), "trimming"), (("--no-trim",), "off")):
            process = self.start(f"--notice_file={self.dir}/notice", *flags)
            wait_until(lambda word=word: self.status()[0] == word, DEADLINE_S)
            disk = shutil.disk_usage(self.dir)
            self.assertAlmostEqual(int(self.status()[2]), 100 * disk.used / (disk.used + disk.free), delta=5)
            wait_until(lambda: self.status()[4:] == ["restart", "Docker"], DEADLINE_S)  # it is written, then truncated
            process.stop()
            self.assertEqual(self.status()[0], "stopped")

    @needs_root
    def test_a_file_system_without_holes_is_reported(self):
        self.mount("-t", "ramfs", "none", self.work)
        self.assertRegex(self.start().log, "output-unbounded .*not supported.*\noutput-not-linked ")
        self.assertEqual(self.status()[0], "unable")

    def wait_noted(self, stream, *sizes):
        wait_until(lambda: [n for n, _, _ in noted_parts(stream) if n] == list(sizes), DEADLINE_S)

    def test_the_times_of_output_are_noted_across_restarts(self):
        e = Executor(self.work).launch()
        e.stdout.write_text("one\n")
        process = self.start()
        self.wait_noted(e.stdout, 4)
        process.kill9()

        before_ms = time.time() * 1000
        append(e.stdout, 1)
        after_ms = time.time() * 1000
        self.start()
        self.wait_noted(e.stdout, 4, MB)
        (_, first, _), *_, (_, began, ended) = noted_parts(e.stdout)
        self.assertEqual(first, 0)
        self.assertTrue(began <= before_ms <= ended <= after_ms + 10)

        # Emptied, and then longer than before.
        e.stdout.write_text("y" * 2 * MB)
        self.wait_noted(e.stdout, 2 * MB)

        # The last note is taken when the task has ended, and none describes a file that has taken a stream's name.
        e.stdout.rename(e.sandbox / "stdout.1")
        append(e.stdout, 3)
        e.stderr.write_text("last words")
        e.terminate()
        self.wait_noted(e.stderr, 10)
        self.wait_noted(e.stdout)

    def test_full_notes_are_thinned(self):
        e = Executor(self.work).launch()
        notes = e.sandbox / ".aurora-stdout.times"
        e.stdout.write_text("\n" * 5000)
        notes.write_text("aurora-output times 1\n" + "1000 999 1 0\n" * 5000)
        self.start()
        append(e.stdout, 1)
        wait_until(lambda: sum(n for n, _, _ in noted_parts(e.stdout)) == 5000 + MB, DEADLINE_S)
        self.assertIn(notes.stat().st_size, range(1, 50000))

    def test_nothing_in_the_place_of_the_notes_is_written(self):
        victim = self.dir / "victim"
        victim.write_text(text := "aurora-output times 1\n5 5 1 0\n")
        plants = [lambda path: path.symlink_to(victim), lambda path: path.hardlink_to(victim), os.mkfifo]
        executors = [Executor(self.work).launch() for _ in plants]
        for e, plant in zip(executors, plants, strict=True):
            e.stdout.write_text("one\n")
            for name in (".aurora-stdout.times", ".aurora-stdout.times.new"):
                plant(e.sandbox / name)
        self.start()
        for e in executors:
            wait_until((e.sandbox / ".aurora-stdout.times").is_file, DEADLINE_S)
            self.wait_noted(e.stdout, 4)

            # Notes that the task has deleted return with the next one.
            (e.sandbox / ".aurora-stdout.times").unlink()
            append(e.stdout, 1)
            self.wait_noted(e.stdout, 4, MB)
        self.assertEqual(victim.read_text(), text)

    def test_bad_arguments(self):
        for words, text in (([], "--work_dir must be"), (["--what"], "--what"), (["x"], "must be an option"),
                            (["--terminated_output=5"], "like 20GB (got 5)")):
            done = subprocess.run([f"{BUILD}/aurora-output", *words], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 2)
            self.assertIn(text, done.stderr)


if __name__ == "__main__":
    unittest.main()
