"""Compares an answer with a recorded one, apart from what differs from run to run.

Times, the random part of ids, ports, and which of several equal agents runs a task may differ. Sets may come in any order. Everything else
must be equal, texts included."""
import json
import re

from thrift_tree import Set

UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
IDS = re.compile(rf"{UUID.pattern}|scheduler-backup-\d{{4}}-\d\d-\d\d-\d\d-\d\d")
JAVA = re.compile(r"[ :]*\b(org\.apache|org\.quartz|java)\..*", re.S)  # the name of a class and what it says
PORT = re.compile(r"\b(?:31\d{3}|32000)\b")  # an agent's range includes its end
TEXTS = [(re.compile(r"^(offer-\d+|[-\w]+-O\d+)$"), "<offer>"),
         (re.compile(r"^(framework-\d+|[-0-9a-f]{36}-\d{4})$"), "<framework>"),
         (IDS, "<id>"),
         (re.compile(r"\b(?:1[7-9]|2\d)\d{11}\b"), "<time>"),
         (re.compile(r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d$"), "<time>"),
         (re.compile(r"(?<=^Latest failure: instance )\d+"), "<n>"),  # of several that failed at the same time
         (re.compile(r"penalized for \d+ ms"), "penalized for <n> ms"),
         (re.compile(rf"(?<=\.example:){PORT.pattern}"), "<port>"),
         (re.compile(r"host-[1-4]\.example(?=:<port>)|(?<=@)host-[1-4]\.example"), "<agent>")]
LISTS_IN_ORDER = {"taskEvents", "updateEvents", "instanceEvents", "details", "updateSummaries", "detailsList"}
UNORDERED_LISTS = {"tasks"}  # of a Thrift list whose order comes from a hash table
DEDICATED = re.compile(r"(host|agent)-[56]\b")
PORT_FIELDS = {"begin", "end", "number"}
MACHINES = {"scheduler.example", "vm"}  # the recordings have another name in TBinary
AGENT_FIELDS = {"slaveId", "slaveHost"}


def leaf(value, name, parent=""):
    """The value without what may differ."""
    if isinstance(value, bool) or value is None:
        return value
    if parent == "assignedPorts" or name in PORT_FIELDS:
        return "<port>" if isinstance(value, int) and 31000 <= value <= 32000 else value
    if name == "scheduler" and value in MACHINES:
        return "<machine>"
    if isinstance(value, int) and 10**12 < value < 10**13:
        return "<time>"
    if name == "penaltyMs":
        return "<n>"
    if name in AGENT_FIELDS or parent == "slave_id":
        return "<dedicated agent>" if DEDICATED.match(str(value)) else "<agent>"
    if isinstance(value, str):
        for pattern, placeholder in TEXTS:
            value = pattern.sub(placeholder, value)
        if value.startswith("Unsupported Content-Type"):  # Jetty changes the case of some
            value = value.lower()
        if "Insufficient: " in value:  # in the order of a hash table
            value = ",".join(sorted(value.split(",")))
        if re.search(r"[:=]\[", value):  # a struct with sets, which are in the order of a hash table
            value = " ".join(sorted(re.findall(r"[^\[\](), ]+", value)))
    return value


def by_instance(events):
    """Instances that are updated at the same time get ready in any order, but they are started in a certain one."""
    return [e for e in events if e.get("action") in (3, 4)] + sorted(events, key=lambda e: e["instanceId"])


def canonical(tree, name="", parent=""):
    """Equal for trees that may differ only in what leaf() leaves out and in the order of sets."""
    if isinstance(tree, dict):
        return {k: canonical(v, k, name) for k, v in tree.items()}
    if isinstance(tree, list):
        items = [canonical(v, name, parent) for v in (by_instance(tree) if name == "instanceEvents" else tree)]
        return sorted(items, key=key) if isinstance(tree, Set) or name in UNORDERED_LISTS else items
    return leaf(tree, name, parent)


def key(tree):
    return json.dumps(tree, sort_keys=True)


def same(expected, actual):
    """Where Aurora names a Java exception, only the text before that must be the same."""
    if isinstance(expected, str) and JAVA.search(expected) and expected != actual:
        return actual.startswith(JAVA.sub("", expected))
    return expected == actual


class Difference:
    def __init__(self, path, expected, actual):
        self.path, self.expected, self.actual = path, expected, actual

    def __str__(self):
        def text(v):
            out = "nothing" if v is MISSING else json.dumps(v, ensure_ascii=False, default=str)
            return out if len(out) < 600 else f"{out[:600]}... ({len(out)} characters)"
        return f"{self.path}\n      Aurora: {text(self.expected)}\n      here:   {text(self.actual)}"


MISSING = object()


class Comparison:
    """The differences of two trees, and the ids that correspond to each other."""

    def __init__(self):
        self.differences, self.ids = [], {}

    def add(self, path, expected, actual):
        self.differences.append(Difference(path, expected, actual))

    def compare(self, expected, actual, path="", name="", parent=""):
        if isinstance(expected, dict) and isinstance(actual, dict):
            for k in [*expected, *(k for k in actual if k not in expected)]:
                at = f"{path}.{k}" if path else k
                if k not in actual or k not in expected:
                    self.add(at, expected.get(k, MISSING), actual.get(k, MISSING))
                else:
                    self.compare(expected[k], actual[k], at, k, name)
        elif isinstance(expected, list) and isinstance(actual, list):
            if isinstance(expected, Set) or name in UNORDERED_LISTS:
                expected, actual = align(expected, actual, name)
            elif name == "instanceEvents":
                expected, actual = by_instance(expected), by_instance(actual)
            self.compare_lists(expected, actual, path, name, parent)
        elif type(expected) is not type(actual) or not same(leaf(expected, name, parent), leaf(actual, name, parent)):
            self.add(path, expected, actual)
        elif isinstance(expected, str):
            self.ids.update(zip(IDS.findall(expected), IDS.findall(actual)))

    def compare_lists(self, expected, actual, path, name, parent):
        for i in range(max(len(expected), len(actual))):
            e, a = (v[i] if i < len(v) else MISSING for v in (expected, actual))
            if e is MISSING or a is MISSING:
                self.add(f"{path}[{i}]", e, a)
            else:
                self.compare(e, a, f"{path}[{i}]", name, parent)


def similar(expected, candidates, name):
    """The candidate with the fewest differences."""
    def distance(candidate):
        c = Comparison()
        c.compare(expected, candidate, name=name)
        return len(c.differences)
    return min(candidates, key=distance)


def align(expected, actual, name):
    """Orders two sets so that equal elements meet, then similar ones."""
    left = sorted(expected, key=lambda v: key(canonical(v, name)))
    right = sorted(((key(canonical(v, name)), i) for i, v in enumerate(actual)))
    pairs, rest = [], []
    for e in left:
        match = next((r for r in right if r[0] == key(canonical(e, name))), None)
        if match:
            right.remove(match)
            pairs.append((e, actual[match[1]]))
        else:
            rest.append(e)
    others = [actual[i] for _, i in right]
    for e in list(rest):
        if others:
            best = similar(e, others, name)
            others = [o for o in others if o is not best]
            rest.remove(e)
            pairs.append((e, best))
    return [p[0] for p in pairs] + rest, [p[1] for p in pairs] + others
