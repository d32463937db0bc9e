"""Writes the history of usage in format 1, from docs/reference/monitoring.md alone. Every release must read them."""
import hashlib
import math
import struct
import time
import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

INTERVAL_S, PER_DAY, SLOTS = 300, 288, 4032
HEADER_BYTES, ROW_BYTES = 1024, 48


class Row(NamedTuple):
    cpus: float = math.nan
    peak_cpus: float = math.nan
    ram_mb: float = math.nan
    peak_ram_mb: float = math.nan
    ram_limit_mb: int = 0
    requests: int = 0
    errors: int = 0
    response_ms: float = math.nan
    instances: int = 0
    problem: int = 0
    restarts: int = 0
    memory_kills: int = 0
    releases: int = 0
    dumps: int = 0


def present_interval() -> int:
    return int(time.time()) // INTERVAL_S


def problem_code(kind: str) -> int:
    return zlib.crc32(kind.encode()) & 0xFFFF


def path_of(directory: Path, key: str) -> Path:
    return directory / f"{hashlib.sha256(key.encode()).hexdigest()[:32]}.v1"


def offset_of(interval: int) -> int:
    return HEADER_BYTES + interval % SLOTS * ROW_BYTES


def encode(rows: Mapping[int, Row]) -> bytes:
    """All that follows the header. The rows are by interval."""
    ring = bytearray(SLOTS * ROW_BYTES)
    for interval, row in rows.items():
        fields, at = struct.pack("<I4f3If2H4B", interval, *row), offset_of(interval) - HEADER_BYTES
        ring[at:at + ROW_BYTES] = fields + struct.pack("<I", zlib.crc32(fields))
    return bytes(ring)


def write(directory: Path, key: str, ring: bytes, true_peaks_since: int = 0) -> Path:
    directory.mkdir(exist_ok=True)
    path = path_of(directory, key)
    path.write_bytes(f"aurora-usage 1\n{key}".encode().ljust(HEADER_BYTES - 4, b"\0")
                     + struct.pack("<I", true_peaks_since) + ring)
    return path
