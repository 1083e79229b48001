"""Handwritten runs, with as much of a ``RequestRun`` as the rules for answers and rows look at."""

from collections import Counter
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

from fencepost.schedules.footprints import Region
from fencepost.web.adapters.frameworks.base import HttpResponse
from fencepost.web.data.units import Intent, Outcome, UnitKind, words_in
from fencepost.web.execution.actors import ActorResult
from fencepost.web.execution.changes import Change, ChangeType
from fencepost.web.triage.baseline import SerialBaseline, usual_answer


def inserted(table: str, **content: str) -> Change:
    return Change(ChangeType.INSERT, table, after=str(content), content=content)


def updated(name: str, before: str, after: str) -> Change:
    table, column = name.split(".")
    return Change(ChangeType.UPDATE, table, "id=1", column, before, after)


def deleted(table: str) -> Change:
    return Change(ChangeType.DELETE, table, "id=1")


def run_of(answers: Sequence[int | str | Outcome], *changes: Change, looks_for: str = "") -> Any:
    """Return a run. An answer is a status, the target of a redirect, or an outcome."""
    results = [ActorResult(each.outline, (), (), 0, each) for each in map(_outcome, answers)]
    effects = SimpleNamespace(inserts=(), writes=(), updates=set(), regions={Region(looks_for)})
    lookup = SimpleNamespace(actor=0, effects=effects, has_changed_rows=False, has_committed_writes=False)
    return SimpleNamespace(
        results=results,
        outlines=[result.outline for result in results],
        changes=Counter(changes),
        statements=[lookup] if looks_for else [],
        logins=0,
        testbed=SimpleNamespace(sets_deadline=lambda _: False),
    )


def part_of(url_path: str = "/", payload: str = "") -> Any:
    recording = SimpleNamespace(
        url_path=url_path, typed_words=words_in(payload), kind=UnitKind.REQUEST, intent=Intent.WRITE
    )
    return SimpleNamespace(replayer=SimpleNamespace(recording=recording))


def baseline_of(alone: Sequence[Any], serial: Sequence[Any], parts: Sequence[Any] = ()) -> SerialBaseline:
    answers = [
        usual_answer(run, lambda run=run: run, other=alone[1 - actor], serial=serial[1 - actor], actor=actor)
        for actor, run in enumerate(alone)
    ]
    return SerialBaseline(parts or [part_of(), part_of()], alone, serial, answers)


def double_submit(once: Any, twice: Any) -> SerialBaseline:
    mirrored = SimpleNamespace(**vars(twice) | {"results": twice.results[::-1], "outlines": twice.outlines[::-1]})
    return baseline_of([once, once], [twice, mirrored])


def _outcome(answer: int | str | Outcome) -> Outcome:
    if isinstance(answer, Outcome):
        return answer
    return HttpResponse(answer).outcome() if isinstance(answer, int) else HttpResponse(302, answer).outcome()
