"""What is sent to Mesos, as trees: the FrameworkInfo, and one Offer.Operation for each job."""
import base64
import os

from compare import Set
from miniproto import Schema
from recordings import ROOT
from thrift_tree import assigned_task

UNORDERED = {"resources", "labels", "capabilities", "ports", "uris", "range"}


def schema():
    return Schema(*(os.path.join(ROOT, "mesos", f) for f in ("mesos.proto", "scheduler.proto")), keep_unknown=True)


def tree(value, name=""):
    if isinstance(value, dict):
        return {k: tree(v, k) for k, v in value.items()}
    if isinstance(value, list):
        return (Set if name in UNORDERED else list)(tree(v, name) for v in value)
    return assigned_task(value) if name == "data" else value


def recorded_tree(protos, kind, data):
    return tree(protos.decode("mesos.FrameworkInfo" if kind == "framework" else "mesos.Offer.Operation", data))


def sent_trees(protos, path):
    """The same from the file that mesos-local writes with --calls."""
    out = []
    with open(path, encoding="ascii") as f:
        calls = [protos.decode("mesos.scheduler.Call", base64.b64decode(line.split()[1])) for line in f if line.startswith("mesos.scheduler.Call ")]
    for call in calls:
        # A driver repeats its SUBSCRIBE after a random time, which may be shorter than the master's response takes.
        if call["type"] == "SUBSCRIBE" and out != [tree(call["subscribe"]["framework_info"])]:
            out.append(tree(call["subscribe"]["framework_info"]))
        if call["type"] == "ACCEPT":
            out += [tree(op) for op in call["accept"]["operations"]]
    return out
