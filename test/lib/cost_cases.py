"""Requests for costs.py, generated from the IDL, its limits and the route table, so that new ones are covered."""
import collections
import configparser
import json
import re
import xml.etree.ElementTree as ET
from pathlib import Path

from schedules import NOT_DUE

ROOT = Path(__file__).resolve().parents[2]
IDL = ET.parse(ROOT / "build/gen/storage.xml").getroot()
TYPES = {node.get("name"): node for tag in ("struct", "union", "enum") for node in IDL.iterfind(f".//{{*}}{tag}")}
METHODS = {node.get("name"): node for node in IDL.iterfind(".//{*}method")}
READS = [node.get("name") for node in IDL.find(".//{*}service[@name='ReadOnlyScheduler']")]
LIMITS = configparser.ConfigParser()
LIMITS.read(ROOT / "core/thrift/idl/limits.ini")
RESOURCES = [{"numCpus": 0.01}, {"ramMb": 1}, {"diskMb": 1}]
USUAL_SIZE = {"bytes": 16, "elements": 4}

# One string or list in the arguments of a method. `path` has the names of the fields; `name` is as in limits.ini.
Dimension = collections.namedtuple("Dimension", "path name unit limit")


def fields_of(struct):
    return {node.get("name"): node for node in struct if node.get("field-id")}


def element_of(node):
    return next((child for child in node if child.tag.endswith(("elemType", "valueType"))), None)


def dimensions(struct, path=()):
    for field, node in fields_of(struct).items():
        name, element = f"{struct.get('name')}.{field}", element_of(node)
        value = node if element is None else element
        for unit, applies in (("elements", element is not None), ("bytes", value.get("type") == "string")):
            if applies:
                yield Dimension((*path, field), name, unit, int(LIMITS[unit].get(name, LIMITS[unit]["default"])))
        if value.get("type-id"):
            yield from dimensions(TYPES[value.get("type-id")], (*path, field))


def task_config(key):
    return {"job": key, "isService": False, "resources": RESOURCES,
            "executorConfig": {"name": "CommandExecutor", "data": "sleep 1000"}}


def job(key, instances=2, **task):
    return {"key": key, "instanceCount": instances, "taskConfig": {**task_config(key), **task}}


def update_request(key):
    return {"taskConfig": {**task_config(key), "isService": True}, "instanceCount": 2,
            "settings": {"updateGroupSize": 1, "minWaitInInstanceRunningMs": 600000}}


class Requests:
    """Builds arguments about one job that pass validation, so that the work behind it is measured."""

    def __init__(self, key, update_id="none", task_id="none", backup="none", volume_id="none"):
        self.key = key
        self.strings = {"taskId": task_id, "backupId": backup, "role": key["role"], "ownerRole": key["role"],
                        "volumeId": volume_id, "updateId": update_id, "method": "killTasks"}
        first = {**key, "name": key["name"] + "-first"}
        self.structs = {
            "JobKey": lambda i: {**key, "name": f"job{i}"} if i else key,
            "JobUpdateKey": lambda i: {"job": key, "id": update_id},
            "InstanceKey": lambda i: {"jobKey": key, "instanceId": 0},
            "JobConfiguration": lambda i: job(key),
            "JobUpdateRequest": lambda i: update_request(key),
            "JobUpdateSettings": lambda i: update_request(key)["settings"],
            "DeployRequest": lambda i: {"description": job(self.structs["JobKey"](i))},
            "ReleaseRequest": lambda i: {"application": key, "jobs": [{"description": job(first)}]},
            "AgentClaims": lambda i: {"agents": []},
            "AgentClaim": lambda i: {"host": str(100000 + i), "amounts": [0] * 10, "ports": []},
            "TaskQuery": lambda i: {"environment": key["environment"]},
            "JobUpdateQuery": lambda i: {},
            "ResourceAggregate": lambda i: {"resources": RESOURCES},
            "Resource": lambda i: RESOURCES[i] if i < len(RESOURCES) else {"namedPort": f"port{i}"},
            "Range": lambda i: {"first": 2 * i, "last": 2 * i},
            # Every agent meets these, so the filter checks all of them.
            "Constraint": lambda i: {"name": "rack", "constraint": {"limit": {"limit": 10 + i}}},
            "ValueConstraint": lambda i: {"negated": True, "values": ["none"]},
            "Metadata": lambda i: {"key": f"key{i}" if i else "aurora.prefer.rack", "value": "1"},
        }

    def usual(self, node, i=0):
        """A value of the node's type. Those with different i differ."""
        kind, name = node.get("type"), node.get("type-id")
        if element_of(node) is not None:
            return self.container(node, 1)
        if kind == "string":
            return self.strings.get(node.get("name"), str(100000 + i))
        if not name:
            return False if kind == "bool" else i + 1
        if name in self.structs:
            return self.structs[name](i)
        if TYPES[name].tag.endswith("enum"):
            return "FAILED" if name == "ScheduleStatus" else TYPES[name][0].get("name")
        fields = list(fields_of(TYPES[name]).items())
        if TYPES[name].tag.endswith("union"):
            fields = fields[:1]
        return {field: self.usual(child, i) for field, child in fields if child.get("required") != "optional"
                or len(fields) == 1}

    def container(self, node, n):
        element = element_of(node)
        values = [self.usual(element, i) for i in range(n)]
        return {f"key{i}": value for i, value in enumerate(values)} if node.get("type") == "map" else values

    def string(self, name, n):
        """Strings that the scheduler parses get as many items as fit."""
        if name == "JobConfiguration.cronSchedule":
            return ("1," * ((n - len(NOT_DUE)) // 2) + NOT_DUE).rjust(n)
        if name == "Metadata.value":
            return ",".join(str(100000 + i) for i in range(n // 7 + 1))[:n].ljust(n, "0")
        if name == "DeployRequest.file":
            return json.dumps({"description": job(self.key)}).ljust(n)
        if name == "ReleaseRequest.file":
            return json.dumps({"application": "/".join(self.key.values()), "jobs": [job(self.key)]}).ljust(n)
        return "a" * n

    def resized(self, struct, value, path, dimension, n):
        """A copy of the struct's value in which the field at the end of the path has the size n."""
        field, node = path[0], fields_of(struct)[path[0]]
        element = element_of(node)
        inner = node if element is None else element
        if len(path) > 1:
            old = value[field] if element is None and field in value else self.usual(inner)
            new = self.resized(TYPES[inner.get("type-id")], old, path[1:], dimension, n)
        elif dimension.unit == "bytes":
            new = self.string(dimension.name, n)
        else:
            new, element = self.container(node, n), None

        if element is not None:
            new = {"key": new} if node.get("type") == "map" else [*value.get(field, []), new]
        if len(path) == 1 and dimension.name == "TaskConfig.resources" and n >= dimension.limit:
            # The variables of so many ports would make a command too large to launch.
            value = {**value, "executorConfig": {"name": "AuroraExecutor", "data": "{}"}}
        stands_alone = struct.tag.endswith("union") or struct.get("name") == "explain" or field == "file"
        return {field: new} if stands_alone else {**value, field: new}

    def arguments(self, method, dimension=None, n=0):
        args = {field: self.usual(node) for field, node in fields_of(METHODS[method]).items()}
        if method == "explain":
            args = {"description": args["description"]}
        grows_job = dimension and dimension.path[0] == "job"
        if method in ("getJobs", "getJobSummary", "listApplications") and not grows_job:
            del args["job"]  # it would spare them most of their work
        if method == "getJobReports":
            args["tasks"] = "ALL"
        if "instance" in args:
            args["instance"] = 0
        if method == "renewCertificate":
            args["host"] = f"{self.key['name']}.test"
        if method == "exportVolume":
            args["copyId"] = ""
        if method == "getJobUsageHistory":
            args = {"host": "a"} if dimension and dimension.path == ("host",) else {"job": self.key}
        if method == "moveVolume":
            del args["host"]
        if method == "importVolume":
            args["description"] = job(self.key, metadata=[{"key": "aurora.data.size_mb", "value": "1"}])
        if method == "setSecret":
            del args["bytes"]
        if method == "copySecrets":
            args["source"] = "test"
        if "environment" in args:
            args["environment"] = self.key["environment"]
        if method in ("scheduleCronJob", "replaceCronTemplate"):
            args = {field: {**value, "cronSchedule": NOT_DUE} for field, value in args.items()}
        return self.resized(METHODS[method], args, dimension.path, dimension, n) if dimension else args


def pages():
    """The path of each page that a GET may read, with the parameters that the file of its handler reads."""
    sources = [path.read_text() for path in sorted(ROOT.glob("admin/api/http/*.c"))]
    events = "".join(path.read_text() for path in ROOT.glob("admin/api/events/*.c"))
    for path, methods, handler in re.findall(r'\{ "(/[^"]*)",\s+("[^"]*"|\w+),\s+(page_\w+),', "".join(sources)):
        if "GET" in methods or methods == "ANY":
            source = events if handler == "page_events" else next(s for s in sources if f"void {handler}(" in s)
            yield path, sorted(set(re.findall(r'(?:param|number|serve)\([^"\n]*, "(\w+)",', source)))
