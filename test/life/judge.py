"""The rules of the walk, for one environment. README.md lists them.

The judge asks the application, the kernel and restic. From the product it takes only what it then checks: exit
statuses, messages, and the release that `app status` names.
"""
import itertools
import json
import re
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import quote

from excuses import BOOT_S, SETTLE_S, may_fail, unexcused
from history import TIMED_OUT, Action, Kind, Outage, Visit
from operations import Team, say
from outside import Visitor, visit

ITEM_S = 90  # more than a worker's `stop`
ORDER = "/cgi-bin/sql?" + quote("insert into orders values (") + "{}" + quote(
    ") returning pg_postmaster_start_time()")
STATELESS = ("web", "worker")


@dataclass
class Finding:
    rule: str
    text: str


def comes_true(condition: Callable[[], object], seconds: float = SETTLE_S) -> bool:
    deadline = time.time() + seconds
    while not condition():
        if time.time() > deadline:
            return False
        time.sleep(1)
    return True


def works(kind: str, v: Visit) -> bool:
    if kind == "order":
        return v.status == 200 and v.text.endswith("done")
    return v.status == 200 or (kind == "stranger" and v.status == 401)


def some(numbers: set[int]) -> str:
    return f"{len(numbers)} rows, from {min(numbers)} to {max(numbers)}"


class Judge:
    def __init__(self, team: Team, history: list[Action], findings: list[Finding]) -> None:
        self.team, self.shop, self.server, self.findings = team, team.shop, team.server, findings
        self.history, self.round = history, 0
        self.actions: list[Action] = []  # of this round, with the server's faults
        web = self.shop.host("web")
        self.visitors = {"order": Visitor(web, ORDER, 1).start(),
                         "stranger": Visitor(web, "/cgi-bin/page", 0.3, login="").start(),
                         "wiki": Visitor(self.shop.host("wiki"), "/", 0.5).start(),
                         "static": Visitor(self.shop.host("static"), "/", 1).start()}
        self.power_cuts: list[Action] = []
        self.judged_attempts = 0
        self.start_afresh()

    def start_afresh(self) -> None:
        """What has happened so far is not judged."""
        self.since = time.time()
        self.rows, self.rows_since = self.numbers("select n from orders"), self.since
        self.wiki = visit(self.shop.host("wiki"), "/").text
        self.tag, self.wiki_codes = 0, list[int]()  # after the last round; the tag is 0 if it is not known

    def require(self, holds: object, rule: str, text: str) -> bool:
        if not holds:
            self.findings.append(Finding(rule, f"round {self.round}, {self.shop.environment}: {text}"))
            say(f"VIOLATION of `{rule}` in {self.findings[-1].text}")
        return bool(holds)

    def numbers(self, query: str) -> set[int]:
        return set(map(int, self.team.sql(query) or []))

    def of_kind(self, *kinds: Kind) -> list[Action]:
        return [a for a in self.actions if a.kind in kinds and a.runs]

    def containers(self) -> dict[str, list[int]]:
        return self.server.containers(self.shop.environment)

    def failing_visitors(self, since: float) -> list[str]:
        def is_served(kind: str, visits: list[Visit]) -> bool:
            return bool(visits) and visits[-1].began > since and works(kind, visits[-1])

        return [kind for kind, visitor in self.visitors.items() if not is_served(kind, visitor.visits)]

    def judge_run(self, a: Action) -> None:
        run = a.last
        cause = a.always_fails or (a.first_fails if len(a.runs) == 1 else "")
        self.require(run.status != TIMED_OUT, "ends", f"{a.name} has not ended")
        if cause and run.status == 0:
            self.require(False, "status", f"{a.name} exits with 0 in run {len(a.runs)}: {run.output[-300:]}")
            return
        if run.status in (0, TIMED_OUT) or may_fail(a, self.actions, self.history):
            return

        if not self.require(cause, "succeeds", f"{a.name} fails in run {len(a.runs)}: {run.output[-400:]}"):
            return
        # A release prints the output of its tasks below the line that a notification has.
        lines = re.findall(r"(?m)^.*Release \d+ .*failed.*$", run.output) if a.kind == Kind.RELEASE else []
        message = lines[0] if lines and len(a.runs) == 1 else run.output
        self.require(re.search(cause, message) or (a.broken_job and len(a.runs) > 1), "cause",
                     f"{a.name} does not name `{cause}`: {message[-400:]}")

    def judge_dump(self, a: Action) -> None:
        """The newest copy has all rows that were acknowledged before the command began."""
        if a.last.status or self.of_kind(Kind.RESTORE, Kind.DESTRUCTION):
            return
        newest = self.server.repository.dumps(self.shop.key("db"))[-1]
        missing = (self.rows | self.acknowledged(self.rows_since, a.last.began)) - newest.rows
        self.require(not missing, "dump", f"after {a.name}, the newest copy lacks {missing and some(missing)}")

    def judge_destruction(self) -> None:
        is_gone = comes_true(lambda: not self.containers())
        self.require(is_gone, "runs", f"these have outlasted the destruction: {self.containers()}")

    def judge_service(self) -> bool:
        since = time.time()
        seconds = BOOT_S if self.of_kind(Kind.POWER_CUT) else SETTLE_S
        comes_true(lambda: not self.failing_visitors(since), seconds)
        failing = {kind: self.visitors[kind].visits[-1].text[:100] for kind in self.failing_visitors(since)}
        return self.require(not failing, "works", f"these requests keep failing: {failing}")

    def claimed_code(self) -> int:
        """Each release has its code as its message."""
        def ask(subcommand: str) -> dict:
            return json.loads(self.server.type(f"aurora app {subcommand} --json {self.shop.key('store')}", None))

        releases = {r["number"]: r for r in ask("history")["releases"]}
        release = releases[ask("status")["release"]]
        while release["revertsTo"] in releases:
            release = releases[release["revertsTo"]]
        return int(release["message"])

    def judge_containers(self, when: str, wanted: Action | None = None) -> None:
        """wanted: a release that has succeeded, and that no other deployment has followed."""
        def are_steady(found: dict[str, list[int]]) -> bool:
            return (set(found) == {"db", "static", "wiki", *STATELESS} and len(found["web"]) in (1, 2)
                    and all(len(codes) == 1 for job, codes in found.items() if job != "web")
                    and len(set(found["web"])) == 1)

        comes_true(lambda: are_steady(self.containers()))
        found, claimed = self.containers(), self.claimed_code()
        codes = {code for job in STATELESS for code in found.get(job, [])}
        self.require(are_steady(found) and codes == {claimed}, "runs",
                     f"{when}, `app status` names build {claimed}, but these run: {found}")
        editions = {tuple(visit(self.shop.host("web"), "/cgi-bin/page").text.split()[1:2]) for _ in range(4)}
        self.require(editions == {(str(claimed),)}, "runs",
                     f"{when}, `app status` names build {claimed}, but the site says {editions}")
        if wanted:
            self.require(codes == {wanted.code} and self.has_right_wiki(wanted, found.get("wiki", [])), "status",
                         f"{wanted.name} was the last and has succeeded, but these run: {found}")

    def has_right_wiki(self, wanted: Action, codes: list[int]) -> bool:
        """A job with `data` keeps its image while the name is unchanged, unless the release is forced."""
        if wanted.is_forced or wanted.tag == wanted.code:
            return codes == [wanted.code]

        others = [a for a in self.of_kind(Kind.RELEASE, Kind.REVERT, Kind.DESTRUCTION) if a.code != wanted.code]
        is_unchanged = self.tag == wanted.tag and not others
        return codes == self.wiki_codes or not is_unchanged

    def remember_images(self, release: Action | None) -> None:
        self.tag, self.wiki_codes = release.tag if release else 0, self.containers().get("wiki", [])

    def judge_routes(self, a: Action) -> None:
        status = visit(self.shop.host("web"), "/").status
        self.require((status == 200) == ("/" in a.paths), "status", f"after the {a.name}, / has the status {status}")

    def judge_migration(self, a: Action) -> None:
        self.require(a.last.status or a.code in self.numbers("select code from migrations"), "migration",
                     f"{a.name} has succeeded, but the database lacks its migration")

    def judge_settings(self) -> None:
        for a in self.actions:
            if a.word == self.team.word and a.word and a.last.status == 0:
                page = visit(self.shop.host("web"), "/cgi-bin/page").text
                self.require(page.endswith(f" {a.word}"), "status", f"the secret is {a.word}, but the page is {page}")
            if a.instances and a.last.status == 0 and not self.of_kind(Kind.RELEASE, Kind.REVERT, Kind.DESTRUCTION):
                self.require(len(self.containers()["web"]) == a.instances, "status", "the scaling has had no effect")

    def judge_wall(self) -> None:
        for shop in self.shop, self.team.neighbor:
            text = visit(self.shop.host("web"), f"/cgi-bin/call?db.{shop.environment}.shop.aurora").text
            self.require((text == "connected") == (shop is self.shop), "wall", f"a call of {shop.key('db')}: {text!r}")

    def acknowledged(self, since: float, until: float) -> set[int]:
        return {v.number for v in self.visitors["order"].visits
                if since < v.began and v.ended < until and works("order", v)}

    def judge_rows(self) -> None:
        began = time.time()
        found = self.numbers("select n from orders")
        restores = [a for a in self.of_kind(Kind.RESTORE) if a.last.status == 0]
        restore = max(restores, key=lambda a: a.last.ended, default=None)
        base, since, source = self.rows, self.rows_since, "that were acknowledged"
        if restore and restore.dump:
            base, since, source = restore.dump.rows, restore.last.ended, f"after the {restore.name}"

            # A row that is not the dump's must have been written after the switch, which is within the command.
            older = {v.number for v in self.visitors["order"].visits if v.ended < restore.runs[-1].began}
            extra = (found - base) & older
            self.require(not extra, "rows", f"{extra and some(extra)} have outlasted the {restore.name}")

        missing = (base | self.acknowledged(since, began)) - found
        self.require(not missing, "rows", f"{missing and some(missing)} are lost {source}")
        self.rows, self.rows_since = found, began

        wiki = visit(self.shop.host("wiki"), "/").text
        is_new = any(a.with_data for a in self.actions)
        self.require((wiki != self.wiki) == is_new, "rows", f"the wiki's page was {self.wiki}, and is {wiki}")
        self.wiki = wiki

    def outages(self, kind: str) -> list[Outage]:
        """Those that have begun since the last judgement."""
        groups = [list(visits) for _, visits in itertools.groupby(self.visitors[kind].visits, lambda v: works(kind, v))]
        return [Outage(failed, before[-1], after[0] if after else None)
                for before, failed, after in zip(groups, groups[1:], [*groups[2:], []], strict=False)
                if not works(kind, failed[0]) and failed[0].ended > self.since]

    def judge_requests(self) -> None:
        until = time.time()
        for kind in self.visitors:
            for outage in self.outages(kind):
                if failed := unexcused(kind, outage, self.actions):
                    first, last = failed[0], failed[-1]
                    self.require(False, "requests",
                                 f"{len(failed)} requests of `{kind}` have failed in {last.ended - first.began:.0f} s "
                                 f"from {time.strftime('%T', time.localtime(first.began))}: {first.status} "
                                 f"{first.text[:100]!r}")

        leaks = [v for v in self.visitors["stranger"].visits if v.ended > self.since and v.text.startswith("private")]
        self.require(not leaks, "private", f"{len(leaks)} visits without a login have got the private page")
        self.since = until

    def judge_items(self) -> None:
        """Only a power cut may interrupt an item."""
        self.power_cuts += self.of_kind(Kind.POWER_CUT)
        attempts = self.server.queue.attempts[self.shop.environment]
        ended = [a for a in attempts[self.judged_attempts:] if a.began < time.time() - ITEM_S]
        done = Counter(a.item for a in attempts if a.is_done)
        self.judged_attempts += len(ended)

        twice = sorted({a.item for a in ended if done[a.item] > 1})
        self.require(not twice, "items", f"the items {twice} have been done twice")
        dropped = [a.item for a in ended if not a.is_done and not any(
            cut.last.began - ITEM_S < a.began < cut.last.ended for cut in self.power_cuts)]
        self.require(not dropped, "items", f"a worker was cut off in the items {dropped}")
        self.require(attempts and attempts[-1].began > time.time() - ITEM_S, "items", "no worker takes items")
