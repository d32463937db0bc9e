"""Prints api.thrift, the whole interface in one file, from its parts: join.py PART...

The parts cannot include each other, because Aurora's Response holds the results of them all. A later part may declare
the union Result or a service again. Its members then follow those of the first declaration.
"""
import re
import sys
from pathlib import Path

OPEN_DECLARATION = re.compile(r"^(union Result|service \w+)\b[^\n]*\{\n(.*?)^\}\n", re.M | re.S)


def join(parts: list[str]) -> str:
    added: dict[str, str] = {}
    for part in parts[1:]:
        for name, members in OPEN_DECLARATION.findall(part):
            added[name] = added.get(name, "") + members

    first = OPEN_DECLARATION.sub(lambda m: m[0].removesuffix("}\n") + added.pop(m[1], "") + "}\n", parts[0])
    assert not added, f"the first part does not declare {', '.join(added)}"
    return "\n".join([first, *(OPEN_DECLARATION.sub("", part).rstrip() + "\n" for part in parts[1:])])


sys.stdout.buffer.write(join([Path(path).read_text(encoding="utf-8") for path in sys.argv[1:]]).encode())
