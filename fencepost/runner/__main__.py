"""Loads the system, explores its model, and forks for each check. It must have no thread and no open database."""

import contextlib
import ctypes
import gc
import json
import math
import os
import random
import signal
import sys
import time
import traceback
import warnings
from collections import Counter
from dataclasses import asdict, replace
from functools import cache, partial
from io import FileIO
from itertools import product
from multiprocessing.connection import Connection, wait
from pathlib import Path
from typing import Any

import psutil

from fencepost.chaos.workers import walk
from fencepost.errors import NoSystem, NotHere, TimeUp, Wrong
from fencepost.model.explore import SCENES
from fencepost.program.deployment import EVENTS, send
from fencepost.runner import WHOLE, Check, Result, Variants, did_something, fit
from fencepost.runner.simpler import undisturbed, without_luck
from fencepost.runner.techniques import TECHNIQUES, Technique, in_turn
from fencepost.stateful_tests.cancel import CANCELLED, within
from fencepost.stateful_tests.replay import repeat
from fencepost.storage.files import ours, own_folder
from fencepost.system.instance import REUSED, Instance, causes
from fencepost.system.jobs import Jobs
from fencepost.system.load import System, load
from fencepost.system.process import Process, move_into
from fencepost.system.stopwatch import Stopwatch, clear, current
from fencepost.system.trial import Trial
from fencepost.system.undisturbed.model import Undisturbed
from fencepost.system.work import SHORT, Explored, Work

LIMIT_S = 60.0  # how long a check may take, with an effort of 1
SHARE = 0.55  # after this share of it, a check ends by itself, unless a call is just being made: that one may hang
PR_SET_CHILD_SUBREAPER = 36
PROGRAM_S = 2.0  # so long, a check in which a call hangs may take to say which program leads there
STATES_PER_VARIANT = 100
MAX_HINTS = 5
DIFFERS = "the same calls do not always do the same (random on purpose, a memory in the object, or a bug)"
TRACEBACK_LINES = 12


def main(path: str, exercise: str) -> None:
    """Say which checks there are, then run what is asked, until nobody asks any more."""
    orders, answers = os.fdopen(os.dup(0), "rb", buffering=0), os.fdopen(os.dup(1), "w", buffering=1)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)  # what the code under test prints is no answer
    warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)  # a library's own thread
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # whoever started us gets it too, and ends us in his own time
    try:
        explored = _ready(path, exercise, orders)
    except NoSystem as error:
        answers.write(json.dumps({"cannot": [str(error), error.program]}) + "\n")
        return
    places = explored.system.model.places if isinstance(explored.system.model, Jobs) else {}
    answers.write(json.dumps({"checks": in_turn(explored), "others": [*product(EVENTS, places)]}) + "\n")

    @cache
    def replayed(variants: Variants) -> Result:
        """What ``replay`` says of this variant of the model; if there are many states, a part of them tells."""
        effort = max(0.25, STATES_PER_VARIANT / sum(len(space.states) for space in explored.spaces))
        return _run(explored, TECHNIQUES["replay"], Check("replay", WHOLE, effort=effort, variants=variants), orders)

    for order in orders:
        check = Check(**json.loads(order))
        technique = TECHNIQUES[check.technique]
        result = _run(explored, technique, check, orders)
        may_differ = result.variants or result.undisturbed or result.verdict == "unknown"  # ``fit`` takes long
        has_variants = explored.system.model.variants and not technique.sequential
        if may_differ and has_variants and (followed := fit(replayed)[0]):
            check = replace(check, variants=followed)
            result = _run(explored, technique, check, orders)
        if check.part != WHOLE:
            hints = [name for name in result.variants[:MAX_HINTS] if not replayed((*check.variants, name)).failed]
            result = replace(result, hints=hints)
        answers.write(json.dumps(asdict(result)) + "\n")


def _ready(path: str, exercise: str, orders: FileIO) -> Explored:
    """The system, which can be imported; NoSystem if not."""
    try:
        explored = Explored(load(Path(path).resolve(), exercise))
    except NoSystem:
        raise
    except Exception as error:
        raise NoSystem(f"{path} cannot be imported: {_told(error)}") from error
    imports = Technique(lambda work: work.explored.system.begin(), explores=False)
    imported = _run(explored, imports, Check("import", ""), orders)
    if imported.verdict != "right":
        raise NoSystem(f"{path} cannot be imported: {imported.headline}")
    if isinstance(model := explored.system.model, Jobs):
        walking = partial(_run, explored, Technique(walk, explores=False, whole=True), Check("undisturbed", ""), orders)
        model.sets_up = (first := walking()).failed
        if (walked := walking() if model.sets_up else first).failed:
            raise NoSystem(first.headline)
        vars(model).update(json.loads(*walked.program))
        return explored
    if not explored.system.solution:
        open_and_close = Technique(lambda work: work.instance.__enter__().close())  # so a mistake there is told once
        opened = _run(explored, open_and_close, Check("open", ""), orders)
        if opened.verdict == "unknown":
            raise NoSystem(opened.headline)
    if isinstance(explored.system.model, Undisturbed):
        explored.system.model.complain()
        again = _run(explored, Technique(repeat), Check("repeat", ""), orders)
        if again.failed:
            raise NoSystem(f"{DIFFERS}: {again.headline}", again.program)
    return explored


def _run(given: Explored, technique: Technique, check: Check, orders: FileIO) -> Result:
    """Run the check in a copy of this process, and clean up behind it."""
    explored = _variant(given, tuple(check.variants))
    if technique.explores:
        try:  # here, so that every copy has it
            _ = explored.short if check.part == SHORT else (explored.spaces, explored.kinds)
            technique.prepare(explored)
        except (NoSystem, Wrong) as error:
            return Result("unknown", str(error.args[0]), program=[*error.program])
        except Exception as error:  # noqa: BLE001 - somebody's own model
            return Result("unknown", f"{explored.system.name}: its model cannot be explored: {_told(error)}")
        gc.freeze()  # a copy that looked through all states for garbage would have to copy them, too
    started, limit_s = time.monotonic(), LIMIT_S * max(1 + technique.whole, check.effort)
    time_s = math.inf if explored.system.solution or technique.whole else limit_s * SHARE  # judged whole, or not
    with own_folder() as folder:
        clear()
        chance = random.Random(f"{check.seed} {check.technique} {check.part}")
        work = Work(explored, folder, check.part, chance, check.effort)
        process = Process(partial(_work, work, technique, check))
        try:
            said = _hear(process, orders, time_s, limit_s, check.patience_s)
        except Wrong as wrong:
            said = _fatal(explored.system, check, wrong.headline)
        _end(process)
        explored.system.storage.remove(folder / "storage")
    if REUSED in said["headline"]:  # it hangs, and that may be our fault
        Instance.may_keep = False
        return _run(given, technique, check, orders)
    return Result(**said, seconds=time.monotonic() - started)


@cache
def _variant(explored: Explored, variants: Variants) -> Explored:
    """The same system with another variant of its model."""
    for name in variants:
        model = next(model for model in explored.system.model.variants if repr(model) == name)
        explored = Explored(replace(explored.system, model=model))
    return explored


def _work(work: Work, technique: Technique, check: Check, pipe: Connection) -> None:
    """In the copy: run the check, and send its result."""
    os.setpgid(0, 0)
    said: dict[str, object] = {"verdict": "unknown", "headline": "cannot say what is wrong"}
    pid, system = os.getpid(), work.explored.system
    move_into(work.folder)

    def answer(said: dict[str, object]) -> None:
        pipe.send(json.dumps({**said, "did": dict(work.did)}))

    def tell_what_hangs(*_: object) -> None:
        said = _fatal(system, check, f"{current()[1]} does not return within {check.patience_s:g} s")
        answer({**said, "program": Trial.latest.unfinished() if Trial.latest else []})
        os._exit(0)  # whatever it would close might hang, too

    signal.signal(signal.SIGUSR1, tell_what_hangs)
    signal.signal(signal.SIGALRM, partial(_time_is_up, work))
    try:
        system.solution = Path(check.solution) if check.solution else system.solution
        disturb = technique.in_scene if check.part == CANCELLED else None
        within(disturb, work, adds_waits=technique.adds_waits) if disturb else technique.run(work)
        said = {"verdict": "right", "headline": _untried(work), "program": [*work.shows]}
    except (Wrong, TimeUp) as end:  # the time may also be up while a wrong program is made shorter or simpler
        said = {"verdict": "right", "headline": _untried(work) and "there was no time"}
        if wrong := next((each for each in causes(end) if isinstance(each, Wrong) and not each.is_late), None):
            said = _broken(system, check, wrong)
        if wrong is end:
            plain = undisturbed(work, wrong)
            simpler = plain or (without_luck(replace(work, did=Counter()), wrong) if technique.by_luck else wrong)
            said = said if simpler.is_late else _broken(system, check, simpler) | {"undisturbed": bool(plain)}
    except Exception as error:  # noqa: BLE001 - of the harness, or of the adapter
        said = {"verdict": "right" if isinstance(error, NotHere) else "unknown", "headline": _told(error)}
        if not isinstance(error, NoSystem | NotHere):
            said["program"] = traceback.format_exc().splitlines()[-TRACEBACK_LINES:]
    except BaseException as error:  # noqa: BLE001 - no call may do this
        said = _fatal(system, check, f"raises {type(error).__name__}, which ends its process")
    finally:
        if os.getpid() == pid:  # not a copy that the code under test has made
            answer(said)


def _untried(work: Work) -> str:
    """Why nothing was done, if that is so for an operation."""
    if work.part not in work.explored.system.model.operations or did_something(work.did):
        return ""
    if not work.did[SCENES]:
        return "the system does not get so far"
    return "it never waits" if work.explored.system.waits(work.part) else "it comes to no place to be cut"


def _time_is_up(work: Work, *_: object) -> None:
    began, call = current()
    work.warnings += 1  # two each second: a technique may end by itself first
    if work.warnings > 6 and (not call or time.monotonic() - began < 1):  # if a call may hang, wait until that is known
        TimeUp.was_raised = True
        raise TimeUp


def _broken(system: System, check: Check, wrong: Wrong) -> dict[str, object]:
    """The result of a check that found this, as the fields of ``Result``."""
    clauses = wrong.clauses or system.clauses_on(check.technique) or system.clauses_on(wrong.operation or check.part)
    advice = not wrong.must and {clause.force for clause in clauses} == {"advice"}
    return {
        "verdict": "advice" if advice else "wrong",
        "clauses": [clause.sentence for clause in clauses],
        "reasons": [clause.source for clause in clauses],
        "variants": wrong.variants,
        "followed": "".join(check.variants[-1:]),
        "files": {name: content.hex() for name, content in wrong.files.items()},
        **{name: getattr(wrong, name) for name in ("headline", "program", "script", "harm", "lanes", "rows")},
    }


def _fatal(system: System, check: Check, headline: str) -> dict[str, object]:
    """The same of one whose process ended, or did not return: whatever was tried, no call may do that."""
    return _broken(system, check, Wrong(headline, []).having(clauses=system.clauses_on(check.part), must=True))


def _told(error: Exception) -> str:
    return str(error) if isinstance(error, NoSystem | NotHere) else f"{type(error).__name__}: {error}"


def _hear(process: Process, orders: FileIO, time_s: float, limit_s: float, patience_s: float) -> dict[str, Any]:
    """What the check sends; Wrong if its process ends, or a call hangs. After ``time_s``, it is told to end."""
    hangs, watch, latest, since, now = "", Stopwatch(process.pid), (0.0, ""), 0.0, 0.0
    while now < limit_s:
        ready = wait([process.pipe, orders.fileno()], 0.5)
        if orders.fileno() in ready:  # nobody waits any more
            break
        if ready:
            if (said := process.hear()) is None:
                raise Wrong("ended its process", [])
            return dict(json.loads(said))
        now = watch.look()
        if current() != latest:
            latest, since = current(), now
        if not hangs and latest[1] and now - since > patience_s:
            hangs, limit_s = f"{latest[1]} does not return within {patience_s:g} s", now + PROGRAM_S
            os.kill(process.pid, signal.SIGUSR1)  # it may know the program
        elif now > time_s:
            os.kill(process.pid, signal.SIGALRM)  # again and again: the code under test may swallow it
    if hangs:
        raise Wrong(hangs, [])
    return {"verdict": "unknown", "headline": f"did not come to an end in {limit_s:g} s"}


def _end(process: Process) -> None:
    """Kill the copy and whatever it has started: what has lost its parent has become a child of this process."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.kill()
    with contextlib.suppress(ChildProcessError):  # there is none any more
        os.waitpid(-1, os.WNOHANG)
        while left := [child for child in psutil.Process().children() if child.pid not in ours]:
            send(signal.SIGKILL, left[0], left)
            os.waitpid(left[0].pid, 0)


if __name__ == "__main__":
    with contextlib.suppress(BrokenPipeError):  # nobody waits for an answer any more
        main(*sys.argv[1:])
    gc.freeze()  # or Python looks through everything for garbage as it ends
