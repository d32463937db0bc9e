"""Who may call whom while environments are closed. wall.py enforces it, and aurora-setup warns by it before it closes
them. So it imports nothing from this package.

An environment is written ROLE/ENVIRONMENT. A pattern is written the same way, and may have `*`.
"""
from collections.abc import Iterable
from fnmatch import fnmatchcase

PUBLIC_PORTS = 80, 443, 8443  # open to every task: those of the edge, and the scheduler's with logins
MAC_PREFIX = "02:ae"  # of a container that is behind the wall, as in core/launch/wall.h


def environment_of(key: str) -> str:
    """key: of a job, or of an instance."""
    return "/".join(key.split("/")[:2])


def patterns_of(environment: str, allow: Iterable[str]) -> list[str]:
    """A job is open to its own environment, and to those that its `allow` matches."""
    return [environment, *allow]


def matching(caller: str, patterns: Iterable[str]) -> set[str]:
    """The patterns that admit the environment `caller`."""
    return {pattern for pattern in patterns if fnmatchcase(caller, pattern)}
