"""The tokens of edges and agents. While one is replaced, its holder has a valid one at every moment."""
import json
import re
from collections.abc import Callable, Sequence
from typing import Any

from . import client, credentials
from .machine import Machine

INTERIM = "interim-"


def name_of(token: bytes) -> str:
    """Empty if it is no token."""
    found = re.search(rb"aurora_[0-9a-f]{64}_[0-9a-f]*_([!-~]+)", token)
    return found[1].decode() if found else ""


def is_lasting(here: Machine, token: bytes) -> bool:
    if not token or name_of(token).startswith(INTERIM) or credentials.names_replaced_ca(here, token):
        return False
    return client.attempt(here, "aurora", "login", input=token).returncode == 0


def list_valid(here: Machine) -> list[Any]:
    return [t for t in json.loads(client.aurora(here, "token", "list", "--json"))["tokens"] if t["state"] == "VALID"]


def valid(here: Machine) -> dict[str, list[str]]:
    """The values of their grants, by name."""
    return {t["name"]: [g.get("value", "") for g in t["grants"]] for t in list_valid(here)}


def of_edges(here: Machine) -> dict[str, int]:
    """When each valid token of an edge was created, in milliseconds, by whatever name it has."""
    return {t["name"]: t["createdMs"] for t in list_valid(here) if [g["kind"] for g in t["grants"]] == ["EDGE"]}


def revoke(here: Machine, name: str) -> None:
    client.attempt(here, "aurora", "token", "revoke", name)


def renew(here: Machine, present: bytes, name: str, grant: Sequence[str], store: Callable[[bytes], None]) -> None:
    def issue(issued: str) -> None:
        # An interrupted run may have created one of that name, and lost its value.
        revoke(here, issued)
        store(client.aurora(here, "token", "create", *grant, "--expires", "never", issued).encode() + b"\n")

    # Two valid tokens cannot have one name.
    interim = f"{INTERIM}{name}"[:64]
    needs_interim = name_of(present) == name and credentials.names_replaced_ca(here, present)
    if needs_interim:
        issue(interim)
    issue(name)
    if needs_interim or name_of(present) == interim:
        revoke(here, interim)
