"""Removes all but the newest images of each repository from a registry. Arguments: its URL, and how many stay."""

import json
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from typing import Any

URL, KEEP = sys.argv[1], int(sys.argv[2])
MANIFEST_TYPES = (
    "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "
    "application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json"
)


def call(path: str, method: str = "GET") -> tuple[Any, Any]:
    """Returns the body and the headers."""
    url = urllib.parse.urljoin(f"{URL}/v2/", path)
    request = urllib.request.Request(url, headers={"Accept": MANIFEST_TYPES}, method=method)
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.loads(response.read() or "null"), response.headers


def entries(path: str, field: str) -> Iterator[str]:
    """A long list has several pages."""
    while path:
        body, headers = call(path)
        yield from body[field] or []
        path = headers.get("Link", "<>")[1:].partition(">")[0]


def examine(repository: str, reference: str) -> tuple[str, list[str]]:
    """When the image was built, and the digests of its manifests. An image for several platforms has one for each."""
    manifest, headers = call(f"{repository}/manifests/{reference}")
    own = headers["Docker-Content-Digest"]
    if "manifests" not in manifest:
        config, _ = call(f"{repository}/blobs/{manifest['config']['digest']}")
        return config.get("created", ""), [own]

    parts = [examine(repository, entry["digest"]) for entry in manifest["manifests"]]
    return max(built for built, _ in parts), [own, *(digest for _, digests in parts for digest in digests)]


def clean(repository: str) -> None:
    images = {tag: examine(repository, tag) for tag in entries(f"{repository}/tags/list", "tags")}

    # Images of the same age stay or go together: a reproducible build gives all of them one date.
    dates = sorted({built for built, _ in images.values()}, reverse=True)[:KEEP]
    staying = {tag for tag, (built, _) in images.items() if built in dates or tag.startswith("prod")}
    spared = {digest for tag in staying for digest in images[tag][1]}
    for tag, (_, digests) in images.items():
        if digests[0] in spared:
            continue
        print(f"Removing {repository}:{tag}")
        for digest in digests:
            if digest not in spared:
                call(f"{repository}/manifests/{digest}", "DELETE")
                spared.add(digest)


if KEEP < 1:
    sys.exit("At least one image must stay.")
failures = []
for name in entries("_catalog", "repositories"):
    try:
        clean(name)
    except urllib.error.HTTPError as error:
        # A repository whose first push was interrupted has no list of tags.
        if error.code != 404 or not error.url.endswith("/tags/list"):
            failures.append(f"{name}: {error}")
sys.exit("\n".join(failures) or 0)
