"""Was the change made whole or not at all? Techniques that kill a process in its call, or make it fail, ask this."""

import contextlib
import os
from collections.abc import Iterable

from fencepost.drivers.sqlite import connect_unwatched
from fencepost.engine.context import Explored, Work, by_operation
from fencepost.engine.instance import Snapshot
from fencepost.engine.trial import Trial
from fencepost.model.base import INDETERMINATE, Operation, Raised, same
from fencepost.model.explore import Scenario
from fencepost.reproducer.render import Cut
from fencepost.transitional import fault

NEW_FILE = "open"
"""The part of a technique where there is no file yet: the process has to make it, too."""


def parts(explored: Explored) -> list[str]:
    return [*by_operation(explored), NEW_FILE]


def scenes(work: Work, most: int) -> Iterable[Scenario]:
    """States, each with a call that is made there. For a new file, one call that changes something is enough."""
    if work.part == NEW_FILE:
        first = [scene for scene in work.explored.kinds if not scene.program]
        return [max(first, key=lambda scene: scene.after != scene.before)]
    return work.scenes(most)


def begin(work: Work, scene: Scenario) -> Trial:
    """Put the storage into the state where the scene begins; that of a new file is none at all."""
    trial = Trial(work.instance, scene)
    if work.part == NEW_FILE:
        work.instance.load(Snapshot())
    return trial


def check(work: Work, trial: Trial) -> None:
    """A process was killed. Wrong unless it left one of the states of the trial, and another process can go on."""
    trial.instance.system.storage.settle(trial.instance.folder)
    goes_on = work.chance.random() < 0.5
    if not goes_on:
        _check_file(trial, is_new=work.part == NEW_FILE)
    if goes_on or work.part == NEW_FILE:
        trial.go_on(handles=(0,))  # this process makes one more call, and looks at what is there then
    else:
        trial.end()  # it only looks: one more call could hide a fault


def _check_file(trial: Trial, *, is_new: bool) -> None:
    """Wrong if SQLite finds a fault in its file, or if only some tables are there: one transaction makes them."""
    path, system = trial.instance.path, trial.instance.system
    if found := fault(path):
        raise trial.wrong(f"afterwards SQLite finds a fault in the file: {found}")
    if is_new and system.tables and os.path.isfile(path):
        with contextlib.closing(connect_unwatched(path)) as con:
            there = [name for (name,) in con.execute("SELECT name FROM sqlite_master") if name in system.tables.forms]
        if 0 < len(there) < len(system.tables.forms):
            headline = f"afterwards there is only {', '.join(there)}: the tables are not made in one transaction"
            raise trial.wrong(headline).having(clauses=system.clauses_on("tables made"))


def judge_disturbed(trial: Trial, scene: Scenario, reply: object, what: str, cut: Cut | None = None) -> None:
    """``what`` happened during the call. After an error, its change is there or not; any other reply must be right."""
    trial.story += [what] if what else []
    done = Operation(scene.call, reply)
    if isinstance(reply, Raised) and not same(reply, scene.result):
        trial.judge(done._replace(result=INDETERMINATE), cut=cut or done)
    else:
        trial.judge(done, concurrent=bool(what) and reply != INDETERMINATE, cut=cut)
