"""The links that the ready settings make for sessions in Docker containers (docs/security.md), for tests that start an
agent in another way."""
import contextlib
import os
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def discarded_session_copies() -> Iterator[None]:
    with contextlib.ExitStack() as made:
        for copy in (Path("/stdout"), Path("/stderr")):
            with contextlib.suppress(FileExistsError):
                copy.symlink_to(os.devnull)
                made.callback(copy.unlink)
        yield
