"""Names the anomaly and the cause of a failing execution, from what its statements read and write.

No verdict depends on either.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain, pairwise, permutations

from fencepost.base.text import listed
from fencepost.findings.kinds import Anomaly, Kind
from fencepost.races.narrowing import narrow_writes
from fencepost.races.observations import Observation, serial_order
from fencepost.races.oracle import ExecutionVerdict, Problem, describe_order, describe_reason
from fencepost.races.statements import Statement, statements_of
from fencepost.schedules.executions import ACTOR_NAMES, Refusal
from fencepost.storage.sql.catalog import Catalog
from fencepost.storage.sql.effects import Regions

_RELATIVE_ASSIGNMENT = re.compile(r'\bSET\b.*?\b(\w+)"?\s*=(?:\s|\w*\()*("?\w+"?\.)?"?\1\b', re.IGNORECASE | re.DOTALL)
"""Such as ``SET n = n + 1`` or ``SET "n" = (COALESCE("t"."n", 0) + 1)``."""
_UPDATE = re.compile(r"\bUPDATE\b.*\bSET\b", re.IGNORECASE | re.DOTALL)


@dataclass(frozen=True)
class Conclusion:
    anomaly: Anomaly
    sentence: str
    evidence: Sequence[Statement] = ()
    """The statements that show the anomaly, beginning with the one to look at first."""
    rests_on_stale_check: bool = False
    """Whether the actor would not have made that write after the other one. Then the anomaly is only a consequence."""

    @property
    def kind(self) -> Kind:
        return Kind.CHECK_THEN_ACT if self.rests_on_stale_check else self.anomaly.kind


@dataclass(frozen=True)
class _Miss:
    """An anti-dependency: a read that has not seen another actor's write."""

    read: Statement
    write: Statement
    table: str

    @property
    def is_phantom(self) -> bool:
        return _common_table(self.read.effects.reads, self.write.effects.updates) is None


_Rule = Callable[[list[Statement], list[Statement]], Conclusion | None]
"""Takes the statements of the actor that suffers the anomaly, and those of another one."""


def conclude(
    observation: Observation,
    verdict: ExecutionVerdict,
    catalog: Catalog,
    serial: Sequence[Observation],
    matters: Callable[[Statement], bool] = lambda _: True,
) -> Conclusion:
    """``serial`` has the serial orders of the same actors, as far as they are known."""
    execution = observation.execution
    by_actor = [
        [narrow_writes(each, observation, catalog) for each in statements_of(execution, actor) if matters(each)]
        for actor in observation.results
    ]
    if verdict.problem is Problem.DEADLOCK:
        names = listed([ACTOR_NAMES[actor] for actor in execution.deadlocked])
        aborted = [each for each in chain(*by_actor) if each.ended > each.began and each.response.error]
        return Conclusion(Anomaly.DEADLOCK, f"{names} would wait forever for a lock", aborted)
    if order := serial_order(execution):
        return Conclusion(Anomaly.SERIAL_FAILURE, f"it fails even without concurrency, as {describe_order(order)}")
    if conclusion := _mishandled_refusal(by_actor, verdict):
        return conclusion
    rules: list[_Rule] = [_overwrite, _write_skew, _read_skew, _check_then_act, _intermediate_read]
    for rule in rules:
        for mine, theirs in permutations(by_actor, 2):
            if conclusion := rule(mine, theirs):
                return _compared_with(serial, conclusion)
    return _interruption(by_actor)


def conclude_retry(observation: Observation) -> Conclusion:
    """Point to the last write that the first actor has made before it failed."""
    writes = [statement for statement in statements_of(observation.execution, 0) if statement.effects.writes]
    sentence = "the outcome is incorrect if A fails halfway, and B tries again"
    return Conclusion(Anomaly.FAILED_RECOVERY, sentence, writes[-1:])


def _compared_with(serial: Sequence[Observation], conclusion: Conclusion) -> Conclusion:
    """Tell a lost update from a check-then-act race that overwrites, as ``Kind.LOST_UPDATE`` defines."""
    if conclusion.anomaly is not Anomaly.LOST_UPDATE or not serial:
        return conclusion
    overwrite, read, write = conclusion.evidence
    table = _table(overwrite)
    writes_by_order = [
        [
            statement.request.text
            for statement in statements_of(order.execution, overwrite.actor)
            if statement.has_changed_rows and table in statement.effects.written_tables
        ]
        for order in serial
    ]
    always_writes = all(writes_by_order)
    writes_the_same = all(overwrite.request.text in writes for writes in writes_by_order)
    if always_writes and not writes_the_same:
        return conclusion
    sentence = _acting_on(_Miss(read, write, table), overwrite).sentence
    return replace(conclusion, sentence=sentence, rests_on_stale_check=True)


def _interruption(by_actor: list[list[Statement]]) -> Conclusion:
    """Point to the first place where one actor runs within another. The simplest failure has few of them."""
    statements = sorted(chain(*by_actor), key=lambda statement: statement.began)
    for before, intruder in pairwise(statements):
        later = [each for each in by_actor[before.actor] if each.began > before.began]
        if intruder.actor != before.actor and later:
            me, other = ACTOR_NAMES[before.actor], ACTOR_NAMES[intruder.actor]
            sentence = f"the outcome is incorrect if {other} runs between two statements of {me}"
            return Conclusion(Anomaly.UNKNOWN, sentence, [later[0], before])
    return Conclusion(Anomaly.UNKNOWN, "the outcome is incorrect if the actors run concurrently")


def _mishandled_refusal(by_actor: list[list[Statement]], verdict: ExecutionVerdict) -> Conclusion | None:
    for actor, statements in enumerate(by_actor):
        name = ACTOR_NAMES[actor]
        refused = [statement for statement in statements if statement.response.refusal][-1:]
        committed = [statement for statement in statements if statement.has_committed_writes]
        if verdict.problem is Problem.FORBIDDEN_REFUSAL:
            if actor == verdict.actor:
                reason = describe_reason(verdict.refused[actor])
                sentence = f"{name} fails with the error '{reason}'"
                is_stale = any(_violates_what_it_checked(each, by_actor) for each in refused)
                return Conclusion(Anomaly.UNHANDLED_REFUSAL, sentence, refused, rests_on_stale_check=is_stale)
        elif actor in verdict.refused:
            if committed:
                reason = describe_reason(verdict.refused[actor])
                sentence = f"{name} fails with the error '{reason}', but its write to {_table(committed[0])} stays"
                return Conclusion(Anomaly.PARTIAL_COMMIT, sentence, [committed[0], *refused])
        elif actor == verdict.actor or actor in verdict.unaffected:
            continue
        elif refused and (refusal := _swallowed(refused[0], statements)):
            sentence = f"{name} gets the error '{refusal.value}', and carries on as if its transaction had committed"
            return Conclusion(Anomaly.SWALLOWED_ERROR, sentence, refused)
    return None


def _violates_what_it_checked(refused: Statement, by_actor: list[list[Statement]]) -> bool:
    """Return whether the actor has looked for a row, and then fails to insert it because another actor has."""
    if refused.response.refusal is not Refusal.UNIQUE_VIOLATION:
        return False
    others = [statement for statement in chain(*by_actor) if statement.actor != refused.actor]
    misses = _misses(by_actor[refused.actor], others)
    return any(miss.read.began < refused.began and miss.table in refused.effects.written_tables for miss in misses)


def _swallowed(refused: Statement, statements: list[Statement]) -> Refusal | None:
    """Return the refusal unless the actor has responded to it, with a retry or by looking at the other actor's row."""
    if any(each.began > refused.ended and each.effects.regions for each in statements):
        return None
    return refused.response.refusal


def _overwrite(mine: list[Statement], theirs: list[Statement]) -> Conclusion | None:
    for miss in _misses(mine, theirs):
        updated = miss.write.effects.updates
        for later in _writes_after(miss, mine):
            table = _common_table(later.effects.updates, updated)
            if table != miss.table:
                continue
            me, other = _names(miss)
            if later is miss.read:
                sentence = (
                    f"a statement of {me} selects from {table}, waits for {other}, and acts on what it saw before"
                )
                return Conclusion(Anomaly.STALE_SUBQUERY, sentence, [later, miss.write])
            if _UPDATE.search(later.request.text) and not _RELATIVE_ASSIGNMENT.search(later.request.text):
                sentence = f"{me} reads {table}, {other} changes it, and {me} overwrites that change"
                return Conclusion(Anomaly.LOST_UPDATE, sentence, [later, miss.read, miss.write])
            return _acting_on(miss, later)
    return None


def _write_skew(mine: list[Statement], theirs: list[Statement]) -> Conclusion | None:
    for there in _misses(mine, theirs):
        for back in _misses(theirs, mine):
            if there.write.committed > back.write.committed:
                continue  # it is reported for the actor that commits last
            me, other = _names(there)
            tables = listed(sorted({there.table, back.table}))
            sentence = f"{me} and {other} each read what the other writes to {tables}, and neither sees that write"
            anomaly = Anomaly.PREDICATE_WRITE_SKEW if there.is_phantom or back.is_phantom else Anomaly.WRITE_SKEW
            return Conclusion(anomaly, sentence, [back.write, there.read, back.read, there.write])
    return None


def _read_skew(mine: list[Statement], theirs: list[Statement]) -> Conclusion | None:
    for miss in _misses(mine, theirs):
        for later, seen in _sightings(mine, theirs):
            if later.began > miss.read.began and seen.committed >= miss.write.committed:
                me, other = _names(miss)
                second = "again" if _table(seen) == miss.table else _table(seen)
                sentence = f"{me} reads {miss.table} before {other} commits, and {second} afterwards"
                anomaly = Anomaly.PHANTOM_READ if seen is miss.write and miss.is_phantom else Anomaly.READ_SKEW
                return Conclusion(anomaly, sentence, [later, miss.read, miss.write, seen])
    return None


def _check_then_act(mine: list[Statement], theirs: list[Statement]) -> Conclusion | None:
    for miss in _misses(mine, theirs):
        for later in _writes_after(miss, mine):
            return _acting_on(miss, later)
    return None


def _intermediate_read(mine: list[Statement], theirs: list[Statement]) -> Conclusion | None:
    for miss in _misses(mine, theirs):
        for read, seen in _sightings(mine, theirs):
            if seen.committed < miss.write.committed:
                me, other = _names(miss)
                sentence = f"{me} sees one write of {other} to {_table(seen)}, but not its later one to {miss.table}"
                return Conclusion(Anomaly.INTERMEDIATE_READ, sentence, [miss.write, seen, read, miss.read])
    return None


def _acting_on(miss: _Miss, later: Statement) -> Conclusion:
    me, other = _names(miss)
    sentence = f"{me} reads {miss.table}, {other} changes it, and {me} acts on what it has read"
    return Conclusion(Anomaly.CHECK_THEN_ACT, sentence, [later, miss.read, miss.write])


def _misses(mine: list[Statement], theirs: list[Statement]) -> Iterator[_Miss]:
    """Yield the latest reads first, since those are the nearest to what was done with them."""
    for read in reversed(mine):
        for write in theirs:
            if read.response.error is None and write.has_committed_writes and read.snapshot < write.committed:
                table = _common_table(read.effects.reads, write.effects.writes)
                if table is not None:
                    yield _Miss(read, write, table)


def _sightings(mine: list[Statement], theirs: list[Statement]) -> Iterator[tuple[Statement, Statement]]:
    """Yield each of my statements with each write of theirs that it has seen."""
    for statement in mine:
        effects = statement.effects
        for write in theirs:
            is_read = write.committed < statement.snapshot and _common_table(effects.reads, write.effects.writes)
            updated = effects.updates
            is_updated = write.committed < statement.ended and _common_table(updated, write.effects.writes)
            if is_read or is_updated:
                yield statement, write


def _writes_after(miss: _Miss, mine: Iterable[Statement]) -> list[Statement]:
    return [
        statement
        for statement in mine
        if statement.has_committed_writes
        and statement.began >= miss.read.began
        and statement.ended > miss.write.committed
    ]


def _common_table(one: Regions, other: Regions) -> str | None:
    return min((mine.name for mine in one for theirs in other if mine.overlaps(theirs)), default=None)


def _table(write: Statement) -> str:
    return min(region.name for region in write.effects.writes)


def _names(miss: _Miss) -> tuple[str, str]:
    return ACTOR_NAMES[miss.read.actor], ACTOR_NAMES[miss.write.actor]
