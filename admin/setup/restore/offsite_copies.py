"""Reads the off-site repository for a restore. Nothing here writes to it, not even a lock."""
import io
import json
import re
import tarfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from urllib.parse import unquote

from ..base.machine import Failure, Machine

STATE = "state"
ITEM = re.compile(r"state|directory(/[\w.-]+){3}|volume(/[\w.-]+){3}/\d{1,9}", re.ASCII)
DOWNLOAD_TIMEOUT_S = 3600


@dataclass(frozen=True)
class Copy:
    id: str
    time: datetime
    tags: dict[str, str]
    lacks: str = ""  # the files that its backup has omitted

    @property
    def cluster(self) -> str:
        return self.tags["cluster"]

    @property
    def name(self) -> str:
        """STATE, ROLE/ENV/JOB/INSTANCE or ROLE/ENV/NAME."""
        return self.tags["item"].split("/", 1)[-1]

    @property
    def time_ms(self) -> int:
        return int(self.time.timestamp() * 1000)

    @property
    def generation(self) -> int:
        """The time of the restore with which its cluster began, or 0. See admin/server/backup/lineage.h."""
        text = self.tags.get("generation", "")
        return int(text) if text.isdecimal() else 0

    @property
    def size_mb(self) -> int:
        """Roughly, and at least 1."""
        text = self.tags.get("bytes", "")
        return max(int(text) >> 20, 1) if text.isdecimal() else 1

    def descends_from(self, other: "Copy") -> bool:
        """Whether the other is of the same generation, or one of the copies from which that began."""
        until_ms = {int(number): int(ms) for number, ms in re.findall(r"(\d+):(\d+)", self.tags.get("ancestors", ""))}
        return other.generation == self.generation or other.time_ms <= until_ms.get(other.generation, -1)


@dataclass(frozen=True)
class State:
    """The content of a copy of the state. docs/reference/offsite.md#restoring-onto-new-machines describes it."""
    backup: bytes
    flags: dict[str, str]
    files: dict[str, bytes]  # the other members, by their names


def is_directory(name: str) -> bool:
    return name.count("/") == 2


def parse_copies(listing: bytes) -> list[Copy]:
    """Oldest first. The snapshots of other programs are left out."""
    copies = []
    try:
        snapshots = [(snapshot, dict(tag.split("=", 1) for tag in snapshot.get("tags") or [] if "=" in tag))
                     for snapshot in json.loads(listing) or []]
        notes = {tags["transfer"]: unquote(tags.get("lacks", "")) or "files"
                 for _, tags in snapshots if tags.get("aurora") == "note" and tags.get("transfer")}
        for snapshot, tags in snapshots:
            if tags.get("aurora") == "1" and tags.get("cluster") and ITEM.fullmatch(tags.get("item", "")):
                time = datetime.fromisoformat(snapshot["time"]).astimezone()
                copies.append(Copy(snapshot["id"], time, tags, notes.get(tags.get("transfer", ""), "")))
    except (ValueError, KeyError) as e:
        raise Failure(f"cannot understand restic's list of snapshots: {e}") from None
    return sorted(copies, key=lambda copy: copy.time)


def parse_state(archive: bytes) -> State:
    files = {}
    try:
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r:") as tar:
            for member in tar:
                content = tar.extractfile(member) if member.isfile() else None
                # A name becomes part of a path, so one that could leave its directory is left out.
                if content and not {"", ".."} & set(member.name.split("/")):
                    files[member.name] = content.read()
        flags = json.loads(files.pop("flags.json"))
        if not all(re.fullmatch(r"\w+", name) and isinstance(value, str) for name, value in flags.items()):
            raise ValueError("flags.json has no flags")
        return State(files.pop("backup"), flags, files)
    except (tarfile.TarError, ValueError, KeyError, AttributeError) as e:
        raise Failure(f"the copy of the state is corrupt ({e}). Choose an older one with --at.") from None


class Repository:
    def __init__(self, machine: Machine, offsite_file: str) -> None:
        self.machine = machine
        self.restic = ["aurora-scheduler", "restic", offsite_file, "--no-lock", "--no-cache"]

    def copies(self) -> list[Copy]:
        listing = self.machine.attempt(*self.restic, "snapshots", "--json")
        return parse_copies(self.machine.checked("reading the repository", listing))

    def dump_command(self, copy: Copy) -> list[str]:
        return [*self.restic, "dump", copy.id, f"/{copy.tags['item'].replace('/', '+')}.tar"]

    def state(self, copy: Copy) -> State:
        dump = self.machine.attempt(*self.dump_command(copy), timeout=DOWNLOAD_TIMEOUT_S)
        return parse_state(self.machine.checked("reading the copy of the state (--at chooses an older one)", dump))


def choose_state(copies: Sequence[Copy], cluster: str) -> Copy:
    """The newest of the newest generation. It must have jobs: a cluster that was set up to take the restore has copied
    its empty state since."""
    newest = {copy.cluster: copy for copy in sorted(copies, key=lambda copy: copy.generation)
              if copy.name == STATE and copy.tags.get("jobs") != "0" and copy.cluster.startswith(cluster)}
    if not newest:
        raise Failure("the repository has no copy of a state with jobs, or the options exclude all of them")
    if len(newest) > 1:
        rows = [f"  {copy.cluster}  {copy.tags.get('name')}, jobs: {copy.tags.get('jobs')}, {copy.time:%F %T %Z}"
                for copy in newest.values()]
        raise Failure("\n".join(["the repository has several clusters. Choose one with --cluster:", *rows]))
    return newest.popitem()[1]


def newest_data(copies: Sequence[Copy], state: Copy) -> dict[str, Copy]:
    return {copy.name: copy for copy in sorted(copies, key=lambda copy: copy.generation)
            if copy.name != STATE and copy.cluster == state.cluster and state.descends_from(copy)}


def states_like(copies: Sequence[Copy], other: Copy) -> list[Copy]:
    """The copies of a state with jobs in the same cluster and generation."""
    return [copy for copy in copies if copy.name == STATE and copy.tags.get("jobs") != "0"
            and (copy.cluster, copy.generation) == (other.cluster, other.generation)]


def passed_over(copies: Sequence[Copy], state: Copy, data: Mapping[str, Copy | None]) -> list[Copy]:
    """For each part, the newest copy outside the state's lineage, if that is newer than the chosen one."""
    chosen = {STATE: state, **data}
    newest = {copy.name: copy for copy in copies if copy.cluster == state.cluster and not state.descends_from(copy)}
    return [newest[name] for name, own in chosen.items()
            if name in newest and (not own or newest[name].time > own.time)]
