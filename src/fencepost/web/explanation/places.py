"""Finds the two steps of a request between which a race or a crash does its harm, and so the function to fix.

For a race, they are a read and the write that rests on it. For a crash, they are the step that survives and the one
that is lost. ``blame.py`` turns their stacks into lines.

The place must not depend on the schedule that the search has happened to find, since it groups the findings and is the
key of an accepted one. So the steps are taken from the runs of each request by itself.

Those runs do not show which read the write rests on. A view may read a balance and pass the sum to a repository, which
reads the row again. Or it may only check a permission, and call a service that does the rest. The statements are the
same, but only the first view loses an update if the other request runs between the two reads. So the *stale read* is
the earliest one after which the other request must run for the harm to show, and a few more runs find it.

A lock may keep the other request out after each read, and still end too early::

    card = use_ride(number)  # locks the row, changes it, and commits
    card.save()  # writes the same values again

Then the search begins at the other end: with the last write before which the other request can run and the harm shows.
The stale read is the last one before that write.

Of two different requests, each may have such a read, since a lock does not keep out a request that never asks for it.
The one to fix is the one without the lock.
"""

from bisect import bisect_left
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from fencepost.base.call_sites import CallStack
from fencepost.findings.diagnostics import Excerpt, Location
from fencepost.findings.kinds import Symptom
from fencepost.findings.locations import location_of
from fencepost.races.statements import Statement
from fencepost.races.timelines import Timeline
from fencepost.schedules.executions import Schedule
from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.data.writes import assigned_columns
from fencepost.web.execution.actors import CACHED_FOR_GOOD, ActorPart
from fencepost.web.execution.call_sites import application_sites, definition_of, is_in_library, without_overrides
from fencepost.web.execution.changes import ChangeType, column_of, without_times
from fencepost.web.execution.testbed import RequestRun, queried_by
from fencepost.web.explanation.blame import Lines, responsible_lines
from fencepost.web.replay.messages import EffectKind
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.early_starts import EarlyTask, unseen_writes
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.failures import LockOrder, locked_by
from fencepost.web.triage.harm import Harm, Judgment
from fencepost.web.triage.races import judge_race

MAX_STRETCHES = 8
"""How many stretches of one request are searched for the stale read. Each costs a run."""


@dataclass(frozen=True)
class FixSite:
    """Where a finding is to be fixed, and the lines to show."""

    location: Location | None
    """A line in the function to fix, or else the class of a generic view. None if the project has neither."""
    excerpts: tuple[Excerpt, ...] = ()


@dataclass(frozen=True)
class SoloStep:
    """A statement or an effect of a request that runs by itself."""

    index: int
    stack: CallStack
    statement: Statement | None = None

    @classmethod
    def of(cls, statement: Statement) -> SoloStep:
        return cls(statement.began, statement.request.stack, statement)


@dataclass(frozen=True)
class ReadWindow:
    """The span between a read of a request and the step that acts on it."""

    actor: int
    alone: RequestRun
    read: Statement
    act: SoloStep
    place: FixSite
    former: ReadWindow | None = None
    """The guess that a replay has replaced by this window. An accepted entry may have the trail of that guess."""

    @property
    def schedule(self) -> Schedule:
        """The schedule in which the other request runs right after the read."""
        return (self.actor,) * (self.read.ended + 1) + (1 - self.actor,)

    @property
    def schedule_before_act(self) -> Schedule:
        """The schedule in which the other request runs right before the act."""
        return (self.actor,) * self.act.index + (1 - self.actor,)

    @property
    def held_locks(self) -> list[Statement]:
        """The statements whose locks the request holds from the read to the act."""
        earlier = [each for each in self.alone.statements if each.began <= self.read.began]
        return [each for each in earlier if is_lock(each) and is_held(each, self.act.index)]

    def is_too_late_for(self, table: str) -> bool:
        """Return whether making this window atomic cannot protect a table.

        That is assumed if the request writes the table before the window begins, and the read is of other tables.
        """
        earlier = [each for each in data_writes(self.alone) if each.began < self.read.began]
        return table not in self.read.effects.tables and any(table in each.effects.written_tables for each in earlier)


def is_lock(statement: Statement) -> bool:
    effects = statement.effects
    return not effects.writes and bool(effects.locks or effects.advisory_locks)


def is_held(lock: Statement, time: int) -> bool:
    return lock.effects.keeps_advisory_locks or lock.committed >= time


def find_window(race: HarmfulRace, scenario: Scenario, parts: Sequence[ActorPart]) -> ReadWindow | None:
    """Return the window that begins with the stale read, or None if no read of a table precedes the harm."""
    actors = (0,) if scenario is Scenario.DOUBLE_SUBMIT else (0, 1)
    stretches = [each for actor in actors for each in _stretches(race, actor)[:MAX_STRETCHES]]
    windows = [window for stretch in stretches for window in stretch]
    testbed = race.run.testbed

    def does_harm(schedule: Schedule) -> bool:
        return _is_same_harm(judge_race(testbed.run(*parts, schedule=schedule), race.baseline, scenario), race.harm)

    stale: list[ReadWindow] = []
    if len({window.place for window in windows}) > 1:
        with testbed.surviving_obstacle(parts):
            for stretch in stretches:
                if earliest := earliest_harmful(stretch, lambda window: does_harm(window.schedule)):
                    stale.append(earliest)
                    if not earliest.held_locks:
                        return earliest
    # There is none if the harm takes more than one preemption, or if there is nothing to choose.
    of_subject = [window for window in windows if race.harm.subject in window.read.effects.tables]
    guess = min(stale or of_subject or windows, key=_protection, default=None)

    to_writes = [each for actor in actors for each in _windows_to_writes(race, actor)[:MAX_STRETCHES]]
    if guess is None or all(window.place == guess.place for window in to_writes):
        return guess
    late = None
    with testbed.ignoring_obstacle(parts):
        if guess.held_locks or not does_harm(guess.schedule):
            late = next((window for window in to_writes if does_harm(window.schedule_before_act)), None)
    return replace(late, former=guess) if late else guess


def _is_same_harm(judgment: Judgment, harm: Harm) -> bool:
    if not isinstance(judgment, Harm) or judgment.subject != harm.subject:
        return False
    if harm.symptom is Symptom.LOST_UPDATE and harm.affects.isdisjoint(judgment.affects):
        return False  # that is the update of another column
    return harm.symptom in (judgment.symptom, Symptom.BROKEN)  # only a third request shows the latter


def earliest_harmful[T](stretch: Sequence[T], does_harm: Callable[[T], bool]) -> T | None:
    """Return the earliest read of a stretch after which the other request does harm. Each question costs a run.

    A later pause leaves more reads stale, so it mostly does the same harm. But two stale reads may cancel out: a stale
    list adds a crate twice, and a stale sum then loses one of the additions. That depends on the rows of the test.
    """
    last = len(stretch) - 1
    for end in dict.fromkeys([last, max(last - 1, 0), 0]):
        if does_harm(stretch[end]):
            return stretch[bisect_left(stretch, x=True, hi=end, key=does_harm)]
    return None


def _protection(window: ReadWindow) -> tuple[bool, bool]:
    """Return a sort key that puts a window without a lock first, and one that locks the rows that it reads last."""
    locks = window.held_locks
    return bool(locks), window.read in locks


def place_of_race(race: HarmfulRace, window: ReadWindow | None) -> FixSite:
    if window is not None:
        return window.place
    return _place_of_one_step(race.harm, [*race.baseline.alone, *race.baseline.serial, race.run])


def place_of_deadlock(orders: Sequence[LockOrder], alone: Sequence[RequestRun]) -> FixSite:
    """Return the place of a deadlock.

    Either side may be the one to change, so show both. The first in the code is the place, whoever has failed.
    """
    places = []
    for held, wanted in orders:
        lines = responsible_lines(held.request.stack, wanted.request.stack, first_is_read=False)
        places.append(_place(lines, (f"locks {locked_by(held)}", f"waits for {locked_by(wanted)}"), alone[held.actor]))
    located = {(place.location.path, place.location.line): place for place in places if place.location}
    if not located:
        return FixSite(None)
    excerpts = tuple(excerpt for key in sorted(located) for excerpt in located[key].excerpts)
    return FixSite(located[min(located)].location, excerpts)


def place_of_early_start(task: EarlyTask, once: RequestRun) -> FixSite:
    write = unseen_writes(task, once)[0]
    labels = (f"writes {min(write.effects.written_tables)}, which is committed later", "enqueues the task")
    return _place(responsible_lines(write.request.stack, task.stack, first_is_read=False), labels, once)


def steps_around(crash: HarmfulCrash) -> tuple[SoloStep, SoloStep] | None:
    """Return the step that survives a crash and the one that is lost. One of them concerns the subject, if any does."""
    once, harm = crash.once, crash.harm
    limit = crash.parts[0].crashes_after or 0

    def survives(step: SoloStep) -> bool:
        return (step.statement.committed if step.statement else step.index) < limit

    of_subject = _steps_of_subject(harm, once)
    writes = [SoloStep.of(each) for each in data_writes(once)]
    surviving = [step for step in writes if survives(step)]
    lost = [step for step in writes if not survives(step)]
    if harm.symptom in (Symptom.HALF_DONE, Symptom.EFFECT_LOST) or not any(map(survives, of_subject)):
        lost = [step for step in of_subject if not survives(step)] or lost
    else:
        surviving = list(filter(survives, of_subject))
        # The retry repeats the step for lack of a write that it looks for.
        read = {region.name for each in once.statements if each.began < limit for region in queried_by(each.effects)}
        lost = [step for step in lost if step.statement and step.statement.effects.written_tables & read] or lost
    return (surviving[-1], lost[0]) if surviving and lost else None


def place_of_crash(crash: HarmfulCrash, steps: tuple[SoloStep, SoloStep] | None) -> FixSite:
    if steps is None:
        return _place_of_one_step(crash.harm, [crash.once, crash.run])
    surviving, lost = steps
    labels = (
        f"{_describe_step(surviving, crash.harm)}, which lasts",
        f"{_describe_step(lost, crash.harm)}, which the crash loses",
    )
    points_at_first = crash.harm.symptom not in (Symptom.HALF_DONE, Symptom.EFFECT_LOST)
    lines = responsible_lines(surviving.stack, lost.stack, first_is_read=False)
    return _place(lines, labels, crash.once, points_at_first=points_at_first)


def former_places(harm: Harm, runs: Sequence[RequestRun]) -> list[Location | None]:
    """Return the places in shared code by which a legacy entry may name a finding.

    One is the line that first writes the subject, or makes the effect. If only libraries lead to that line, each of
    their functions is another.
    """
    for run in runs:
        if stack := _first_stack(harm, run):
            callers = () if application_sites(without_overrides(stack)) else stack
            return [Timeline(run.observation).locate(stack), *map(location_of, callers)]
    return [None]


def _place_of_one_step(harm: Harm, runs: Sequence[RequestRun]) -> FixSite:
    for run in runs:
        if stack := _first_stack(harm, run):
            return FixSite(
                Timeline(run.observation).locate(application_sites(without_overrides(stack))) or _view_of(run)
            )
    return FixSite(None)


def _view_of(run: RequestRun) -> Location | None:
    """Return the project's class that has served the first request of a run."""
    response = run.results[0].response
    site = definition_of(response.view) if response and response.view else None
    return location_of(site) if site else None


def _first_stack(harm: Harm, run: RequestRun) -> CallStack:
    if steps := _steps_of_subject(harm, run):
        is_call = harm.effect is not None and harm.effect.kind is EffectKind.CALL
        return _without_client(steps[0].stack, run) if is_call else steps[0].stack
    if harm.subject in run.testbed.seed.catalog.tables or harm.effect:
        return ()
    requests = [action.request for action in run.execution.actions if CACHED_FOR_GOOD in action.marks]
    return requests[0].stack if requests and requests[0] else ()


def _without_client(stack: CallStack, run: RequestRun) -> CallStack:
    """Skip the application's client for an API. Many endpoints share it, and the fix belongs where it is called."""
    with_statements = {site.path for statement in run.statements for site in statement.request.stack}
    for index, site in enumerate(stack):
        if site.path in with_statements and not is_in_library(site):
            return stack[index:]
    return stack


def _steps_of_subject(harm: Harm, run: RequestRun) -> list[SoloStep]:
    if harm.effect is None:
        return [SoloStep.of(each) for each in run.statements if harm.subject in each.effects.written_tables]
    return [
        SoloStep(index, action.request.stack)
        for index, action in enumerate(run.execution.actions)
        if action.request and action.request.stack == harm.effect.stack
    ]


def data_writes(run: RequestRun) -> list[Statement]:
    return [each for each in run.statements if each.has_changed_rows and each.effects.written_tables - SESSION_TABLES]


def _stretches(race: HarmfulRace, actor: int) -> list[list[ReadWindow]]:
    """Return the windows of a request in their order, in a new list after each write to a table that they have read."""
    stretches: list[list[ReadWindow]] = []
    writes = data_writes(race.baseline.alone[actor])
    for window in _windows(race, actor):
        stretch = stretches[-1] if stretches else []
        is_interrupted = any(
            earlier.read.began < write.began < window.read.began
            and write.effects.written_tables & earlier.read.effects.tables
            for earlier in stretch
            for write in writes
        )
        if not stretch or is_interrupted:
            stretches.append([window])
        elif stretch[-1].place == window.place:
            stretch[-1] = window
        else:
            stretch.append(window)
    return stretches


def _windows(race: HarmfulRace, actor: int) -> Iterator[ReadWindow]:
    """Yield a window for each read of something that the other request writes, if a step of the subject follows."""
    harm, alone = race.harm, race.baseline.alone[actor]
    theirs = {region for each in data_writes(race.baseline.alone[1 - actor]) for region in each.effects.writes}
    of_subject = _steps_of_subject(harm, alone)
    for read in alone.statements:
        tables = {ours.name for ours in read.effects.regions if any(map(ours.overlaps, theirs))}
        later = [step for step in of_subject if step.index > read.began]
        # An upsert may begin with an UPDATE, which is then as good as a read if it finds no row.
        if read.has_changed_rows or read.effects.inserts or not tables or not later:
            continue
        if harm.effect is None and harm.subject not in tables:
            # A check is safe once it is atomic with the write that makes it fail for the next request.
            closing = [each for each in data_writes(alone) if each.effects.written_tables & tables]
            later = [SoloStep.of(each) for each in closing if each.began > read.began] or later
        yield _window(race, actor, read, later[0], tables)


def _windows_to_writes(race: HarmfulRace, actor: int) -> list[ReadWindow]:
    """Return a window for each write that no lock joins to the last read before it, the last write first.

    It takes an update of a wrong column, or the act of that read. Of the writes of a loop, only the first one counts.
    """
    harm, alone = race.harm, race.baseline.alone[actor]
    changes = harm.extra + harm.missing
    updates = [each for each in without_times(changes) or changes if each.verb is ChangeType.UPDATE]
    wrong_columns = {column_of(each.column) for each in updates if each.table == harm.subject}
    windows = [each for each in _windows(race, actor) if harm.subject in each.read.effects.tables]
    found: dict[CallStack, ReadWindow] = {}
    for write in data_writes(alone):
        earlier = [each for each in windows if each.read.began < write.began]
        if not earlier or harm.subject not in write.effects.written_tables:
            continue
        if wrong_columns:
            may_do_harm = not wrong_columns.isdisjoint(assigned_columns(write.request.text))
        else:
            may_do_harm = write is earlier[-1].act.statement
        window = _window(race, actor, earlier[-1].read, SoloStep.of(write), {harm.subject})
        if may_do_harm and not window.held_locks:
            found.setdefault(write.request.stack, window)
    return list(reversed(found.values()))


def _window(race: HarmfulRace, actor: int, read: Statement, act: SoloStep, tables: Collection[str]) -> ReadWindow:
    alone = race.baseline.alone[actor]
    labels = (f"reads {_main_table(tables, race.harm)}", _describe_step(act, race.harm))
    lines = responsible_lines(read.request.stack, act.stack, first_is_read=True)
    return ReadWindow(actor, alone, read, act, _place(lines, labels, alone))


def _describe_step(step: SoloStep, harm: Harm) -> str:
    if step.statement is None:
        return f"calls `{harm.subject}`"
    return f"writes {_main_table(step.statement.effects.written_tables, harm)}"


def _main_table(tables: Collection[str], harm: Harm) -> str:
    return harm.subject if harm.subject in tables else min(tables)


def _place(
    lines: Lines | None, labels: tuple[str, str], alone: RequestRun, *, points_at_first: bool = False
) -> FixSite:
    if lines is None:
        view = _view_of(alone)
        return FixSite(view, (Excerpt(view, f"inherits code that {', then '.join(labels)}"),) if view else ())
    locations = [site and location_of(site) for site in (lines.first, lines.second)]
    location = location_of(lines.responsible)
    if locations[0] == locations[1]:
        return FixSite(location, (Excerpt(location, ", then ".join(labels)),))
    if points_at_first and locations[0] and locations[0].is_in_function_of(location):
        location = locations[0]
    return FixSite(location, tuple(Excerpt(each, label) for each, label in zip(locations, labels, strict=True) if each))
