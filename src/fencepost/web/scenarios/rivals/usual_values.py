"""Notices a limit that refuses nobody, but marks what is beyond it: as billed, as waiting, or as ``over_limit``."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple, Self

from fencepost.base.values import TIMESTAMP
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.scenarios.rivals.rows import Measure, RowGraph, Usage


class _Stored(NamedTuple):
    column: Measure
    value: str | None


@dataclass(frozen=True)
class UsualValues:
    """What two requests store while there is plenty for both. It holds on any testbed, so nothing in it is masked."""

    stored: frozenset[_Stored] = frozenset()
    varying: frozenset[Measure] = frozenset()
    """The columns that get another value in any second request, as a counter or a random token does."""

    @classmethod
    def of(cls, alone: Sequence[RequestRun], serial: RequestRun) -> Self:
        usual = cls().including(alone)
        return replace(usual, varying=frozenset(each.column for each in _stored_by(serial) if each not in usual.stored))

    def including(self, runs: Sequence[RequestRun]) -> Self:
        return replace(self, stored=self.stored.union(*map(_stored_by, runs)))

    def differ_in(self, run: RequestRun) -> bool:
        return any(each not in self.stored and each.column not in self.varying for each in _stored_by(run))


def _stored_by(run: RequestRun) -> Iterator[_Stored]:
    """Yield the cells that a run writes. Of a time or a reference, only whether it is set counts."""
    rows = RowGraph.before(run)
    usage = Usage.of(run, rows)
    written = [(row.table, rows.cells(row).items()) for row in usage.inserted]
    written += [(old.table, rows.changed_cells(old, new).items()) for old, new in usage.changed.items() if new]
    for table, cells in written:
        for column, value in cells:
            is_arbitrary = value is not None and (column in rows.references(table) or re.match(TIMESTAMP, value))
            yield _Stored(Measure(table, column), "set" if is_arbitrary else value)
