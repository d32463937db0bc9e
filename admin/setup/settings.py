"""Reads and changes the files in /etc/default. They are shell scripts, and stay the operator's to edit."""
import re
import shlex
from collections.abc import Mapping

from .machine import Failure, Machine, bash
from .paths import SCHEDULER_SETTINGS
from .steps import Step

# Prints NAME=VALUE for each variable that the input sets, with an array's elements on separate lines. The shell's own
# messages are dropped, because they quote lines that may have a password.
EVALUATE = r"""
_text=$(cat)
_known=$'\n'$(compgen -v)$'\n'
trap 'echo "it is not a valid shell script" >&3' EXIT
exec 3>&2
eval "$_text"$'\n:' >/dev/null 2>&1
IFS=$'\n'
for _name in $(compgen -v); do
  _elements="$_name[*]"
  [[ $_name == _* || $_name == IFS || $_known == *$'\n'$_name$'\n'* ]] || printf '%s=%s\0' "$_name" "${!_elements}"
done
"""
FLAGS = "EXTRA_SCHEDULER_ARGS"
FLAG = re.compile(r"^[ \t]*--?(\w+)(?:(?:=|\s+(?![-\s#]))(.*))?", re.M)
FLAG_VALUE = re.compile(r"[\w@%+=:,./~-]*", re.ASCII)  # means the same with and without quotes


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


def evaluate(machine: Machine, path: str, text: str) -> dict[str, str]:
    output = machine.checked(f"reading {path}", machine.attempt(*bash(EVALUATE), input=encode(text)))
    return dict(entry.split("=", 1) for entry in decode(output).split("\0") if entry)


def read(machine: Machine, path: str) -> dict[str, str]:
    return evaluate(machine, path, load(machine, path))


def update(machine: Machine, path: str, values: Mapping[str, str]) -> None:
    """Changes a setting where it stands if that has the effect, and otherwise adds it at the end."""
    text = load(machine, path)
    present = evaluate(machine, path, text)
    lines = {name: f"{name}={shlex.quote(value)}" for name, value in values.items()}
    for name, value in values.items():
        simple = list(re.finditer(rf"""^{name}=("[^"\\\n]*"|'[^'\n]*'|[\w@:,./-]*)$""", text, re.M))
        if simple and present.get(name, "") != value:
            text = text[:simple[-1].start()] + lines[name] + text[simple[-1].end():]

    present = evaluate(machine, path, text)
    for name, value in values.items():
        if present.get(name, "") == value:
            continue
        # Assigning to an array would replace only its first element.
        if "\n" in present.get(name, ""):
            text += f"unset {name}\n"
        text += lines[name] + "\n"
    machine.rewrite(path, encode(text))


def step(machine: Machine, path: str, values: Mapping[str, str]) -> Step:
    """Prints only the names, since an address may contain a login."""
    def is_done() -> bool:
        present = read(machine, path)
        return all(present.get(name, "") == value for name, value in values.items())

    return Step(machine, f"set {', '.join(values)} in {path}", lambda: update(machine, path, values), is_done,
                writes=[path])


def flags_in(machine: Machine, text: str) -> dict[str, str]:
    values = evaluate(machine, SCHEDULER_SETTINGS, text)
    words = f"{values.get('AURORA_FLAGS', '')} {values.get(FLAGS, '')}".split()
    lines = [decode(machine.read(word[1:]) or b"") if word.startswith("@") else word for word in words]
    return {m[1]: "true" if m[2] is None else m[2].strip().strip("\"'") for m in FLAG.finditer("\n".join(lines))}


def flags(machine: Machine) -> dict[str, str]:
    """The scheduler's additional flags, also those in an @FILE, by their names without the dash."""
    return flags_in(machine, load(machine, SCHEDULER_SETTINGS))


def with_argument(text: str, word: str) -> str:
    """The scheduler's settings with one more argument."""
    assert FLAG_VALUE.fullmatch(word)
    if re.search(rf"^[^#\n]*\b{FLAGS}\+?=\(", text, re.M):
        return f"{text}{FLAGS}+=({word})\n"
    return f'{text}{FLAGS}+=" {word}"\n'


def update_flags(machine: Machine, values: Mapping[str, str]) -> None:
    """A flag that is there is changed in place, because the scheduler rejects a repeated one."""
    text = load(machine, SCHEDULER_SETTINGS)
    present = flags_in(machine, text)
    for name, value in values.items():
        if not FLAG_VALUE.fullmatch(value):
            raise Failure(f"the value of -{name} has special characters. Set it in {SCHEDULER_SETTINGS} yourself.")
        if name in present:
            text = re.sub(rf"-{name}={re.escape(present[name])}(?=[\s\"')])", f"-{name}={value}", text)
        else:
            text = with_argument(text, f"-{name}={value}")

    if unchanged := values.items() - flags_in(machine, text).items():
        raise Failure(f"cannot change -{min(unchanged)[0]} on {machine.name}. Remove it from {SCHEDULER_SETTINGS}, "
                      "or from the @FILE that is named there.")
    machine.rewrite(SCHEDULER_SETTINGS, encode(text))


def flags_step(machine: Machine, values: Mapping[str, str]) -> Step:
    return Step(machine, f"set {', '.join(f'-{name}' for name in values)} in {SCHEDULER_SETTINGS}",
                lambda: update_flags(machine, values), lambda: values.items() <= flags(machine).items(),
                writes=[SCHEDULER_SETTINGS])
