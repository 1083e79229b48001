"""A new kind or queue needs a few declarations. If one is forgotten, nothing else would fail."""

import importlib
import pkgutil

import pytest

from fencepost.findings.kinds import Family, Kind
from fencepost.gate.workers import findings
from fencepost.web.adapters import stacks, tasks
from fencepost.web.adapters.tasks import commands
from fencepost.web.adapters.tasks.registry import QUEUES


def test_the_kinds_of_a_worker_are_of_its_family():
    """Otherwise, the key of an accepted finding would depend on where the fault has struck."""
    reported = {value.kind for value in vars(findings).values() if isinstance(value, type) and hasattr(value, "kind")}
    assert reported - {Kind.PROCESS_EXIT} == {kind for kind in Kind if kind.family is Family.WORKER}


def test_each_adapter_for_a_queue_is_listed():
    names = [module.name for module in pkgutil.iter_modules(tasks.__path__, f"{tasks.__name__}.")]
    assert {module for module in map(importlib.import_module, names) if hasattr(module, "hook")} == {commands, *QUEUES}


@pytest.mark.parametrize("adapter", QUEUES, ids=lambda adapter: adapter.__name__)
def test_a_queue_is_stubbed_and_its_lines_are_left_out(adapter):
    recorded = {module.partition(".")[0] for module in adapter.MODULES}
    assert {module.partition(".")[0] for module in adapter.STUBS} == recorded
    assert recorded - {"django"} <= stacks.FRAMEWORKS  # no way in shows the lines of Django
