"""Text in man pages."""
import re


def roff(text):
    """A line of text: backslashes, dashes and quotes stand for themselves, and nothing is a request."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga")
    return re.sub(r"^\.", r"\\&.", text)
