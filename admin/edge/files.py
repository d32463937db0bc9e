"""The directory of aurora-edge or aurora-addresses, and its files."""
import fcntl
import os
from pathlib import Path


def enter_directory(directory: Path, program: str, is_private: bool) -> None:
    """It belongs to one process at a time."""
    os.umask(0o077 if is_private else 0o022)
    directory.mkdir(parents=True, exist_ok=True)
    os.chdir(directory)
    if os.stat(".").st_uid != os.geteuid() or os.stat(".").st_mode & 0o002:
        raise OSError(f"{directory} must belong to this user, and must not be writable by all")

    # Any user who can read a directory could lock it, so a public one has a file for that.
    lock = os.open(".", os.O_RDONLY) if is_private else os.open("lock", os.O_CREAT | os.O_WRONLY, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise OSError(f"another {program} is using {directory}") from None


def replace_file(path: Path, text: str, durable: bool = True) -> None:
    """Leaves the old content or the new one, also on a full disk; if `durable`, also after a power failure."""
    if path.is_file() and path.read_bytes() == text.encode():
        return
    new = path.with_name(path.name + ".new")
    with open(new, "wb") as f:
        f.write(text.encode())
        f.flush()
        if durable:
            os.fsync(f.fileno())
    new.replace(path)
    if durable:
        directory = os.open(path.parent, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)
