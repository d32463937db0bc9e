"""Types docs/production.md on a server that aurora-setup has made, alone and among the other guides for a newcomer.
test/server.py does so in a new Debian."""
import re
import shlex
import tempfile
import unittest

from debian_image import install_build
from machines import Machine, Machines
from official_images import add_postgres, add_redis
from one_server import OUTSIDE, SERVER
from production import ACME, TRUSTED, Docker, ProductionTest, enable_docker, feed
from schedules import NOT_DUE
from test_docs import FIRST_STEPS, Command, blocks, commands, read
from tiers import extended

TIER = "ci"

NEW_SERVER = "10.0.0.3"


class GuideCase(ProductionTest):
    # The waits are shorter than on the page, and the nightly backup cannot fall into the test.
    edits = {"update: {watch: 30s": "shutdown_delay: 5s\n    update: {watch: 1s", "0 * * * *": NOT_DUE}

    def add_server(self, name: str, address: str) -> Machine:
        server = self.machines.add(name, address)
        server.run("ln -s / /host && useradd -m ops")
        install_build(server)
        enable_docker(server)

        # Use the daemon's own client. One of version 28 cannot give Docker 20.10 a closed environment's MAC address.
        server.run("cd /usr; [ ! -e local/bin/docker -o ! -e bin/docker ] || mount --bind bin/docker local/bin/docker")

        # The server's disk is in this machine's memory, which may be small.
        server.run("""echo 'LOCAL_FLAGS="--agent-resources=disk:20000;ports:[31000-32000]"' \\
            >>/etc/default/aurora-local""")
        return server

    def setUp(self) -> None:
        self.dir = self.enterContext(tempfile.TemporaryDirectory())
        self.machines = self.enterContext(Machines())
        self.server, self.outside = self.add_server("server", SERVER), self.machines.add("outside", OUTSIDE)
        self.prepare()


class GuideTest(GuideCase):
    def test_from_a_repository_to_production(self) -> None:
        output = self.server.run("SUDO_USER=ops aurora-setup init --email ops@example.com --offsite ~ops/restic.env "
                                 f"--acme-directory {ACME}").stdout
        print(output, flush=True)
        self.assertRegex(output, "docker +passed")
        self.assertNotIn("unknown", output)
        self.follow_the_guide()


@extended
class NewcomerTest(GuideCase):
    """The README's commands for a server, and then the guides of FIRST_STEPS."""

    def enter_on_server(self, command: Command) -> None:
        if command.matches("sudo apt install"):
            return  # add_server() has had that effect
        if command.matches("export "):
            self.shells[self.server] += f"{command.text}\n"
        elif command.matches("aurora task logs"):
            self.until(command.text, lambda: re.search(command.shape(), self.type(command.text, None), re.S))
        elif "sudo " in command.text:
            self.enter_with_sudo(command)
        else:
            self.enter(self.server, command)

    def enter_with_sudo(self, command: Command) -> None:
        """The reader confirms a restore. Its table is that of another cluster, so only the last line is compared."""
        text = command.text.replace("setup init", f"setup init --acme-directory {ACME}")
        text = text.replace("restore restic.env", "restore --yes restic.env")
        output = self.server.run(f'sudo() {{ SUDO_USER=ops "$@"; }}; cd ~ops; {text}', timeout=1800).stdout
        print(f"{self.server.name}$ {text}\n{output}", flush=True)
        if command.matches("sudo aurora-setup restore"):
            command.shown = command.shown[-1:]
        self.assertRegex(output, f"(?s){command.shape()}")

    def follow_on_server(self, text: str) -> None:
        for language, before, lines in blocks(text):
            if name := re.search(r"ave this as `(.*)`:$", before):
                self.save(name[1], "\n".join(lines).replace("0 * * * *", NOT_DUE) + "\n")
            elif language in ("", "sh", "console"):
                for command in commands(lines):
                    self.enter_on_server(command)

    def lose_the_server(self) -> None:
        """An hour has passed, so the state has been copied. The new server gets the images that a registry would have,
        and the old one's place in DNS."""
        self.type("aurora_admin offsite_backup_now")
        old, settings = self.server, self.type("cat restic.env")
        trusted = old.run(f"cat {TRUSTED}").stdout
        self.assertEqual(old.crashes(), "")
        self.machines.all.remove(old)
        old.close()

        self.server = self.add_server("new", NEW_SERVER)
        self.shells[self.server] = self.shells[old]
        self.save("restic.env", settings)
        feed(self.server, f"cat >{TRUSTED}", trusted.encode())
        self.server.run(f"echo {OUTSIDE} registry.example.com >>/etc/hosts")
        moved = shlex.quote(f"s/^{SERVER} shop/{NEW_SERVER} shop/")
        self.outside.run(f'hosts=$(sed {moved} /etc/hosts) && echo "$hosts" >/etc/hosts')
        for image in ("postgres:17", "postgres:18"):
            add_postgres(Docker(self.server), image)
        add_redis(Docker(self.server), "redis:7")

    def test_the_first_guides_in_their_order(self) -> None:
        one_server, _, database, secrets, recovery = map(read, FIRST_STEPS)
        add_postgres(Docker(self.server), "postgres:18")
        add_redis(Docker(self.server), "redis:7")
        self.follow_on_server(read("README.md").partition("## Put it on a server")[2])
        self.follow_on_server(one_server)
        self.follow_the_guide()

        # The later guides leave the shop alone: it can still log in to its database.
        self.follow_on_server(database)
        self.follow_on_server(secrets)
        self.type("aurora job restart shop/prod/web")
        self.await_orders(1)

        self.lose_the_server()
        self.follow_on_server(recovery.partition("## Onto Mesos")[0])
        self.await_orders(1)
        self.assertIn("teapot", self.shell(self.server, "$PSQL -Atc 'select item from orders'"))


if __name__ == "__main__":
    unittest.main()
