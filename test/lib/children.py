"""Watches the processes that tests start. A crash, an unexpected exit or a sanitizer's report fails the current test.

A daemon's exit is expected if the test

- caused it: `kill9()`, `stop()` or `popen.send_signal()` while the process ran,
- waited for it: `popen.wait()`, which returns the status to compare, or
- allowed it: `popen.allow_exit()`.

A crash is expected only if the test has sent that signal through `popen`.

Importing this module makes unittest check after every test, and show and keep the logs of a test that fails. Other
programs call `finish()`.
"""
import os
import re
import signal
import subprocess
import tempfile
import threading
import unittest

LOG_LINES = 15  # shown of each process
KEPT_BYTES = 16 << 20  # of the end of each log
REPORT_BYTES = 6000
SCAN_BYTES = 4 << 20
CRASHES = {signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS, signal.SIGTRAP}
ENDINGS = {signal.SIGINT, signal.SIGKILL, signal.SIGTERM, *CRASHES}
SANITIZER_REPORT = re.compile(rb"WARNING: ThreadSanitizer|==ERROR: |: runtime error: ")

watched = []  # every Child whose fate or log may still matter
judging = threading.Lock()  # a rig may finish in one thread while a test ends in another, and both close logs
before_each_test = []  # functions that take the unittest.TestCase


class Child(subprocess.Popen):
    """A process that appends its output to a log. A daemon is meant to run until the test ends it."""

    def __init__(self, name, argv, log_path, daemon=True, **options):
        self.name, self.daemon, self.log_path = name, daemon, log_path
        self.sent, self.exit_expected, self.found_dead, self.exit_reported = set(), False, False, False
        # A descriptor, since tests delete logs and their directories.
        self.log_fd = os.open(log_path, os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o644)
        self.scanned = os.fstat(self.log_fd).st_size
        super().__init__(argv, **{"stdout": self.log_fd, "stderr": self.log_fd, **options})
        watched.append(self)

    def allow_exit(self):
        """From now on it may exit, with any status, or go on. It may not crash."""
        self.exit_expected = True

    def send_signal(self, sig):
        if sig in ENDINGS and self.poll() is None:
            self.sent.add(sig)
            self.exit_expected = True
        elif sig in ENDINGS:
            self.found_dead = True  # the wait() that follows is for this signal, and excuses no earlier exit
        super().send_signal(sig)

    def wait(self, timeout=None):
        status = super().wait(timeout)
        self.exit_expected |= not self.found_dead
        return status

    def exit_problem(self):
        status = self.poll()
        if status is None or self.exit_reported:
            return None
        if -status in CRASHES - self.sent:
            return f"{self.name} crashed with {signal.Signals(-status).name}"
        if self.daemon and not self.exit_expected:
            return f"{self.name} exited with status {status}, and the test did not expect that (test/lib/children.py)"
        return None

    def sanitizer_report(self):
        """The first one since the last call. A process may go on after a report, or be killed before it can exit."""
        end = os.fstat(self.log_fd).st_size
        begin, self.scanned = self.scanned, end
        for at in range(begin, end, SCAN_BYTES):
            if found := SANITIZER_REPORT.search(os.pread(self.log_fd, SCAN_BYTES + 100, at)):
                line = at + found.string.rfind(b"\n", 0, found.start()) + 1
                return f"{self.name}: {os.pread(self.log_fd, REPORT_BYTES, line).decode(errors='replace')}"
        return None

    def take_problems(self):
        """What has gone wrong since the last call."""
        problem = self.exit_problem()
        self.exit_reported |= problem is not None
        return [p for p in (problem, self.sanitizer_report()) if p]

    def log_end(self):
        return os.pread(self.log_fd, KEPT_BYTES, max(os.fstat(self.log_fd).st_size - KEPT_BYTES, 0))

    def forget(self):
        watched.remove(self)
        os.close(self.log_fd)

    def forget_if_blameless(self):
        """Before a restart, so that a long run does not use up its descriptors."""
        with judging:
            if self not in watched or self.poll() is None or self.exit_problem():
                return
            scanned = self.scanned
            if self.sanitizer_report():
                self.scanned = scanned
            else:
                self.forget()


def take_problems(children):
    return "\n".join(problem for child in children for problem in child.take_problems())


def keep_logs(children):
    """Copies the logs to a new directory. Returns their last lines, except those about single tasks, and its name."""
    latest = {child.log_path: child for child in children}
    if not latest:
        return ""
    directory, lines = tempfile.mkdtemp(prefix="aurora-failed-"), []
    for i, child in enumerate(latest.values()):
        log = child.log_end()
        with open(f"{directory}/{i}-{child.name}.log", "wb") as f:
            f.write(log)
        lines.append(f"---- the end of {child.name}.log")
        lines += [x for x in log.decode(errors="replace").splitlines() if " INFO task" not in x][-LOG_LINES:]
    return "\n".join([*lines, f"---- the logs are in {directory}", ""])


def finish(directory, failed):
    """Judges the processes that logged below a directory, once a rig has ended them. failed: the test has, already."""
    with judging:
        children = [child for child in watched if child.log_path.startswith(directory + os.sep)]
        problems = take_problems(children)
        if failed or problems:
            print(keep_logs(children) + problems, flush=True)
        for child in children:
            child.forget()
    if problems and not failed:
        raise AssertionError(problems)


class WatchingResult(unittest.TextTestResult):
    """unittest reports a failure here before it runs the cleanups, which learn nothing of it."""

    def add_evidence(self, entries):
        test, traceback = entries[-1]
        with judging:
            entries[-1] = test, keep_logs(watched) + traceback + take_problems(watched)

    def addFailure(self, test, err):
        super().addFailure(test, err)
        self.add_evidence(self.failures)

    def addError(self, test, err):
        super().addError(test, err)
        self.add_evidence(self.errors)

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err:
            self.add_evidence(self.failures if issubclass(err[0], test.failureException) else self.errors)

    def fails_for_problems(self, test):
        with judging:
            problems = take_problems(watched)
        if problems:
            self.addFailure(test, (AssertionError, AssertionError(problems), None))
        return bool(problems)

    def addSuccess(self, test):
        if not self.fails_for_problems(test):
            super().addSuccess(test)

    def startTest(self, test):
        super().startTest(test)
        for prepare in before_each_test:
            prepare(test)

    def stopTest(self, test):
        super().stopTest(test)
        for child in list(watched):
            child.forget_if_blameless()

    def stopTestRun(self):
        def processes_that_outlived_their_tests():
            pass
        self.fails_for_problems(unittest.FunctionTestCase(processes_that_outlived_their_tests))
        super().stopTestRun()


unittest.TextTestRunner.resultclass = WatchingResult
