"""Identifies a race or a crash by its code, whichever test shows it and whatever the functions are called.

The *fingerprint* of a finding is a hash of the function to fix, of the functions through which the request gets there,
and of the stale read. Users store fingerprints, so they must be the same in every release and every version of Python.
"""

import ast
import hashlib
import os
import re
from collections.abc import Iterable, Sequence

from fencepost.base.call_sites import CallSite, CallStack
from fencepost.findings.diagnostics import Location
from fencepost.web.execution.call_sites import application_sites, definition_around

LENGTH = 10
"""The hexadecimal digits that are kept. They need only tell the findings of one project apart."""

_TOKEN = re.compile(r"""\w+|\n *|[^\s'"\\]""")
"""A word, an indentation or a symbol. Quotes are left out, since ``ast.unparse`` chooses them by version."""


def fingerprint_of(place: Location | None, stacks: Iterable[CallStack], stale_read: Location | None = None) -> str:
    """Return the fingerprint, or an empty string if the source is not known. ``stacks`` are those of the request."""
    if place is None:
        return ""
    lines: list[Location | CallSite] = [place, *_callers_of(place, stacks)]
    definitions = [found for each in lines if (found := definition_around(each.path, each.line))]
    if not definitions:
        return ""
    names = {each.name for each in definitions}
    source = "\n".join([*map(ast.unparse, definitions), stale_read.source if stale_read else ""])
    tokens = [token for token in _TOKEN.findall(source) if token not in names]
    return hashlib.sha256(ascii(tokens).encode()).hexdigest()[:LENGTH]


def _callers_of(place: Location, stacks: Iterable[CallStack]) -> Sequence[CallSite]:
    for sites in map(application_sites, stacks):
        for index, site in enumerate(sites):
            if (os.path.abspath(site.path), site.line) == (place.path, place.line):
                return sites[index + 1 :]
    return ()
