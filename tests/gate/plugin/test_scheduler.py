"""The order in which the checks of several files run."""

import re
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.gate.plugin.scheduler import CheckScheduler
from fencepost.gate.results import Check, Priority
from tests.cli.helpers import BROKEN_INBOX_SOURCE, INBOX, gate, result_file, written


def items(names, execute=lambda: None, priority=Priority.ORDINARY):
    """Return an item for each name. The letter of a name is its file."""
    check = Check("kill", "put", priority=priority)
    return [SimpleNamespace(path=name[0], nodeid=name, check=check, execute=execute) for name in names.split()]


def scheduler_of(checks, previous_failures):
    scheduler = CheckScheduler(previous_failures)
    scheduler.add(checks)
    return scheduler


def execute(scheduler, count):
    return [scheduler.execute_next().nodeid for _ in range(count)]


def test_files_take_turns_after_the_previous_failures():
    scheduler = scheduler_of(items("a1 a2 a3 a4 b1 b2 b3 c1"), previous_failures=["b2", "b3"])
    assert execute(scheduler, 8) == ["b2", "b3", "a1", "c1", "a2", "b1", "a3", "a4"]


def test_a_busy_file_gets_another_check_only_if_no_other_file_has_any():
    during_a1 = []
    slow = items("a1", execute=lambda: during_a1.extend(execute(scheduler, 4)))
    scheduler = scheduler_of([*slow, *items("a2 b1 b2 b3")], previous_failures=[])
    scheduler.execute_next()
    assert during_a1 == ["b1", "b2", "b3", "a2"]


def test_the_priority_orders_the_checks_of_a_file_after_the_previous_failures():
    checks = [*items("a1 a2"), *items("a3 a4", priority=Priority.CHEAP), *items("a5", priority=Priority.LIKELY)]
    assert execute(scheduler_of(checks, previous_failures=["a2"]), 5) == ["a2", "a5", "a3", "a4", "a1"]


@given(st.lists(st.tuples(st.sampled_from("abc"), st.booleans())))
def test_each_check_runs_once_with_failures_first_and_otherwise_in_the_order_of_its_file(checks):
    has_failed = {f"{file}{number}": failed for number, (file, failed) in enumerate(checks)}
    failures = [name for name in has_failed if has_failed[name]]
    others = [name for name in has_failed if not has_failed[name]]
    order = execute(scheduler_of(items(" ".join(has_failed)), failures), len(checks))
    assert set(order[: len(failures)]) == set(failures)
    for file in "abc":
        expected = [name for name in failures + others if name.startswith(file)]
        assert [name for name in order if name.startswith(file)] == expected


@pytest.mark.slow
def test_a_bug_in_the_last_file_does_not_wait_for_the_first_file(tmp_path):
    (tmp_path / "a_right.py").write_text(INBOX.read_text())
    (tmp_path / "b_wrong.py").write_text(BROKEN_INBOX_SOURCE)
    assert gate(tmp_path, "a_right.py", "b_wrong.py", "-x").returncode == 1
    checks = {"a_right.py": 0, "b_wrong.py": 0}
    for row in written(tmp_path)["techniques"]:
        checks[row["file"]] += row["checks"]
    assert checks["a_right.py"] == checks["b_wrong.py"]


@pytest.mark.slow
def test_cheap_checks_run_before_long_ones_and_the_report_keeps_its_order(tmp_path):
    gate(tmp_path, INBOX, "--effort=0.1", "-k", "power_cut or [open] or interrupt[short] or interleave[short]")
    finished = re.findall(r'<testcase [^>]*\bname="(.*?)"', result_file(tmp_path, "junit.xml"))
    assert finished == ["interleave[short]", "kill[open]", "interrupt[short]", "syscalls[open]", "power_cut[1]"]
    rows = [row["technique"] for row in written(tmp_path)["techniques"]]
    assert rows == ["interleave", "interrupt", "power_cut", "kill", "syscalls"]
