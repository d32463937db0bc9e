"""Finds the variables that a settings file sets, without running it."""
import re
from collections.abc import Callable, Iterator

COMPUTED = "\0"  # stands for a part of a value that only running the file would give
MAX_INCLUDES, MAX_VALUE_LENGTH = 32, 1 << 20

SUBSTITUTION = r"\$\((?:[^()]|\((?:[^()]|\([^()]*+\))*+\))*+\)|`[^`]*+`|\$\{(?:[^{}]|\{[^{}]*+\})*+\}"
QUOTED = rf"""\$'(?:\\.|[^'\\])*+'|'[^']*+'|"(?:\\.|{SUBSTITUTION}|[^"\\])*+\""""
WORD = rf"""(?:\\.|{QUOTED}|{SUBSTITUTION}|[^ \t\n;&|()'"`\\])++"""
TOKEN = re.compile(rf"(?:[ \t]|\\\n|#[^\n]*)++|(?P<token>&&|\|\||[\n;&|()]|{WORD})", re.S)
IN_DOUBLE_QUOTES = re.compile(rf"""\\[$`"\\\n]|{SUBSTITUTION}|\$\w+""")
IN_WORD = re.compile(rf"\\.|{QUOTED}|{SUBSTITUTION}|\$\w+", re.S)
ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)(\+?)=(.*)", re.S | re.ASCII)
SEPARATORS = "\n", ";", "&", "|", "&&", "||", "(", ")"
BLOCK_STARTS, BLOCK_ENDS = ("if", "case", "for", "while", "until", "{"), ("fi", "esac", "done", "}")

SYSTEMD_LINE = re.compile(
    r"""^[ \t]*(\w+)[ \t]*=[ \t]*((?:(?:'[^']*'|"(?:\\.|[^"\\])*+")[ \t]*)*+)((?:\\.|[^\n\\])*+)""", re.M | re.S)


def of_systemd(text: str) -> dict[str, str]:
    """Reads an EnvironmentFile. A value is the rest of its line, and quotes count only at its start."""
    values = {}
    for name, quoted, rest in SYSTEMD_LINE.findall(text):
        parts = re.findall(r"""(?s)'([^']*)'|"((?:\\.|[^"\\])*)\"""", quoted)
        start = "".join(single + re.sub(r"""\\(?:\n|([$`"\\]))""", r"\1", double) for single, double in parts)
        values[name] = start + re.sub(r"\\(?:\n|(.))", r"\1", rest.rstrip())
    return values


def tokens(text: str) -> Iterator[str]:
    position = 0
    while position < len(text):
        match = TOKEN.match(text, position)
        if not match:
            line = text.count("\n", 0, position) + 1
            raise ValueError(f"a quote in line {line} is not closed")
        position = match.end()
        if match["token"]:
            yield match["token"]


def commands(text: str) -> Iterator[tuple[str, list[str]]]:
    """The separator before each command, and its words. An array becomes one word, with a line for each element."""
    separator = ""
    words: list[str] = []
    remaining = tokens(text + "\n\n")
    for token in remaining:
        if token not in SEPARATORS:
            words.append(token)
        elif token == "(" and words:
            elements = []
            while (element := next(remaining, "")) != ")":
                if not element:
                    raise ValueError("a parenthesis is not closed")
                if element != "\n":
                    elements.append(element)
            words[-1] += "\n".join(["", *elements] if words[-1].endswith("+=") else elements)
        elif words:
            yield separator, words
            separator, words = token, []


class Script:
    """The variables of a Bash script. Errors are ValueErrors, and quote no line, since it may have a password."""

    def __init__(self, environment: dict[str, str], load: Callable[[str], str]) -> None:
        """load: returns the text of a file that the script includes."""
        self.environment, self.load = environment, load
        self.values: dict[str, str] = {}
        self.includes = 0

    def expand_part(self, match: re.Match[str]) -> str:
        part = match[0]
        if part.startswith("\\"):
            return part[1].strip("\n")
        if part.startswith("'"):
            return part[1:-1]
        if part.startswith('"'):
            return IN_DOUBLE_QUOTES.sub(self.expand_part, part[1:-1])

        variable = re.fullmatch(r"\$\{?(\w+)(?:\[[@*]])?(?:(:?)-(.*)(?=}))?}?", part)
        if not variable:
            return COMPUTED
        name, colon, default = variable.groups("")
        value = self.values.get(name, self.environment.get(name))
        if value is None or (colon and not value):
            return self.expand(default)
        return value

    def expand(self, word: str) -> str:
        value = IN_WORD.sub(self.expand_part, word)
        if len(value) > MAX_VALUE_LENGTH:
            raise ValueError(f"a value has more than {MAX_VALUE_LENGTH} characters")
        return value

    def include(self, path: str) -> None:
        self.includes += 1
        if self.includes > MAX_INCLUDES:
            raise ValueError(f"it includes more than {MAX_INCLUDES} files")
        if not path.startswith("/") or COMPUTED in path:
            raise ValueError("it includes a file that is not named by its full path")
        self.read(self.load(path))

    def assign(self, words: list[str], is_conditional: bool) -> None:
        found = [match for match in map(ASSIGNMENT.fullmatch, words) if match]

        # Assignments before another command apply only to that command.
        if len(found) < len(words) and words[0] not in ("export", "declare", "readonly", "typeset"):
            return
        for name, plus, word in (match.groups() for match in found):
            before = self.values.get(name, "") if plus else ""
            self.values[name] = before + self.expand(word) + (COMPUTED if is_conditional else "")

    def read(self, text: str) -> dict[str, str]:
        depth = 0
        for separator, words in commands(text):
            if "{" in words:  # skip the name of a function
                del words[:words.index("{")]
            while words and words[0] in (*BLOCK_STARTS, *BLOCK_ENDS, "then", "else", "elif", "do"):
                keyword = words.pop(0)
                depth += (keyword in BLOCK_STARTS) - (keyword in BLOCK_ENDS)

            if len(words) > 1 and words[0] in (".", "source"):
                self.include(self.expand(words[1]))
            elif words[:1] == ["unset"]:
                self.values = {name: value for name, value in self.values.items() if name not in words}
            else:
                self.assign(words, is_conditional=depth > 0 or separator in ("&&", "||"))
        return self.values
