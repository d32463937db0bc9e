"""How HAProxy finds a request's route in a map."""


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
