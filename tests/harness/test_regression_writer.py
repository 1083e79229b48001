"""A mismatch has few calls, and is written as a test that fails on the bug, passes after the fix, and passes ruff."""

import ast
import shutil
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.targets import PROJECT_ROOT, Client, Worker
from fencepost.gate.target.source import module_at
from model import worker as model
from model.calls import REOPEN, Call, literal
from model.comparison import Model
from stateful_tests import test_worker
from stateful_tests.execution.database import Program
from stateful_tests.execution.sequences import Counterexample, check_calls
from stateful_tests.reports.regression_writer import write_regression_test
from tests.harness.project import run, work_in_a_copy
from tests.mutation.corpus import find_implementation

ENQUEUE = Call("enqueue", "a", 5, 0, 9, 2)
CLAIM = Call("claim", "v", 0, 2)
LATE_FINISH = Call("finish", model.Lease("a", 5, "v", 1, 1, 2), "ok", 2, 0)
DEAD = model.State((model.Job(1, "a", 5, "dead", 1, 1, 1, 0, 9, reason="permanent"),))


def load_mutant(target, name, directory):
    return Program.load(target(find_implementation(target.name, name).write_to(directory)))


def run_test_in(file, *fixtures):
    (test,) = [value for name, value in vars(module_at(file, file.stem)).items() if name.startswith("test_")]
    test(*fixtures)


def check_with_ruff(file):
    """Check a file as if it had been kept."""
    for command in (["check"], ["format", "--diff"]):
        name = f"--stdin-filename=stateful_tests/regressions/{file.name}"
        arguments = [sys.executable, "-m", "ruff", *command, "--no-cache", name]
        subprocess.run(arguments, cwd=PROJECT_ROOT, input=file.read_bytes(), check=True)  # noqa: S603 - our own command


def test_only_the_calls_that_matter_are_shown(tmp_path):
    mutant = load_mutant(Worker, "a lease is over one ms late", tmp_path)
    with pytest.raises(Counterexample) as raised:
        test_worker.TestLeaseQueue().run_prefixes(mutant)
    ticket = '{"id": "a", "qty": 5, "owner": "v", "token": 1, "attempt": 1, "lease_until": 5}'
    assert str(raised.value).splitlines() == [
        'finish() is "pending", expected False',
        "",
        "    con = open_queue(path)",
        '    enqueue(con, {"id": "a", "qty": 5}, now_ms=0, ttl_ms=20, max_attempts=2)  # returns True',
        f'    claim(con, "v", now_ms=0, lease_ms=5)  # returns {ticket}',
        f'    finish(con, {ticket}, "retry", now_ms=5, delay_ms=0)  # returns "pending"',
        "",
        '  the model expects: Job(seq=1, id="a", status="leased", available_at=0, owner="v", lease_until=5, reason=None, ...)',  # noqa: E501
        '  SQLite has:        Job(seq=1, id="a", status="pending", available_at=5, owner=None, lease_until=None, reason="retry", ...)',  # noqa: E501
    ]


@pytest.mark.parametrize(
    ("target", "name", "calls", "state"),
    [
        (Worker, "a lease is over one ms late", [ENQUEUE, CLAIM, LATE_FINISH], None),
        (Worker, "a rejected finish is None", [LATE_FINISH], None),
        (Worker, "the ticket has the attempt before", [ENQUEUE, CLAIM], None),
        (Worker, "a conflict returns False", [ENQUEUE, Call("enqueue", "a", 6, 0, 9, 2)], None),
        (Worker, "a job that is not there is a ValueError", [LATE_FINISH], None),
        (Worker, "a redrive of no dead job is False", [Call("redrive", "a", 0, 9, "why")], None),
        (Worker, "the audit has the next token", [Call("redrive", "a", 0, 9, "why")], DEAD),
        (Worker, "a transaction stays open where nothing changed", [CLAIM], None),
        (Worker, "opening frees the leased jobs", [ENQUEUE, CLAIM, REOPEN], None),
        (Worker, "jobs has a further column", [ENQUEUE], None),
        (Worker, "a retry does not wait", [ENQUEUE, Call("run_once", "v", 0, "Retryable", 0, 0.02, 2)], None),
        (Worker, "an error of send's is wrapped", [ENQUEUE, Call("run_once", "v", 0, "KeyError", 0, 1, 2)], None),
        (
            Worker,
            "the audit has a transaction of its own",
            [Call("redrive", "a", 0, 9, "why", killed_at="after-audit")],
            DEAD,
        ),
        (Client, "the ACK has no LF", [Call("consume_line", b"EVENT 0 7\n")], None),
        (Client, "RESUME names the next event", [Call("receive", b"EVENT 0 7\nEVENT")], None),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_the_test_fails_on_the_bug_and_passes_after_the_fix(tmp_path, target, name, calls, state):
    mutant = load_mutant(target, name, tmp_path)
    with pytest.raises(Counterexample) as raised:
        check_calls(target, mutant.module, calls, state)
    file = write_regression_test(raised.value, tmp_path)
    run_test_in(file, target.shipped().load())
    with pytest.raises(Counterexample) as again:
        run_test_in(file, mutant.module)
    assert str(again.value) == str(raised.value)
    check_with_ruff(file)


def random_calls(target, length, random):
    sequence = Model(target.model.State())
    for _ in range(length):
        operation = random.choice([each for each in target.operations if each.is_worth_trying(sequence.history)])
        call = Call.pick(operation, sequence.history, random.choice)
        sequence.run(random.choice([call, call, call, REOPEN, *map(call.with_kill, operation.hooks)]))
    return sequence.calls


@pytest.mark.slow
@pytest.mark.parametrize("target", [Worker, Client])
def test_the_test_for_any_calls_passes_with_a_correct_program(tmp_path, target):
    random = Random(0)
    files = []
    for length in range(16):
        failure = Counterexample("", target.shipped(), random_calls(target, length, random))
        files.append(write_regression_test(failure, tmp_path))
        run_test_in(files[-1], target.shipped().load())
        check_with_ruff(files[-1])
    assert len(set(files)) == len(files)
    for text in ("killed_at=", "REOPEN,", '"edit"' if target is Worker else '"receive"'):
        assert any(text in file.read_text() for file in files)


@pytest.mark.essential
@pytest.mark.slow
def test_the_tests_that_earlier_releases_have_written_still_pass(tmp_path, monkeypatch):
    work_in_a_copy(tmp_path, monkeypatch)
    files = list(Path(__file__).with_name("kept").glob("*.py"))
    for file in files:
        shutil.copy(file, f"stateful_tests/regressions/test_{file.name}")
    process = run(sys.executable, "-m", "pytest", "-n0", "stateful_tests/regressions")
    assert process.returncode == 0
    assert f" {len(files)} passed in " in process.stdout


SCALARS = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False)
TEXTS = st.text("'\"\\a\n") | st.text()


@given(
    st.recursive(
        SCALARS | TEXTS | TEXTS.map(str.encode),
        lambda items: st.lists(items) | st.lists(items).map(tuple) | st.dictionaries(TEXTS, items),
        max_leaves=5,
    )
)
def test_a_literal_is_the_source_of_its_value(value):
    assert repr(ast.literal_eval(literal(value))) == repr(value)
