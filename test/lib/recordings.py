"""The recordings of an Aurora scheduler in test/data/aurora/ (its README describes the format), and the list of accepted differences."""
import base64
import fnmatch
import gzip
import json
import os
import re

from compare import MISSING, canonical

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
DATA = os.path.join(ROOT, "test", "data", "aurora")
LATER = "later"  # in the place of a field: the exchange is neither compared nor counted


def scenarios():
    return sorted(f[:-6] for f in os.listdir(DATA) if f.endswith(".jsonl"))


def read(scenario):
    with open(os.path.join(DATA, f"{scenario}.jsonl"), encoding="utf-8") as f:
        return [json.loads(line) for line in f]


def read_launches():
    """What was sent to Mesos in 15-launches: (kind, protobuf message)."""
    with open(os.path.join(DATA, "15-launches.txt"), encoding="utf-8") as f:
        return [(m[1], base64.b64decode(m[2])) for m in (re.match(r"(framework|accept) (\S+)$", line) for line in f) if m]


def body(exchange, part):
    """The bytes of the "request" or the "response"."""
    data = base64.b64decode(exchange[f"{part}_base64"]) if f"{part}_base64" in exchange else exchange.get(part, "").encode()
    compressed = part == "response" and exchange["headers"].get("content-encoding") == "gzip"
    return gzip.decompress(data) if compressed and data else data


def numbers(text):
    """The ranges of a text like 1,4-7."""
    spans = [[int(x) for x in part.split("-")] for part in text.split(",")]
    return [(s[0], s[-1]) for s in spans]


class Accepted:
    """A line of accepted.txt."""

    def __init__(self, line):
        self.line = line.strip()
        self.scenario, self.exchange, self.field, self.reason = (x.strip() for x in line.split(" | "))

    def applies(self, scenario, exchange):
        if not fnmatch.fnmatchcase(scenario, self.scenario):
            return False
        if re.fullmatch(r"[\d,-]+", self.exchange):
            return any(a <= exchange["n"] <= b for a, b in numbers(self.exchange))
        return fnmatch.fnmatchcase(exchange["method"] or exchange["http"], self.exchange)

    def covers(self, difference):
        return fnmatch.fnmatchcase(difference.path, self.field.replace("[", "[[]"))


class Corrected(Accepted):
    """A line of corrected.txt: the field must have this value instead of the recorded one."""

    def __init__(self, line):
        place, value = line.strip().rsplit(" | ", 1)
        super().__init__(place)
        self.value = MISSING if value == "nothing" else json.loads(value)

    def covers(self, difference):
        parent, name = f".{self.field}".split(".")[-2:]
        return (difference.path == self.field and
                canonical(difference.actual, name, parent) == canonical(self.value, name, parent))


def read_accepted():
    """All intended differences."""
    found = []
    for name, kind in (("corrected.txt", Corrected), ("accepted.txt", Accepted)):
        with open(os.path.join(DATA, name), encoding="utf-8") as f:
            found += [kind(line) for line in f if line.strip() and not line.startswith("#")]
    return found
