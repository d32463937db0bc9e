"""The file of a job with `data` names each VOLUME, and an image fills a directory only until it has had files."""
import unittest
from pathlib import Path

import test_image_volumes
from container_agents import give_helpers
from engines import BUSYBOX
from offsite import Repository
from real_mesos import START
from releases import RELEASES, build_release
from test_image_volumes import ENGINE, IDLE, IMAGE, ON_MESOS, AgentCase
from tiers import in_ci
from transfers import service

TIER = "full"

setUpModule = test_image_volumes.setUpModule

# Like WordPress's, it copies its code into a VOLUME only if that has none.
BLOG = f"[ -e /html/index ] || cp /code/index /html; {IDLE}"
UPLOADS = {"size": 50, "mounts": {"uploads": "/html/uploads"}}


def blog(edition: str) -> dict[str, str]:
    files = {"code/index": edition}
    return {"image": ENGINE.add_image(f"localhost/blog:{edition}", settings=("VOLUME /html",), files=files)}


def build_image(name: str, setup: str, *changes: str) -> dict[str, str]:
    ENGINE.run("run", "--name=setup", "--network=none", BUSYBOX, "sh", "-c", setup)
    ENGINE.run("commit", *(f"--change={line}" for line in changes), "setup", f"localhost/{name}")
    ENGINE.run("rm", "setup")
    return {"image": f"localhost/{name}"}


def site(edition: str) -> dict[str, str]:
    return build_image(f"site:{edition}", f"""mkdir -p /www/deep /own; chown -R 1234:1234 /www /own; chmod 700 /own
        echo {edition} | tee /www/index /www/deep/{edition}; chmod 4755 /www/index""", "USER 1234")


def application(*jobs: dict[str, object]) -> dict[str, object]:
    named = [job | {"job": f"www-data/prod/{name}"} for name, job in zip(("web", "db"), jobs, strict=False)]
    return {"application": "www-data/prod/shop", "jobs": named}


class NamesTest(AgentCase):
    def shell(self, command: str, name: str = "db") -> list[str]:
        task = self.running(name)["taskId"]
        (container,) = (c for c in ENGINE.run("ps", "--quiet").split() if task in ENGINE.run("inspect", c))
        return str(ENGINE.run("exec", container, "sh", "-c", command)).split()

    @in_ci
    def test_a_volume_needs_a_mount_or_scratch(self) -> None:
        self.start()
        unnamed = service(BLOG, docker=blog("1"), data=UPLOADS)
        for verb in "job run", "job create":
            said = self.aurora(f"{verb} @db", unnamed, status=None)
            self.assertRegex(said, r'"mounts: {html: /html}".* kept .*"scratch: \[/html\]"')
        self.assertEqual((self.c.tasks(), self.listed("volumes")), ([], []))

        named = UPLOADS | {"scratch": ["/html"]}
        self.aurora("job run @db", unnamed | {"data": named})
        self.shell("echo photo >/html/uploads/photo")
        self.aurora("job run @db", service(BLOG, docker=blog("2"), data=named))
        self.assertEqual(self.shell("until cat /html/index; do sleep 0.1; done; echo; ls /html/uploads"),
                         ["2", "photo"])

        # The same image does not make the line optional.
        self.assertIn("scratch: [/html]", self.aurora("job run @db", unnamed | {"docker": blog("2")}, status=10))

    def test_a_release_is_refused_before_its_first_change(self) -> None:
        self.start()
        web = service(IDLE, docker={"image": BUSYBOX}, data=None)
        self.aurora("job run", application(web, service(IDLE, docker={"image": BUSYBOX}, data=UPLOADS)))
        before = self.running("web"), self.running("db")
        changed = application(web | {"env": {"A": "b"}}, service(BLOG, docker=blog("1"), data=UPLOADS))
        self.assertRegex(self.aurora("job run", changed, status=4), r"(?s)No job was changed.*scratch: \[/html\]")
        self.assertEqual((self.running("web"), self.running("db")), before)

    def test_a_directory_is_filled_once(self) -> None:
        self.start()
        fields = {"data": {"size": 50, "mounts": {"www": "/www", "own": "/own"}}, "storage": {"deep": "/deep"}}
        self.aurora("job run @db", service(IDLE, docker=site("1"), **fields))
        self.assertEqual(self.shell("cat /www/index; stat -c %u:%a /www/index; stat -c %u /www/deep; chmod 700 /own"),
                         ["1", "0:755", "1234"])

        self.aurora("job run @db", service(IDLE, docker=site("2"), **fields))
        self.assertEqual(self.shell("cat /www/index; ls /www/deep; rm -r /www/*"), ["1", "1"])
        self.aurora("job restart @db")
        self.assertEqual(self.shell("ls /www"), [])

    def test_a_mount_at_a_link_of_the_image_is_filled(self) -> None:
        self.start()
        image = build_image("linked:1", "mkdir -p /real/files; echo seed >/real/files/seed; ln -s real/files /link")
        self.aurora("job run @db", service(IDLE, docker=image, data={"size": 50, "mount": "/link"}))
        self.assertEqual(self.shell("cat /link/seed"), ["seed"])

    def test_the_user_of_an_image_owns_a_whole_volume_and_others_still_write_storage(self) -> None:
        self.start()
        other = {"image": ENGINE.add_image("localhost/other:1", settings=("USER 77",))}
        self.aurora("job run @web", service(IDLE, docker=other, data=None, storage={"www": "/srv"}))
        self.aurora("job run @db", service(IDLE, docker=site("1"), data={"size": 50, "mount": "/own"},
                                           storage={"www": "/www"}))
        self.assertEqual(self.shell("touch /srv/own; cat /srv/index", "web"), ["1"])
        self.shell("chmod 700 /own && touch /own/rows")
        self.aurora("job restart @db")
        self.assertEqual(self.shell("ls /own"), ["rows"])

    @in_ci
    def test_only_a_directory_with_files_of_the_job_refuses_a_file(self) -> None:
        self.start()
        kept = service(IDLE, docker=site("1"), data={"size": 50, "mounts": {"own": "/own", "www": "/www"}},
                       storage={"up": "/up"})
        without_storage = kept | {"storage": None}
        scratch = kept | {"data": {"size": 50, "mounts": {"own": "/own"}, "scratch": ["/www"]}}
        self.aurora("job run @db", kept)
        for job in without_storage, scratch:
            self.assertNotIn("--start-empty", self.aurora("job plan @db", job))

        self.shell("touch /up/photo /www/deep/new")
        self.assertIn("without its files at /up", self.aurora("job run @db", without_storage, status=10))
        self.assertIn("without its files at /www", self.aurora("job run @db", scratch, status=10))

        self.shell("rm /up/photo /www/deep/new")
        self.aurora("job run", {"application": "www-data/prod/shop",
                                "jobs": [scratch | {"storage": None, "job": "www-data/prod/db"}]})
        self.shell("touch /www/deep/lost")
        self.aurora("job restart @db")
        self.assertEqual(self.shell("ls /www/deep"), ["1"])

    def test_the_next_image_does_not_hide_the_files_of_a_volume_that_it_lacks(self) -> None:
        self.start()
        job = self.run_unnamed("db", IMAGE, ":", mount="/srv") | {"docker": {"image": BUSYBOX}}
        self.shell("echo row >/srv-beside/rows")
        scratch = job | {"data": job["data"] | {"scratch": ["/srv-beside"]}}
        self.wait(lambda: "files at /srv-beside" in self.aurora("job plan @db", scratch, status=None), "a report")
        self.assertIn("srv-beside: /srv-beside", self.aurora("job run @db", job, status=10))

        self.aurora("job run @db", job | {"data": {"size": 50, "mounts": {"srv": "/srv", "rows": "/srv-beside"}}})
        self.assertEqual(self.shell("cat /srv-beside/rows; find /srv -name rows"), ["row"])

    def use_programs(self, build: str) -> None:
        """Replaces the programs of the scheduler and of the agent."""
        self.c.scheduler.argv[0] = f"{build}/aurora-scheduler"
        if not ON_MESOS:
            self.c.master.argv[0] = f"{build}/mesos-local"
            return
        start = START if build == self.c.build else Path(build, "../admin/packaging/mesos/start")
        self.c.master.agents[0].argv[0] = str(start)

    def upgrade(self) -> None:
        agent = self.c.master.agents[0] if ON_MESOS else self.c.master
        self.c.scheduler.stop()
        if ON_MESOS:
            agent.kill9()
        else:
            agent.stop()
        self.use_programs(self.c.build)
        agent.spawn()
        self.c.scheduler.start()

    def test_a_hidden_volume_of_the_last_release_keeps_its_files(self) -> None:
        repository = Repository(self.c.dir)
        repository.fill()
        repository.start()
        self.addCleanup(repository.kill9)
        self.c.scheduler.argv.append(f"-offsite_file={repository.file}")
        if ON_MESOS:
            give_helpers(self.c)
        self.use_programs(build_release(RELEASES[-1]))
        self.c.start()

        data = {"size": 50, "backup": {"while": "stopped", "cron": "0 3 29 2 *"}}
        job = service(IDLE, docker={"image": IMAGE}, data=data | {"mount": "/srv"})
        self.aurora("job run @db", job)
        self.shell("echo upload >/srv/upload; for i in $(seq 50); do echo $i >/srv-beside/private$i; done")
        look = "ls /srv-beside | wc -l; cat /srv/upload; find /srv -name 'private*'"
        self.assertEqual(len(self.shell(look)), 2 + 50)

        self.upgrade()
        self.aurora("job restart @db")
        self.assertEqual(self.shell(look), ["50", "upload"])
        self.aurora("volume backup @db/0")
        (hidden,) = repository.copies("volume/www-data/prod/db/0")

        named = job | {"data": data | {"mounts": {"srv": "/srv", "private": "/srv-beside"}}}
        self.aurora("job run @db", named)
        self.assertEqual(self.shell(look), ["50", "upload"])
        self.aurora("volume backup @db/0")

        for option in "", f"--id={hidden['short_id']}":
            self.shell("rm /srv-beside/* /srv/upload")
            self.aurora(f"volume restore --stop --yes {option} @db/0")
            self.assertEqual(self.shell(look), ["50", "upload"])

        self.aurora("job revert @db 1")
        self.assertEqual(self.shell(look), ["50", "upload"])


if __name__ == "__main__":
    unittest.main()
