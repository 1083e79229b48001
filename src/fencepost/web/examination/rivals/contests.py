"""The ways in which a request can be made to compete with itself, and the rows on which it then runs."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from fencepost.web.examination.actors import Part
from fencepost.web.examination.copies import Copy
from fencepost.web.examination.rivals.rows import RowGraph, Usage
from fencepost.web.examination.rivals.scarcity import Scarcity, guess_scarcities
from fencepost.web.examination.rivals.twins import Twin, make_twin
from fencepost.web.examination.rivals.users import evidently_owns, is_loaded_first, presumably_owns, requesting_user
from fencepost.web.examination.stage import Run, Stage
from fencepost.web.examination.staging import stage_with
from fencepost.web.obstacles import NotExamined
from fencepost.web.results import Competition, Finding, Scenario

NO_USER = "no user or cart was recognized in the queries"
PRESUMED_PRIVATE = "the rows that it writes refer to the test's user, so they were taken to be private, perhaps wrongly"
NOTHING_SHARED = "neither user would read a row that the other one writes"


@dataclass(frozen=True, kw_only=True)
class Contest:
    once: Run
    """The request by itself, on the rows of its test."""
    contested: frozenset[str]
    """The tables in which one request reads what the other one writes."""
    twin: Twin | None = None
    scarcity: Scarcity | None = None
    is_guess: bool = True
    """Whether it means nothing if the requests do not work with these rows. Otherwise, that is an obstacle."""

    @property
    def scenario(self) -> Scenario:
        return Scenario.TWO_USERS if self.twin else Scenario.DOUBLE_SUBMIT

    @property
    def competition(self) -> Competition:
        return Competition.LAST_ONE if self.scarcity else Competition.TWO_USERS

    @property
    def has_lock_per_user(self) -> bool:
        rows = RowGraph.before(self.once)
        return self.twin is not None and self.twin.has_own_lock(rows, Usage.of(self.once, rows))

    @property
    def name(self) -> str:
        """Such as ``two users with product.stock set to 1``."""
        who = "two users" if self.twin else "one user"
        return f"{who} with {self.scarcity}" if self.scarcity else who

    @property
    def rows(self) -> RowGraph:
        rows = RowGraph.before(self.once)
        if self.twin:
            rows = rows.with_added(self.twin.copies)
        if self.scarcity:
            rows = rows.with_value(self.scarcity.row, self.scarcity.column, self.scarcity.value)
        return rows

    def annotated(self, finding: Finding) -> Finding:
        """Say how the rows differ from those of the test."""
        notes = list(finding.diagnostic.notes)
        if self.twin:
            notes.append("user B is a copy of the test's user")
        if self.scarcity:
            notes.append(f"this ran with {self.scarcity}, so that there is enough for only one request")
        return replace(finding, contest=self.name, diagnostic=replace(finding.diagnostic, notes=notes))


class StagedContest(NamedTuple):
    stage: Stage
    parts: Sequence[Part]
    alone: Sequence[Run]


def plan_contests(once: Run, *, includes_blind_writes: bool = False) -> list[Contest]:
    """Return first the contests of two users, beginning with the plain one, and then those of a double submit.

    A write without an earlier read is atomic, so it is contested only with ``includes_blind_writes``.
    """
    rows = RowGraph.before(once)
    usage = Usage.of(once, rows)
    if includes_blind_writes:
        usage = replace(usage, statements=[replace(each, reads=each.regions) for each in usage.statements])
    contests = []
    for twin, is_guess in _twins(rows, usage):
        if contested := frozenset(twin.contested_tables(rows, usage)):
            plain = Contest(once=once, contested=contested, twin=twin, is_guess=is_guess)
            guesses = guess_scarcities(plain.rows, usage, private=twin.originals)
            contests = [plain, *(_scarce(once, guess, twin) for guess in guesses if guess.contested in contested)]
            break
    return [*contests, *(_scarce(once, guess, None) for guess in guess_scarcities(rows, usage))]


def why_no_second_user(once: Run) -> str:
    """Explain a plan that has no contest of two users."""
    rows = RowGraph.before(once)
    usage = Usage.of(once, rows)
    user = requesting_user(rows, usage)
    if user is None:
        return NO_USER
    if make_twin(rows, usage, user, evidently_owns(rows, usage)).contested_tables(rows, usage):
        return PRESUMED_PRIVATE
    return NOTHING_SHARED


def _twins(rows: RowGraph, usage: Usage) -> Iterator[tuple[Twin, bool]]:
    """Yield a twin, and then perhaps one that shares more with the test's user. The flag says that it is a guess."""
    user = requesting_user(rows, usage)
    if user is None:
        return
    yield make_twin(rows, usage, user, presumably_owns(usage)), False
    # Only an application that has loaded the twin can refuse it what belongs to the test's user.
    is_stored = any(parent == user for row in usage.written for _, parent in rows.parents(row))
    if is_stored and is_loaded_first(rows, usage, user):
        yield make_twin(rows, usage, user, evidently_owns(rows, usage)), True


def _scarce(once: Run, scarcity: Scarcity, twin: Twin | None) -> Contest:
    return Contest(once=once, contested=frozenset({scarcity.contested}), twin=twin, scarcity=scarcity)


class UnfitContest(NotExamined):
    """With the rows of a contest, a request does not do what it does in its test."""


@contextlib.contextmanager
def staged_contest(copy: Copy, part: Part, contest: Contest) -> Iterator[StagedContest]:
    """Raise ``UnfitContest`` unless each of the two requests works by itself."""
    rows = RowGraph.before(contest.once)
    if contest.twin and (table := contest.twin.ambiguous_table(rows, Usage.of(contest.once, rows))):
        raise UnfitContest(f"it locks its user, who also owns the shared row of {table} in the test")
    with contextlib.ExitStack() as stack:
        try:
            stage = stack.enter_context(stage_with(copy, contest.rows.as_tables(), contest.once.stage.declarations))
        except NotExamined:
            raise UnfitContest("a database constraint does not allow the rows that are needed for that") from None
        stage.contested = contest.contested
        first = _works_alone(stage, part, contest)
        if contest.twin is None:
            yield StagedContest(stage, [part, part], [first, first])
            return
        as_twin = replace(part, translation=contest.twin.translation)
        second = _works_alone(stage, as_twin, contest)
        if table := _written_as_original(second, contest.twin):
            raise UnfitContest(f"a copy of the test's user still writes the original user's rows in {table}")
        yield StagedContest(stage, [part, as_twin], [first, second])


def _works_alone(stage: Stage, part: Part, contest: Contest) -> Run:
    """The target of a redirect may have the name of the user in it, so compare only the status and the tables."""
    run = stage.run(part)
    who = "a copy of the test's user" if part.translation else "the test's user, with the changed rows,"
    response, usual = run.results[0].response, part.replayer.recording.status
    if response is not None and response.status != usual:
        raise UnfitContest(f"{who} gets the response {response.status} instead of {usual}")
    if missing := _changed_tables(contest.once) - run.observation.changed_tables:
        raise UnfitContest(f"{who} makes no change to {min(missing)}")
    return run


def _changed_tables(run: Run) -> set[str]:
    return {change.table for change in run.changes if not change.is_timestamp}


def _written_as_original(run: Run, twin: Twin) -> str | None:
    """Return a table in which a run changes a row of the test's user, or adds one, for lack of a translation."""
    rows = RowGraph.before(run)
    usage = Usage.of(run, rows)
    changed = [row for row in usage.changed if row in twin.originals]
    added = [row for row in usage.inserted if any(parent in twin.originals for _, parent in rows.parents(row))]
    return min((row.table for row in changed + added), default=None)
