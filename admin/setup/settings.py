"""The settings of the services. Those in /etc/default are the operator's: they are read, but neither run nor edited.

Changes go into /etc/aurora-setup, which the services read afterwards. Each entry there names the operator's value that
it replaces, and yields to any other. So of an option and an edit, the later one counts.

A `path` is always that of the operator's file.
"""
import os
import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from . import assignments
from .assignments import COMPUTED, value_in
from .machine import SEARCH_PATH, Failure, Machine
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


class Values(Mapping[str, str]):
    """Variables or flags. One that the file computes is a Failure only for a caller that needs it."""

    def __init__(self, raw: dict[str, str], place: str) -> None:
        self.raw, self.place = raw, place

    def __getitem__(self, name: str) -> str:
        if COMPUTED in value_in(self.raw, name):
            raise Failure(f"{name} in {self.place} depends on a command or a condition, and aurora-setup does not run "
                          "that file. Write the value itself there.")
        return self.raw[name]

    def __contains__(self, name: object) -> bool:
        return name in self.raw

    def __iter__(self) -> Iterator[str]:
        return iter(self.raw)

    def __len__(self) -> int:
        return len(self.raw)


def decode(content: bytes) -> str:
    """Accepts what editors on Windows write, as the start scripts do."""
    if content.startswith((b"\xff\xfe", b"\xfe\xff")):
        return content.decode("utf-16", "replace").replace("\r\n", "\n")
    return content.decode("utf-8-sig", "surrogateescape").replace("\r\n", "\n")


def encode(text: str) -> bytes:
    return text.encode(errors="surrogateescape")


def load(machine: Machine, path: str) -> str:
    content = machine.read(path)
    if content is None:
        raise Failure(f"{path} is missing on {machine.name}. Install Aurora's packages there.")
    text = decode(content)
    if "\r" in text:
        raise Failure(f"{path} on {machine.name} has lines that end in CR. A shell needs LF.")
    return text.rstrip("\n") + "\n"


def load_if_present(machine: Machine, path: str) -> str:
    return decode(machine.read(path) or b"")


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
    machine.write(file, encode(HEADER + "".join(f"{line}\n" for line in lines)), int(mode, 8) & 0o644, owner)


def changes(present: Values, wanted: Mapping[str, str], prefix: str = "") -> list[str]:
    old = [f"{prefix}{name}={present.raw[name].replace(COMPUTED, '...')}" for name in wanted if present.raw.get(name)]
    return difference(old, [f"{prefix}{name}={value}" for name, value in wanted.items()])


# ---------------- variables ----------------

@dataclass(frozen=True)
class Entry:
    value: str
    replaces: list[str]  # values of the operator's file, or ANY


def entries_in(path: str, own_text: str) -> dict[str, Entry]:
    # systemd has no conditions. The edge still tries the operator's SCHEDULERS, through its --settings-file.
    if path in READ_BY_SYSTEMD:
        return {name: Entry(value, [ANY]) for name, value in assignments.of_systemd(own_text).items()}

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
                            if {ANY, value_in(operators, name)} & set(entry.replaces)}}


def operators_values(machine: Machine, path: str) -> dict[str, str]:
    text = load(machine, path)
    if path in READ_BY_SYSTEMD:
        return assignments.of_systemd(text)

    # After a rollback the operator's file includes ours, whose entries overlay() applies.
    def load_included(included: str) -> str:
        return "" if included == own_path(path) else load_if_present(machine, included)

    environment = {"PATH": SEARCH_PATH, "HOSTNAME": machine.run("uname", "-n") if "HOSTNAME" in text else COMPUTED}
    script = assignments.Script(environment, load_included)
    if path == MESOS_SETTINGS:
        script.values |= MESOS_DEFAULTS
    try:
        return script.read(text)
    except ValueError as e:
        raise Failure(f"cannot read {path} on {machine.name}: {e}") from None


def read(machine: Machine, path: str) -> Values:
    """The variables as the service gets them. An array has a line for each element."""
    entries = own_entries(machine, path)
    return Values(overlay(operators_values(machine, path), entries), f"{path} on {machine.name}")


def update(machine: Machine, path: str, values: Mapping[str, str]) -> None:
    operators = operators_values(machine, path)
    entries = own_entries(machine, path)
    for name, value in values.items():
        old = value_in(operators, name)
        is_literal = COMPUTED not in old and "\n" not in old
        entries[name] = Entry(value, sorted({"", PACKAGED.get(name, ""), old}) if is_literal else [ANY])
    lines = [entry_line(path, name, entry) for name, entry in entries.items()]
    save(machine, own_path(path), lines, path)


def step(machine: Machine, path: str, values: Mapping[str, str]) -> Step:
    def is_done() -> bool:
        present = read(machine, path).raw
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
    lines = [load_if_present(machine, word[1:]) if word[0] == "@" and COMPUTED not in word else word for word in words]
    found = {m[1]: "true" if m[2] is None else m[2].strip().strip("\"'") for m in FLAG.finditer("\n".join(lines))}
    for name, _, value in (line[1:].partition("=") for line in own_lines if line.startswith("-")):
        if f"no_{name}" not in found:
            found.setdefault(name, value)
    return found


def own_flag_lines(machine: Machine) -> list[str]:
    return load_if_present(machine, OWN_FLAGS).removeprefix(HEADER).splitlines()


def flags(machine: Machine) -> Values:
    """The scheduler's additional flags, also those in an @FILE, by their names without the dash."""
    return Values(flags_with(machine, own_flag_lines(machine)), f"{SCHEDULER_SETTINGS} on {machine.name}")


def dns_values(server: Machine) -> dict[str, str]:
    """The scheduler's -dns_port and -dns_domain, by the names that a resolver has for them."""
    present = flags(server)
    return {name: present.get(name.lower(), MESOS_DEFAULTS[name]) for name in ("DNS_PORT", "DNS_DOMAIN")}


def updated_flag_lines(machine: Machine, values: Mapping[str, str]) -> list[str]:
    """Changes nothing, and fails if one of the operator's flags would still win."""
    def is_changed(word: str) -> bool:
        name, equals, _ = word.lstrip("-").partition("=")
        return bool(equals) and name in values and COMPUTED not in word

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
                lambda: update_flags(machine, values), lambda: values.items() <= flags(machine).raw.items(),
                writes=[SCHEDULER_SETTINGS], changes=lambda: changes(flags(machine), values, "-"))
