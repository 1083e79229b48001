"""Chooses the one line of a call stack that a diagnostic shows."""

import linecache
import os
from collections import defaultdict
from collections.abc import Iterable
from itertools import dropwhile

from fencepost.base.call_sites import INSTALLED_PACKAGES, CallSite, CallStack
from fencepost.findings.diagnostics import Location

MAX_CALLERS = 2


class Locator:
    """Chooses lines for the events of one trial.

    ``statements`` has the text and the stack of each statement in that trial. ``check_file`` is the path of the file
    that only adapts the code under test, and is therefore the last choice.
    """

    def __init__(self, check_file: str | None, statements: Iterable[tuple[str, CallStack]] = ()) -> None:
        self._check_file = check_file
        verbs_by_site: defaultdict[CallSite, set[str]] = defaultdict(set)
        for text, stack in statements:
            for site in stack:
                verbs_by_site[site].add(text.strip().partition(" ")[0].upper())
        # A line that executes both a SELECT and an UPDATE is in a helper such as ``_execute(sql)``.
        self._helper_sites = {site for site, verbs in verbs_by_site.items() if len(verbs - {"BEGIN"}) > 1}

    def locate(self, stack: CallStack) -> Location | None:
        """Return the innermost line of the most relevant code, or None if the stack is empty."""
        sites = self._relevant_sites(stack)
        return location_of(sites[0]) if sites else None

    def callers(self, stack: CallStack) -> list[Location]:
        """Return the nearest lines that lead to the one that ``locate`` returns, within equally relevant code."""
        return [location_of(site) for site in self._relevant_sites(stack)[1 : 1 + MAX_CALLERS]]

    def _relevant_sites(self, stack: CallStack) -> list[CallSite]:
        nearest = min(map(self._distance, stack), default=0)
        candidates = [site for site in stack if self._distance(site) == nearest]
        return list(dropwhile(self._helper_sites.__contains__, candidates)) or candidates

    def _distance(self, site: CallSite) -> int:
        """Rank the user's own modules before installed libraries, and those before the check file."""
        if site.path == self._check_file:
            return 2
        return 1 if INSTALLED_PACKAGES in site.path else 0


def location_of(site: CallSite) -> Location:
    """Return a call site together with its source text."""
    function = site.function.replace(".<locals>", "")
    return Location(os.path.abspath(site.path), site.line, function, linecache.getline(site.path, site.line).strip())
