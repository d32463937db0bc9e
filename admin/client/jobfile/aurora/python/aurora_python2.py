"""Existing .aurora files were written for Python 2. Their expressions keep the meaning that they had there.

Division matters most: '-Xmx%sm' % (ram / 2) must not silently become -Xmx512.0m.
"""

import ast
import functools
import math
import re
from types import CodeType
from typing import Any

DICT_METHODS = {
    "items": lambda d: list(d.items()),
    "keys": lambda d: list(d.keys()),
    "values": lambda d: list(d.values()),
    "iteritems": lambda d: iter(d.items()),
    "iterkeys": lambda d: iter(d.keys()),
    "itervalues": lambda d: iter(d.values()),
    "has_key": lambda d, key: key in d,
}


def divide(a: Any, b: Any) -> Any:
    return a // b if isinstance(a, int) and isinstance(b, int) else a / b


def round_half_away(number: float, digits: int = 0) -> float:
    scaled = number * 10.0**digits
    is_tie = abs(scaled) % 1 == 0.5 and (number * 2.0 ** (digits + 1)).is_integer()
    return (scaled + math.copysign(0.5, scaled)) / 10.0**digits if is_tie else round(float(number), digits)


def dict_method(value: Any, name: str) -> Any:
    if isinstance(value, dict) or not hasattr(value, name):
        method: Any = DICT_METHODS[name]
        return functools.partial(method, value)
    return getattr(value, name)


def returning_list(function: Any) -> Any:
    return lambda *args: list(function(*args))


class Printer:
    """`print a, b` becomes `_python2_print.line = a, b`, which works without finding the end of the statement."""

    def __setattr__(self, name: str, value: object) -> None:
        print(*(value if isinstance(value, tuple) else [value]))


BUILTINS: dict[str, Any] = {
    "_python2_divide": divide,
    "_python2_method": dict_method,
    "_python2_print": Printer(),
    "basestring": str,
    "unicode": str,
    "long": int,
    "xrange": range,
    "reduce": functools.reduce,
    "round": round_half_away,
    **{function.__name__: returning_list(function) for function in (filter, map, range, zip)},
}


def call(name: str, *args: ast.expr) -> ast.Call:
    return ast.Call(ast.Name(name, ast.Load()), list(args), [])


class Python2Semantics(ast.NodeTransformer):
    true_division = False

    def visit(self, node: ast.AST) -> ast.AST:
        self.generic_visit(node)
        divides = isinstance(getattr(node, "op", None), ast.Div) and not self.true_division

        if isinstance(node, ast.ImportFrom) and node.module == "__future__":
            self.true_division |= any(alias.name == "division" for alias in node.names)
        elif isinstance(node, ast.BinOp) and divides:
            return ast.copy_location(call("_python2_divide", node.left, node.right), node)
        elif isinstance(node, ast.AugAssign) and divides:
            current = ast.parse(ast.unparse(node.target), mode="eval").body
            return ast.copy_location(ast.Assign([node.target], call("_python2_divide", current, node.value)), node)
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in DICT_METHODS:
            node.func = call("_python2_method", node.func.value, ast.Constant(node.func.attr))
        return node


def parse_with_print_statements(source: bytes, path: str) -> ast.Module:
    lines = source.split(b"\n")
    while True:
        try:
            return ast.parse(b"\n".join(lines), path)
        except SyntaxError as error:
            if not error.lineno or "'print'" not in error.msg:
                raise
            i = error.lineno - 1
            lines[i], found = re.subn(rb"^(\s*)print\b", rb"\1_python2_print.line =", lines[i])
            if not found:
                raise


def compile_file(source: bytes, path: str) -> CodeType:
    tree = parse_with_print_statements(source, path)
    Python2Semantics().visit(tree)
    return compile(ast.fix_missing_locations(tree), path, "exec")
