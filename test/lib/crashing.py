"""A task that crashes when the test says so, and stands still while the test looks at it.

    task = CrashingTask(c.dir, status=3)
    c.rpc("applyJob", job="www/prod/web", command=task.command)
    task.crash()
"""
import shlex
import tempfile
from pathlib import Path

from cluster import wait_until


class CrashingTask:
    def __init__(self, directory: str, status: int = 1) -> None:
        self.order = Path(tempfile.mkdtemp(dir=directory), "crash")
        self.order.parent.chmod(0o777)
        # Only one rmdir succeeds, so each order ends one task.
        self.command = f"until rmdir {shlex.quote(str(self.order))} 2>/dev/null; do sleep 0.1; done; exit {status}"

    def crash(self) -> None:
        """Returns when a task has taken the order; the scheduler hears of it later. Its successor keeps running."""
        self.order.mkdir()
        wait_until(lambda: not self.order.exists(), what="a task crashes")
