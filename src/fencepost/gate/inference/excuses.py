"""The results by which an operation of a file without a model may give up while another client is active."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from fencepost.base.declarations import busy_results
from fencepost.gate.engine.normalization import normalize
from fencepost.model.base import Call, Raised
from fencepost.model.comparison import same_result


class KnownCall(NamedTuple):
    """A call that was made without faults."""

    call: Call
    result: object
    changes_state: bool


def declared_results(function: object) -> list[object]:
    """Return the results that ``fencepost.busy`` declares for a function, in the form in which they are compared."""
    results: list[object] = []
    for declared in busy_results(function):
        if isinstance(declared, type):
            results += [Raised(cls.__name__) for cls in _with_subclasses(declared)]
        else:
            results.append(normalize(declared))
    return results


def idle_results(calls: Sequence[KnownCall]) -> list[object]:
    """Return the results by which one operation says that it had nothing to do, such as None for an empty queue.

    A queue that skips locked rows returns the same. But if ``save(value)`` also returns None when it has saved, None
    says nothing, and its caller relies on the write. A function without arguments, such as ``vacuum()``, has been
    given nothing that it could lose.
    """
    results_of_writes = [known.result for known in calls if known.changes_state]
    if not results_of_writes:
        return []
    idle: list[object] = []
    for call, result, changes_state in calls:
        if changes_state or not (result in (None, []) or isinstance(result, Raised)):
            continue
        reports_writes = any(not same_result(written, result) for written in results_of_writes)
        if reports_writes or not call.arguments:
            idle.append(result)
    return idle


def is_among(result: object, excuses: Iterable[object]) -> bool:
    return any(same_result(result, excuse) for excuse in excuses)


def _with_subclasses(cls: type[object]) -> Iterator[type[object]]:
    yield cls
    for subclass in cls.__subclasses__():
        yield from _with_subclasses(subclass)
