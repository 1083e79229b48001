"""Collects the original of a regression test, and puts it in the place of that test.

pytest and its plugins then treat the original as usual: they order it, create a test database for it, and send it to
one worker of pytest-xdist. It has the node id of the regression test, so that only this one is selected and reported.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

import pytest

from fencepost.base.pytest_private import copy_node_id
from fencepost.races.values import error_text
from fencepost.schedules.executions import Inconclusive

MARKER = "fencepost_replay"


@dataclass(frozen=True)
class Marked:
    """The arguments of the marker."""

    test: str
    settings: Mapping[str, object]

    @classmethod
    def on(cls, item: pytest.Item) -> "Marked":
        match item.get_closest_marker(MARKER):
            case pytest.Mark(args=(str(test),), kwargs=options) if options.keys() <= {"settings"}:
                return cls(test, dict(options.get("settings", {})))
        raise Inconclusive(f'name the test that makes the requests: @pytest.mark.{MARKER}("FILE::TEST")')


REGRESSION_TEST = pytest.StashKey[pytest.Item]()
"""In the stash of an original."""


def own_node_id(item: pytest.Item) -> str:
    """Return the node id under which a test is collected by itself."""
    return Marked.on(item).test if REGRESSION_TEST in item.stash else item.nodeid


def stand_in_for(test: pytest.Item, collected: Iterable[pytest.Item]) -> pytest.Item:
    """Return a new item for the original of a regression test. Raise ``Inconclusive`` if there is none."""
    node_id = Marked.on(test).test
    known = {node.path: node for item in collected for node in item.listchain() if _is_file_or_directory(node)}
    path = test.config.rootpath / node_id.partition("::")[0]
    try:
        original = _find(_module(path, known), node_id) if path.is_file() else None
    except (Exception, pytest.skip.Exception) as error:
        raise Inconclusive(f"cannot collect {node_id} ({error_text(error)})") from error
    if original is None:
        raise Inconclusive(f"there is no test {node_id}; if it was renamed, update @pytest.mark.{MARKER}")
    original.stash[REGRESSION_TEST] = test
    # The budget of a regression test is small by design, which must not fail it where warnings are errors.
    original.add_marker(pytest.mark.filterwarnings("default::fencepost.RaceWarning"))
    original.own_markers += [mark for mark in test.iter_markers() if mark not in list(original.iter_markers())]
    original.extra_keyword_matches.update(node.name for node in test.listchain())
    copy_node_id(test, original)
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
