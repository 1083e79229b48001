"""``fencepost explore``, and the search for the variant of a model that a target follows."""

import pytest

from fencepost.gate.report.explore import best_variant_lines
from fencepost.gate.runner import Check, Result, Runner, Status
from tests.cli.errors import error_message
from tests.cli.helpers import INBOX, fencepost


def explore(directory, source):
    (directory / "mine.py").write_text(source)
    return fencepost(directory, "explore", "mine.py")


@pytest.mark.slow
def test_a_model_is_shown_by_its_size_and_its_results(tmp_path):
    process = explore(tmp_path, INBOX.read_text())
    assert (process.returncode, process.stderr) == (0, "")
    assert "model: 9 states, 36 transitions" in process.stdout
    assert "raises ValueError    after take('a', 1), take('a', 5)" in process.stdout


@pytest.mark.slow
def test_threads_are_suggested_only_if_the_handle_allows_them(tmp_path):
    shareable = INBOX.read_text().replace("isolation_level=None)", "check_same_thread=False, isolation_level=None)")
    assert "set THREADS = True" in explore(tmp_path, shareable).stdout
    assert "THREADS" not in explore(tmp_path, INBOX.read_text()).stdout


@pytest.mark.slow
def test_a_violated_invariant_is_reported_with_the_shortest_call_sequence(tmp_path):
    empty = "    empty = State()\n"
    invariants = '    invariants = {"at most 5": lambda before, call, after, result: after.total <= 5}\n'
    process = explore(tmp_path, INBOX.read_text().replace(empty, empty + invariants))
    assert process.returncode == 1
    assert process.stdout == "the model violates its invariant 'at most 5' after take('a', 1), take('b', 5)\n"


@pytest.mark.slow
def test_an_exception_in_the_model_is_reported_at_its_line(tmp_path):
    source = f"{INBOX.read_text()}\ntype(MODEL).take = lambda *_: 1 / 0\n"
    line = source.count("\n")
    message = error_message(explore(tmp_path, source))
    assert message == f"mine.py:{line}: cannot explore the model: ZeroDivisionError: division by zero"


@pytest.mark.parametrize(
    ("status", "heading"),
    [
        (Status.FAILED, "no variant of the model matches the code under test; the closest is MODEL:"),
        (Status.ERROR, "cannot compare the code under test with MODEL:"),
        (Status.SKIPPED, "the comparison with MODEL found no difference, but is incomplete:"),
    ],
)
def test_only_a_replay_that_passed_counts_as_a_match(status, heading):
    assert best_variant_lines((), Result(status, "the reason")) == [heading, "    the reason"]


@pytest.mark.slow
def test_an_empty_file_is_rejected(tmp_path):
    assert explore(tmp_path, "").returncode == 2


# This queue stores the remaining time of each lease, so ``wait`` has to change the storage.
QUEUE = """
import sqlite3
from fencepost import LeaseQueue

MODEL = LeaseQueue(jobs=1)

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS job (id INTEGER PRIMARY KEY, name TEXT, rest INTEGER DEFAULT 0)")
    return con

def wait(path, seconds):
    open(path).execute("UPDATE job SET rest = rest - ?", (seconds,))

def put(q, job):
    q.execute("INSERT INTO job (name) VALUES (?)", (job,))

def claim(q):
    first = "SELECT min(id) FROM job WHERE rest <= 0"
    return q.execute(f"UPDATE job SET rest = 10 WHERE id = ({first}) RETURNING name, id").fetchone()

def ack(q, ticket):
    q.execute("UPDATE job SET rest = 1000000 WHERE id = ?", (ticket,))

def nack(q, ticket):
    q.execute("UPDATE job SET rest = 0 WHERE id = ?", (ticket,))
"""


@pytest.mark.slow
def test_the_options_of_a_queue_are_inferred_from_its_behavior(tmp_path):
    last_line = explore(tmp_path, QUEUE).stdout.splitlines()[-1]
    options = "lease_s=10, ticket_ends='never', silent=True, jobs=1"
    assert last_line == f"the code under test does not match its MODEL, but matches MODEL = LeaseQueue({options})"


@pytest.mark.slow
def test_faults_are_checked_against_the_variant_that_the_target_follows(tmp_path):
    # The queue differs from its model even without faults. Only its ``ack`` also keeps the lock after a Ctrl-C.
    update = 'q.execute("UPDATE job SET rest = 1000000 WHERE id = ?", (ticket,))'
    assert update in QUEUE
    (tmp_path / "mine.py").write_text(QUEUE.replace(update, f'q.execute("BEGIN"); {update}; q.execute("COMMIT")'))
    with Runner(tmp_path / "mine.py") as runner:
        assert runner.run(Check("replay", "1-of-1")).status is Status.FAILED
        assert runner.run(Check("interrupt", "nack")).status is Status.PASSED
        ack = runner.run(Check("interrupt", "ack"))
    assert ack.status is Status.FAILED
    assert ack.finding.followed_variant.startswith("LeaseQueue(lease_s=10,")
