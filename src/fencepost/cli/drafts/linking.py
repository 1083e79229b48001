"""Finds the operation whose result a method needs, such as the id that ``add`` generates."""

from collections.abc import Iterator, Mapping, Sequence
from enum import IntEnum

from fencepost.cli.drafts.draft import Draft, Link, Method
from fencepost.gate.inference.learned import LearnedStep
from fencepost.model.base import Raised
from fencepost.model.instances import Instance

MAX_LINKS = 4  # to try for one method; each costs a run of the draft
KEY_FIELDS = ("id", "pk", "uuid", "key")
"""Fields that are worth trying for a parameter of any name."""

Steps = Mapping[str, Sequence[LearnedStep]]
"""The calls that a run of the draft has made, by operation."""


class _Usefulness(IntEnum):
    ALWAYS_RAISES = 0
    FINDS_NOTHING = 1
    WORKS = 2


class Linker:
    """Tries links for the operations of a draft that are of no use with example values."""

    def __init__(self, draft: Draft) -> None:
        self._draft = draft
        self._without_link: dict[str, _Usefulness] = {}
        self._untried: dict[str, list[Link]] = {}

    def revise(self, steps: Steps) -> bool:
        """Change the draft after a run. Return whether it has changed, and must be run again."""
        has_changed = False
        for name, method in self._draft.methods.items():
            usefulness = _usefulness(steps[name])
            if name not in self._without_link:
                self._without_link[name] = usefulness
                self._untried[name] = [] if usefulness is _Usefulness.WORKS else self._links_for(method, steps)
            if usefulness <= self._without_link[name]:
                has_changed |= self.try_next(name)
        return has_changed

    def try_next(self, name: str) -> bool:
        """Give an operation its next link or, after the last, its examples again. Return whether that is a change."""
        if untried := self._untried.get(name):
            self._draft.link(name, untried.pop(0))
            return True
        if name in self._draft.links:
            self._draft.link(name, None)
            return True
        return False

    def _links_for(self, method: Method, steps: Steps) -> list[Link]:
        """Return the most promising links, best first."""
        results = {
            name: [step.result for step in calls if step.changes_state and _is_something(step.result)]
            for name, calls in steps.items()
            if name not in (method.name, method.handle, *method.example_parameters)
        }
        ranked = [
            (rank, Link(parameter, operation, accessor))
            for parameter in method.example_parameters
            for operation, returned in results.items()
            for result in returned
            for rank, accessor in _accessors(parameter, result)
        ]
        ranked.sort(key=lambda pair: pair[0])
        return list(dict.fromkeys(link for _, link in ranked))[:MAX_LINKS]


def _usefulness(steps: Sequence[LearnedStep]) -> _Usefulness:
    if all(isinstance(step.result, Raised) for step in steps):
        return _Usefulness.ALWAYS_RAISES
    # A change to the empty storage does not count: even a call that finds nothing may create the file.
    if any((step.changes_state and step.before) or _is_something(step.result) for step in steps):
        return _Usefulness.WORKS
    return _Usefulness.FINDS_NOTHING


def _is_something(result: object) -> bool:
    return bool(result) and not isinstance(result, Raised)


def is_same_name(parameter: str, field: str) -> bool:
    """Return whether a parameter seems to take this field of a result, as ``job_id`` takes ``id``."""
    return parameter == field or parameter.endswith(f"_{field}") or field.endswith(f"_{parameter}")


def _accessors(parameter: str, result: object) -> Iterator[tuple[int, str]]:
    """Yield the ways to get an argument from a result, each after its rank. The empty one passes all of it."""
    fields = _fields(result)
    for field, accessor in fields.items():
        if is_same_name(parameter, field):
            yield 0, accessor
    if not isinstance(result, bool):
        yield 1, ""
    for field in KEY_FIELDS:
        if field in fields:
            yield 2, fields[field]


def _fields(result: object) -> dict[str, str]:
    """Return the public attributes or the keys of a result, each with the source code that selects it."""
    if isinstance(result, Instance) and isinstance(result[1], dict):
        return {name: f".{name}" for name in result[1] if name.isidentifier() and not name.startswith("_")}
    if isinstance(result, dict):
        return {key: f"[{key!r}]" for key in result if isinstance(key, str)}
    return {}
