"""Writes HAProxy's access log into two files of a bounded size."""
import logging
import shutil
from pathlib import Path

CURRENT, PREVIOUS = Path("access.log"), Path("access.log.1")
START_BYTES = 8 << 20


def make_room_for_start() -> None:
    """On a full disk the log gives way, because HAProxy cannot start unless its configuration is written."""
    for path in (PREVIOUS, CURRENT):
        if path.exists() and shutil.disk_usage(".").free < START_BYTES:
            logging.warning("deleting %s, because the disk is full", path)
            path.unlink()


class AccessLog:
    def __init__(self, max_bytes: int) -> None:
        self.file_bytes = max_bytes // 2
        self.is_failing = False

    def append(self, lines: bytes) -> None:
        """Drops what it cannot write."""
        try:
            if CURRENT.exists() and CURRENT.stat().st_size + len(lines) > self.file_bytes:
                CURRENT.replace(PREVIOUS)
            with open(CURRENT, "ab") as f:
                f.write(lines)
            self.is_failing = False
        except OSError as e:
            if not self.is_failing:
                logging.error("cannot write the access log: %s", e)
            self.is_failing = True
