"""Loads the system, explores its model, and forks for each check. It must have no thread and no open database."""

import contextlib
import ctypes
import fcntl
import gc
import inspect
import json
import os
import re
import select
import signal
import sys
import warnings
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cache, partial
from itertools import product
from pathlib import Path
from typing import TextIO

from fencepost import guard, notices
from fencepost.engine.context import Explored
from fencepost.engine.inferred import Undisturbed
from fencepost.errors import ConfigError
from fencepost.program.deployment import EVENTS
from fencepost.registry import TECHNIQUES, Technique, in_turn
from fencepost.results import Check, Finding, Result, Variants
from fencepost.runner import protocol, supervisor
from fencepost.runner.results import describe
from fencepost.runner.variants import WHOLE_REPLAY, best_variant
from fencepost.settings import RunSettings
from fencepost.storage.files import until_the_end
from fencepost.target.loader import load
from fencepost.techniques.replay import repeat
from fencepost.text import one_line, printable_lines
from fencepost.workers.checks import walk
from fencepost.workers.target import Jobs

PR_SET_CHILD_SUBREAPER = 36
STATES_PER_VARIANT = 100
MAX_HINTS = 5
DIFFERS = "the same calls do not always do the same (random on purpose, a memory in the object, or a bug)"


class ClientGone(BaseException):
    """Nobody waits for an answer any more: whatever is running must end, and clean up."""


def main(path: str) -> None:
    """Say which checks there are, then run what is asked, until nobody asks any more."""
    orders, answers = os.fdopen(os.dup(0), "rb", buffering=0), os.fdopen(os.dup(1), "w", buffering=1)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)  # what the code under test prints is no answer
    warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)  # a library's own thread
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # whoever started us gets it too, and ends us in his own time
    guard.install()
    try:
        try:
            _raise_when_closed(orders.fileno())
            _serve(path, orders, answers)
        finally:
            signal.signal(signal.SIGIO, signal.SIG_IGN)  # the clean-up must not be interrupted
    except (ClientGone, BrokenPipeError):
        pass
    except ConfigError as error:
        _refuse(answers, str(error), error.program)
    except Exception as error:  # noqa: BLE001 - it must not look like a mistake in the user's file
        notices.post_internal_error(error, f"in the runner of {path}")
        _refuse(answers, f"internal error: {describe(error)}")
    finally:
        _clean_up()


def _raise_when_closed(descriptor: int) -> None:
    """Raise ``ClientGone`` as soon as the other end of this pipe is closed, even during a long import."""
    poll = select.poll()
    poll.register(descriptor, select.POLLHUP)

    def check(*_: object) -> None:
        if poll.poll(0):  # the signal also comes for data
            signal.signal(signal.SIGIO, signal.SIG_IGN)
            raise ClientGone

    signal.signal(signal.SIGIO, check)
    fcntl.fcntl(descriptor, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(descriptor, fcntl.F_SETFL, fcntl.fcntl(descriptor, fcntl.F_GETFL) | os.O_ASYNC)
    check()


def _clean_up() -> None:
    try:
        supervisor.kill_orphans()
        until_the_end.close()
    except Exception as error:  # noqa: BLE001 - such as a server that has gone
        notices.post_internal_error(error, "while cleaning up")
    with contextlib.suppress(KeyError, OSError):  # the client has it open, but may have been killed
        os.unlink(os.environ[notices.VARIABLE])


def _refuse(answers: TextIO, headline: str, program: Iterable[str] = ()) -> None:
    with contextlib.suppress(BrokenPipeError):
        answers.write(protocol.encode(protocol.Refusal(one_line(headline), printable_lines(program))))


def _export(settings: RunSettings) -> None:  # TRANSITIONAL: the old engine reads these from the environment
    variables = {
        "FENCEPOST_DATABASE": settings.database,
        "FENCEPOST_EXAMPLES": settings.examples,
        "FENCEPOST_KEEP": "1" if settings.keep else "",
        "HYPOTHESIS_STORAGE_DIRECTORY": settings.hypothesis_directory,
    }
    os.environ.update({name: value for name, value in variables.items() if value})


def _info(name: str) -> protocol.TechniqueInfo:  # TRANSITIONAL: the registry will know this
    module = sys.modules.get(f"fencepost.techniques.{name}") or sys.modules.get(f"fencepost.exercises.{name}")
    documented = EVENTS.get(name) or module
    text = (inspect.getdoc(documented) or "") if documented else ""
    in_chaos = TECHNIQUES[name].whole or name in ("crowd", "forks", "kill", "power_cut", "server", "syscalls")
    return protocol.TechniqueInfo(re.split(r"(?<=[.?])\s", text)[0], in_chaos)


def _serve(path: str, orders: Iterator[bytes], answers: TextIO) -> None:
    if not (first_line := next(orders, b"")):
        return
    settings = protocol.expect(RunSettings, protocol.decode(first_line))
    _export(settings)
    explored = _ready(path, settings.exercise)
    places = explored.system.model.places if isinstance(explored.system.model, Jobs) else {}
    checks = [Check(*names) for names in in_turn(explored)]
    extra_checks = [Check(*names) for names in product(EVENTS, places)]
    answers.write(protocol.encode(protocol.Ready(checks, extra_checks, {name: _info(name) for name in TECHNIQUES})))

    @cache
    def replayed(variants: Variants) -> Result:
        """What ``replay`` says of this variant of the model; if there are many states, a part of them tells."""
        effort = max(0.25, STATES_PER_VARIANT / sum(len(space.states) for space in explored.spaces))
        return supervisor.run(
            explored, TECHNIQUES["replay"], Check("replay", WHOLE_REPLAY, effort=effort, variants=variants)
        )

    for order in orders:
        check = protocol.expect(Check, protocol.decode(order))
        technique = TECHNIQUES[check.technique]
        result = supervisor.run(explored, technique, check)
        finding = result.finding or Finding()
        may_differ = finding.variants or finding.without_fault or result.verdict == "unknown"  # the search takes long
        has_variants = explored.system.model.variants and not technique.sequential
        if may_differ and has_variants and (followed := best_variant(replayed)[0]):
            check = replace(check, variants=followed)
            result = supervisor.run(explored, technique, check)
        if check.part != WHOLE_REPLAY and result.finding:
            names = result.finding.variants[:MAX_HINTS]
            hints = [name for name in names if not replayed((*check.variants, name)).failed]
            result = replace(result, finding=replace(result.finding, hints=hints))
        answers.write(protocol.encode(result.printable()))


def _ready(path: str, exercise: str) -> Explored:
    """The system, which can be imported; ConfigError if not."""
    explored = Explored(load(Path(path).resolve(), exercise))
    imports = Technique(lambda work: work.explored.system.begin(), explores=False)
    imported = supervisor.run(explored, imports, Check("import", ""))
    if imported.verdict != "right":
        raise ConfigError(f"{path} cannot be imported: {imported.headline}")
    if isinstance(model := explored.system.model, Jobs):
        undisturbed = Technique(walk, explores=False, whole=True)
        walking = partial(supervisor.run, explored, undisturbed, Check("undisturbed", ""))
        model.sets_up = (first := walking()).failed
        if (walked := walking() if model.sets_up else first).failed:
            raise ConfigError(first.headline)
        vars(model).update(json.loads(*walked.program))
        return explored
    if not explored.system.solution:
        open_and_close = Technique(lambda work: work.instance.__enter__().close())  # so a mistake there is told once
        opened = supervisor.run(explored, open_and_close, Check("open", ""))
        if opened.verdict == "unknown":
            raise ConfigError(opened.headline, opened.program)
    if isinstance(explored.system.model, Undisturbed):
        explored.system.model.complain()
        again = supervisor.run(explored, Technique(repeat), Check("repeat", ""))
        if again.verdict == "wrong":
            raise ConfigError(f"{DIFFERS}: {again.headline}", again.program)
        if again.failed:
            raise ConfigError(again.headline, again.program)
    return explored


if __name__ == "__main__":
    main(*sys.argv[1:])
    gc.freeze()  # or Python looks through everything for garbage as it ends
