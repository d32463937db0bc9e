"""Makes the reference page and the JSON Schema of job files from core/jobspec/fields.def."""
import json
import re
from dataclasses import dataclass
from typing import Any

Schema = dict[str, Any]
LITERAL = r'"(?:[^"\\]|\\.)*"'
LITERALS = rf"(?:{LITERAL}\s*)+"

INTRODUCTION = """# Job files

A job file describes a job in YAML or JSON. The [command line](../client.md), the
[web UI](../client.md#the-web-interface) and the
[RPC](../rpc.md#job-files) read it with the same code. Only the job key, and `command` or an image, are required:

```json
{
  "job": "www-data/prod/report",
  "command": "df -h .",
  "cron": "0 3 * * *",
  "retries": 2,
  "prefer": {"disk": ["ssd", "nvme"]}
}
```

For completion and checks in an editor, set `"$schema"` to the path of [job-file.schema.json](job-file.schema.json).

## Syntax

| subject | rule |
| --- | --- |
| encoding | UTF-8, or UTF-16 with a byte order mark. Any line endings are allowed. |
| comments | `//`, `#` and `/* */`. Trailing commas are allowed. |
| sizes | `"512 MB"`, `"512M"`, `"512MiB"`, `"1Gi"`, `"1.5g"`. All are powers of 1024. A plain number is in MB. |
| durations | `"500ms"`, `"30s"`, `"30secs"`, `"1m30s"`, `"2 hours"`. A plain number is in seconds. |
| CPUs | `0.5` or `"500m"` |
| numbers and booleans | They may be in quotes. Numbers are from 0 to 2147483647 unless the table gives limits. |
| lists | A single value needs no brackets. |
| `null` | The field has its default. In YAML, `~` and a missing value are null too, except in strings of your own. |
| YAML | It may have aliases and merge keys. `no`, `0755` and `1.10` [keep their spelling](../client.md#job-files). |
| `{{name}}` | `--bind name=value` replaces it. An unbound name is kept and causes a warning; \
it is an error with [`application`](releases.md#the-file), or if an unused `--bind` nearly matches it. |
| key order | It restarts no task, unless the data of the executor exceeds 256 KiB. |

An unknown field, a wrong type, or a key that is repeated with a different value is an error that names the line.
`a.b` below is the field `b` of the object `a`.

A [mixed group](replicas.md#mixed-groups) rejects the fields with which Java Aurora would run a job wrongly.

Quota and placement count an instance's sidecars. If such a job has `sidecars`, `image` or secret variables, and not
`docker`, they also count 0.01 CPUs, 32 MB of RAM and 1 MB of disk for Mesos's executor.

## Changes in place

No task can see the fields that the tables mark in this way. If nothing else of the instances changes, `job run` and
`job revert` make a version and restart nothing, and `job plan` says so. No canary or watch applies to these instances,
and their Mesos labels stay as they were launched. Instances may be added or removed in the same update.

Jobs with `executor` restart, because an executor receives the whole configuration. So does any job under
`update start`. A file that differs only by having no `update` leaves the job's settings alone.
`job revert` without a number passes over versions that differ only in `update`.

## Placeholders

They are expanded at launch in `args`, `entrypoint`, and the templates of `env` and `files`. Other text with `%`
stays as it is.

| placeholder | value |
| --- | --- |
| `%host%`, `%instance%`, `%job%` | the agent's host name, the instance number, and `role/environment/name` |
| `%port:NAME%` | the port to listen on, like `$PORT_NAME` |
| `%host_port:NAME%` | the port on the agent, which differs for a mapped port |
| `%secret:NAME%` | a [secret](../secrets.md) of the role; only in templates |

"""

LONG_FORMAT = """## The long format

A job file can also be the RPC's `JobConfiguration`, alone or as `{"description": ..., "settings": ...}` with
`JobUpdateSettings`. `executorConfig.data` may be an object. [hello.json](../examples/hello.json) is an example. An
export uses this format for jobs with an executor, and whenever the fields above would not reproduce the job exactly.
"""


def object_of(required: list[str], **fields: Schema) -> Schema:
    return {"type": "object", "properties": fields, "required": required, "additionalProperties": False}


def one_or_list(*forms: Schema) -> Schema:
    return {"anyOf": [*forms, {"type": "array", "items": {"anyOf": list(forms)}}]}


def by_name(entry: Schema) -> Schema:
    return {"type": "object", "additionalProperties": entry}


def or_quoted(kind: str, pattern: str) -> Schema:
    """A value of this JSON type, or a string with the pattern or with a name for --bind."""
    return {"type": [kind, "string"], "pattern": rf"^\s*({pattern})\s*$|\{{\{{"}


STRING: Schema = {"type": "string"}
WORD: Schema = {"type": ["string", "number", "boolean"]}
BOOLEAN = or_quoted("boolean", "true|false")
INTEGER = or_quoted("integer", r"-?\d+")
MAP: Schema = {"type": "object", "additionalProperties": WORD}
ATTRIBUTES: Schema = {"type": "object", "additionalProperties": one_or_list(WORD)}
PORT_NUMBER = INTEGER | {"minimum": 1, "maximum": 65535}
PORT = object_of([], host=PORT_NUMBER, container=PORT_NUMBER, protocol={"enum": ["tcp", "udp"]})
FILE = object_of([], text=STRING, template=BOOLEAN, mount=STRING, mode=or_quoted("integer", "0?[0-7]{3}"),
                 **{"from": STRING}) | {"oneOf": [{"required": ["text"]}, {"required": ["from"]}]}
SIDECAR_FIELDS = ("command", "image", "entrypoint", "args", "env", "secrets", "env_file", "cpus", "ram", "health")

# For each type of the table: its name in the manual, and its schema.
TYPES: dict[str, tuple[str, Schema]] = {
    **dict.fromkeys(["string", "ignored", "key", "owner", "choice", "signal"], ("string", STRING)),
    **dict.fromkeys(["boolean", "service", "pause"], ("boolean", BOOLEAN)),
    **dict.fromkeys(["map", "metadata", "headers"], ("object", MAP)),
    **dict.fromkeys(["constraints", "preferences"], ("object", ATTRIBUTES)),
    **dict.fromkeys(["allow", "paths"], ("list", one_or_list(STRING))),
    "parameters": ("list", one_or_list(STRING)),
    "arguments": ("list", one_or_list(WORD)),
    "check_command": ("string or list", {"anyOf": [STRING, {"type": "array", "items": WORD, "minItems": 1}]}),
    "ports": ("list or object", {"anyOf": [one_or_list(STRING), by_name(PORT)]}),
    "env": ("object", by_name({"anyOf": [WORD, object_of(["template"], template=STRING)]})),
    "env_files": ("list", one_or_list(STRING, object_of(["secret"], secret=STRING), object_of(["values"], values=MAP))),
    "routes": ("list", one_or_list(STRING, object_of(
        ["host"], host=STRING, path=STRING, port=STRING, redirect=STRING, timeout=WORD, hold=WORD, rate=STRING,
        password={"anyOf": [{"enum": ["none"]}, object_of(["secret"], secret=STRING, **{"except": one_or_list(WORD)})]},
        certificate={"anyOf": [STRING, object_of(["secret"], secret=STRING)]}))),
    "backup": ("boolean or object", {"anyOf": [BOOLEAN, object_of(
        [], cron=STRING, time_limit=WORD, exclude=one_or_list(STRING), **{"while": STRING},
        dump={"anyOf": [STRING, object_of(["save", "load"], save=STRING, load=STRING)]},
        keep=object_of([], hours=INTEGER, days=INTEGER, weeks=INTEGER, months=INTEGER))]}),
    "files": ("object", by_name(FILE)),
    "sidecars": ("object", {}),
    "secrets": ("object", {"type": "object", "additionalProperties": STRING}),
    "mounts": ("object", by_name(STRING)),
    "storage": ("object", by_name({"anyOf": [STRING, object_of(
        ["mount"], mount=STRING, backup=object_of([], cron=STRING, exclude=one_or_list(STRING)))]})),
    "group": ("object", {}),
    "integer": ("integer", INTEGER),
    "cpus": ("CPUs", or_quoted("number", r"[\d.]+\s*m?")),
    "size": ("size", or_quoted("number", r"[\d.]+\s*[A-Za-z]*")),
    "duration": ("duration", or_quoted("number", r"[\d.][\d.\sA-Za-z]*")),
    "percentage": ("number", or_quoted("number", r"[\d.]+\s*%?")),
    "rate": ('a percentage such as `"5%"`', or_quoted("number", r"[\d.]+\s*%?")),
    "share": ('integer from 1, or a percentage such as `"25%"`', or_quoted("integer", r"\d+%?") | {"minimum": 1}),
    **dict.fromkeys(["retries", "failures"], ('`"unlimited"` or integer', or_quoted("integer", r"\d+|unlimited"))),
    "instances": ('`"per agent"` or integer', or_quoted("integer", r"\d+|per agent")),
    "batch": ("list or integer", one_or_list(INTEGER)),
    "port": ("string or integer", {"type": ["string", "integer"]}),
    "data": ("string or object", {"type": ["string", "object"]}),
    "image": ("string or object", {"anyOf": [STRING, object_of(["appc", "id"], appc=STRING, id=STRING)]}),
    "fetch": ("list", one_or_list(STRING, object_of(["url"], url=STRING, file=STRING, extract=BOOLEAN, cache=BOOLEAN,
                                                    sha256=STRING))),
    "volumes": ("list", one_or_list(STRING, object_of(["host", "container"], host=STRING, container=STRING,
                                                      mode={"enum": ["rw", "ro"]}))),
}
NUMERIC = {"integer", "instances", "cpus", "size", "duration", "percentage", "rate", "retries", "failures", "batch"}


@dataclass
class Field:
    section: str
    name: str
    type: str
    description: str
    options: dict[str, str]

    @property
    def choices(self) -> list[str]:
        return [choice.split("=")[0] for choice in self.options.get("choices", "").split(",") if choice]


def c_value(text: str) -> str:
    """Adjacent string literals, joined; any other token as it is."""
    return "".join(json.loads(part) for part in re.findall(LITERAL, text)) or text


def parse_table(source: str) -> list[Field]:
    fields, section = [], ""
    for macro, arguments in re.findall(rf'^(SECTION|FIELD)\(((?:{LITERAL}|[^")])*)\)', source, re.M):
        if macro == "SECTION":
            section = c_value(arguments)
            continue
        row = re.fullmatch(rf"({LITERAL}),\s*(\w+),\s*({LITERALS})(.*)", arguments, re.S)
        if not row:
            raise ValueError(f"cannot parse FIELD({arguments})")
        options = {name: c_value(value) for name, value in re.findall(rf"\.(\w+) =\s+({LITERALS}|[-\w.]+)", row[4])}
        kind = "duration" if row[2] == "watch" else row[2]  # they differ only in their defaults
        fields.append(Field(section, c_value(row[1]), kind, c_value(row[3]), options))
    return fields


def table_row(field: Field) -> str:
    options = field.options
    kind = ", ".join(f'`"{choice}"`' for choice in field.choices) or TYPES[field.type][0]
    unit = " s" if field.type == "duration" else ""
    kind += "".join(f", {words} {options[limit]}{unit}"
                    for limit, words in (("min", "at least"), ("max", "at most"))
                    if limit in options and field.type != "boolean")

    default = "required" if "required" in options else options.get("implied", "none")
    if "initial" in options:
        default = f"`{options['initial']}`"
    if "with_routes" in options:
        default += f"; with `routes`, `{options['with_routes']}`"
    mark = " [Changes in place](#changes-in-place)." if "in_place" in options else ""
    return f"| `{field.name}` | {kind} | {default} | {field.description}{mark} |\n"


def reference_page(fields: list[Field]) -> str:
    text = INTRODUCTION
    for section in dict.fromkeys(field.section for field in fields):
        text += f"## {section}\n\n| field | type | default | description |\n| --- | --- | --- | --- |\n"
        text += "".join(table_row(field) for field in fields if field.section == section) + "\n"
    return text + LONG_FORMAT


def json_schema(fields: list[Field]) -> str:
    job = object_of([])
    job["anyOf"] = [{"required": [name]} for name in ("command", "executor", "docker", "image")]
    for field in fields:
        schema: Schema = {"description": field.description}
        schema |= object_of([]) if field.type == "group" else TYPES[field.type][1]
        if field.choices:
            schema["enum"] = field.choices
        if field.type in NUMERIC:
            schema["minimum"] = json.loads(field.options.get("min", "0"))
            schema["maximum"] = json.loads(field.options.get("max", "2147483647"))
        if "initial" in field.options:
            schema["default"] = json.loads(field.options["initial"])

        group, _, name = field.name.rpartition(".")
        parent = job["properties"][group] if group else job
        parent["properties"][name] = schema
        if "required" in field.options:
            parent["required"].append(name)

    sidecar = object_of([], **{name: {"$ref": f"#/definitions/job/properties/{name}"} for name in SIDECAR_FIELDS})
    job["properties"]["sidecars"] |= by_name(sidecar | {"anyOf": [{"required": ["command"]}, {"required": ["image"]}]})
    return json.dumps({"$schema": "http://json-schema.org/draft-07/schema#", "title": "Aurora job file",
                       "allowComments": True, "allowTrailingCommas": True,
                       **one_or_list({"$ref": "#/definitions/job"}), "definitions": {"job": job}}, indent=2)
