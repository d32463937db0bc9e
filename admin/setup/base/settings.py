"""The settings of the services. Those in /etc/default are the operator's: Bash reads them, and nothing edits them.

Changes go into /etc/aurora-setup, which the services read afterwards. Each entry there names the operator's value that
it replaces, and yields to any other. So of an option and an edit, the later one counts.

A `path` is always that of the operator's file.
"""
import os
import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass

import edge.text

from .machine import SEARCH_PATH, Failure, Machine, bash, text_of
from .paths import DNS_PORT, EDGE_SETTINGS, LOCAL_SETTINGS, MESOS_SETTINGS, OWN_FLAGS, OWN_SETTINGS, SCHEDULER_SETTINGS
from .steps import Step, difference

HEADER = "# Written by aurora-setup. Make your own changes in /etc/default.\n"
READ_BY_SYSTEMD = EDGE_SETTINGS, LOCAL_SETTINGS
# An entry always replaces these values of aurora-scheduler.default, which return after `apt purge`.
PACKAGED = {"CLUSTER_NAME": "example", "MESOS_MASTER": "localhost:5050", "QUORUM_SIZE": "1"}
# The start script for Mesos assigns these before it reads the operator's file, so an entry must name them to apply.
MESOS_DEFAULTS = {"QUORUM": "2", "DNS_PORT": str(DNS_PORT), "DNS_DOMAIN": "aurora"}
ENTRY = re.compile(r'case "\$\{(\w+)\[\*]-}" in (.*) \) unset \1; \1=(.*) ;; esac')
ANY = "*"
FLAG = re.compile(r"^[ \t]*--?(\w+)(?:(?:=|\s+(?![-\s#]))(.*))?", re.M)
REPLACES = "# replaces "
SYSTEMD_LINE = re.compile(
    r"""^[ \t]*(\w+)[ \t]*=[ \t]*((?:(?:'[^']*'|"(?:\\.|[^"\\])*+")[ \t]*)*+)((?:\\.|[^\n\\])*+)""", re.M | re.S)

# The scheduler's file may include one that its user can write, so root must not run it.
AS_SCHEDULER = ["setpriv", "--reuid=aurora", "--regid=aurora", "--init-groups", "--reset-env",
                "env", f"PATH={SEARCH_PATH}"]
# Sources its input after the assignments in its arguments, and prints each variable as NAME=VALUE and a NUL. An array
# has a line for each element.
SOURCE = r"""
set +o pipefail
for _assignment; do declare "$_assignment"; done
set --
_text=$(cat)
trap 'echo "$BASH_SOURCE: line $LINENO:" >&2' ERR
. <(printf '%s\n' "$_text") >/dev/null
set +ux
IFS=$'\n'
for _name in $(compgen -v -X '_*'); do
  _elements="${_name}[*]"
  printf '%s=%s\0' "$_name" "${!_elements}"
done
"""


def decode(content: bytes, place: str) -> str:
    try:
        return edge.text.decode(content)
    except ValueError as e:
        raise Failure(f"cannot read {place}: {e}. Save it as UTF-8.") from None


def load(machine: Machine, path: str) -> str:
    content = machine.read(path)
    if content is None:
        raise Failure(f"{path} is missing on {machine.name}. Install Aurora's packages there.")
    text = decode(content, f"{path} on {machine.name}")
    if "\r" in text:
        raise Failure(f"{path} on {machine.name} has lines that end in CR. A shell needs LF.")
    return text.rstrip("\n") + "\n"


def load_if_present(machine: Machine, path: str) -> str:
    return decode(machine.read(path) or b"", f"{path} on {machine.name}")


def own_path(path: str) -> str:
    return f"{OWN_SETTINGS}/{os.path.basename(path)}"


def with_own_files(path: str) -> list[str]:
    """All files that a service reads if it reads this one."""
    if path == SCHEDULER_SETTINGS:
        return [path, own_path(path), OWN_FLAGS]
    return [path, own_path(path)] if path.startswith("/etc/default/") else [path]


def save(machine: Machine, file: str, lines: list[str], path: str) -> None:
    """Writes one of our files. It is no more readable than the operator's, whose logins it may repeat."""
    if any("\n" in line for line in lines):
        raise Failure(f"a value for {file} has several lines. Set it in /etc/default yourself.")

    # Flags from a restore may be secret too. The master and the resolver run as users without a fixed group.
    mode, owner = "640", "root:aurora"
    if path != SCHEDULER_SETTINGS:
        mode, owner = machine.run("stat", "-Lc", "%a root:%g", path).split()
    machine.keep(file)
    machine.write(file, (HEADER + "".join(f"{line}\n" for line in lines)).encode(), int(mode, 8) & 0o644, owner)


def changes(present: Mapping[str, str], wanted: Mapping[str, str], prefix: str = "") -> list[str]:
    old = [f"{prefix}{name}={present[name]}" for name in wanted if present.get(name)]
    return difference(old, [f"{prefix}{name}={value}" for name, value in wanted.items()])


# ---------------- variables ----------------

@dataclass(frozen=True)
class Entry:
    value: str
    replaces: list[str]  # values of the operator's file, or ANY


def of_systemd(text: str) -> dict[str, str]:
    """Reads an EnvironmentFile. A value is the rest of its line, and quotes count only at its start."""
    values = {}
    for name, quoted, rest in SYSTEMD_LINE.findall(text):
        parts = re.findall(r"""(?s)'([^']*)'|"((?:\\.|[^"\\])*)\"""", quoted)
        start = "".join(single + re.sub(r"""\\(?:\n|([$`"\\]))""", r"\1", double) for single, double in parts)
        values[name] = start + re.sub(r"\\(?:\n|(.))", r"\1", rest.rstrip())
    return values


def entries_in(path: str, own_text: str) -> dict[str, Entry]:
    # systemd has no conditions. The edge still tries the operator's SCHEDULERS, through its --settings-file.
    if path in READ_BY_SYSTEMD:
        return {name: Entry(value, [ANY]) for name, value in of_systemd(own_text).items()}

    entries = {}
    for number, line in enumerate(map(str.strip, own_text.splitlines()), 1):
        if not line or line.startswith("#"):
            continue
        try:
            (name, patterns, word), = ENTRY.findall(line)
            value, = shlex.split(word)
            entries[name] = Entry(value, shlex.split(patterns)[::2])
        except ValueError:
            raise Failure(f"line {number} of {own_path(path)} is not one of aurora-setup. Move it to {path}.") from None
    return entries


def own_entries(machine: Machine, path: str) -> dict[str, Entry]:
    return entries_in(path, load_if_present(machine, own_path(path)))


def entry_line(path: str, name: str, entry: Entry) -> str:
    if path in READ_BY_SYSTEMD:
        return f"{name}={shlex.quote(entry.value)}"
    patterns = " | ".join(ANY if value == ANY else shlex.quote(value) for value in entry.replaces)
    return f'case "${{{name}[*]-}}" in {patterns} ) unset {name}; {name}={shlex.quote(entry.value)} ;; esac'


def overlay(operators: Mapping[str, str], entries: Mapping[str, Entry]) -> dict[str, str]:
    return {**operators, **{name: entry.value for name, entry in entries.items()
                            if {ANY, operators.get(name, "")} & set(entry.replaces)}}


def operators_values(machine: Machine, path: str) -> dict[str, str]:
    text = load(machine, path)
    if path in READ_BY_SYSTEMD:
        return of_systemd(text)

    defaults = [f"{name}={value}" for name, value in MESOS_DEFAULTS.items()] if path == MESOS_SETTINGS else []
    user = AS_SCHEDULER if path == SCHEDULER_SETTINGS else []
    p = machine.attempt(*user, *bash(SOURCE, *defaults), input=text.encode())

    # Bash's errors quote the file, which may have a password. So only the number of the line is passed on.
    if p.returncode or not p.stdout:
        line = re.search(r"(?m)^/dev/fd/\d+: (line \d+):", text_of(p.stderr))
        raise Failure(f"cannot read {path} on {machine.name}: Bash stops at {line[1] if line else 'one of its lines'}")

    pairs = (entry.partition(b"=") for entry in p.stdout.split(b"\0")[:-1])
    return {name.decode(): decode(value, f"{name.decode()} of {path} on {machine.name}") for name, _, value in pairs}


def read(machine: Machine, path: str) -> dict[str, str]:
    """The variables as the service gets them. An array has a line for each element."""
    entries = own_entries(machine, path)
    return overlay(operators_values(machine, path), entries)


def update(machine: Machine, path: str, values: Mapping[str, str]) -> None:
    # An entry would name our own earlier value as the operator's, and so not apply.
    if re.search(rf"(?m)^[^#\n]*(\.|source) {re.escape(own_path(path))}(\s|;)", load(machine, path)):
        raise Failure(f"{path} on {machine.name} includes {own_path(path)}, which its service reads anyway. Remove "
                      "that line.")

    operators = operators_values(machine, path)
    entries = own_entries(machine, path)
    for name, value in values.items():
        old = operators.get(name, "")
        entries[name] = Entry(value, sorted({"", PACKAGED.get(name, ""), old}) if "\n" not in old else [ANY])
    lines = [entry_line(path, name, entry) for name, entry in entries.items()]
    save(machine, own_path(path), lines, path)


def step(machine: Machine, path: str, values: Mapping[str, str]) -> Step:
    def is_done() -> bool:
        present = read(machine, path)
        return all(present.get(name, "") == value for name, value in values.items())

    return Step(machine, f"set {', '.join(values)} in {own_path(path)}", lambda: update(machine, path, values), is_done,
                writes=[path, own_path(path)], changes=lambda: changes(read(machine, path), values))


# ---------------- the scheduler's flags ----------------

def arguments(machine: Machine) -> list[str]:
    """The operator's additional arguments."""
    values = operators_values(machine, SCHEDULER_SETTINGS)
    return f"{values.get('AURORA_FLAGS', '')} {values.get('EXTRA_SCHEDULER_ARGS', '')}".split()


def flags_with(machine: Machine, own_lines: list[str]) -> dict[str, str]:
    """Follows add_setup_flags of the start script."""
    words = [word for word in arguments(machine) if REPLACES + word not in own_lines and word != f"@{OWN_FLAGS}"]
    lines = [load_if_present(machine, word[1:]) if word[0] == "@" else word for word in words]
    found = {m[1]: "true" if m[2] is None else m[2].strip().strip("\"'") for m in FLAG.finditer("\n".join(lines))}
    for name, _, value in (line[1:].partition("=") for line in own_lines if line.startswith("-")):
        if f"no_{name}" not in found:
            found.setdefault(name, value)
    return found


def own_flag_lines(machine: Machine) -> list[str]:
    return load_if_present(machine, OWN_FLAGS).removeprefix(HEADER).splitlines()


def flags(machine: Machine) -> dict[str, str]:
    """The scheduler's additional flags, also those in an @FILE, by their names without the dash."""
    return flags_with(machine, own_flag_lines(machine))


def dns_values(server: Machine) -> dict[str, str]:
    """The scheduler's -dns_port and -dns_domain, by the names that a resolver has for them."""
    present = flags(server)
    return {name: present.get(name.lower(), MESOS_DEFAULTS[name]) for name in ("DNS_PORT", "DNS_DOMAIN")}


def updated_flag_lines(machine: Machine, values: Mapping[str, str]) -> list[str]:
    """Changes nothing, and fails if one of the operator's flags would still win."""
    def is_changed(word: str) -> bool:
        name, equals, _ = word.lstrip("-").partition("=")
        return bool(equals) and name in values

    lines = [line for line in own_flag_lines(machine) if not is_changed(line.removeprefix(REPLACES))]
    lines += [REPLACES + word for word in arguments(machine) if is_changed(word)]
    lines += [f"-{name}={value}" for name, value in values.items()]
    if unchanged := values.items() - flags_with(machine, lines).items():
        raise Failure(f"cannot change -{min(unchanged)[0]} on {machine.name}. Remove it from {SCHEDULER_SETTINGS}, "
                      "or from the @FILE that is named there.")
    return lines


def update_flags(machine: Machine, values: Mapping[str, str]) -> None:
    save(machine, OWN_FLAGS, updated_flag_lines(machine, values), SCHEDULER_SETTINGS)


def flags_step(machine: Machine, values: Mapping[str, str]) -> Step:
    return Step(machine, f"set {', '.join(f'-{name}' for name in values)} in {OWN_FLAGS}",
                lambda: update_flags(machine, values), lambda: values.items() <= flags(machine).items(),
                writes=[SCHEDULER_SETTINGS], changes=lambda: changes(flags(machine), values, "-"))
