"""`password` and `rate` of routes, as rules of HAProxy and maps by backend, which change without a reload."""
from collections.abc import Mapping
from typing import NamedTuple

PASSWORDS_MAP, LOGINS_MAP, RATES_MAP, STRICT_MAP = "passwords.map", "logins.map", "rates.map", "strict.map"
SPELLINGS_MAP = "spellings.map"  # the backends of the hosts that have one in STRICT_MAP, by paths in lower case
GUARD_MAPS = STRICT_MAP, SPELLINGS_MAP, PASSWORDS_MAP, LOGINS_MAP, RATES_MAP
AGAIN = "again"  # the listener for requests that have already passed a frontend
FOR_RATE = "rate"  # the same for those whose rate has yet to be checked
NO_LOGINS = "none"  # a salt for which LOGINS_MAP has no hash


def route_key(host: str, path: str) -> str:
    """The longest key that begins HOST + PATH + "/" wins, so /shop matches /shop and /shop/cart, but not /shopping."""
    return f"{host}{path.rstrip('/')}/"


def lookup(variable: str, table: str, path: str = "txn.path", condition: str = "") -> str:
    """Sets the variable from the request's own host, or else from its wildcard. condition: the name of an ACL."""
    find = f"concat(,{path},/),map_beg({table})"
    return f"""\
  http-request set-var({variable}) var(txn.host),{find}{f" if {condition}" if condition else ""}
  http-request set-var({variable}) var(txn.host),regsub('"^[^.]+"',*),{find} \
if {condition} !{{ var({variable}) -m found }}
"""


class Guard(NamedTuple):
    secret: str = ""  # empty: the route needs no password
    requests: int = 0  # in each period; 0: any number
    period_s: int = 0


class Logins(NamedTuple):
    salt: str
    hashes: tuple[str, ...]


LoginsBySecret = Mapping[tuple[str, str], Logins]  # by the job and the secret's name

# A visitor's period begins with the first request. gpt0 has its end, in milliseconds modulo 2**32, and gpc0 the count.
# The rate comes first, so that it also limits the guessing of passwords.
# HAProxy 2.6 has three counters for a request. Over HTTP/2 all are in use, so the request is sent to FOR_RATE.
RATE_RULES = f"""\
  http-request set-var(txn.rated) var(txn.backend)
  http-request set-var(txn.rated) var(txn.meant) if {{ var(txn.meant),map({RATES_MAP}) -m found }}
  http-request set-var(txn.rate) var(txn.rated),map({RATES_MAP}) unless {{ so_name -m str {AGAIN} }}
  acl has_rate var(txn.rate) -m found
  http-request set-var(txn.lacks_counter) bool(true) if has_rate {{ sc2_tracked }}
  http-request allow if {{ var(txn.lacks_counter) -m found }}
  http-request set-var(txn.visitor) src,ipmask(32,64) if has_rate
  http-request track-sc2 var(txn.rated),concat(/,txn.visitor) table visitors if has_rate
  http-request set-var(txn.limit) var(txn.rate),field(1,/),add(0) if has_rate
  http-request set-var(txn.period) var(txn.rate),field(2,/),mul(1000) if has_rate
  http-request set-var(txn.now) date(0,ms) if has_rate
  http-request set-var(txn.left) sc2_get_gpt0,sub(txn.now),and(4294967295) if has_rate
  acl is_new_period var(txn.left),sub(txn.period) -m int gt 1000
  http-request sc-set-gpt0(2) var(txn.now),add(txn.period),and(4294967295) if has_rate is_new_period
  http-request set-var(txn.left) var(txn.period) if has_rate is_new_period {{ sc2_clr_gpc0 ge 0 }}
  http-request return status 429 content-type text/plain string "Too many requests.\\n" \
hdr Retry-After %[var(txn.left),add(999),div(1000)] hdr Cache-Control no-store \
if has_rate {{ sc2_inc_gpc0,sub(txn.limit) gt 0 }}
"""

# A job may take /Admin, /admin.json, //admin, /%61dmin or /x/../admin for /admin. So a backend that has such a guarded
# neighbor is *strict*. Its requests also get the guards of txn.meant: the route that the path has in lower case, and
# without a suffix. A *suspect* path has unusual characters. It is decoded first, and each such character counts as the
# dot that begins a suffix. It is rejected if it means a guarded route, or if its meaning cannot be known.
PLAIN = "-A-Za-z0-9/_.@~"
DECODE = """regsub('";[^/]*"',,g),url_dec,regsub('";[^/]*"',,g),regsub('"[/\\x5c]+"',/,g)"""
SPELLING_RULES = f"""\
  acl is_strict var(txn.backend),map({STRICT_MAP}) -m found
  http-request set-var(txn.folded) path,lower if is_strict
  http-request set-var(txn.suspect) bool(true) if is_strict {{ path_reg '[^{PLAIN}]|/[/.]' }}
  acl is_suspect var(txn.suspect) -m found
  http-request set-var(txn.folded) path,{DECODE},regsub('"[^{PLAIN}]"',.,g),lower if is_suspect
{lookup("txn.meant", SPELLINGS_MAP, "txn.folded", "is_strict")}\
  acl is_unknown path_reg '%00|%([^0-9a-fA-F]|.[^0-9a-fA-F]|.?$)'
  acl is_unknown path,url_dec -m reg '[/\\x5c][.][.]?([/\\x5c;]|$)'
  acl means_guarded var(txn.meant),map({PASSWORDS_MAP}) -m found
  acl means_guarded var(txn.meant),map({RATES_MAP}) -m found
  http-request return status 400 content-type text/plain string "The path is ambiguous.\\n" \
if is_suspect is_unknown || is_suspect means_guarded !{{ var(txn.meant),strcmp(txn.backend) eq 0 }}
"""

SALT_RULES = f"""\
  http-request set-var(txn.salt) var(txn.backend),map({PASSWORDS_MAP})
  http-request set-var(txn.salt) var(txn.meant),map({PASSWORDS_MAP})
  acl has_password var(txn.salt) -m found
"""

LOGIN_RULES = f"""\
  http-request set-var(txn.user) http_auth_user if has_password
  http-request set-var(txn.pass) http_auth_pass if has_password
  acl is_login var(txn.salt),concat(,txn.user),concat(:,txn.pass),sha2(256),hex,lower,map({LOGINS_MAP}) -m found
  http-request return status 401 content-type text/plain string "This site needs a password.\\n" \
hdr WWW-Authenticate 'Basic realm="Restricted", charset="UTF-8"' hdr Cache-Control no-store if has_password !is_login
"""

GUARD_TABLE = """
backend visitors from own
  stick-table type string len 56 size 200k expire 1h store gpt0,gpc0
"""


def guard_maps(backends: Mapping[str, tuple[str, Guard]], logins: LoginsBySecret) -> dict[str, dict[str, str]]:
    """backends: the job and the guard of each."""
    maps: dict[str, dict[str, str]] = {name: {} for name in GUARD_MAPS}
    for name, (job, guard) in backends.items():
        if guard.requests:
            maps[RATES_MAP][name] = f"{guard.requests}/{guard.period_s}"
        if guard.secret:
            salt, hashes = logins.get((job, guard.secret), Logins(NO_LOGINS, ()))
            maps[PASSWORDS_MAP][name] = salt
            maps[LOGINS_MAP] |= dict.fromkeys(hashes, "1")
    return maps


def spellings_of(host: str, paths: Mapping[str, tuple[str, Guard]]) -> dict[str, str]:
    """Of two paths that differ only in letter case, the one with the stronger guard comes last, and wins."""
    spellings = {}
    for path, (backend, guard) in sorted(paths.items(), key=lambda item: item[1][1]):
        spellings[route_key(host, path.lower())] = backend
        if guard != Guard() and path != "/":
            spellings[f"{host}{path.lower()}."] = backend
    return spellings


def spelling_maps(hosts: Mapping[str, Mapping[str, tuple[str, Guard]]]) -> dict[str, dict[str, str]]:
    """hosts: the backend and the guard of each of their paths, whichever job has it."""
    strict = set()
    for paths in hosts.values():
        guarded = {backend for backend, guard in paths.values() if guard != Guard()}
        strict |= {backend for backend, _ in paths.values() if guarded - {backend}}

    # A backend may serve several hosts, and a host without entries would get those of its wildcard.
    spellings: dict[str, str] = {}
    for host, paths in hosts.items():
        if any(backend in strict for backend, _ in paths.values()):
            spellings |= spellings_of(host, paths)
    return {STRICT_MAP: dict.fromkeys(strict, "1"), SPELLINGS_MAP: spellings}
