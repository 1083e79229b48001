"""The second request of a race, as far as it differs from the recorded one."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from fencepost.races.observations import TableRow
from fencepost.schedules.footprints import Region
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.translation import Swap, Translation
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage, has_generated_id, is_spelled


class RivalKind(StrEnum):
    """How a second request differs. The values are public: regression tests contain them."""

    USER = "user"
    SIBLING = "sibling"
    FRESH_KEY = "fresh-key"
    SHARED_NAME = "shared-name"
    USER_WITH_FRESH_KEY = "user-with-fresh-key"
    REVERSED_LIST = "reversed-list"


@dataclass(frozen=True, kw_only=True)
class Rival:
    """A request that is made up from the recorded one, with the rows that it needs."""

    kind: RivalKind
    description: str
    """What was made up, as a sentence for the report. It has no value of any row."""
    originals: frozenset[TableRow] = frozenset()
    """The rows of the recorded request for which the rival has others. All other rows are shared."""
    copies: Sequence[TableRow] = ()
    """The rows that are added for it."""
    removed: frozenset[TableRow] = frozenset()
    translation: Translation = field(default_factory=dict)
    swaps: Sequence[Swap] = ()
    """The translations to try next, in this order, if the application refuses the rival."""
    fresh_keys: Translation = field(default_factory=dict)
    """The keys that it sends in place of the recorded ones, by the column in which they are stored."""

    @property
    def amendment(self) -> Amendment | None:
        if self.kind is RivalKind.REVERSED_LIST:
            return Amendment(reverses_lists=True)
        replacements = tuple(pair for values in self.fresh_keys.values() for pair in values.items())
        return Amendment(replacements) if replacements else None

    def applied_to(self, rows: RowGraph) -> RowGraph:
        return rows.without(self.removed).with_added(self.copies)

    def contended_tables(self, rows: RowGraph, usage: Usage) -> set[str]:
        """Return the tables in which one of the two requests would read what the other one writes."""
        changed = {row.table for row in usage.changed if row not in self.originals} & usage.read_tables
        shared_reads = [region for region in usage.reads if not self.is_private(region)]
        seen = {row.table for row in usage.inserted for region in shared_reads if rows.is_within(row, region)}
        for old, new in usage.changed.items():
            if new and any(self._enters(rows, old, new, region) for region in shared_reads):
                seen.add(new.table)
        return changed | seen

    def is_private(self, region: Region) -> bool:
        """Return whether the rival looks elsewhere where the recorded request looks at this region."""
        for column, text in region.where:
            name = f"{region.name}.{column}"
            originals = [*self.translation.get(name, {}), *self.fresh_keys.get(name, {})]
            if any(is_spelled(original, text) for original in originals):
                return True
        return has_generated_id(region)

    def _enters(self, rows: RowGraph, old: TableRow, new: TableRow, region: Region) -> bool:
        """Return whether an update may add a row to the result of a query, as when a user gets the id of a team.

        A region lacks the condition of a join, so any new reference to a shared row may do that.
        """
        references = set(rows.parents(new)) - set(rows.parents(old))
        joins = any(parent not in self.originals for _, parent in references)
        return rows.is_within(new, region) and (joins or not rows.is_within(old, region))
