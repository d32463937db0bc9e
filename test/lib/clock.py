"""A clock for one scheduler that moves only when the test says so, by libfaketime.

Default timeouts can then be tested to the millisecond, and none expires because the machine is slow.
"""
import datetime
import os
import pathlib

from cluster import START_S, wait_until

START = datetime.datetime(2030, 1, 1)
STOP = START + datetime.timedelta(minutes=10)  # later than any start ends
LIBRARY = "/usr/$LIB/faketime/libfaketimeMT.so.1"  # the dynamic linker expands $LIB


def shift_clock(scheduler, seconds):
    """Moves its wall clock, from its next start on."""
    scheduler.env |= {"LD_PRELOAD": LIBRARY, "FAKETIME": f"{seconds:+.0f}", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                      "ASAN_OPTIONS": "verify_asan_link_order=0"}


def restart_later(scheduler, days):
    """Restarts it with a wall clock that is so many days ahead."""
    scheduler.stop()
    shift_clock(scheduler, days * 86400)
    scheduler.start()


class Clock:
    """Create it before the scheduler starts. It runs normally until freeze()."""

    def __init__(self, scheduler):
        self.scheduler, self.file, self.now = scheduler, pathlib.Path(scheduler.dir, "clock"), STOP
        self.show(f"@{START}")
        scheduler.env |= {"LD_PRELOAD": LIBRARY, "FAKETIME_TIMESTAMP_FILE": str(self.file), "FAKETIME_NO_CACHE": "1",
                          "FAKETIME_DONT_FAKE_MONOTONIC": "0", "NO_FAKE_STAT": "1", "TZ": "UTC",
                          "ASAN_OPTIONS": "verify_asan_link_order=0"}
        # A timer may begin a write, such as that of a job's new state, and the next jump may come before its sync.
        scheduler.argv.append("-native_log_write_timeout=1hrs")

    def show(self, text):
        self.file.with_suffix(".new").write_text(text + "\n")
        os.replace(self.file.with_suffix(".new"), self.file)

    def freeze(self):
        """The clock jumps ahead first. A registration that is not yet durable would time out."""
        wait_until(lambda: "lifecycle state=ACTIVE" in self.scheduler.log, START_S, what="the scheduler is active")
        self.advance(0)
        date = self.scheduler.request("GET", "/health")[1]["Date"]
        assert date == f"{STOP:%a, %d %b %Y %T} GMT", f"libfaketime has no effect: the scheduler's date is {date}"

    def advance(self, ms):
        """Returns when the timers that are due have run."""
        self.now += datetime.timedelta(milliseconds=ms)
        self.show(f"{self.now:%F %T.%f}"[:-3] + "5")  # half a millisecond more, against rounding
        self.settle()

    def settle(self):
        """Each request takes at least one event-loop iteration: one to read the clock, one to run the timers."""
        for _ in range(2):
            assert self.scheduler.request("GET", "/health", seconds=60)[0] == 200
