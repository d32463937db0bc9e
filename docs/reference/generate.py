"""Writes the reference pages from the tables in the sources and the clients' help: generate.py OUT_FOLDER BUILD."""
import configparser
import os
import re
import sys

import commands
import job_fields

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
NOTE = "<!-- Made by `make reference` from {}. -->\n"
STRING = r'"((?:[^"\\]|\\.)*)"'


def source(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        return f.read()


def cell(text):
    """Text in a table. Flags and paths are marked, and pages of the manual become links."""
    text = text.replace("\\\\", "\\").replace('\\"', '"').replace("|", "\\|").replace("<", "&lt;")
    text = re.sub(r"(?<![\w`./])(-[a-z]+_\w+(?:=[\w*]+)?|/[a-z][\w/]+(?:\.\w+)?|\?\w+=[\w=&,/]*)", r"`\1`", text)
    text = re.sub(r"docs/reference/([\w-]+)\.md", r"[\1](\1.md)", text)
    return re.sub(r"docs/([\w-]+)\.md", r"[\1](../\1.md)", text)


def code(text):
    return "`" + text.replace("\\\\", "\\").replace("|", "\\|") + "`" if text else ""


def table(heads, rows):
    lines = [heads, ["---"] * len(heads), *rows]
    return "".join("| " + " | ".join(line) + " |\n" for line in lines).replace("|  |", "| |").replace("|  |", "| |") + "\n"


# ---- flags ----

FLAGS = """# Flags of aurora-scheduler

A flag is written `-name=value` or `-name value`, and a boolean also `-name` and `-no_name`. `@file` stands for the lines
of a file. [Durations and sizes](../operating.md#syntax) need a unit, as in `30secs`, `1m30s` or `512MB`.
The items of a list are separated by commas.

"""
NO_EFFECT = "## Flags without effect\n\nThey are accepted, with a warning, so that start scripts for Aurora work.\n\n"
REFUSED = "## Flags that are rejected\n\nIgnoring them would not be safe. Only their default is accepted.\n\n"


def read_flags():
    """(group, name, default, whether it is required, choices, whether it is a list of them, effect, help) of each flag"""
    settings = re.sub(rf"^SETTING\((\w+, \w+, {STRING}, \w+),", r"FLAG(\1, ACTS,", source("core/sched/settings.def"), flags=re.M)
    text = source("admin/server/config/flags.def").replace('#include "core/sched/settings.def"', settings)
    group = ""
    for m in re.finditer(rf'^GROUP\({STRING}\)|^(FLAG|CHOICE)\((\w+), (\w+), (?:NULL|{STRING}), (?:(\w+)|{STRING}), (\w+), {STRING}\)$',
                         text, re.M):
        if m[1]:
            group = m[1]
        else:
            yield group, m[3], m[5] or "", m[6] == "REQUIRED", m[7], m[4] == "ENUMS", m[8], m[9]


def flags():
    rows, no_effect, refused = {}, [], []
    for group, name, default, required, choices, is_list, effect, about in read_flags():
        default = "required" if required else code(default)
        if effect == "NEVER":
            no_effect.append([code(f"-{name}"), cell(about)])
        elif effect == "REFUSED":
            refused.append([code(f"-{name}"), default, cell(about)])
        else:
            lead = "; a list of " if is_list else "; one of "
            about = cell(about) + (lead + ", ".join(map(code, choices.split("|"))) if choices else "")
            rows.setdefault(group, []).append([code(f"-{name}"), default, about])
    text = NOTE.format("admin/server/config/flags.def") + FLAGS
    for group, lines in rows.items():
        text += f"## {group}\n\n" + table(["flag", "default", "meaning"], lines)
    return text + NO_EFFECT + table(["flag", "why"], no_effect) + REFUSED + table(["flag", "default", "why"], refused)


# ---- statistics ----

STATISTICS = """# Metrics

`/vars` has the names of Aurora, and `/metrics` the same numbers for Prometheus, in seconds, bytes and ratios. See
[monitoring](../monitoring.md) for those to watch. Counters start at 0 with the process. Some names appear with their
first value.

A timer with the unit `nanos` is five numbers in `/vars`: `NAME_events`, `NAME_nanos_total`, `NAME_nanos_per_event`,
`NAME_events_per_sec` and `NAME_nanos_total_per_sec`. In `/metrics` it is a summary, `NAME_sum` and `NAME_count`. Histograms
also have `NAME_bucket`, and are in `/metrics` only.

`/vars` also has strings: each flag as `flag_NAME`, the environment as `system_env_NAME`, the command line as
`jvm_prop_sun.java.command`, and the release as `build.*`.

"""
KINDS = {"COUNTER": "counter", "GAUGE": "gauge", "SUMMARY": "timer", "HISTOGRAM": "histogram"}
UNITS = {"ONE": "", "NANOS": "nanos", "MICROS": "micros", "MILLIS": "ms", "MB": "MB", "PERCENT": "%"}


def named(pattern, labels):
    """The pattern with the names of its labels: task_store_STATUS."""
    for label in labels:
        if "=" not in label:
            pattern = pattern.replace("*", label.replace("job_name", "job").upper(), 1)
    return pattern.replace("*", "NAME")


def statistics():
    text = NOTE.format("admin/server/process/metrics.def") + STATISTICS
    for section in re.split(r"^/\* ---- ", source("admin/server/process/metrics.def"), flags=re.M)[1:]:
        families = {}
        for kind, unit, pattern, name, labels, about in re.findall(rf"^METRIC\((\w+), (\w+), {STRING}, {STRING}, {STRING}, {STRING}\)$", section, re.M):
            shown = "" if kind == "HISTOGRAM" else code(named(pattern, labels.split(",") if labels else []))
            if kind == "OMITTED":
                families[pattern] = [[shown], "", "", cell(about)]
            else:
                what = KINDS[kind] + (f", {UNITS[unit]}" if UNITS[unit] and kind != "HISTOGRAM" else "")
                keys = ",".join(label.split("=")[0] for label in labels.split(",") if label)
                families.setdefault(name, [[], code(name + (f"{{{keys}}}" if keys else "")), what, cell(about)])[0].append(shown)
        title = section.split(" ----")[0]
        text += f"## {title[0].upper()}{title[1:]}\n\n"
        text += table(["`/vars`", "`/metrics`", "kind", "meaning"], [["<br>".join(f[0]), *f[1:]] for f in families.values()])
    return text


# ---- endpoints ----

ENDPOINTS = """# Endpoints

They are on `-http_port` and `-https_port` of every scheduler. Those marked *leader* are served by the leader: a
standby redirects to it, or responds with 503 if there is none. With *no redirect*, a standby responds with 500.

Reading needs no permission, unless [reads are private](access.md#private-reads). With
[authentication](../security.md), a POST needs the permission in the table.

## Pages

"""
METHODS = """## Methods of the RPC

`POST /api/v1/METHOD` takes the arguments as a JSON object, and methods that only read can also be called with GET. See
[RPC](../rpc.md) for the other encodings, and [Arguments and results](api.md) for details.

"""
SERVICES = [("ReadOnlyScheduler", "Methods that only read", "They need no permission without `-private_reads`."),
            ("AuroraSchedulerManager", "Methods that change jobs",
             "They need the permission `thrift.AuroraSchedulerManager:METHOD:ROLE:ENVIRONMENT:JOB`; those for secrets "
             "need it for the whole role."),
            ("AuroraAdmin", "Methods for operators", "They need the permission `thrift.AuroraAdmin:METHOD`.")]


def pages():
    text = source("admin/api/http/endpoints.c")
    allowed = dict(re.findall(rf"^#define (GET|POST|ANY) {STRING}$", text, re.M))
    types = dict(re.findall(rf"#define (TYPE_\w+) {STRING}", source("net/http.h") + source("admin/api/rpc/exchange.h") + source("admin/api/rpc/rpc.h") +
                            source("admin/api/http/endpoints.h") + source("admin/server/process/metrics.h")))
    rows = []
    body = text[text.index("endpoint_routes[] = {"):text.index("endpoint_n_routes")]
    for row in re.split(r"^    \{ ", body, flags=re.M)[1:]:
        path, literal, macro, content = re.match(rf"{STRING},\s+(?:{STRING}|(\w+)),\s+\w+,\s+([^,]+),", row).groups()
        members = {name: string or words for name, string, words in re.findall(rf"\.(\w+) =\s+(?:{STRING}|([\w|\s]+\w|0))", row)}
        traits = re.findall(r"\w+", members["traits"])
        methods = [m for m in (literal or allowed[macro]).split(", ") if m not in ("HEAD", "OPTIONS")]
        if "about" in members:
            changes = "POST" in methods and "READ_ONLY" not in traits
            permission = code(members.get("own_permission", f"http:{path[1:]}")) if changes else ""
            content = members.get("file_type", content)
            content = types.get(content, content.strip('"')).split(";")[0].replace("NULL", "")
            server = "leader" if "LEADER" in traits else "leader, no redirect" if "STORAGE" in traits else "any"
            rows.append([code(path), ", ".join(sorted(methods)), content, server, permission, cell(members["about"])])
        elif code(path.rstrip("/")) != rows[-1][0]:
            rows[-1][0] += "<br>" + code(path)
    return table(["path", "method", "type", "scheduler", "permission", "response"], rows)


def methods(service):
    text = source("build/gen/api.thrift")
    body = re.search(rf"^service {service}\b.*?^}}", text, re.M | re.S)[0]
    for comment, name, arguments in re.findall(r"/\*\*((?:[^*]|\*(?!/))*)\*/\s+Response (\w+)\(([^)]*)\)", body):
        about = " ".join(comment.replace("\n   *", " ").split())
        yield [code(name), ", ".join(re.findall(r"(\w+)(?:,|$)", arguments)), cell(about)]


def special_methods() -> str:
    """The reads for which method_may_be_stale() is false, and the urgent calls."""
    names = {name.upper(): name for name in re.findall(r"Response (\w+)\(", source("build/gen/api.thrift"))}
    need_leader, urgent = [], []
    rows = source("core/methods.c") + source("core/platform/methods.c")
    for kind, constant, traits in re.findall(r"^    (READS|WRITES|REMOVES)\((\w+)([^)]*)\)", rows, re.M):
        name = code(names[constant.replace("_", "")])
        if kind == "READS" and (".needs_leader" in traits or ".run" not in traits):
            need_leader.append(name)
        if ".urgent" in traits:
            urgent.append(name)
    rows = [["These reads have no [stale form](../rpc.md#stale-reads), so a standby redirects them.", ", ".join(need_leader)],
            ["These calls skip the [queue](api.md#limits-of-clients).", ", ".join(urgent)]]
    return "### Methods with special handling\n\n" + table(["handling", "methods"], rows)


def endpoints():
    text = NOTE.format("admin/api/http/endpoints.c, the tables of methods and core/thrift/idl") + ENDPOINTS + pages() + METHODS
    for service, title, permission in SERVICES:
        text += f"### {title}\n\n{permission}\n\n" + table(["method", "arguments", "meaning"], methods(service))
    return text + special_methods()


LIMITS = """# Request limits

Every string and list of a call has a limit. Above it, the response is INVALID_REQUEST in every encoding, and nothing
changes. The message names the field, the limit and the size:
`description.taskConfig.constraints: must have at most 100 elements (got 101)`. The limits also apply to a job file, after
it has been translated, and to the JSON data of `CommandExecutor` (`CommandTask`).

A job that is already stored above a limit keeps running, and can be scaled, restarted and killed. A new config for it must
be within the limits.

[Commands](launches.md#the-longest-command), [secrets](../secrets.md#setting-a-secret) and [clients](api.md#limits-of-clients) have further limits.

"""
LIMIT_SECTIONS = {"bytes": "Bytes of one string", "elements": "Elements of one list, set or map",
                  "total bytes": "Bytes of all strings in a struct", "total elements": "Elements of all lists in a struct"}
OTHER_LIMITS = {"HTTP_BODY_BYTES": "bytes of the body of a request", "HTTP_URL_BYTES": "bytes of a URL, with all parameters",
                "REQUEST_MEMORY": "bytes of memory for the decoded arguments",
                "IDENTIFIER_BYTES": "bytes of a role, environment, job name, tier, owner or `Idempotency-Key`",
                "AUDIT_MESSAGE": "characters of the message for a job update",
                "KILL_MESSAGES_BYTES": "bytes of a `killTasks` message above 1 KiB, times the number of tasks",
                "TASK_FILES": "`files` of a job, and entries of `fetch` with `sha256`",
                "TASK_FILE_BYTES": "bytes of all `files`", "TASK_FILE_PATH_BYTES": "bytes of a path in `files`",
                "TASK_PLACEHOLDERS": "placeholders of a job", "TASK_SIDECARS": "`sidecars` of a job",
                "SIDECAR_NAME_BYTES": "bytes of a sidecar's name", "TASK_PORT_DETAILS": "`ports` with details",
                "PREFERENCES": "[preferences](../placement.md) of a task; in a stored job, further ones are ignored",
                "PREFERRED_VALUES": "values of all preferences of a task; in a stored job, further ones are ignored"}
STORED_LIMITS = {
    "JOB_ROUTES": ("routes of a job", "The job is rejected."),
    "HOST_ROUTES": ("routes of a host", "A job with another is rejected."),
    "ROUTE_PASSWORDS": ("paths with a password, of a host or a job", "A job with another is rejected."),
    "KEPT_VALUES": ("replaced or deleted values of a secret", "A further value is rejected."),
    "ROLE_KEPT_VALUES": ("replaced or deleted values of a role's secrets", "A further value is rejected."),
    "CLUSTER_KEPT_VALUES": ("replaced or deleted values of all secrets", "A further value is rejected."),
    "ROUTE_HOSTS": ("hosts with routes", "A job with another is rejected."),
    "ROUTES": ("routes of all jobs", "A job with another is rejected."),
    "EDGES": ("edges", "Another gets no routes."),
    "STATE_BYTES": ("bytes of all tasks, cron jobs, updates, job records, versions and quotas",
                    "A call that would add to them is rejected."),
    "VOLUMES": ("[persistent volumes](../data.md), including those deleted in the last day",
                "An instance that needs another one stays PENDING."),
    "SHARED_DIRECTORIES": ("[shared directories](../data.md#shared-directories) on record",
                           "A further one works, but is neither listed nor backed up. The plan warns."),
    "DIRECTORY_COPIES": ("spares of a shared directory", "An import is rejected."),
    "JOB_VERSIONS": ("versions of a job", "The oldest is dropped."),
    "APPLICATIONS": ("[applications](../releases.md)", "The first release of another one is rejected."),
    "APPLICATION_JOBS": ("jobs of an application, including stopped ones", "A release with more is rejected."),
    "RELEASES": ("releases of an application", "The oldest is dropped, unless it runs or a revert would restore it."),
    "ACTIVE_RELEASES": ("releases in progress", "The client retries. A revert is still accepted."),
    "RELEASE_BYTES": ("bytes of the jobs of a release", "It is rejected."),
    "RELEASE_VALUES_BYTES": ("bytes of the values of a release", "It is rejected."),
    "JOB_RUNS": ("runs of a batch or cron job", "The oldest is dropped."),
    "JOB_RESTARTS": ("rolling restarts of a job", "The oldest is dropped."),
    "STOPPED_JOBS": ("stopped jobs", "`stopJob` and scaling to 0 are rejected."),
    "IDLE_JOBS": ("completed batch jobs whose tasks have been pruned", "The next pruning drops the oldest."),
    "JOB_UPDATES": ("completed updates of a job, unless `-job_update_history_per_job_threshold` is higher",
                    "Starting an update drops the oldest, without waiting for the next pruning."),
    "UPDATE_EVENTS": ("state changes of an update",
                      "It can be paused, rolled back and aborted, but not resumed, promoted or continued by a pulse."),
    "TASK_EVENTS": ("events of a task", "The next partition drops the events of the oldest one."),
    "KEPT_ANSWERS": ("responses kept for an `Idempotency-Key`", "The oldest is dropped.")}
STORED = """
## Stored collections

`-max_tasks_per_job` limits the instances of a job, and `-history_max_per_job_threshold` its terminal tasks
([flags](flags.md)). A state that is already above a limit still loads.

"""


def limit_value(name):
    value, shift = re.search(rf"#define LIMIT_{name} \(?(\d+)(?:u << (\d+))?", source("core/base/limits.h")).groups("0")
    return f"{int(value) << int(shift):,}"


def limits():
    ini = configparser.ConfigParser()
    ini.optionxform = str
    ini.read_string(source("core/thrift/idl/limits.ini"))
    names = {"default": "every field that is not listed", "request": "the arguments of one call"}
    text = NOTE.format("core/thrift/idl/limits.ini and core/base/limits.h") + LIMITS
    for section, title in LIMIT_SECTIONS.items():
        rows = [[names.get(name, code(name)), f"{int(value):,}"] for name, value in ini[section].items()]
        text += f"## {title}\n\n" + table(["where", "limit"], rows)

    rows = [[meaning, limit_value(name)] for name, meaning in OTHER_LIMITS.items()]
    text += "## Other limits\n\n" + table(["what", "limit"], rows).rstrip("\n") + "\n"
    rows = [[meaning, limit_value(name), effect] for name, (meaning, effect) in STORED_LIMITS.items()]
    return text + STORED + table(["what", "limit", "at the limit"], rows)


# ---- stops ----

STOPS = """# What may stop an instance

Each cause has its checks. [Keeping services up](../availability.md) explains them.

"""


def stops() -> str:
    text = source("core/replace/causes.def")
    checks = re.findall(rf"^CHECK\((\w+), {STRING}, {STRING}\)$", text, re.M)
    rivals = re.findall(rf"^RIVAL\((\w+), {STRING}\)$", text, re.M)
    rows = [[cause, ", ".join(head for name, head, _ in checks if name in check_names.split(" | ")) or "none",
             "; ".join(words for name, words in rivals if name in rival_names.split(" | "))]
            for check_names, rival_names, cause in re.findall(rf'^CAUSE\(.*", ([\w| ]+), ([\w| ]+), {STRING}\)$', text, re.M)]
    return (NOTE.format("core/replace/causes.def") + STOPS + table(["cause", "checks", "yields to"], rows) +
            table(["check", "what must hold"], [check[1:] for check in checks]))


def main():
    fields = job_fields.parse_table(source("core/jobspec/fields.def"))
    for name, text in (("flags.md", flags()), ("statistics.md", statistics()), ("endpoints.md", endpoints()),
                       ("limits.md", limits()), ("stops.md", stops()),
                       ("commands.md", NOTE.format("the clients' --help") + commands.reference_page(sys.argv[2])),
                       ("job-file.md", NOTE.format("core/jobspec/fields.def") + job_fields.reference_page(fields)),
                       ("job-file.schema.json", job_fields.json_schema(fields))):
        with open(os.path.join(sys.argv[1], name), "w", encoding="utf-8") as f:
            f.write(text.rstrip("\n") + "\n")


main()
