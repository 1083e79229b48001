"""The gate, in a copy of the project whose queue has been changed: from each red run to the green one.

A whole gate takes a minute, so only the changes that affect every operation get one.
"""

import re
import sys
import textwrap
from pathlib import Path

import pytest

from tests.harness import changes
from tests.harness.project import edit, gate, link_fencepost, paste, run, some_tests, work_in_a_copy

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

BY_OWNER = '"SELECT 1 FROM jobs WHERE id = :id AND owner = :owner AND :now_ms < min(lease_until, deadline)"'
CODE_TRUSTS_THE_OWNER = ("if not _row(con, _HELD,", f"if not _row(con, {BY_OWNER},")
MODEL_TRUSTS_THE_OWNER = ("ticket_of(job) == ticket", "(job.id, job.owner) == (ticket.id, ticket.owner)")


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    work_in_a_copy(tmp_path, monkeypatch)
    link_fencepost(monkeypatch)


def whole_gate():
    return gate("--seed", "1", "--strict", "--effort", "0.1", "--worker", "worker.py")


def new_operations_pass(*names):
    """Run the state machine, the model check, and whatever else of the gate has one of these in its name."""
    named = " or ".join(names)
    tests = f"(test_declarations.py or test_worker.py or test_model.py or {named}) and not client"
    runs = (
        some_tests("stateful_tests", "-k", tests, "--effort=0.1"),
        gate("worker.py", "-k", f"replay or {named}", "--seed=1", "--effort=0.02"),
    )
    assert [each.returncode for each in runs] == [0, 0]
    return runs[1].stdout


def functions_called(output):
    return re.findall(r"^    (\w+)\(con", output, re.MULTILINE)


def test_a_mistake_in_both_the_code_and_its_model_is_shown_kept_as_a_test_and_fixed():
    changes.add_release()
    edit("worker.py", *CODE_TRUSTS_THE_OWNER)
    edit("model/worker.py", *MODEL_TRUSTS_THE_OWNER)
    red = whole_gate()
    assert (red.returncode, red.stdout.splitlines()[-1]) == (1, "verdict: invalid")
    assert "release() breaks the guarantee that " in red.stdout

    red = some_tests("stateful_tests/test_model.py")
    assert "release() breaks the guarantee that only the newest ticket of a job has any effect" in red.stdout
    assert functions_called(red.stdout) == ["enqueue", "claim", "claim", "release"]
    assert "worker.py does the same" in red.stdout

    paste(red.stdout, "keep as a regression test")
    assert run(sys.executable, "-m", "ruff", "check", "stateful_tests/regressions").returncode == 0
    assert "already kept as a regression test" in some_tests("stateful_tests/regressions").stdout
    edit("model/worker.py", *reversed(MODEL_TRUSTS_THE_OWNER))
    assert "release() is True, expected False" in some_tests("stateful_tests/regressions").stdout
    edit("worker.py", *reversed(CODE_TRUSTS_THE_OWNER))
    assert some_tests("stateful_tests/regressions").returncode == 0


def test_a_release_a_query_and_a_cancel_pass_and_get_the_checks_of_fencepost():
    changes.add_release()
    changes.add_query()
    changes.add_cancel()
    output = new_operations_pass("release", "backlog", "cancel")
    assert {"interleave", "kill", "syscalls"} <= set(re.findall(r"^  (\w+) +passed", output, re.MULTILINE))


def test_operations_that_take_and_return_lists_of_tickets_are_checked():
    changes.add_batches()
    new_operations_pass("finish_all", "claim_two")
    edit(
        "worker.py", "for held in batch if _row(con, _HELD, held))", "for held in batch if _row(con, _HELD, batch[0]))"
    )
    red = some_tests("stateful_tests/test_worker.py")
    assert "finish_all() is " in red.stdout
    paste(red.stdout, "keep as a regression test")
    assert some_tests("stateful_tests/regressions").returncode == 1


@pytest.mark.parametrize("seed", ["1", "3"], ids=["among the random calls", "missed by the random calls"])
def test_fencepost_gate_finds_that_a_power_loss_undoes_a_new_operation(seed):
    changes.add_release()
    edit("worker.py", "    if directory:\n", '    if directory and body.__name__ != "hand_back":\n')
    red = gate("worker.py", "--strict", "-k", "power_cut", "--seed", seed)
    assert red.returncode == 1
    assert re.search(r"power loss.*release\(", red.stdout)


def test_fencepost_gate_finds_a_race_in_a_new_operation():
    changes.add_release()
    unlocked = "is_held = _row(con, _HELD, held)\n\n    def hand_back():\n        if not is_held:"
    edit("worker.py", "def hand_back():\n        if not _row(con, _HELD, held):", unlocked)
    assert gate("worker.py::interleave[release]", "--seed", "1").returncode == 1
    assert "worker.release" in Path("fencepost-results/reproduce_worker_check_then_act.py").read_text()


def test_a_purge_must_remember_the_tokens():
    changes.add_purge()
    red = some_tests("stateful_tests/test_model.py")
    assert "claim() breaks the guarantee that no token is issued twice" in red.stdout
    assert functions_called(red.stdout) == ["enqueue", "claim", "finish", "purge", "enqueue", "claim"]
    changes.remember_purged_tokens()
    new_operations_pass("purge")


def test_a_new_order_needs_a_migration_and_an_index_and_is_then_checked():
    changes.add_priority()
    red = some_tests("stateful_tests/test_chaos.py", "-k", "opening")
    assert "jobs has 12 columns, but the model has 13" in red.stdout
    assert "open_queue must keep every row, and add what the file lacks" in red.stdout
    changes.migrate_to_priority()
    assert "its filter and its order need an index" in some_tests("stateful_tests", "-k", "whole_queue").stdout
    changes.index_by_priority()
    assert whole_gate().returncode == 0
    edit("worker.py", "(9 - priority)", "priority")
    assert 'claim()["id"] is ' in some_tests("stateful_tests/test_worker.py").stdout


def test_the_whole_gate_passes_with_another_journal_mode_and_with_hooks_anywhere():
    """Unlike other statements, the switch to WAL does not wait for a lock."""
    switch = """\
    for _ in range(1000):
        with contextlib.suppress(sqlite3.OperationalError):
            _row(con, "PRAGMA journal_mode = WAL")
            break
        __import__("time").sleep(0.005)
    if _row(con, "PRAGMA journal_mode") != ("wal",):
"""
    for file in ("worker.py", "client.py"):
        edit(file, '    if _row(con, "PRAGMA journal_mode = DELETE") != ("delete",):\n', switch)
    changes.add_hooks()
    assert gate("--seed", "1", "--effort", "0.1").returncode == 0


# The changes that the manual describes


def test_the_whole_gate_passes_after_all_changes_by_the_manual():
    changes.add_heartbeat()
    for heading in ("A payload", "A longer deadline", "A fault hook"):
        changes.follow(heading)
    assert whole_gate().returncode == 0


def test_a_payload_that_is_not_validated_may_be_a_dict_in_fencepost_gate():
    changes.follow("A payload")
    edit("model/arguments.py", '"payload", Kind.JSON', '"payload", None')
    assert gate("worker.py", "-k", "replay or kill[enqueue]", "--effort", "0.1").returncode == 0


def test_a_payload_with_quotes_is_reported_and_kept_as_a_test():
    changes.follow("A payload")
    edit("model/arguments.py", '{"to": "x"}', r"""{"to": "it's \"x\""}""")
    edit("worker.py", "allow_nan=False)", """allow_nan=False).replace("'", "")""")
    red = some_tests("stateful_tests/properties/test_transactions.py", "-k", "matches_the_model and enqueue")
    assert r"""payload={"to": 'it\'s "x"'})""" in red.stdout
    paste(red.stdout, "keep as a regression test")
    assert some_tests("stateful_tests/regressions").returncode == 1
    assert run(sys.executable, "-m", "ruff", "check", "stateful_tests/regressions").returncode == 0


@pytest.mark.parametrize(
    ("old", "new", "guarantee"),
    [
        ("status=status, available_at", 'status=status, payload="null", available_at', "its operation declares"),
        ("        payload=as_json(payload),\n", "", "stores the values"),
        ("(job.qty, job.payload) == (qty, as_json(payload))", "job.qty == qty", "true of the rows"),
        ("min(ticket.lease_until + lease_ms, job.deadline)", "job.deadline", "stores the values"),
        ("extended = job._replace(", "extended = job._replace(attempts=job.attempts - 1, ", "one attempt"),
    ],
    ids=["finish erases it", "it is not stored", "another is dropped", "lease_ms is ignored", "a heartbeat refunds"],
)
def test_a_design_mistake_in_a_payload_or_a_heartbeat_breaks_a_guarantee(old, new, guarantee):
    changes.follow("A payload")
    changes.add_heartbeat()
    edit("model/worker.py", old, new)
    output = some_tests("stateful_tests/test_model.py", "-k", "several").stdout
    assert re.search(f"breaks the guarantee that .*{guarantee}", output)


def test_the_reproducers_of_a_contract_reach_their_bug():
    changes.follow("A longer deadline")
    red = gate("worker.py", "-k", "ranges")
    assert red.returncode == 1
    assert "60001" in red.stdout
    assert "did not show the bug" not in red.stdout


# What is left out gets a message


def test_each_missing_line_of_an_operation_is_printed():
    changes.add_heartbeat("worker.py", "model/worker.py")
    changes.declare("Operation(worker.heartbeat, [arg.TICKET, arg.NOW, arg.LEASE], needs=('leased',))")
    output = gate("--worker", "worker.py").stdout
    assert "heartbeat does not declare who calls it, and what it may write" in output
    lines = re.search(r"    caller=Caller.WORKER,.*\n    writes=\(\"lease_until\",\),\n", output)[0]

    edit("model/operations.py", "needs=('leased',)", f"needs=('leased',),\n{lines}")
    output = some_tests("stateful_tests/test_declarations.py").stdout
    rule = changes.blocks_in("docs/lease-queue.md", "Add an operation")["stateful_tests/test_worker.py"]
    assert "no rule calls heartbeat" in output
    assert textwrap.indent(rule, "    ") in output


@pytest.mark.parametrize(
    ("file", "message"),
    [
        ("model/operations.py", "nothing checks the parameter payload of enqueue in model/worker.py"),
        ("stateful_tests/test_worker.py", "the rule for enqueue leaves out payload"),
    ],
)
def test_a_parameter_that_a_file_leaves_out_is_named(file, message):
    changes.follow("A payload", except_for=file)
    assert message in some_tests("stateful_tests/test_declarations.py", "-k", "not unchecked").stdout
