"""Changes one owner and one group in an export while it streams. docs/reference/volumes.md#transfers has the format.

Only headers change, so holes, links and attributes pass as they are. The result has no checksum, so the original's is
verified here, and a damaged archive gets no end marker.
"""
import re
import subprocess
import tarfile
from collections import Counter
from typing import IO

from ..base.machine import Failure
from .unix_accounts import Ids

BLOCK_BYTES, PIECE_BYTES, MAX_PAX_BYTES = tarfile.BLOCKSIZE, 1 << 20, 16 << 20
# Places in a ustar header.
USER, GROUP, SIZE = slice(108, 116), slice(116, 124), slice(124, 136)
HEADER_SUM, TYPE = slice(148, 156), slice(156, 157)
PROMISE, MARK = slice(500, 512), slice(157, 257)  # of the checksum
CHECKSUM_ABSENT = 6  # an exit status of `aurora volume verify`
BINARY_NUMBER = 0x80
MAX_EXAMINED_ENTRIES = 1000


def read_number(field: bytes | bytearray) -> int:
    if field[0] == BINARY_NUMBER:
        return int.from_bytes(field[1:], "big")
    return int(field.strip(b" \0") or b"0", 8)


def write_id(value: int) -> bytes:
    return b"%07o\0" % value if value < 8 ** 7 else bytes([BINARY_NUMBER]) + value.to_bytes(7, "big")


def change_header(original: bytes, old: Ids, new: Ids, size: int | None = None) -> bytes:
    header = bytearray(original)
    for field, before, after in zip((USER, GROUP), old, new, strict=True):
        if read_number(header[field]) == before:
            header[field] = write_id(after)
    if size is not None:
        header[SIZE] = b"%011o\0" % size
    if header[PROMISE].startswith(b"aurora-sum1"):
        header[PROMISE] = bytes(len(header[PROMISE]))
    if header[MARK].startswith(b"\0aurora-sum1"):
        header[MARK] = bytes(len(header[MARK]))

    header[HEADER_SUM] = b" " * 8
    header[HEADER_SUM] = b"%06o\0 " % sum(header)
    return bytes(header)


def parse_pax(data: bytes) -> list[tuple[bytes, bytes]]:
    records = []
    while data:
        found = re.match(rb"([0-9]+) ([^=]+)=", data)
        if not found or int(found[1]) <= found.end():
            raise ValueError("a pax record is malformed")
        records.append((found[2], data[found.end():int(found[1]) - 1]))
        data = data[int(found[1]):]
    return records


def format_pax(key: bytes, value: bytes) -> bytes:
    """The length at its start includes its own digits."""
    rest = b" %s=%s\n" % (key, value)
    length = len(rest) + len(str(len(rest)))
    return b"%d%s" % (len(rest) + len(str(length)), rest)


class Rewriter:
    def __init__(self, source: IO[bytes], verifier: IO[bytes], out: IO[bytes], old: Ids, new: Ids) -> None:
        self.source, self.verifier, self.out, self.old, self.new = source, verifier, out, old, new

    def read(self, count: int) -> bytes:
        data = self.source.read(count)
        self.verifier.write(data)
        if len(data) < count:
            raise ValueError("it is truncated")
        return data

    def copy_pax(self, header: bytes) -> int | None:
        """Returns the size of the next entry, if only these records have it."""
        size = read_number(header[SIZE])
        if size > MAX_PAX_BYTES:
            raise ValueError("a pax header is too large")
        records = parse_pax(self.read(size + -size % BLOCK_BYTES)[:size])

        changes = {(key, b"%d" % before): b"%d" % after
                   for key, before, after in zip((b"uid", b"gid"), self.old, self.new, strict=True)}
        data = b"".join(format_pax(key, changes.get((key, value), value)) for key, value in records)
        self.out.write(change_header(header, self.old, self.new, len(data)) + data + bytes(-len(data) % BLOCK_BYTES))
        return next((int(value) for key, value in records if key == b"size"), None)

    def copy_entries(self) -> None:
        """Copies all but the end marker."""
        pax_size = None
        while any(header := self.read(BLOCK_BYTES)):
            if header[TYPE] == tarfile.XHDTYPE:
                pax_size = self.copy_pax(header)
                continue
            self.out.write(change_header(header, self.old, self.new))
            size, pax_size = read_number(header[SIZE]) if pax_size is None else pax_size, None
            size += -size % BLOCK_BYTES
            for at in range(0, size, PIECE_BYTES):
                self.out.write(self.read(min(PIECE_BYTES, size - at)))

        while rest := self.source.read(PIECE_BYTES):
            self.verifier.write(rest)


def copy(source: IO[bytes], out: IO[bytes], old: Ids, new: Ids, verify_command: list[str]) -> None:
    with subprocess.Popen(verify_command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as verifier:
        assert verifier.stdin
        try:
            Rewriter(source, verifier.stdin, out, old, new).copy_entries()
        except ValueError as e:
            raise Failure(f"the archive is corrupt: {e}") from None
    if verifier.returncode not in (0, CHECKSUM_ABSENT):
        raise Failure("the archive is corrupt: `aurora volume verify` rejects it")
    out.write(bytes(2 * BLOCK_BYTES))


def find_owner(source: IO[bytes], expected: Ids) -> Ids | None:
    """The ids that the role has in an export: those of most entries, without root's.

    The first entry with the expected ids ends the search, so the usual case downloads little."""
    owners: Counter[Ids] = Counter()
    with tarfile.open(fileobj=source, mode="r|") as tar:
        while (member := tar.next()) and owners.total() < MAX_EXAMINED_ENTRIES:
            if (member.uid, member.gid) == expected:
                return expected
            owners[Ids(member.uid, member.gid)] += 1
    return next((ids for ids, _ in owners.most_common() if ids.user != 0), None)


def download_owner(dump_command: list[str], expected: Ids) -> Ids | None:
    with subprocess.Popen(dump_command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as dump:
        assert dump.stdout
        try:
            return find_owner(dump.stdout, expected)
        except tarfile.TarError as e:
            raise Failure(f"cannot read the copy: {e}") from None
        finally:
            dump.terminate()
