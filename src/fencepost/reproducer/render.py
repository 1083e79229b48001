"""TRANSITIONAL: the old interface of the writer, for the old engine."""
# ruff: noqa: D102, D103, RUF100

import ast
import traceback
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from signal import Signals
from typing import Any, NamedTuple

from fencepost import timeline
from fencepost.model.base import LOCKED, Call, Operation
from fencepost.program import sqlite
from fencepost.reproducer import faults
from fencepost.reproducer.standalone import standalone
from fencepost.reproducer.writer import ReproducerWriter
from fencepost.storage.base import Dialect
from fencepost.target.functions import CloseStyle

alone = standalone
replied = timeline.format_result


class Cut(NamedTuple):
    tool: Callable[..., object]
    number: int | str
    done: Operation
    others: Sequence[Operation] = ()
    more: Sequence[str] = ()

    @property
    def calls(self) -> Sequence[Operation]:
        return (*self.others, self.done)


class Cancelled(Call):
    moments, patience_s = tuple[int, ...](), 0.0
    came: Any


Step = Operation | Cut | str
_settings: dict[object, tuple[Any, bool]] = {}


def introduce(subject: Any, storage: Any, *, plain: bool) -> None:
    _settings[subject] = storage, plain


def _dialect(subject: Any) -> Dialect:
    storage = _settings.get(subject, (None, False))[0]
    if hasattr(storage, "dialect"):
        return storage.dialect()  # type: ignore[no-any-return,union-attr,unused-ignore]
    name, busy = getattr(storage, "name", "queue.db"), getattr(storage, "busy", LOCKED.error)
    return Dialect(name, getattr(storage, "tools", sqlite), busy, tuple(getattr(storage, "prepared", ())))


def _writer(subject: Any) -> ReproducerWriter:
    line = getattr(getattr(subject, "close", None), "program", "{}.close()")
    style = {"": CloseStyle.NONE, "{}.close()": CloseStyle.PLAIN}.get(line, CloseStyle.AWAITED)
    inferred = _settings.get(subject, (None, False))[1]
    return ReproducerWriter(subject, _dialect(subject), inferred=inferred, close_style=style)


def _operation(done: Operation) -> Operation:
    if not isinstance(done.call, Cancelled):
        return done
    call = timeline.CancelledCall(done.call, timeline.Cancellation(done.call.moments, done.call.patience_s))
    return Operation(call, done.result, done.client)


def _fault(cut: Cut) -> timeline.Fault:
    number: Any = cut.number
    more = cut.more

    def at(function: str, number: Any) -> faults.FunctionReturn:
        return faults.FunctionReturn(ast.literal_eval(function), int(number))

    def moments() -> tuple[int, ...]:
        return tuple(map(int, number.split(",")))

    makers: dict[str, Callable[[], timeline.Fault]] = {
        "killed": lambda: faults.Killed(number or None),
        "interrupted": lambda: faults.Interrupted(at(more[0], number), Signals.SIGTERM if more[1:] else Signals.SIGINT),
        "before_statement": lambda: faults.Interleaved(number),
        "both_halfway": lambda: faults.BothPaused(number, int(more[0]) or None),
        "while_read": faults.ReadLockHeld,
        "while_written": lambda: faults.WriteLockHeld(number),
        "disconnected": lambda: faults.RequestLost(number),
        "unanswered": lambda: faults.ResponseLost(number),
        "in_two_threads": lambda: faults.ThreadPreempted(at(more[0], number), at(*more[:0:-1]) if more[1:] else None),
        "at_once": faults.ThreadsRacing,
        "in_a_copy": faults.CalledInFork,
        "copied_within": lambda: faults.ForkedDuringCall(at(more[0], number)),
        "beside_a_copy": faults.RacingWithFork,
        "meanwhile": lambda: faults.TaskOvertaken(moments()),
        "cancelled": lambda: faults.TaskCancelled(moments(), bool(more)),
        "cancelled_unanswered": lambda: faults.TaskCancelledBeforeResult(moments()),
    }
    return makers[cut.tool.__name__]()


def _step(step: Step) -> timeline.Step:
    if isinstance(step, Cut):
        return timeline.FaultEvent(_fault(step), _operation(step.done), tuple(map(_operation, step.others)))
    if not isinstance(step, str):
        return _operation(step)
    markers: list[timeline.Annotation] = [timeline.ProbesBegin(), *timeline.Leak]
    return next((marker for marker in markers if marker.text == step), timeline.Remark(str(step)))


def program(
    subject: Any, story: Iterable[Step], handles: int = 1, last: Sequence[str] = (), *, prints: bool = False
) -> list[str]:
    return _writer(subject).program(map(_step, story), clients=handles, epilogue=last, prints=prints)


def opened_at_once(subject: Any, one: Operation, other: Operation) -> list[str]:
    return _writer(subject).program_for_first_opens(_operation(one), _operation(other))


def with_versions(
    versions: Sequence[str], subject: Any, story: Iterable[Step], *, last: Sequence[str] = (), prints: bool = False
) -> list[str]:
    return _writer(subject).program_for_versions(versions, map(_step, story), epilogue=last, prints=prints)


def where(subject: Any) -> str:
    return _dialect(subject).address


def lanes(subject: Any, story: Iterable[Step]) -> list[tuple[int, str]]:
    return _writer(subject).lanes(map(_step, story))


def told(subject: Any, step: Step) -> str:
    return _writer(subject).describe(_step(step))


def mistake(subject: Any, error: BaseException) -> str:
    """Which line of the subject's file is a mistake that shows at once, such as a wrong name; empty if none is.

    None where a value was expected is not one: that may come of a race.
    """
    *_, last = traceback.extract_tb(error.__traceback__)
    here = last.filename == subject.__file__ and not (last.line or "").startswith("raise")
    shows = isinstance(error, NameError | ImportError | AttributeError | TypeError) and "NoneType" not in str(error)
    return f"{Path(last.filename).name}:{last.lineno}: {type(error).__name__}: {error}" if here and shows else ""
