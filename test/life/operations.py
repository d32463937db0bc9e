"""What a team does to one environment, and what happens to the server. None of it judges."""
import json
import random
import shlex
import time
from urllib.parse import quote

import shop
from history import Action, Kind, Run
from outside import LOGIN, visit
from production import Docker
from readme_server import Server
from shop import Shop


def say(text: str) -> None:
    print(f"{time.strftime('%T')} {text}", flush=True)


def perform(server: Server, where: str, a: Action) -> Action:
    began = time.time()
    if callable(a.command):
        a.command()
        status, output = 0, ""
    else:
        result = server.command(a.command)
        status, output = result.returncode, result.stdout
    a.runs.append(Run(began, time.time(), status, output))
    last_lines = "".join(f"\n{'':12}{line}" for line in output.splitlines()[-6:] if status)
    say(f"  {where}: {a.name}: status {status} after {a.last.ended - began:.0f} s{last_lines}")
    return a


def server_faults(server: Server) -> list[Action]:
    def kill(unit: str) -> str:
        return f"sudo systemctl kill -s KILL --kill-who=main {unit}"

    return [Action("restart of Docker", "sudo systemctl restart docker", Kind.CRASH),
            Action("crash of the scheduler", kill("aurora-scheduler"), Kind.CRASH),
            Action("crash of the agent", kill("aurora-local"), Kind.CRASH),
            Action("docker image prune", "sudo docker image prune -f"),
            Action("power cut", server.cut_the_power, Kind.POWER_CUT)]


class Team:
    """Each method of OPERATIONS prepares an operation, and returns its action."""

    OPERATIONS = ["release", "slow_release", "refused_release", "interrupted_migration", "broken_release",
                  "broken_release", "forced_release", "broken_forced_release", "release_of_old_tag", "moved_tag",
                  "other_mounts", "dropped_mount", "revert", "revert_to", "dump", "unloadable_dump", "restore",
                  "restore", "restore_of_neighbor", "rehearsal", "restart", "scaling", "new_secret", "destruction",
                  "destruction_with_data"]
    # A round has at most one operation of each of these sets.
    EXCLUSIVE = [{"forced_release", "broken_forced_release", "release_of_old_tag", "moved_tag"},
                 {"destruction", "destruction_with_data"}]

    def __init__(self, server: Server, own: Shop, neighbor: Shop, rng: random.Random) -> None:
        self.server, self.shop, self.neighbor, self.rng = server, own, neighbor, rng
        self.system_layer = shop.system_layer()
        self.code = self.word = 0
        self.good_tag = 0  # of the last file that has been released

    def sql(self, statement: str) -> list[str] | None:
        """Through the site. None: it has failed."""
        lines = visit(self.shop.host("web"), f"/cgi-bin/sql?{quote(statement)}").text.splitlines()
        return lines[:-1] if lines[-1:] == ["done"] else None

    def provide_static_image(self) -> None:
        """Staging's pipeline has no registry for it, and gives it to Docker directly."""
        name, files = f"{self.shop.repository('static')}:1", shop.layer_without_shell()
        if self.shop.environment == "prod":
            self.server.registry.push(name, [files], shop.STATIC_SETTINGS)
            return
        changes = f"CMD {json.dumps(shop.STATIC_SETTINGS['Cmd'])}", f"USER {shop.STATIC_SETTINGS['User']}"
        Docker(self.server.server).run("import", *(f"--change={line}" for line in changes), "-",
                                       f"{shop.REGISTRY}/{name}", data=files)

    def secrets(self) -> Action:
        values = {"db": "barley", "site": LOGIN, "word": self.word}
        return Action("secrets", " && ".join(f"aurora secret set {self.shop.key(name)} <<<{value}"
                                             for name, value in values.items()))

    def push(self, tag: int, broken_job: str = "", slow_image: str = "") -> None:
        """A new build. tag: an existing one, or 0 for its code."""
        self.code += 1
        layers = [self.system_layer, shop.build_layer(self.code, broken_job)]
        for image, settings in ("app", shop.APP_SETTINGS), ("wiki", shop.WIKI_SETTINGS):
            name = f"{self.shop.repository(image)}:{tag or self.code}"
            self.server.registry.push(name, layers, settings, image == slow_image)

    def build(self, name: str, *, tag: int = 0, is_forced: bool = False, broken_job: str = "", slow_image: str = "",
              mounts: str = "usual") -> Action:
        """Pushes a new build, and saves its file."""
        self.push(tag, broken_job, slow_image)
        tag = tag or self.code

        is_private, paths = self.rng.random() < 0.5, self.rng.choice(shop.PATHS)
        file, note = f"{self.shop.environment}-{self.code}.json", "" if is_forced else str(self.code)
        self.server.save(file, json.dumps(self.shop.file(tag, is_private, paths, mounts, note)))
        return Action(f"{name} of build {self.code} as tag {tag}, {'private' if is_private else 'public'} at "
                      f"{' and '.join(paths)}",
                      f"aurora job run {'--force' if is_forced else ''} --message={self.code} {file}", Kind.RELEASE,
                      code=self.code, tag=tag, is_forced=is_forced, paths=paths, broken_job=broken_job,
                      always_fails=f"at job {broken_job}" if broken_job else "")

    def release(self) -> Action:
        return self.build("release")

    def slow_release(self) -> Action:
        image = self.rng.choice(["app", "wiki"])
        return self.build(f"release with a slow pull of {image}", slow_image=image)

    def refused_release(self) -> Action:
        repository = self.shop.repository(self.rng.choice(["app", "wiki"]))
        a = self.build(f"release with a refused pull of {repository}")
        self.server.registry.refused.add(repository)
        a.first_fails, a.before_retry = "(?i)pull", lambda: self.server.registry.refused.discard(repository)
        return a

    def interrupted_migration(self) -> Action:
        a = self.build("release with a migration that fails once")
        failing = self.server.queue.failing_migrations
        failing.add(self.shop.environment)
        a.first_fails, a.before_retry = "status 1", lambda: failing.discard(self.shop.environment)
        return a

    def broken_release(self) -> Action:
        job = self.rng.choice(["migrate", "web", "worker", "wiki"])
        return self.build(f"release with a broken {job}", broken_job=job)

    def forced_release(self) -> Action:
        return self.build("forced release", tag=self.good_tag, is_forced=True)

    def broken_forced_release(self) -> Action:
        job = self.rng.choice(["migrate", "web", "worker"])
        return self.build(f"forced release with a broken {job}", tag=self.good_tag, is_forced=True, broken_job=job)

    def release_of_old_tag(self) -> Action:
        """It changes only `web`. The jobs that share its image must get the new one too, and the wiki must not."""
        return self.build("unforced release", tag=self.good_tag)

    def moved_tag(self) -> Action:
        """The server gets another image under the present tag, which no release asks for and no task may run."""
        self.push(self.good_tag)
        images = (f"{shop.REGISTRY}/{self.shop.repository(image)}:{self.good_tag}" for image in ("app", "wiki"))
        # The pull is only tried, since the registry may be refusing it, or Docker restarting.
        return Action(f"build {self.code} under tag {self.good_tag}, without a release",
                      "".join(f"sudo docker pull -q {image}; " for image in images) + "true")

    def other_mounts(self) -> Action:
        mounts = self.rng.choice(["renamed", "exchanged", "additional"])
        return self.build(f"release with {mounts} mounts", mounts=mounts)

    def dropped_mount(self) -> Action:
        a = self.build("release without the mount of /uploads", mounts="too few")
        a.always_fails = "--start-empty"
        return a

    def revert(self) -> Action:
        return Action("revert", f"aurora app revert --yes {self.shop.key('store')}", Kind.REVERT)

    def revert_to(self) -> Action:
        """To one of the two newest releases that have succeeded."""
        history = json.loads(self.server.type(f"aurora app history --json {self.shop.key('store')}"))
        number = self.rng.choice(sorted(r["number"] for r in history["releases"] if r["state"] == "SUCCEEDED")[-2:])
        return Action(f"revert to release {number}", f"aurora app revert --yes --to={number} {self.shop.key('store')}",
                      Kind.REVERT, target=number)

    def dump(self) -> Action:
        return Action("dump", f"aurora volume backup {self.shop.key('db/0')}", Kind.DUMP)

    def unloadable_dump(self) -> Action:
        self.sql(shop.ADD_TRAP)
        a = self.dump()
        a.name = "dump that cannot load"
        return a

    def load(self, name: str, options: str, source: Shop, kind: Kind) -> Action:
        """Takes one of the three newest dumps. If all have failed, which is a violation, it tries another dump."""
        dumps, age = self.server.repository.dumps(source.key("db"))[::-1], self.rng.randrange(3)
        if not dumps:
            return self.dump()
        dump = dumps[age % len(dumps)]
        command = f"aurora volume restore {options} --id {dump.id} --from {source.key('db/0')} {self.shop.key('db/0')}"
        a = Action(f"{name} {dump.id[:8]}", command, kind, dump=dump)
        if not dump.can_load:
            a.always_fails = "kinds"
        elif self.shop.database not in dump.databases:
            a.always_fails = self.shop.database
        return a

    def restore(self) -> Action:
        return self.load("restore", "--stop --yes", self.shop, Kind.RESTORE)

    def restore_of_neighbor(self) -> Action:
        return self.load("restore of the neighbor's dump", "--stop --yes", self.neighbor, Kind.RESTORE)

    def rehearsal(self) -> Action:
        return self.load("rehearsal", "--rehearse", self.shop, Kind.REHEARSAL)

    def restart(self, job: str = "db") -> Action:
        return Action(f"restart of {job}", f"aurora job restart --fail-on-give-up {self.shop.key(job)}",
                      Kind.RESTART if job == "db" else Kind.OTHER)

    def scaling(self) -> Action:
        return Action("scaling", f"aurora job scale {self.shop.key('web')} 2", instances=2)

    def new_secret(self) -> Action:
        self.word += 1
        command = f"aurora secret set {self.shop.key('word')} <<<{self.word} && {self.restart('web').command}"
        return Action("new secret", command, word=self.word)

    def destruction(self, options: str = "") -> Action:
        return Action(f"destruction {options}".strip(),
                      f"aurora app destroy --yes --if-exists {options} {self.shop.key('store')}", Kind.DESTRUCTION,
                      with_data=bool(options))

    def destruction_with_data(self) -> Action:
        return self.destruction("--with-data")

    def way_back(self) -> Action:
        """After --with-data. Production takes its secrets and its last copy; staging sets them, and takes a dump."""
        file, db = f"{self.shop.environment}-db.json", self.shop.key("db")
        self.server.save(file, json.dumps(self.shop.db()))
        restore = f"aurora volume restore --yes --job-file {file} {db}/0"
        if self.shop.environment == "prod":
            # Only a secret that the application has named is deleted.
            keys = [self.shop.key(name) for name in ("db", "site", "word")]
            secrets = " && ".join(f"if [[ $(aurora secret list 2>&1) = *'{key} is deleted'* ]]; "
                                  f"then aurora secret restore {key}; fi" for key in keys)
            return Action("way back", f"{secrets} && {restore}")

        dumps = [d for d in self.server.repository.dumps(db) if d.can_load and self.shop.database in d.databases]
        return Action("way back", f"{self.secrets().command} && {restore} --id {shlex.quote(dumps[-1].id)}",
                      Kind.RESTORE, dump=dumps[-1])
