"""Finds the ``Trail`` of a finding, by which ``reporting/matching.py`` knows it again.

The hash of a function is that of its syntax without what a harmless edit changes: its strings, and so its route; its
annotations; the names of its variables; and the names of the functions on the trail. These two have the same hash::

    @app.post("/pay/<int:key>")                 @app.post("/api/wallets/<int:number>")
    def pay(key):                               def spend(number: int):
        debit(key, 10, "for a ticket")              withdraw(number, 10, "Ticket")

Users store the hashes, so they must be the same in every release and every version of Python.
"""

import ast
import hashlib
import os
import re
from collections.abc import Collection, Iterable, Iterator, Sequence

from fencepost.base.call_sites import CallSite, CallStack
from fencepost.findings.diagnostics import Location
from fencepost.findings.locations import location_of
from fencepost.web.data.findings import Trail
from fencepost.web.execution.call_sites import application_sites, definition_around, hands_on

LENGTH = 10
"""The hexadecimal digits that are kept. They need only tell the findings of one project apart."""

_IGNORED_FIELDS = ("annotation", "returns", "type_params", "type_comment", "ctx", "kind", "simple")
_FORMER_TOKEN = re.compile(r"""\w+|\n *|[^\s'"\\]""")
"""A word, an indentation or a symbol. Quotes are left out, since ``ast.unparse`` chooses them by version."""


def trail_of(
    place: Location | None,
    stacks: Iterable[CallStack],
    *,
    read: CallStack = (),
    act: CallStack = (),
    tables: Collection[str] = (),
) -> Trail:
    """Return the trail, which is empty if the source is not known.

    ``stacks`` are all those of the request. A race also has those of its stale ``read`` of some ``tables``, and of the
    ``act`` that rests on that.
    """
    if place is None:
        return Trail()
    callers = _callers_of(place, stacks)
    reading = list(map(location_of, application_sites(read)))
    lines = [place, *map(location_of, callers), *reading, *map(location_of, application_sites(act))]
    definitions = {each: found for each in lines if (found := definition_around(each.path, each.line))}
    names = {each.name for each in definitions.values()}
    hashes = {line: _hash(_tokens(definition, names)) for line, definition in definitions.items()}
    first = reading[0] if reading else place
    at_work = [site for site in callers if not hands_on(site)]
    return Trail(
        handler=location_of(at_work[-1]) if at_work else place,
        functions=list(definitions),
        hashes=frozenset(hashes.values()),
        first_step=_hash([hashes[first], *sorted(tables)]) if first in hashes else "",
        former_hash=_former_hash([place, *callers], reading[0].source if reading else ""),
    )


def _tokens(definition: ast.AST, unnamed: Collection[str]) -> Iterator[str]:
    """Yield the syntax of a function. Each variable is known by the order in which it first appears."""
    nodes = list(ast.walk(definition))
    variables = {node.arg for node in nodes if isinstance(node, ast.arg)}
    variables |= {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    numbers: dict[str, int] = {}

    def walk(node: object) -> Iterator[str]:
        match node:
            case ast.Expr(value=ast.Constant()) | None:  # a docstring
                pass
            case ast.Constant(value=str()) | ast.JoinedStr():
                yield "text"
            case ast.Name(id=name) | ast.arg(arg=name) if name in variables:
                yield f"variable {numbers.setdefault(name, len(numbers))}"
            case ast.AST():
                yield type(node).__name__
                yield from walk([value for field, value in ast.iter_fields(node) if field not in _IGNORED_FIELDS])
                yield "end"
            case list():
                for each in node:
                    yield from walk(each)
            case _:
                yield "" if node in unnamed else ascii(node)

    return walk(definition)


def _former_hash(lines: Sequence[Location | CallSite], stale_read: str) -> str:
    """Return a hash of the text of the function to fix, of its callers, and of the line of the stale read."""
    definitions = [found for each in lines if (found := definition_around(each.path, each.line))]
    names = {each.name for each in definitions}
    source = "\n".join([*map(ast.unparse, definitions), stale_read])
    return _hash(token for token in _FORMER_TOKEN.findall(source) if token not in names) if definitions else ""


def _hash(tokens: Iterable[str]) -> str:
    return hashlib.sha256(ascii(list(tokens)).encode()).hexdigest()[:LENGTH]


def _callers_of(place: Location, stacks: Iterable[CallStack]) -> Sequence[CallSite]:
    for sites in map(application_sites, stacks):
        for index, site in enumerate(sites):
            if (os.path.abspath(site.path), site.line) == (place.path, place.line):
                return sites[index + 1 :]
    return ()
