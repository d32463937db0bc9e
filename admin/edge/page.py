"""The page that visitors get while their job is down."""
from pathlib import Path

from .text import decode

MAX_BYTES = 30000  # the response must fit into HAProxy's buffer

DEFAULT_PAGE = """\
<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Temporarily unavailable</title>
<h1>This site is temporarily unavailable</h1>
<p>Please try again in a moment.</p>
</html>
"""


def read_page(path: Path | None) -> tuple[str, str | None]:
    """Also returns what is wrong with the operator's page. The default then serves, so that the edge still starts."""
    if not path:
        return DEFAULT_PAGE, None
    try:
        with open(path, "rb") as f:
            content = f.read(MAX_BYTES + 1)

        # The page is served as UTF-8, which may be longer than the file.
        if len(content) > MAX_BYTES or not 0 < len((page := decode(content)).encode()) <= MAX_BYTES:
            raise ValueError(f"it must have 1 to {MAX_BYTES} bytes")
        return page, None
    except (OSError, ValueError) as e:
        return DEFAULT_PAGE, f"--unavailable-page {path} cannot be used: {e}"
