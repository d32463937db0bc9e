"""What the walk records: commands, faults, and the requests of visitors."""
import enum
from collections.abc import Callable
from dataclasses import dataclass, field

REFUSED, TIMED_OUT = 10, 124


class Kind(enum.Enum):
    RELEASE = enum.auto()
    REVERT = enum.auto()
    DUMP = enum.auto()
    RESTORE = enum.auto()
    REHEARSAL = enum.auto()
    RESTART = enum.auto()  # of the database
    DESTRUCTION = enum.auto()
    POWER_CUT = enum.auto()
    CRASH = enum.auto()  # of one of the server's programs
    OTHER = enum.auto()


@dataclass
class Run:
    """One execution of an action's command."""

    began: float
    ended: float
    status: int
    output: str


@dataclass
class Dump:
    id: str
    databases: list[str]
    rows: set[int]
    can_load: bool


@dataclass
class Action:
    name: str
    command: str | Callable[[], None]
    kind: Kind = Kind.OTHER
    # An action has at most one of these two. Each is a pattern for the cause that its failure must name.
    always_fails: str = ""
    first_fails: str = ""
    before_retry: Callable[[], object] = lambda: None
    code: int = 0  # of a release
    tag: int = 0  # of a release; below its code if it has been used before
    is_forced: bool = False  # of a release
    paths: tuple[str, ...] = ()  # of a release: those of the site's routes
    broken_job: str = ""  # of a release
    target: int = 0  # of a revert with --to
    dump: Dump | None = None  # of a restore
    with_data: bool = False  # of a destruction
    word: int = 0  # of a new secret
    instances: int = 0  # of a scaling
    runs: list[Run] = field(default_factory=list)

    @property
    def last(self) -> Run:
        return self.runs[-1]


@dataclass
class Visit:
    number: int
    began: float
    ended: float
    status: int  # 0: no response
    text: str


@dataclass
class Outage:
    failed: list[Visit]
    before: Visit
    after: Visit | None  # None: it lasts


def runs_of(actions: list[Action], *kinds: Kind) -> list[tuple[Action, Run]]:
    """In the order in which they have begun."""
    return sorted(((a, run) for a in actions if a.kind in kinds for run in a.runs), key=lambda pair: pair[1].began)
