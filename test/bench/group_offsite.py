"""An off-site backup of a volume, beside `tar | restic`, what a night of uploads adds to the repository, and the
scheduled copy of a directory that has not changed.

$TRANSFER_SCALE multiplies the size of the first."""
import os
import random
import subprocess
import time
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from group_transfer import KEY, MEGABYTES, memory_mb
from offsite import Repository
from table import median, row
from transfers import service

UPLOADS, NIGHTS, UNCHANGED = 3000, 5, 100_000


def write_new_file(top):
    """restic would store a repeated block only once."""
    with (top / "large").open("wb") as f:
        f.writelines(os.urandom(1 << 20) for _ in range(MEGABYTES))
    os.sync()


def measure(c, repository):
    env = client_env(c.scheduler.http_port)
    run_aurora("job", "run", KEY, "-", job=service(size=MEGABYTES + 100), env=env, build=c.build)
    run_aurora("job", "stop", KEY, env=env, build=c.build)
    wait_until(lambda: "verifiedMs" in str(c.rpc("listVolumes")), 300, what="the first copy of the state")
    source, = Path(c.dir).glob("mesos/volumes/*/roles/*/*")

    write_new_file(source)
    began = time.monotonic()
    with subprocess.Popen(["tar", "-C", source, "-cf", "-", "."], stdout=subprocess.PIPE) as tar:
        repository.restic("backup", "--stdin", stdin=tar.stdout)
    tar_s = time.monotonic() - began

    write_new_file(source)
    before_mb, began = memory_mb(c, "VmRSS"), time.monotonic()
    run_aurora("volume", "backup", f"{KEY}/0", env=env, build=c.build, timeout=3600)
    return {"backup": time.monotonic() - began, "tar": tar_s, "memory": memory_mb(c, "VmHWM") - before_mb,
            "loop": c.scheduler.var("loop_cpu_micros_max") / 1000}


def add_uploads(top, count, chance):
    for _ in range(count):
        name = chance.randbytes(16).hex()
        (top / name[:2]).mkdir(exist_ok=True)
        (top / name[:2] / name).write_bytes(chance.randbytes(int(chance.lognormvariate(10.3, 1.2))))


def measure_growth(c, repository):
    """Returns the percentages that a night with 1% of new files adds: with our backup, and with restic on the files."""
    env = client_env(c.scheduler.http_port)
    source, = Path(c.dir).glob("mesos/volumes/*/roles/*/*")
    (source / "large").unlink(missing_ok=True)
    plain = Path(c.dir, "plain")
    repository.restic("--repo", plain, "init")

    sizes, chance = [(bytes_in(repository.files), bytes_in(plain))], random.Random(1)
    for count in UPLOADS, *[UPLOADS // 100] * NIGHTS:
        add_uploads(source, count, chance)
        run_aurora("volume", "backup", f"{KEY}/0", env=env, build=c.build, timeout=3600)
        repository.restic("--repo", plain, "backup", source)
        sizes.append((bytes_in(repository.files), bytes_in(plain)))
    return [100 * (last - first) / NIGHTS / (first - empty)
            for empty, first, last in zip(sizes[0], sizes[1], sizes[-1], strict=True)]


def bytes_in(repository):
    return sum(path.stat().st_size for path in repository.glob("data/*/*"))


def cpu_seconds(pid):
    """Of the process and all its descendants, including those that have ended."""
    try:
        ticks = sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]))
        children = [child for path in Path(f"/proc/{pid}/task").glob("*/children")
                    for child in path.read_text().split()]
    except OSError:
        return 0
    return ticks / os.sysconf("SC_CLK_TCK") + sum(map(cpu_seconds, children))


def measure_unchanged(build):
    """Returns the CPU time that the scheduler, the agent and restic take in a minute with one such copy."""
    with Cluster(build, flags=["-mesos_role=aurora"], start=False) as c:
        repository, top = Repository(c.dir), Path(c.dir, "shared/aurora-storage/www-data/prod/up")
        for n in range(UNCHANGED):
            (top / f"{n % 256:x}").mkdir(parents=True, exist_ok=True)
            (top / f"{n % 256:x}/{n}").touch()
        c.scheduler.argv += [f"-offsite_file={repository.file}", f"-shared_storage={c.dir}/shared"]

        def await_copy():
            def directory():
                items = c.rpc("listVolumes")["result"]["volumesResult"]["offsite"]["items"]
                return next((item for item in items if item["kind"] == "DIRECTORY"), {})

            began_ms = time.time() * 1000
            while directory().get("copiedMs", 0) < began_ms:
                assert time.time() < began_ms / 1000 + 900, directory()
                time.sleep(2)
            return directory()["copyId"], cpu_seconds(os.getpid()) - time.process_time()

        repository.start()
        try:
            c.start()
            job = service(storage={"up": {"mount": "up", "backup": {"cron": "* * * * *"}}})
            env = client_env(c.scheduler.http_port)
            run_aurora("job", "run", "www-data/prod/web", "-", job=job, env=env, build=build)

            # The upkeep that follows the first copy is over after the third.
            (copy, _), _, (_, before), (same, after) = (await_copy() for _ in range(4))
            assert same == copy
            return after - before
        finally:
            repository.kill9()


def run(build, rounds):
    results, growth = [], None
    for _ in range(min(rounds, 2)):
        with Cluster(build, flags=["-mesos_role=aurora"], start=False) as c:
            repository = Repository(c.dir)
            repository.variables["GOMAXPROCS"] = "2"
            c.scheduler.argv += [f"-offsite_file={repository.file}"]
            repository.start()
            try:
                c.start()
                results.append(measure(c, repository))
                growth = growth or measure_growth(c, repository)
            finally:
                repository.kill9()

    backup_s, tar_s = (median([r[name] for r in results]) for name in ("backup", "tar"))
    row(f"volume backup, {MEGABYTES} MB", f"{backup_s:.1f} s", f"tar into restic: {tar_s:.1f} s",
        f"{tar_s / backup_s:.2f}", ">= 0.8")
    row("a night with 1% of new uploads adds", f"{growth[0]:.1f}%", f"restic on the files: {growth[1]:.1f}%",
        f"{growth[0] / growth[1]:.1f}", "<= 3%")
    row(f"the copy of {UNCHANGED:,} unchanged files, CPU time", f"{measure_unchanged(build):.2f} s", aim="< 2 s")
    row("the leader's growth, without restic", f"{max(r['memory'] for r in results):.0f} MB", aim="< 64 MB")
    row("its longest iteration, CPU time", f"{max(r['loop'] for r in results):.1f} ms", aim="< 10 ms")
