"""Collects the original of a regression test, puts it in the place of that test, and records its requests.

pytest and its plugins then treat the original as usual: they order it, create a test database for it, and send it to
one worker of pytest-xdist. It has the node id of the regression test, so that only this one is selected and reported.
"""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest

from fencepost.base.pytest_private import copy_node_id, run_test
from fencepost.races.values import error_text
from fencepost.schedules.executions import Inconclusive
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.results import Results
from fencepost.web.recording.candidates import Candidate
from fencepost.web.recording.invariants import invariants_for
from fencepost.web.recording.keeper import Keeper, Kept
from fencepost.web.recording.recorder import Recorder

MARKER = "fencepost_replay"

MAX_ALIKE = 3
"""How many requests with the same features are kept.

After a fix such as an upsert, the request of the finding may have the same statements as an earlier one.
"""


@dataclass(frozen=True)
class Marked:
    """The arguments of the marker."""

    test: str
    others: Sequence[str]
    """Further tests, whose requests race those of the first."""
    settings: Mapping[str, object]

    @classmethod
    def on(cls, item: pytest.Item) -> Marked:
        match item.get_closest_marker(MARKER):
            case pytest.Mark(args=(str(test), *others), kwargs=options) if options.keys() <= {"settings"}:
                return cls(test, list(map(str, others)), dict(options.get("settings", {})))
        raise Inconclusive(f'name the test that makes the requests: @pytest.mark.{MARKER}("FILE::TEST")')


REGRESSION_TEST = pytest.StashKey[pytest.Item]()
"""The regression test, in the stash of its first original."""
OTHER_ORIGINALS = pytest.StashKey[Sequence[pytest.Item]]()
"""The originals that run right after the first one, in its stash."""
_OWN_NODE_ID = pytest.StashKey[str]()


def own_node_id(item: pytest.Item) -> str:
    """Return the node id under which a test is collected by itself."""
    return item.stash.get(_OWN_NODE_ID, item.nodeid)


def stand_in_for(test: pytest.Item, collected: Sequence[pytest.Item]) -> pytest.Item:
    """Return a new item for the first original of a regression test. Raise ``Inconclusive`` if one is missing."""
    marked = Marked.on(test)
    first = _collect(marked.test, test, collected)
    first.stash[REGRESSION_TEST] = test
    first.stash[OTHER_ORIGINALS] = [_collect(node_id, test, [*collected, first]) for node_id in marked.others]
    # The budget of a regression test is small by design, which must not fail it where warnings are errors.
    first.add_marker(pytest.mark.filterwarnings("default::fencepost.RaceWarning"))
    first.own_markers += [mark for mark in test.iter_markers() if mark not in list(first.iter_markers())]
    first.extra_keyword_matches.update(node.name for node in test.listchain())
    copy_node_id(test, first)
    return first


def missing_original(node_id: str) -> Inconclusive:
    return Inconclusive(f"there is no test {node_id}; if it was renamed, update @pytest.mark.{MARKER}")


def _collect(node_id: str, test: pytest.Item, collected: Sequence[pytest.Item]) -> pytest.Item:
    known = {node.path: node for item in collected for node in item.listchain() if _is_file_or_directory(node)}
    path = test.config.rootpath / node_id.partition("::")[0]
    try:
        original = _find(_module(path, known), node_id) if path.is_file() else None
    except (Exception, pytest.skip.Exception) as error:
        raise Inconclusive(f"cannot collect {node_id} ({error_text(error)})") from error
    if original is None:
        raise missing_original(node_id)
    original.stash[_OWN_NODE_ID] = node_id
    return original


def _is_file_or_directory(node: object) -> bool:
    return isinstance(node, pytest.Module | pytest.Directory)


def _module(path: Path, known: Mapping[Path, object]) -> pytest.Module:
    """Reuse the nodes that exist, since fixtures belong to them."""
    if isinstance(module := known.get(path), pytest.Module):
        return module
    parent = _directory(path.parent, known)
    created: pytest.Module = parent.ihook.pytest_pycollect_makemodule(module_path=path, parent=parent)
    return created


def _directory(path: Path, known: Mapping[Path, object]) -> pytest.Directory:
    if isinstance(directory := known.get(path), pytest.Directory):
        return directory
    if path == path.parent:
        raise LookupError("it must be in the same project as the regression test")
    parent = _directory(path.parent, known)
    created: pytest.Directory = parent.ihook.pytest_collect_directory(path=path, parent=parent)
    report = created.ihook.pytest_make_collect_report(collector=created)  # this loads its conftest.py
    if not report.passed:
        raise ImportError(f"{path} cannot be collected")
    return created


def _find(collector: pytest.Collector, node_id: str) -> pytest.Item | None:
    for node in collector.collect():
        if isinstance(node, pytest.Item) and node.nodeid == node_id:
            return node
        if isinstance(node, pytest.Collector) and node_id.startswith(f"{node.nodeid}::"):
            return _find(node, node_id)
    return None


@dataclass(frozen=True, kw_only=True)
class OriginalRun:
    """What the test that makes the requests has done."""

    test: str
    candidates: Sequence[Candidate]
    refusals: Sequence[Candidate]
    results: Results
    failure: str | None
    skip_reason: str | None

    def candidate(self, endpoint: str, code: str | None, ordinal: int, *, is_refused: bool = False) -> Candidate:
        """Return one of the requests.

        Raise ``NotExamined`` if the test has made no such request, or if it cannot be replayed.
        """
        candidates = self.refusals if is_refused else self.candidates
        for candidate in candidates:
            recording = candidate.recording
            if (recording.endpoint, recording.ordinal) != (endpoint, ordinal):
                continue
            if code not in (None, recording.code):
                raise NotExamined(f"responds {recording.code} in {self.test}, not {code}")
            return candidate
        if self.failure:
            raise NotExamined(f"cannot be replayed, because {self.test} fails:\n\n{self.failure}")
        if self.results.failures:
            raise NotExamined(f"cannot be replayed: {self.results.failures[0]}")
        if obstacles := self.results.endpoint(endpoint).obstacles:
            raise obstacles[0]
        made = [f"{each.recording.endpoint} (ordinal={each.recording.ordinal})" for each in candidates]
        sort = "refused" if is_refused else "writing"
        raise NotExamined(
            f"(ordinal={ordinal}) is not among the {sort} requests of {self.test}: {', '.join(made) or 'none'}"
        )


@contextlib.contextmanager
def running(original: pytest.Item, nextitem: pytest.Item | None, *, log: bool = False) -> Iterator[OriginalRun]:
    """Run the original, and keep the checkpoints of its requests within the context."""
    recorder = Recorder(Keeper(max_alike=MAX_ALIKE), functions=original.config.getini("fencepost_functions"))
    recorder.test = own_node_id(original)
    recorder.invariants = invariants_for(original)
    kept = Kept()
    try:
        with recorder.installed(), recorder.watching(original):
            reports = run_test(original, log=log, nextitem=nextitem)
        kept = recorder.take()
        yield OriginalRun(
            test=recorder.test,
            candidates=kept.candidates,
            refusals=kept.refusals,
            results=recorder.results,
            failure=next((report.longreprtext for report in reports if report.failed), None),
            skip_reason=next(
                (each.longrepr[2].removeprefix("Skipped: ") for each in reports if isinstance(each.longrepr, tuple)),
                None,
            ),
        )
    finally:
        kept.close()
        recorder.take().close()  # if the test was interrupted
