"""Every transition of the model is made on the real thing; one of each kind also with an error in each of its hooks."""

import sqlite3
from collections.abc import Iterable, Mapping
from itertools import chain
from typing import Any

from fencepost.drivers.sqlite_library import lock_in_memory
from fencepost.engine.context import Work
from fencepost.engine.instance import Instance
from fencepost.engine.trial import Trial, difference, shortest, shown
from fencepost.errors import Violation
from fencepost.exercises.tables import Rows
from fencepost.failpoints import current_listener, watched
from fencepost.model.base import Operation, Raised, same
from fencepost.model.explore import Scenario, StateSpace
from fencepost.reproducer import render as story
from fencepost.storage.sqlite_files import disable_durability

PARTS = [f"{number}-of-12" for number in range(1, 13)]


class Planted(Exception):
    """Raised in a hook: it must reach the caller."""


def replay(work: Work) -> None:
    number, count = map(int, work.part.split("-of-"))
    with work.instance as instance:
        for space in work.explored.spaces:
            some = sorted(work.share(range(number - 1, len(space.states), count)))
            if instance.system.tables:
                _by_rows(work, instance, space, some)
            else:
                _by_program(work, instance, map(space.scenes, work.tracked(some, "state")), "steps")
                if work.effort >= 1:
                    _by_program(work, instance, map(space.scenes_again, some), "also by another way")
            work.did["of"] += sum(space.transitions.values()) if number == 1 else 0


def repeat(work: Work) -> None:
    """A file without a model is compared with itself: the same calls must do the same again, while the handle stays
    open. If they do not, nobody can say what is right: it may be random on purpose, the object may remember what is not
    stored, or it is a bug.
    """
    with work.instance as instance:
        for scene in work.explored.kinds:
            if wrong := _shortest(instance, scene):
                raise wrong
            work.did["calls again"] += 1


def _by_program(work: Work, instance: Instance, states: Iterable[Iterable[Scenario]], counted: str) -> None:
    """Each state is brought back from what was kept when its program was run. The first is that of a new storage."""
    Trial(instance).end()
    for scenes in map(list, states):
        if scenes and not instance.reaches(scenes[0]):
            if wrong := shortest(instance, instance.go(scenes[0])):  # a call on the way is
                raise wrong
            work.did["on ways that it does not choose"] += len(scenes) * (counted == "steps")
            continue
        for scene in scenes:
            try:
                instance.on_open_handles(_step, instance, scene, known=counted != "steps")
            except Violation as wrong:
                raise _shortest(instance, scene) or wrong from None
            work.did[counted] += 1


def _step(instance: Instance, scene: Scenario) -> bool:
    trial = Trial(instance, scene)
    trial.judge(Operation(scene.call, instance.call(scene.call)))
    trial.end()
    return True


def _by_rows(work: Work, instance: Instance, space: StateSpace, states: Iterable[int]) -> None:
    """Another connection puts each state into the tables: much quicker, as no connection is opened or closed."""
    firsts = {scene[1:4] for scene in space.kinds.values()}
    tries = [  # all of them first: that is quicker than between the system calls of the steps
        (scene, hooks, failing)
        for scene in chain.from_iterable(map(space.scenes, states))
        for hooks in [instance.system.model.hooked(*scene[1:])]
        for failing in (None, *(hooks if hooks and scene[1:4] in firsts else ()))
    ]
    lock_in_memory()
    instance.load(instance.snapshots[()])
    disable_durability(instance.handle())
    with instance.system.tables.at(instance.path) as rows, watched((stepper := Stepper(instance, rows)).watch):
        for scene, hooks, failing in tries:
            stepper.make(scene, hooks, failing)
            work.did["errors in hooks" if failing else "steps"] += 1


class Stepper:
    """Makes steps on one connection, and looks at the rows from another one. ``there``: the state that they are in."""

    def __init__(self, instance: Instance, rows: Rows) -> None:
        self.instance, self.rows, self.model, self.con = instance, rows, instance.system.model, instance.handle()
        self.there, self.called, self.seen, self.changes = self.model.empty, list[str](), list[Any](), 0

    def make(self, scene: Scenario, hooks: Mapping[str, bool], failing: str | None) -> None:
        """Make the call, with an error raised in the hook ``failing``. Wrong unless all is as in the model."""
        self.scene, self.failing, (_, before, call, after, reply) = scene, failing, scene
        try:
            if self.there is not before:
                self.rows.write(before)
        except sqlite3.DatabaseError as error:  # then the way there goes wrong
            raise self._wrong(f"nobody else can write to its tables: {error}") from None
        self.called, self.seen, self.changes = [], [], getattr(self.con, "total_changes", 0)
        if isinstance(self.con, sqlite3.Connection):
            self.con.set_trace_callback(None if after is before else self.watch)  # to see half a change
        got, must = self.instance.call_here(call, 0), [*hooks]
        try:
            self.there = self.rows.read()
        except sqlite3.OperationalError as locked:
            self.there = str(locked)
        if failing:
            after, reply, must = after if hooks[failing] else before, Raised("Planted"), must[: must.index(failing) + 1]
        if headline := self._difference(got, reply, must, after):
            remark = [f"with an error raised in the hook {failing}:"] if failing else []
            raise self._wrong(headline, *remark, Operation(call, got))
        self.there = after

    def watch(self, place: str) -> None:
        if not getattr(self.con, "in_transaction", True) and getattr(self.con, "total_changes", 0) != self.changes:
            self.seen.append(self.rows.read())  # if the process died here, this is what it would leave
        if place in self.model.hooks.get(self.scene.call.function, ()):
            self.called.append(place)
            if place == self.failing:
                raise Planted

    def _difference(self, got: object, reply: object, hooks: list[str], after: Any) -> str:
        if not same(got, reply):
            told = story.told(self.instance.system.subject, Operation(self.scene.call, got))
            return f"{told}, must be {shown(reply)}"
        if self.called != hooks:
            return f"it calls the hooks {self.called}, must call {hooks}"
        if self.there != after:
            return f"afterwards {difference(self.there, after)}"
        if getattr(self.con, "in_transaction", False):
            return "it leaves a transaction open"
        for half in self.seen:
            if half != self.scene.after and half not in (self.scene.before, *self.model.between(*self.scene[1:3])):
                return f"it commits a part of its change by itself: {difference(half, self.scene.after)}"
        return ""

    def _wrong(self, headline: str, *steps: story.Step) -> Violation:
        current_listener().on_failpoint = None  # other calls follow
        if not self.failing and (wrong := _shortest(self.instance, self.scene)):
            return wrong
        (trial := Trial(self.instance, self.scene if steps else None)).story += steps
        return trial.wrong(headline, self.there, self.scene.after)


def _shortest(instance: Instance, scene: Scenario) -> Violation | None:
    return shortest(instance, [Operation(call, None) for call in (*scene.program, scene.call)])
