"""The work directory of a Mesos agent, without the agent, and aurora-output on it."""
import contextlib
import struct
import uuid
from pathlib import Path

from cluster import Process

MB = 1 << 20


def field(number, value):
    """A protobuf field with a string or a message."""
    data = value.encode() if isinstance(value, str) else value
    return bytes([number << 3 | 2, len(data) & 0x7f | 0x80, len(data) >> 7]) + data


def write_record(path, message):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(struct.pack("=I", len(message)) + message)


def allocated(path):
    """`path` may be a descriptor's, below /proc."""
    return Path(path).stat().st_blocks * 512


def append(path, megabytes):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab") as f:
        f.write((b"x" * 127 + b"\n") * int(megabytes * MB / 128))
    return path


def noted_parts(stream: Path) -> list[tuple[int, int, int]]:
    """The bytes, the first and the last time of each note on a main process's stream (core/launch/output_times.h)."""
    parts: list[tuple[int, int, int]] = []
    with contextlib.suppress(FileNotFoundError):
        for line in stream.with_name(f".aurora-{stream.name}.times").read_text().split("\n")[1:-1]:
            pause, span, size, _ = map(int, line.split())
            first = pause + (parts[-1][2] if parts else 0)
            parts.append((size, first, first + span))
    return parts


class Executor:
    """Instance 7 of a job. It has a sandbox from the start, and checkpoints after launch()."""

    def __init__(self, work_dir, job="www/prod/web"):
        self.job, self.task = job, f"{job.replace('/', '-').replace('.', '-')}-7-{uuid.uuid4()}"
        run = f"slaves/S0/frameworks/F0/executors/{self.task}/runs/{uuid.uuid4()}"
        self.sandbox, self.run = Path(work_dir, run), Path(work_dir, "meta", run)
        self.layer = Path(work_dir, "provisioner/containers", self.run.name, "backends/overlay/scratch/1/upperdir")
        self.stdout, self.stderr = append(self.sandbox / "stdout", 0), append(self.sandbox / "stderr", 0)

    def launch(self, disk_mb=4, label="org.apache.aurora.tier"):
        disk = field(1, "disk") + b"\x10\x00" + field(3, b"\x09" + struct.pack("<d", disk_mb))
        task = field(1, self.job) + field(2, field(1, self.task)) + field(7, disk)
        write_record(self.run / "tasks" / self.task / "task.info", task + field(11, field(1, field(1, label))))
        write_record(self.run.parent.parent / "executor.info", field(1, field(1, self.task)))
        (self.run.parent / "latest").symlink_to(self.run)
        return self

    def terminate(self):
        (self.run / "executor.sentinel").touch()


def trimmer(build, directory, work_dir, *flags):
    """Started, with its links in `directory`/links."""
    argv = [f"{build}/aurora-output", f"--work_dir={work_dir}", f"--links_dir={directory}/links", *flags]
    process = Process("aurora-output", argv, str(directory))
    process.spawn()
    return process
