"""Types docs/registry.md on a server that aurora-setup has made, and then loses that server."""

import json
import re
import unittest
from pathlib import Path

import test_production
from engines import root_file_system
from machines import Machine
from official_images import add_image, add_python
from one_server import SERVER
from production import ACME, TRUSTED, Docker, feed
from schedules import NOT_DUE
from test_docs import blocks, commands, read

TIER = "full"

HOST = "registry.example.com"
IMAGE = f"{HOST}/shop"
# The settings of the original.
SETTINGS = {
    "version": "0.1",
    "storage": {"cache": {"blobdescriptor": "inmemory"}, "filesystem": {"rootdirectory": "/var/lib/registry"}},
    "http": {"addr": ":5000"},
}
SITE = {
    "job": "shop/prod/web",
    "registry": {"secret": "registry"},
    "ram": 32,
    "command": "cat /etc/edition; trap exit TERM; sleep 9999 & wait",
    "update": {"watch": "1s"},
}


def add_public_images(server: Machine) -> None:
    files = {
        "etc/entrypoint": 'exec "$@"',
        "etc/docker/registry/config.yml": json.dumps(SETTINGS),
        "bin/registry": '#!/bin/sh\nexec docker-registry "$@"',
    }
    add_image(Docker(server), "registry:2.8", [Path("/usr/bin/docker-registry")], files, ["VOLUME /var/lib/registry"])
    add_python(Docker(server), "python:3.13-slim")


class RegistryTest(test_production.GuideCase):
    def prepare(self) -> None:
        super().prepare()
        self.outside.run("systemctl stop registry")
        for machine in self.server, self.outside:
            self.resolve(machine, SERVER)

    @staticmethod
    def resolve(machine: Machine, address: str) -> None:
        machine.run(f'hosts=$(grep -v {HOST} /etc/hosts) && printf "%s\\n" "$hosts" "{address} {HOST}" >/etc/hosts')

    def follow_the_page(self) -> str:
        """Keeps two images in place of thirty. Returns the pipeline's password."""
        self.save("remove_old_tags.py", read("docs/examples/registry/remove_old_tags.py"))
        for _, before, lines in blocks(read("docs/registry.md").partition("## After the loss")[0]):
            if name := re.search(r"ave this as `(.*)`:$", before):
                text = re.sub(r"\d+ \d \* \* \*", NOT_DUE, "\n".join(lines))
                self.save(name[1], text.replace(":5000 30", ":5000 2") + "\n")
                continue
            typed = commands(lines)
            output = self.type("\n".join(["set -e", *(command.text for command in typed), 'echo "$PUSH_PASSWORD"']))
            self.assertRegex(output, f"(?s){typed[-1].shape()}")
        return output.split()[-1]

    def release(self, edition: str) -> None:
        layer = root_file_system(["sh", "cat", "sleep"], {"etc/edition": f"edition {edition}\n"})
        Docker(self.outside).run("import", "--change=ENV PATH=/bin", "-", f"{IMAGE}:{edition}", data=layer)
        self.outside.run(f"docker push {IMAGE}:{edition}")
        job = SITE | {"docker": {"image": f"{IMAGE}:{edition}"}}
        self.save("shop.json", json.dumps({"application": "shop/prod/store", "jobs": [job]}))
        self.type("aurora job run shop.json")

    def await_edition(self, edition: str) -> None:
        logs = "aurora task logs shop/prod/web/0"
        self.until(f"{edition} runs", lambda: f"edition {edition}" in self.type(logs, None))

    def lose_the_server(self) -> None:
        self.type("aurora_admin offsite_backup_now")
        old, settings = self.server, self.type("cat restic.env")
        trusted = old.run(f"cat {TRUSTED}").stdout
        self.machines.all.remove(old)
        old.close()

        self.server = self.add_server("new", test_production.NEW_SERVER)
        self.save("restic.env", settings)
        feed(self.server, f"cat >{TRUSTED}", trusted.encode())
        self.resolve(self.server, test_production.NEW_SERVER)
        add_public_images(self.server)

    def test_a_site_returns_with_its_registry(self) -> None:
        add_public_images(self.server)
        options = f"--email ops@example.com --offsite ~ops/restic.env --acme-directory {ACME}"
        self.server.run(f"SUDO_USER=ops aurora-setup init {options}")
        password = self.follow_the_page()

        status = f"curl -s -o /dev/null -w '%{{http_code}}' https://{HOST}/v2/_catalog"
        self.until("the route asks for a login", lambda: self.outside.run(status, check=False).stdout == "401")
        self.outside.run(f"docker login -u ci --password-stdin {HOST} <<<{password}")
        for edition in "one", "two", "three":
            self.release(edition)

        def tags() -> list[str]:
            listed = self.outside.run(f"curl -sSf -u ci:{password} https://{HOST}/v2/shop/tags/list").stdout
            return sorted(json.loads(listed)["tags"])

        def blobs() -> int:
            find = "aurora task exec registry/prod/images/0 -- find /var/lib/registry -name data"
            return len(self.type(find).split())

        self.type("aurora cron start registry/prod/cleanup")
        self.until("the oldest tag is removed", lambda: tags() == ["three", "two"])
        before = blobs()
        (backup,) = commands(list(blocks(read("docs/registry.md")))[-1][2])
        self.type(backup.text)
        self.until("the registry is back", lambda: tags() == ["three", "two"])
        self.assertEqual(blobs(), before - 3, "the manifest, the config and the layer of one image")

        self.lose_the_server()
        output = self.server.run("cd ~ops; SUDO_USER=ops aurora-setup restore --yes restic.env", timeout=1800).stdout
        self.assertIn("Everything is restored, and the services are available.", output)
        self.await_edition("three")
        self.type("aurora app revert shop/prod/store")
        self.await_edition("two")


if __name__ == "__main__":
    unittest.main()
