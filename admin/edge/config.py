"""HAProxy's configuration. Hosts are in maps and backends are numbered slots, so that they change without a reload."""
from dataclasses import dataclass

from .connections import CONNECTION_TABLES, Capacity, connection_rules, stream_rules
from .guards import (
    AGAIN,
    FOR_RATE,
    GUARD_MAPS,
    GUARD_TABLE,
    LOGIN_RULES,
    PASSWORDS_MAP,
    RATE_RULES,
    RATES_MAP,
    SALT_RULES,
    SPELLING_RULES,
    STRICT_MAP,
    lookup,
)
from .hold import HOLD_GLOBAL, HOLD_RULES, HOLD_TABLE, HOLDS_MAP

HEALTH_PATH, CHALLENGE_PATH = "/.aurora/health", "/.well-known/acme-challenge/"
HTTP_MAP, HTTPS_MAP, REDIRECTS_MAP, TIMEOUTS_MAP = "http.map", "https.map", "redirects.map", "timeouts.map"
CHECKED_MAP = "checked.map"  # the backends in CHECK_MAPS
CHECK_MAPS = HOLDS_MAP, RATES_MAP, PASSWORDS_MAP, STRICT_MAP
MAPS = HTTP_MAP, HTTPS_MAP, REDIRECTS_MAP, TIMEOUTS_MAP, CHECKED_MAP, HOLDS_MAP, *GUARD_MAPS
HEALTH_MAP, ACME_MAP, CERTIFICATE_LIST = "health.map", "acme.map", "certificates.list"
ADMIN_SOCKET, LOG_SOCKET, FAILURES_SOCKET = "admin.sock", "log.sock", "failures.sock"
UNAVAILABLE_PAGE = "unavailable.html"
PROXY_HOPS = 4  # the most trusted proxies in a row

# A server is probed only after requests have failed to connect, so an idle edge sends nothing.
SERVER_OPTIONS = "check inter 24h fastinter 1s downinter 500ms rise 1 observe layer4 error-limit 3 on-error mark-down"
# These are the defaults, but `add server` of HAProxy 2.6 lacks them, and would connect anew for each request.
SERVER_OPTIONS += " pool-max-conn -1 pool-purge-delay 5s"
# Random balancing draws from a ring with 16 points for each unit of weight. With fewer, the shares would be uneven.
SERVER_OPTIONS += " weight 16"


@dataclass(frozen=True)
class Settings:
    addresses: list[str]
    http_port: int
    https_port: int
    has_access_log: bool
    proxy_protocol_from: list[str]  # networks whose connections begin with the PROXY protocol
    trusted_proxies: list[str]  # networks whose forwarding headers are believed
    capacity: Capacity


GLOBAL = f"""\
# Written by aurora-edge at each start. Changes since then are only in HAProxy's memory.
global
  stats socket unix@{ADMIN_SOCKET} mode 600 level admin
  noreuseport
  h2-workaround-bogus-websocket-clients  # over HTTP/2, Firefox would close its WebSockets at a reload
  tune.h2.initial-window-size 2097152  # an upload sends at most so much in each round trip
  tune.bufsize 40960  # for 32 KB of cookies
  tune.http.maxhdr 1000  # over HTTP/2, each cookie is a header
  ssl-default-bind-options ssl-min-ver TLSv1.2
  ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20
  ssl-load-extra-files none
{HOLD_GLOBAL}"""


def log_ring(name: str, path: str) -> str:
    """A full ring drops lines, so a slow reader delays no request."""
    return f"""
ring {name}
  format raw
  maxlen 1024
  size 4194304
  timeout connect 5s
  timeout server 24h
  server watcher unix@{path}
"""


# HAProxy 2.6 notices that a waiting visitor has left only if the frontend has abortonclose too.
FRONTEND_DEFAULTS = """
defaults frontends
  mode http
  option abortonclose
  option idle-close-on-response
  option http-ignore-probes
  option clitcpka
  clitcpka-idle 60s
  timeout http-request 30s
  timeout http-keep-alive 2m
  timeout client 1h
  timeout client-fin 30s
"""

# The query is left out, because it often has tokens. failures.py reads the lines of requests that did not end well.
LOG_RULES = """\
  option log-separate-errors
  log ring@failures format raw local0 err
  log-format "%ci [%tr] %{+Q,+E}[var(txn.host)] %HM %HPO %ST %B %Ta %si:%sp %ts"
"""

# Random balancing lets update.max_error_rate compare versions: in turns, each could get one kind of request.
# HAProxy has one count for all retries, and more than one would let a request that crashes instances crash them all.
BACKEND_DEFAULTS = f"""
defaults jobs
  mode http
  balance random
  retries 1
  option redispatch 1
  retry-on conn-failure empty-response
  http-error status 503 content-type "text/html; charset=utf-8" file {UNAVAILABLE_PAGE} \
hdr Retry-After 10 hdr Cache-Control no-store
  option abortonclose
  option srvtcpka
  srvtcpka-idle 10s
  srvtcpka-intvl 5s
  srvtcpka-cnt 3
  option tcp-check
  tcp-check connect default linger
  timeout connect 2s
  timeout check 2s
  timeout server 1h
  timeout tunnel 24h
  http-request disable-l7-retry unless METH_GET
  http-request set-timeout server be_name,map_str_int({TIMEOUTS_MAP}) \
if {{ be_name,map_str_int({TIMEOUTS_MAP}) -m found }} !{{ req.hdr(accept) -m beg text/event-stream }}
  http-response set-var-fmt(txn.response_ms) %Tr
  http-response track-sc0 be_name table timing
  http-response sc-inc-gpc0(0)
  http-response sc-set-gpt0(0) sc0_get_gpt0,add(txn.response_ms),and(4294967295)
"""

# The number of each backend's responses, and the sum of their times. HAProxy itself has only a moving average.
TIMING_TABLE = """
backend timing from own
  stick-table type string len 16 size 100k store gpt0,gpc0
"""

ACME_RULE = f"""\
  acl is_challenge path_beg {CHALLENGE_PATH}
  acl has_token path_reg ^/[^/]+/[^/]+/[A-Za-z0-9_-]+$
  acl has_account str(thumbprint),map({ACME_MAP}) -m found
  http-request return status 200 content-type text/plain \
lf-string "%[path,field(-1,/)].%[str(thumbprint),map({ACME_MAP})]" if is_challenge has_token has_account
"""

# Until its certificate has come, a host is served over HTTP. A login would travel there in clear text.
PENDING_RULES = f"""\
{lookup("txn.with_tls", HTTPS_MAP, condition="has_password")}\
  http-request return status 503 content-type text/plain string "This site is waiting for its certificate.\\n" \
hdr Retry-After 30 hdr Cache-Control no-store \
if has_password !{{ var(txn.with_tls) -m str unknown }} !{{ var(txn.scheme) -m str https }}
"""


def visitor_rules(scheme: str, proxies: list[str]) -> str:
    """Sets the source address and txn.scheme to the visitor's, if a trusted proxy names them."""
    text = f"""\
  http-request set-var(txn.peer) src
  http-request set-var(txn.scheme) str({scheme})
"""
    text += "".join(f"  acl from_proxy var(txn.peer) -m ip {network}\n" for network in proxies)
    for named in ("http", "https"):
        text += (f"  http-request set-var(txn.scheme) str({named}) "
                 f"if from_proxy {{ req.hdr(x-forwarded-proto,1) -m str -i {named} }}\n")

    # Each proxy appends its own peer, so read from the right for as long as the entries name trusted proxies.
    believed = "from_proxy"
    for hop in range(1, PROXY_HOPS + 1):
        entry = f"req.hdr_ip(x-forwarded-for,-{hop})"
        text += f"  http-request set-src {entry} if {believed}\n"
        text += "".join(f"  acl hop{hop}_is_proxy {entry} {network}\n" for network in proxies)
        believed += f" hop{hop}_is_proxy"
    return text


def backend_rules(settings: Settings, scheme: str) -> str:
    """Sets txn.backend."""
    if not settings.trusted_proxies:
        return lookup("txn.backend", HTTPS_MAP if scheme == "https" else HTTP_MAP)

    # A proxy may also offer HTTPS for a host that has no certificate here.
    return f"""\
{visitor_rules(scheme, settings.trusted_proxies)}{lookup("txn.backend", HTTP_MAP)}{lookup("txn.secure", HTTPS_MAP)}\
  acl is_secure var(txn.scheme) -m str https
  http-request set-var(txn.backend) var(txn.secure) if is_secure !from_proxy
  http-request set-var(txn.backend) var(txn.secure) if is_secure {{ var(txn.backend) -m str to_https }}
"""


def socket_of(scheme: str, listener: str) -> str:
    """The workers of an earlier release, which outlast a reload, also send requests to that of AGAIN."""
    return f"{scheme}.sock" if listener == AGAIN else f"{scheme}-{listener}.sock"


def frontend(settings: Settings, scheme: str) -> str:
    """It waits for a body, or for a full buffer, so that a stalled visitor occupies no worker of the job. GET is
    exempt, because a WebSocket over HTTP/2 is a GET whose body never ends. So is a large upload that asks first, which
    the job may want to reject.

    Large uploads stay out of the log of failures, where one that was cancelled would look like a job that hangs.

    Guards and holds come last, so that `allow` lets all other requests skip their rules."""
    port, options = settings.http_port, ""
    if scheme == "https":
        port, options = settings.https_port, f" ssl crt-list {CERTIFICATE_LIST} strict-sni alpn h2,http/1.1"

    text = f"\nfrontend {scheme} from frontends\n"
    text += "".join(f"  bind unix@{socket_of(scheme, name)} accept-proxy name {name}\n" for name in (AGAIN, FOR_RATE))
    for address in settings.addresses:
        text += f"  bind {address}:{port}{' v6only' if ':' in address else ''}{options}\n"
    for network in settings.proxy_protocol_from:
        text += f"  tcp-request connection expect-proxy layer4 if {{ src {network} }}\n"
    text += connection_rules(settings.capacity, settings.proxy_protocol_from, settings.trusted_proxies)
    return text + f"""\
  monitor-uri {HEALTH_PATH}
  acl is_up str(health),map({HEALTH_MAP}) -m str up
  monitor fail unless is_up
  http-request set-var(txn.host) req.fhdr(host),field(1,:/),lower,rtrim(.)
  http-request set-var(txn.path) path
{stream_rules(settings.capacity)}\
  acl is_large req.body_size gt 30000
  http-request wait-for-body time 5m unless METH_GET || {{ req.hdr(expect) -m found }} is_large
  http-request set-log-level info if !METH_GET is_large
{ACME_RULE}{backend_rules(settings, scheme)}\
  http-request del-header x-forwarded- -m beg
  http-request del-header x_forwarded_ -m beg
  http-request del-header forwarded
  http-request del-header x-real-ip
  http-request del-header x_real_ip
  http-request del-header proxy
  http-request add-header X-Forwarded-Proto {"%[var(txn.scheme)]" if settings.trusted_proxies else scheme}
  option forwardfor
  http-request allow unless {{ var(txn.backend),map({CHECKED_MAP}) -m found }}
{SPELLING_RULES}{RATE_RULES}{SALT_RULES}{PENDING_RULES if scheme == "http" else ""}{LOGIN_RULES}{HOLD_RULES}\
  use_backend {FOR_RATE}_{scheme} if {{ var(txn.lacks_counter) -m found }}
  use_backend {AGAIN}_{scheme} if {{ stopping }} is_up || {{ var(txn.was_held) -m found }}
  use_backend %[var(txn.backend)]
  default_backend unknown
"""


def redirect_to(prefix: str) -> str:
    """Only 308 keeps the method and the body, but old clients know only 301."""
    return f"""\
  http-request redirect code 301 prefix {prefix} if METH_GET
  http-request redirect code 308 prefix {prefix}
"""


def own_backends(settings: Settings) -> str:
    """A redirect names a port only if the request did: a router may forward the usual ports to others."""
    return f"""
defaults own
  mode http
  timeout connect 5s
  timeout server 24h

backend unknown from own
  http-request return status 404 content-type text/plain string "No job has this host and path.\\n"

backend to_https from own
  http-request set-var(txn.port) str(:{settings.https_port}) if {{ req.fhdr(host),field(2,:) -m int gt 80 }}
{redirect_to("https://%[var(txn.host)]%[var(txn.port)]")}
backend redirect from own
{lookup("txn.target", REDIRECTS_MAP)}\
  http-request set-var-fmt(txn.port) :%[req.fhdr(host),field(2,:),add(0)] if {{ req.fhdr(host) -m sub : }}
  http-request set-var(txn.scheme) fe_name unless {{ var(txn.scheme) -m found }}
{redirect_to("%[var(txn.scheme)]://%[var(txn.target)]%[var(txn.port)]")}"""


def next_worker(scheme: str, listener: str) -> str:
    """Routes a request again, in the newest worker. After a reload, each idle connection of the old worker may still
    send one request, but that worker takes no more changes. The route of a held request may have changed too.

    A request from a trusted proxy is given the form in which it came, so that the visitor is found again."""
    return f"""
backend {listener}_{scheme} from own
  http-request set-log-level silent
  http-request add-header X-Forwarded-For %[src] if {{ var(txn.peer) -m found }}
  http-request set-src var(txn.peer)
  option abortonclose
  server next unix@{socket_of(scheme, listener)} send-proxy
"""


def render(settings: Settings, slots: dict[str, list[str]]) -> str:
    """`slots` has the servers of each backend, as Server.definition."""
    parts = [GLOBAL, f"  fd-hard-limit {settings.capacity.descriptors}\n", log_ring("failures", FAILURES_SOCKET)]
    if settings.has_access_log:
        parts += [log_ring("access", LOG_SOCKET), FRONTEND_DEFAULTS, "  log ring@access format raw local0\n"]
    else:
        parts += [FRONTEND_DEFAULTS, "  option dontlog-normal\n"]
    parts += [LOG_RULES, frontend(settings, "http"), frontend(settings, "https"), own_backends(settings)]
    parts += [HOLD_TABLE, GUARD_TABLE, CONNECTION_TABLES, TIMING_TABLE]
    parts += [next_worker(scheme, listener) for scheme in ("http", "https") for listener in (AGAIN, FOR_RATE)]
    parts += [BACKEND_DEFAULTS, "\n"]
    for name, servers in slots.items():
        parts.append(f"backend {name} from jobs\n")
        parts += [f"  server {server} {SERVER_OPTIONS}\n" for server in servers]
    return "".join(parts)
