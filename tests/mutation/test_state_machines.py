"""The state machines in ``stateful_tests`` alone find mutants that need a history or a boundary, and shrink them."""

import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import seed

from model.arguments import History
from model.transitions import Transition
from stateful_tests import test_client, test_worker
from stateful_tests.cases.prefixes import prefixes
from stateful_tests.cases.situations import all_situations, situations_of
from stateful_tests.execution.database import Program
from stateful_tests.execution.sequences import Counterexample
from stateful_tests.machine import Tally
from tests.mutation.corpus import find_implementation, shipped_file

TESTS = {"worker": test_worker.TestLeaseQueue, "client": test_client.TestReceiver}
FIRST_TICKET = '{"id": "a", "qty": 5, "owner": "v", "token": 1, "attempt": 1, "lease_until": 5}'

COMPARISONS = [
    "CASE WHEN attempts >= max_attempts{} THEN 0",
    "THEN 0 ELSE deadline{} END",
    "  WHEN attempts >= max_attempts{} THEN lease_until",
    "THEN lease_until{} ELSE max(",
    "max(deadline{}, lease_until)",
    "max(deadline, lease_until{})",
    "THEN available_at{} ELSE lease_until END",
    "THEN available_at ELSE lease_until{} END",
    "CASE WHEN deadline <= :now_ms{} THEN",
    "{{_DIES}} <= :now_ms{}",
    "{{_DUE}} <= :now_ms{} AND seq",
    "SELECT attempts >= max_attempts{}, deadline",
    ":now_ms < lease_until{}",
    ":now_ms < deadline{}",
    "min(now_ms + lease_ms{}, deadline)",
    "min(now_ms + lease_ms, deadline{})",
    "now_ms + delay_ms >= deadline{}",
    "if second_ms < first_ms{}:",
]
"""Each comparison of times or attempts in ``worker.py``, with a place to add or subtract 1."""
OFF_BY_ONE = [
    *((text.format(""), text.format(offset)) for text in COMPARISONS for offset in (" + 1", " - 1")),
    *(
        (f"AND {column} = :{name}", f"AND {column} {operator} :{name}")
        for column, name in [("token", "token"), ("attempts", "attempt"), ("lease_until", "lease_until")]
        for operator in (">=", "<=")
    ),
    ("= n AND {_DUE} <= :now_ms", "= n AND {_DUE} < :now_ms"),  # one more is harmless, since this only finds a bucket
]
NEED_A_HISTORY = {
    "an old token is good after a redrive": (
        "AND token = :token",
        "AND (token = :token OR EXISTS (SELECT 1 FROM redrives WHERE id = :id AND token >= :token))",
    ),
    "the previous ticket finishes the lease of its successor": (
        "AND token = :token\n  AND attempts = :attempt AND lease_until = :lease_until",
        "AND token - :token = attempts - :attempt AND (token > :token OR lease_until = :lease_until)",
    ),
    "a second redrive keeps the attempts": (
        "SET status = 'pending', attempts = 0,",
        "SET status = 'pending', attempts = iif((SELECT count(*) FROM redrives WHERE id = :id) > 1, attempts, 0),",
    ),
    "a takeover is not counted as an attempt": (
        "token = :token, attempts = :attempt,",
        "token = :token, attempts = iif(status = 'leased', attempts, :attempt),",
    ),
    "after a redrive, the token counts as the attempts": (
        "SELECT attempts >= max_attempts, deadline",
        "SELECT token >= max_attempts, deadline",
    ),
    "a job that is done can be enqueued with another quantity": (
        "SELECT qty FROM jobs WHERE id = :id",
        "SELECT iif(status = 'done', :qty, qty) FROM jobs WHERE id = :id",
    ),
}
NEED_HYPOTHESIS = {
    "the third redrive is not audited": (
        "VALUES (:id, :token, :now_ms, :note)",
        "SELECT :id, :token, :now_ms, :note WHERE (SELECT count(*) FROM redrives) < 2",
    ),
    "a finish also ends the other leases of its owner": (
        'lease_until = NULL\nWHERE id = :id"""',
        'lease_until = NULL\nWHERE (owner, lease_until) = (SELECT owner, lease_until FROM jobs WHERE id = :id)"""',
    ),
    "a claim quarantines at most two jobs": (
        "WHERE {_OPEN} AND {_DIES} <= :now_ms",
        "WHERE seq IN (SELECT seq FROM jobs WHERE {_OPEN} AND {_DIES} <= :now_ms LIMIT 2)",
    ),
    "a redriven job goes last": ("ORDER BY seq LIMIT", "ORDER BY token > attempts, seq LIMIT"),
    "an audit has the token of another job": ("VALUES (:id, :token,", "VALUES (:id, (SELECT max(token) FROM jobs),"),
}
"""Bugs that need several jobs or a long history. No prefix shows them."""


def seeded(exercise, number):
    """Return the test of an exercise with a subclass of its machine, since ``seed`` changes the class that it gets."""
    test = TESTS[exercise]()
    test.machine = seed(number)(type("Seeded", (test.machine,), {}))
    return test


def run_only_the_prefixes(test, program):
    test.run_prefixes(program)


def run_both(test, program):
    test.run_prefixes(program)
    test.run_machine(program, Tally())


def mismatch_with(exercise, source, directory, run=run_both):
    test = seeded(exercise, 0)
    file = directory / f"{exercise}.py"
    file.write_text(source)
    with pytest.raises(Counterexample) as failure:
        run(test, Program.load(test.target(file)))
    return failure.value


def report_on(exercise, mutant_name, directory):
    return str(mismatch_with(exercise, find_implementation(exercise, mutant_name).source, directory)).split("\n")


def calls_in(report):
    """Return the calls after the first opening of the database, without their results."""
    return [line.strip().partition("  # returns")[0] for line in report if line.startswith("    ")][1:]


def changed_worker(old, new):
    source = shipped_file("worker").read_text()
    assert source.count(old) == 1
    return source.replace(old, new)


def test_a_late_finish_is_found_in_three_calls(tmp_path):
    source = find_implementation("worker", "a late finish is accepted while no one else claims").source
    mismatch = mismatch_with("worker", source, tmp_path)
    assert calls_in(str(mismatch).split("\n")) == [
        'enqueue(con, {"id": "a", "qty": 5}, now_ms=0, ttl_ms=20, max_attempts=2)',
        'claim(con, "v", now_ms=0, lease_ms=5)',
        f'finish(con, {FIRST_TICKET}, "retry", now_ms=5, delay_ms=0)',
    ]


@pytest.mark.slow
def test_hypothesis_finds_and_shrinks_a_bug_that_no_prefix_shows(tmp_path):
    source = changed_worker("reason = NULL\nWHERE seq", "reason = iif(:owner = 'w', 'retry', NULL)\nWHERE seq")
    mismatch = mismatch_with("worker", source, tmp_path)
    assert calls_in(str(mismatch).split("\n")) == [
        'enqueue(con, {"id": "a", "qty": 5}, now_ms=0, ttl_ms=20, max_attempts=2)',
        'claim(con, "w", now_ms=0, lease_ms=5)',
    ]
    assert "@reproduce_failure(" in "".join(mismatch.__notes__)


def test_a_bug_that_only_a_kill_shows_is_found_and_shrunk(tmp_path):
    report = report_on("worker", "the audit has a transaction of its own", tmp_path)
    assert calls_in(report) == [
        'enqueue(con, {"id": "a", "qty": 5}, now_ms=0, ttl_ms=20, max_attempts=2)',
        'claim(con, "v", now_ms=20, lease_ms=5)',
        'redrive(con, "a", now_ms=20, ttl_ms=20, note="why")  # SIGKILL at after-audit',
        "con = open_queue(path)",
    ]


@pytest.mark.slow
def test_a_wrong_total_is_found_and_shrunk(tmp_path):
    report = report_on("client", "a total forgets what it was", tmp_path)
    assert report[0] == "rows.checkpoint[0].total is 7, expected 14"
    assert calls_in(report) == ["apply_event(con, seq=0, delta=7)", "apply_event(con, seq=1, delta=7)"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("exercise", "mutant_name", "message"),
    [
        ("worker", "a new job has the token 1", "rows.jobs[0].token is 1, expected 0"),
        ("worker", "the ticket has the attempt before", 'claim()["attempt"] is 0, expected 1'),
        ("worker", "a finish counts its delay against the lease", 'finish() is False, expected "pending"'),
        ("worker", "the audit has the next token", "rows.redrives[0].token is 1, expected 0"),
        ("client", "the ACK has no LF", r'consume_line() is b"ACK 0", expected b"ACK 0\n"'),
        ("client", "RESUME names the next event", r'receive() is b"RESUME 0\nACK 0\n", expected b"RESUME -1\n'),
    ],
)
def test_a_mutant_of_each_other_operation_is_found(tmp_path, exercise, mutant_name, message):
    assert report_on(exercise, mutant_name, tmp_path)[0].startswith(message)


@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), OFF_BY_ONE, ids=[new for _, new in OFF_BY_ONE])
def test_every_comparison_that_is_off_by_one_is_found_whatever_the_seed(tmp_path, old, new):
    mismatch = mismatch_with("worker", changed_worker(old, new), tmp_path, run_only_the_prefixes)
    assert "expected" in str(mismatch).splitlines()[0]


@pytest.mark.slow
@pytest.mark.parametrize("name", NEED_A_HISTORY)
def test_a_bug_that_needs_a_history_is_found_in_few_calls_whatever_the_seed(tmp_path, name):
    mismatch = mismatch_with("worker", changed_worker(*NEED_A_HISTORY[name]), tmp_path, run_only_the_prefixes)
    assert "expected" in str(mismatch).splitlines()[0]
    assert 3 <= len(mismatch.calls) <= 8


def limit_shrinking(monkeypatch, seconds):
    monkeypatch.setattr("hypothesis.internal.conjecture.engine.MAX_SHRINKING_SECONDS", seconds)


@pytest.mark.slow
@pytest.mark.parametrize("name", NEED_HYPOTHESIS)
def test_hypothesis_finds_a_deep_bug(tmp_path, monkeypatch, name):
    limit_shrinking(monkeypatch, 0)  # it takes ten times as long as the search
    mismatch = mismatch_with("worker", changed_worker(*NEED_HYPOTHESIS[name]), tmp_path)
    assert "@reproduce_failure(" in "".join(mismatch.__notes__)


@pytest.mark.slow
@pytest.mark.timeout(3600)
def test_a_deep_bug_is_shrunk_and_its_seed_repeats_the_short_report(tmp_path, monkeypatch):
    limit_shrinking(monkeypatch, 3600)  # or the result would depend on the load of the machine
    source = changed_worker(*NEED_HYPOTHESIS["a claim quarantines at most two jobs"])
    first, second = (mismatch_with("worker", source, tmp_path) for _ in range(2))
    assert str(first) == str(second)
    assert len(first.calls) <= 7


@pytest.mark.parametrize("exercise", TESTS)
def test_every_situation_has_a_prefix_that_ends_in_it(exercise):
    target = TESTS[exercise].target
    for situation in all_situations(target):
        *earlier, last = prefixes(target)[situation]
        history = History(target.model.State())
        for call in earlier:
            history = Transition(history, call).next_history()
        assert situation in situations_of(Transition(history, last))


@pytest.mark.slow
def test_the_option_worker_selects_another_implementation(tmp_path):
    path = tmp_path / "my_worker.py"
    path.write_text(find_implementation("worker", "a new job has the token 1").source)
    command = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_worker.py", "--worker", str(path)]
    command.append(f"--results={tmp_path}")
    process = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False)  # noqa: S603 - our own command
    assert process.returncode == 1
    assert "rows.jobs[0].token is 1, expected 0" in process.stdout
