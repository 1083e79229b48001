"""A mismatch has few calls, and is written as a test that fails on the bug, passes after the fix, and passes ruff."""

import runpy
import subprocess
import sys
from contextlib import closing
from random import Random

import pytest

from chaos.targets import PROJECT_ROOT, Client, Worker
from model import worker as model
from model.arguments import History
from model.calls import REOPEN, Call, Transition
from stateful_tests.comparison import Comparison, Mismatch, compare
from stateful_tests.machine import run_prefixes
from stateful_tests.regression_writer import write_regression_test
from stateful_tests.transcript import Transcript
from tests.mutation.corpus import find_implementation

ENQUEUE = Call("enqueue", "a", 5, 0, 9, 2)
CLAIM = Call("claim", "v", 0, 2)
LATE_FINISH = Call("finish", model.Lease("a", 5, "v", 1, 1, 2), "ok", 2, 0)
DEAD = model.State((model.Job(1, "a", 5, "dead", 1, 1, 1, 0, 9, reason="permanent"),))


def load_mutant(target, name, directory):
    return target(find_implementation(target.name, name).write_to(directory)).load()


def mismatch_in(target, module, calls, state=None):
    with pytest.raises(Mismatch) as raised:
        compare(target, module, state or target.model.State(), calls)
    return raised.value.transcript


def run_test_in(file, module, database):
    (test,) = [value for name, value in runpy.run_path(str(file)).items() if name.startswith("test_")]
    test(module, database)


def check_with_ruff(*files):
    for command in (["check"], ["format", "--diff"]):
        arguments = [sys.executable, "-m", "ruff", *command, "--no-cache", "--config", "pyproject.toml", *files]
        subprocess.run(arguments, cwd=PROJECT_ROOT, check=True)  # noqa: S603 - our own command


def test_only_the_calls_that_matter_are_shown(tmp_path):
    mutant = load_mutant(Worker, "a lease is over one ms late", tmp_path)
    with pytest.raises(Mismatch) as raised:
        run_prefixes(Worker, mutant)
    ticket = '{"id": "a", "qty": 5, "owner": "v", "token": 1, "attempt": 1, "lease_until": 5}'
    assert str(raised.value).splitlines() == [
        "finish() is 'pending', expected False",
        "",
        "    con = open_queue(path)",
        '    enqueue(con, {"id": "a", "qty": 5}, now_ms=0, ttl_ms=20, max_attempts=2)',
        '    claim(con, "v", now_ms=0, lease_ms=5)',
        f'    finish(con, {ticket}, "retry", now_ms=5, delay_ms=0)',
        "",
        "  the model expects: Job(seq=1, id='a', status='leased', available_at=0, owner='v', lease_until=5, reason=None, ...)",  # noqa: E501
        "  SQLite has:        Job(seq=1, id='a', status='pending', available_at=5, owner=None, lease_until=None, reason='retry', ...)",  # noqa: E501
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
    file = write_regression_test(mismatch_in(target, mutant, calls, state), tmp_path)
    run_test_in(file, target.shipped().load(), tmp_path / "fixed.db")
    with pytest.raises((Exception, pytest.fail.Exception)):
        run_test_in(file, mutant, tmp_path / "broken.db")
    check_with_ruff(file)


def random_call(target, history, random):
    operation = random.choice([each for each in target.operations if each.is_worth_trying(history)])
    call = Call.pick(operation, history, random.choice)
    return random.choice([call, call, call, REOPEN, *map(call.with_kill, operation.hooks)])


@pytest.mark.integration
@pytest.mark.parametrize("target", [Worker, Client])
def test_the_test_for_any_calls_passes_with_a_correct_program(tmp_path, target):
    random = Random(0)
    module = target.shipped().load()
    files = []
    for length in range(16):
        with closing(Comparison(target, module, target.model.State())) as run:
            history = History(run.state)
            for _ in range(length):
                history = Transition(history, run.check(random_call(target, history, random)).call).next_history()
        transcript = Transcript(target, run.initial_state, run.steps, "", run.state, None)
        files.append(write_regression_test(transcript, tmp_path))
        run_test_in(files[-1], module, tmp_path / f"{length}.db")
    assert len(set(files)) == len(files)
    for helper in ("kill_at(", "run_sql(" if target is Worker else "answers_to("):
        assert any(helper in file.read_text() for file in files)
    check_with_ruff(*files)
