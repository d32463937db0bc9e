"""Fails when a module includes or calls what it may not (docs/ARCHITECTURE.md, "Modules")."""
import glob
import os
import re
import sys

C11 = set("assert ctype errno float inttypes limits math stdalign stdarg stdbool stddef stdint stdio stdlib stdnoreturn "
          "string".split()) | {"iconv"}  # the C library's converter of text
# Functions of those headers that reach the outside world have no place in pure modules either.
IMPURE = re.compile(r"\b(fopen|fread|fwrite|printf|fprintf|puts|getenv|system|rand|srand|time|clock|exit|gettimeofday|"
                    r"clock_gettime|socket|open|read|write)\s*\(")
MODULES = {
    "core": dict(may={"core"}, libs={"uthash", "yaml"}, pure=True),
    "net": dict(may={"core", "net"}, libs={"uv", "llhttp", "openssl", "uthash", "isa-l"}),
    "log": dict(may={"core", "log"}, libs={"uv", "lmdb", "protobuf-c", "openssl", "zlib", "uthash", "libdeflate", "isa-l"}),
    "zk": dict(may={"core", "zk"}, libs={"uv", "zookeeper", "cjson", "uthash"}),
    "mesos": dict(may={"core", "net", "mesos"},
                  libs={"uv", "protobuf-c", "openssl", "cjson", "uthash", "archive", "curl", "isa-l"}),
    "admin": dict(may={"core", "net", "log", "zk", "mesos", "admin"},
                  libs={"uv", "cjson", "systemd", "zlib", "openssl", "uthash", "protobuf-c", "ldns", "curl", "libdeflate", "pcre2", "gssapi", "zstd",
                        "isa-l"}),
}
# The subfolders of a module, lowest first: each may include itself and those before it. Files that lie in the module's
# own folder may include all of them, unless the list has a place for that folder, "".
SUBFOLDERS = {
    "core": ["base", "json", "thrift", "launch", "jobspec", "store", "sched", "tokens", "tasks", "usage", "record", "operation",
             "volumes", "placement", "quota", "replace", "jobs", "sla", "cron", "update", "restart", "per_agent", "maintenance",
             "deploy", "status", "secrets",
             "",  # the scheduler's own tables, which may not name the platform either
             "platform/network/routes", "platform/network/traffic", "platform/backup/transfer", "platform/network/addresses",
             "platform/apps/release", "platform/network/certificates", "platform/network/edges", "platform/backup/offsite",
             "platform/apps/destruction", "platform"],
    "log": ["paxos", "disk", "entry"],
    "mesos": ["agent/names", "agent/output", "agent/transfer", "local/master", "local/agent/process", "local/agent", "local"],
    "admin": ["client/lib", "client/jobfile", "client/compose", "client/update", "client/job", "client/task",
              "client/operator", "client", "server/config", "server/process", "api/auth", "api/rpc", "api/events", "api/agents",
              "api/dns", "server/cluster", "server/backup", "server/certificates", "api/http", "server/offsite", "server/usage", "tools", "server"],
}
# The same for the imports of the web interface.
UI_FOLDERS = ["lib", "parts", "pages"]
# Headers of a module's own folder that its subfolders may include.
SHARED_HEADERS = {"log/log.h", "admin/client/verbs.h"}
LIB_OF = [(r"uv\.h|uv/", "uv"), (r"llhttp\.h", "llhttp"), (r"yaml\.h", "yaml"), (r"lmdb\.h", "lmdb"), (r"protobuf-c/", "protobuf-c"),
          (r"zookeeper/", "zookeeper"), (r"cjson/", "cjson"), (r"openssl/", "openssl"), (r"zlib\.h", "zlib"),
          (r"systemd/", "systemd"), (r"ldns/", "ldns"), (r"curl/", "curl"), (r"archive(_entry)?\.h", "archive"),
          (r"libdeflate\.h", "libdeflate"), (r"isa-l/", "isa-l"), (r"pcre2\.h", "pcre2"), (r"gssapi/", "gssapi"),
          (r"zstd\.h", "zstd"),
          (r"uthash\.h|utlist\.h|utarray\.h", "uthash")]
# Folders of other modules that are as pure as the core.
PURE_FOLDERS = {"log/paxos"}
# Functions and variables that a lower subfolder uses although a higher one defines them, with the reason.
UPWARD = {
    "sched_features": "the table of callbacks through which core/sched reaches the features without naming them",
    "sched_extension": "the same for the features and methods of core/platform",
}
# At the start of a line: the name of a function with a body, or of a variable.
DEFINITION = re.compile(r"^(?!typedef|extern)(static )?\w[\w *\n]*?[ *\n](\w+)"
                        r"(?:\([^;{}]*\)\n\{|(?:\[\w*\])* =|(?:\[\w*\])*;)", re.M)
USE = re.compile(r"(?<![\w.])(?<!->)(?<!struct )(?<!enum )[a-z]\w+")

bad = 0


def complain(path, n, text):
    global bad
    bad += 1
    print(f"{path}:{n}: {text}", file=sys.stderr)


def layer_of(sub, order):
    """A directory that is not listed belongs to the nearest listed directory above it."""
    while sub not in order and "/" in sub:
        sub = os.path.dirname(sub)
    return sub


def check_subfolder(path, n, name):
    """A file in a subfolder may include headers of its own subfolder and of those below it."""
    module, _, sub = os.path.dirname(path).partition("/")
    order = SUBFOLDERS.get(module)
    target, _, target_sub = os.path.dirname(name).partition("/")
    if name.startswith("admin/client/") and not path.startswith("admin/client/"):
        complain(path, n, f"the server may not include {name}")
    if name.startswith("core/platform/") and module not in ("core", "admin"):
        complain(path, n, f"{module}/ may not include {name}")
    if name.startswith("mesos/local/") and not path.startswith("mesos/local/"):
        complain(path, n, f"the scheduler may not include {name}")
    if target == "mesos" and not target_sub:  # the protocol, on which mesos/local builds
        return
    if not order or (not sub and sub not in order) or target != module or name in SHARED_HEADERS:
        return
    sub, target_sub = layer_of(sub, order), layer_of(target_sub, order)
    if sub not in order:
        complain(path, n, f"{module}/{sub} is not in the order of subfolders")
    elif target_sub not in order[:order.index(sub) + 1]:
        complain(path, n, f"{module}/{sub} may not include {name}")


def code_of(path):
    """The text without comments, literals and includes, in the same lines."""
    with open(path, encoding="utf-8") as f:
        return re.sub(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|#include[^\n]*""",
                      lambda m: "\n" * m[0].count("\n"), f.read(), flags=re.S)


def rank_of(path):
    """The place of a file's folder in the order of its module."""
    module, _, sub = os.path.dirname(path).partition("/")
    order = SUBFOLDERS[module]
    sub = layer_of(sub, order)
    return order.index(sub) if sub in order else len(order)


def check_uses(paths):
    """Within one library, no file uses what a higher subfolder defines, wherever that is declared."""
    code = {path: code_of(path) for path in sorted(paths)}
    defined = {path: [m.groups() for m in DEFINITION.finditer(text) if not re.fullmatch(r"struct \w+;", m[0])]
               for path, text in code.items()}
    home = {name: path for path in code for static, name in defined[path] if not static}
    for path, text in code.items():
        own, rank = {name for _, name in defined[path]}, rank_of(path)
        # A prototype is no use: a shared header declares the functions of several subfolders.
        text = re.sub(r"^\w[^;{}=]*;", lambda m: "\n" * m[0].count("\n"), text, flags=re.M)
        for m in USE.finditer(text):
            if m[0] in home and m[0] not in own and rank_of(home[m[0]]) > rank:
                used_upward.add(m[0])
                if m[0] not in UPWARD:
                    complain(path, text.count("\n", 0, m.start()) + 1,
                             f"{os.path.dirname(path)} may not use {m[0]}, which {home[m[0]]} defines")


used_upward = set()
for folder in ("core", "log", "mesos/local", "admin/client", "admin"):
    check_uses(path for path in glob.glob(f"{folder}/**/*.[ch]", recursive=True)
               if folder != "admin" or not path.startswith("admin/client/"))
for name in sorted(UPWARD.keys() - used_upward):
    complain("test/check_layers.py", 1, f"no lower subfolder uses {name}: remove it from UPWARD")

for module, rule in MODULES.items():
    paths = glob.glob(f"{module}/**/*.[ch]", recursive=True)
    for path in sorted(paths):
        pure = rule.get("pure") or os.path.dirname(path) in PURE_FOLDERS
        for n, line in enumerate(open(path, encoding="utf-8"), 1):
            code = re.sub(r"/\*.*?\*/|//.*|\"(\\.|[^\"])*\"", "", line) if "#include" not in line else line
            m = re.match(r'\s*#\s*include\s+([<"])([^>"]+)[>"]', code)
            if not m:
                if pure and not re.match(r"\s*(/?\*)", line) and IMPURE.search(code):
                    complain(path, n, f"{line.strip()}: no I/O, clock or randomness in a pure file")
                continue
            name = m.group(2)
            lib = next((l for pat, l in LIB_OF if re.match(pat, name)), None)
            if m.group(1) == '"' and "/" in name and name.split("/")[0] in MODULES:
                if name.split("/")[0] not in rule["may"]:
                    complain(path, n, f"{module}/ may not include {name}")
                check_subfolder(path, n, name)
            elif m.group(1) == '"' and name in ("api.gen.h", "build_info.h", "scripts.gen.h"):
                pass
            elif lib:
                if lib not in rule["libs"] or (pure and lib not in {"uthash", "yaml"}):
                    complain(path, n, f"{path} may not include {name}")
            elif pure and name.removesuffix(".h") not in C11:
                complain(path, n, f"a pure file may not include {name}")

for path in sorted(glob.glob("admin/ui/*/**/*.[jt]s*", recursive=True)):
    own = path.split("/")[2]
    allowed = UI_FOLDERS[:UI_FOLDERS.index(own) + 1] if own in UI_FOLDERS else []
    for n, line in enumerate(open(path, encoding="utf-8"), 1):
        for name in re.findall(r"""\b(?:from|import|require)\s*\(?\s*["'](\.[^"']*)["']""", line):
            target = os.path.relpath(os.path.join(os.path.dirname(path), name), "admin/ui")
            if target.split("/")[0] not in allowed:
                complain(path, n, f"admin/ui/{own} may not import {target}")
sys.exit(1 if bad else 0)
