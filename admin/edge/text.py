"""Turns an operator's file into text, for the edge and aurora-setup. mesos/agent/scripts/text.sh does the same."""
import codecs

# The mark of UTF-32 may begin like that of UTF-16, and so comes first.
CODECS = {codecs.BOM_UTF32_LE: "utf-32", codecs.BOM_UTF32_BE: "utf-32",
          codecs.BOM_UTF16_LE: "utf-16", codecs.BOM_UTF16_BE: "utf-16", b"": "utf-8-sig"}


def decode(content: bytes, errors: str = "strict") -> str:
    """A byte order mark decides, and other input is UTF-8. CRLF becomes LF. A ValueError names the line, and quotes
    nothing."""
    codec = next(name for mark, name in CODECS.items() if content.startswith(mark))
    try:
        text = content.decode(codec, errors)
        if "\0" not in text:
            return text.replace("\r\n", "\n")
        valid = text.partition("\0")[0]
    except UnicodeDecodeError as e:
        valid = e.object[:e.start].decode(e.encoding)

    line = valid.count("\n") + 1
    raise ValueError(f"line {line} is not {codec.removesuffix('-sig').upper()} text")
