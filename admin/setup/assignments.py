"""Finds the variables that a settings file sets, without running it."""
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

COMPUTED = "\0"  # stands for a part of a value that only running the file would give
OTHERS = "*"  # the entry for all variables without one; only a statement that may set any variable adds it
MAX_INCLUDES, MAX_VALUE_LENGTH = 32, 1 << 20

SUBSTITUTION = r"\$\((?:[^()]|\((?:[^()]|\([^()]*+\))*+\))*+\)|`[^`]*+`|\$\{(?:[^{}]|\{[^{}]*+\})*+\}"
QUOTED = rf"""\$'(?:\\.|[^'\\])*+'|'[^']*+'|"(?:\\.|{SUBSTITUTION}|[^"\\])*+\""""
WORD = rf"""(?:\\.|{QUOTED}|{SUBSTITUTION}|[^ \t\n;&|()'"`\\])++"""
TOKEN = re.compile(rf"(?:[ \t]|\\\n|#[^\n]*)++|(?P<token>&&|\|\||[\n;&|()]|{WORD})", re.S)
IN_DOUBLE_QUOTES = re.compile(rf"""\\[$`"\\\n]|{SUBSTITUTION}|\$(?:\w+|[-$?!#@*\[])""")
IN_WORD = re.compile(rf"\\.|{QUOTED}|{SUBSTITUTION}|\$(?:\w+|[-$?!#@*\[])|(?<![^:\n])~", re.S)
ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)(\+?)=(.*)", re.S | re.ASCII)
SEPARATORS = "\n", ";", "&", "|", "&&", "||", "(", ")"
BLOCK_STARTS = "if", "case", "for", "while", "until", "{", "("
BLOCK_ENDS = "fi", "esac", "done", "}", ")"
DECLARATIONS = "export", "declare", "readonly", "typeset"

# A program cannot set the shell's variables. Of Bash's own commands, only the first list is known not to.
HARMLESS_COMMANDS = ": [ [[ test true false echo ulimit umask type hash".split()
OTHER_BUILTINS = """. alias bg bind break builtin caller cd command compgen complete compopt continue coproc declare
    dirs disown enable eval exec exit export fc fg function getopts help history jobs kill let local logout mapfile popd
    printf pushd pwd read readarray readonly return select set shift shopt source suspend time times trap typeset
    unalias unset wait""".split()
SET_BY_THE_SYSTEM = re.compile(r"\d+|_|BASH\w*|EPOCH\w+|HOME|USER|LOGNAME|SHELL|LANG|PWD|E?UID|PPID|S?RANDOM|SECONDS"
                               r"|LINENO|(OS|HOST|MACH)TYPE")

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


@dataclass(frozen=True)
class Command:
    before: str  # the separators around it
    words: list[str]
    after: str


def array_elements(remaining: Iterator[str]) -> Iterator[str]:
    while (element := next(remaining, "")) != ")":
        if not element:
            raise ValueError("a parenthesis is not closed")

        # Bash expands patterns and braces here, and takes [N]= as an index.
        if re.search(r"[*?\[{]", IN_WORD.sub("", element)):
            element += COMPUTED
        if element != "\n":
            yield element


def commands(text: str) -> Iterator[Command]:
    """An array becomes one word, with a line for each element. Any other parenthesis is a command of its own."""
    separator = ""
    words: list[str] = []
    remaining = tokens(text + "\n\n")
    for token in remaining:
        if token not in SEPARATORS:
            words.append(token)
            continue
        if token == "\n" and words == ["then"]:
            continue
        if token == "(" and words:
            elements = list(array_elements(remaining))
            if not words[-1].endswith("="):
                elements = ["()"]
            words[-1] += "\n".join(["", *elements] if words[-1].endswith("+=") else elements)
            continue

        if words:
            yield Command(separator, words, token)
            separator, words = token, []
        if token in ("(", ")"):
            yield Command(separator, [token], "")


def value_in(values: Mapping[str, str], name: str) -> str:
    return values.get(name, values.get(OTHERS, ""))


class Script:
    """The variables of a Bash script. Errors are ValueErrors, and quote no line, since it may have a password."""

    def __init__(self, environment: dict[str, str], load: Callable[[str], str]) -> None:
        """load: returns the text of a file that the script includes."""
        self.environment, self.load = environment, load
        self.values: dict[str, str] = {}
        self.includes = 0
        self.functions: set[str] = set()
        self.special: set[str] = set()  # variables with an attribute, such as read-only, that changes assignments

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
        value = self.values.get(name, self.values.get(OTHERS, self.environment.get(name)))
        if value is None and SET_BY_THE_SYSTEM.fullmatch(name):
            return COMPUTED
        if value is None or (colon and not value):
            return self.expand(default)
        return value

    def expand(self, word: str) -> str:
        value = IN_WORD.sub(self.expand_part, word)
        if len(value) > MAX_VALUE_LENGTH:
            raise ValueError(f"a value has more than {MAX_VALUE_LENGTH} characters")
        return value

    def include(self, path: str, is_conditional: bool) -> None:
        self.includes += 1
        if self.includes > MAX_INCLUDES:
            raise ValueError(f"it includes more than {MAX_INCLUDES} files")
        if not path.startswith("/") or COMPUTED in path:
            raise ValueError("it includes a file that is not named by its full path")
        self.read(self.load(path), is_conditional)

    def forget(self, name: str) -> None:
        self.values[name] = self.values.get(name, "") + COMPUTED

    def forget_all(self) -> None:
        for name in {*self.values, OTHERS}:
            self.forget(name)

    def assign(self, words: list[str], is_conditional: bool) -> None:
        for name, plus, word in (match.groups() for match in map(ASSIGNMENT.fullmatch, words) if match):
            before = value_in(self.values, name) if plus else ""
            self.values[name] = before + self.expand(word)
            if is_conditional or name in self.special:
                self.forget(name)

    def declare(self, words: list[str], is_conditional: bool) -> None:
        options = "".join(word[1:] for word in words if word.startswith("-"))
        operands = [word for word in words[1:] if not word.startswith("-")]
        names = [word.partition("=")[0].removesuffix("+") for word in operands]
        if not all(name.isidentifier() for name in names) or "n" in options:
            self.forget_all()
            self.special.update(re.findall(r"\w+", " ".join(operands)))
            return

        if options.strip("agrx-"):
            self.special.update(names)

        # Bash expands all operands before it assigns the first.
        uses_own = any(re.search(rf"\$\{{?{name}\b", " ".join(operands[i:])) for i, name in enumerate(names, 1))
        self.assign(operands, is_conditional or uses_own)
        if words[0] == "readonly" or "r" in options:
            self.special.update(names)

    def unset(self, names: list[str], is_conditional: bool) -> None:
        for name in names:
            if is_conditional or name in self.special or OTHERS in self.values:
                self.forget(name)
            else:
                self.values.pop(name, None)

    def sets_nothing(self, words: list[str]) -> bool:
        # Assignments before a command apply only to that command.
        name, *arguments = [word for word in words if not ASSIGNMENT.fullmatch(word)]
        if name in self.functions:
            return False
        if name == "set":
            return all(re.fullmatch(r"[-+][aeuxo]+|pipefail|allexport|errexit|nounset", word) for word in arguments)
        return name in HARMLESS_COMMANDS or (name not in OTHER_BUILTINS and bool(re.fullmatch(r"[\w./-]+", name)))

    def run(self, words: list[str], is_conditional: bool) -> None:
        if len(words) > 1 and words[0] in (".", "source"):
            self.include(self.expand(words[1]), is_conditional)
        elif words[0] == "unset" and all(word.isidentifier() or word == "-v" for word in words):
            self.unset([word for word in words[1:] if word != "-v"], is_conditional)
        elif words[0] in DECLARATIONS:
            self.declare(words, is_conditional)
        elif all(map(ASSIGNMENT.fullmatch, words)):
            self.assign(words, is_conditional)
        elif not self.sets_nothing(words):
            self.forget_all()

    def forget_side_effects(self, words: list[str]) -> None:
        """Of ${NAME:=value}, and of assignments in arithmetic."""
        for word in words:
            for name in re.findall(r"\$\{(\w+):?=", word):
                self.forget(name)
            if re.search(r"\$(\(\(|\[).*(=|\+\+|--)", word):
                self.forget_all()

    def enter_blocks(self, command: Command, blocks: list[str]) -> list[str]:
        """Updates the keywords of the open blocks, and returns the words of the statement that follows them."""
        words = list(command.words)
        if words[0] == "function" or (words[0].endswith("()") and "=" not in words[0]):
            if words[0] == "function":
                del words[0]
            self.functions.update(name.removesuffix("()") for name in words[:1])
            del words[:1]

        # A pattern of `case` is no statement, and its parenthesis ends no block.
        if blocks[-1:] == ["case"] and (words == [")"] or command.after == ")"):
            return []

        while words and words[0] in (*BLOCK_STARTS, *BLOCK_ENDS, "then", "else", "elif", "do", "!"):
            keyword = words.pop(0)
            if keyword in BLOCK_ENDS:
                del blocks[-1:]
                return []
            if keyword == "(" and blocks[-1:] == ["("]:  # arithmetic
                self.forget_all()
            if keyword in BLOCK_STARTS:
                blocks.append(keyword)
            if keyword == "for" and words:
                self.forget(words[0])
            if keyword in ("for", "case"):
                return []
        return words

    def read(self, text: str, is_conditional: bool = False) -> dict[str, str]:
        """is_conditional: whether Bash may skip all of the text."""
        blocks: list[str] = []
        previous = Command("", [], "")
        for command in commands(text):
            self.forget_side_effects(command.words)
            words = self.enter_blocks(command, blocks)
            may_be_lost = bool(blocks) or command.before in ("&&", "||", "|") or command.after in ("&", "|")
            if includes_if_present(previous, command, blocks):
                may_be_lost = False
            previous = command
            if not words:
                continue

            # What follows may never run, or may be the text of a here-document.
            if words[0] in ("return", "exit"):
                is_conditional = True
                continue
            self.run(words, is_conditional or may_be_lost)
            is_conditional |= any("<<" in IN_WORD.sub("", word) for word in words)
        return self.values


def includes_if_present(test: Command, command: Command, blocks: list[str]) -> bool:
    """Whether the command includes a file, and its only condition is that this file exists."""
    if test.before in ("&&", "||", "|") or command.after in ("&", "|"):
        return False
    exists = r"(?:\[\[?|test) -[efrs] (\S+)(?: ]]?)?"
    text = f"{' '.join(test.words)} {command.before} {' '.join(command.words)}"
    if blocks == ["if"]:
        return bool(re.fullmatch(rf"if {exists} [;\n] then (?:\.|source) \1", text))
    return not blocks and bool(re.fullmatch(rf"{exists} && (?:\.|source) \1", text))
