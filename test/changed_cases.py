"""Finds the cases of a release's end-to-end module that today's tests no longer contain.

Today's module contains a case if the method is the same, and so is all other code of the release's module, and of the
modules that it imports from test/e2e. Code may have been added. Comments, docstrings, imports and tiers do not count.
Code that names a page of the manual counts as changed with that page, because it may type the page's commands.
Changes in test/lib are not seen.
"""
import ast
import functools
from collections.abc import Iterator
from pathlib import Path

from part_inputs import pages_named_in, with_imports
from tiers import MARKS

EVERY_CASE = "*"


class Essence(ast.NodeTransformer):
    """Removes what cannot change the outcome of a case."""

    def visit(self, node: ast.AST) -> ast.AST | None:
        is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
        is_tier = isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "TIER"
        if is_docstring or is_tier or isinstance(node, ast.Import | ast.ImportFrom | ast.Pass):
            return None
        if isinstance(node, ast.ClassDef | ast.FunctionDef):
            node.decorator_list = [each for each in node.decorator_list if ast.unparse(each) not in MARKS]
        return self.generic_visit(node)


def split(module: ast.Module) -> Iterator[tuple[str, str]]:
    for node in module.body:
        if not isinstance(node, ast.ClassDef):
            yield EVERY_CASE, ast.unparse(node)
            continue

        yield EVERY_CASE, " ".join([node.name, *map(ast.unparse, [*node.decorator_list, *node.bases])])
        for member in node.body:
            name = getattr(member, "name", "")
            yield name if name.startswith("test") else EVERY_CASE, f"{node.name}: {ast.unparse(member)}"


@functools.cache
def statements(source: str) -> set[tuple[str, str]]:
    """Each statement of a module and of its classes, after the case that it defines, or else after EVERY_CASE."""
    module = ast.parse(source)
    Essence().visit(module)
    return set(split(module))


@functools.cache
def changed_pages(release: Path, today: Path) -> list[str]:
    pages = (page.relative_to(release) for page in [release / "README.md", *release.glob("docs/**/*.md")])
    return [str(page) for page in pages
            if not (today / page).exists() or (today / page).read_bytes() != (release / page).read_bytes()]


def changed_cases(module: str, release: Path, today: Path) -> set[str]:
    """The names of methods, or only EVERY_CASE. `release` and `today` are the roots of the two trees."""
    changed: set[str] = set()
    for old in with_imports([release / f"test/e2e/{module}.py"], [release / "test/e2e"]):
        new = today / "test/e2e" / old.name
        was = statements(old.read_text(encoding="utf-8"))
        lost = {case for case, _ in was - statements(new.read_text(encoding="utf-8") if new.exists() else "")}
        for page in pages_named_in("\n".join(code for _, code in was), changed_pages(release, today)):
            lost |= {case for case, code in was if Path(page).stem in code} or {EVERY_CASE}
        if EVERY_CASE in lost:
            return {EVERY_CASE}

        # The cases of an imported module run with that module.
        if old.stem == module:
            changed = lost
    return changed
