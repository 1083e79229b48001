"""Bugs that show only while a file is opened, while a lock ends, at an added hook, or in a race with a reader."""

import pytest

from tests.harness import changes
from tests.harness.project import append, edit, some_tests, work_in_a_copy

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    work_in_a_copy(tmp_path, monkeypatch)


def check(keywords, message):
    """Run some tests of the harness. They must fail with the message or, without one, pass."""
    process = some_tests("stateful_tests", "-k", keywords, "--effort=0.01")
    assert process.returncode == (1 if message else 0)
    assert message in process.stdout


# Opening

COLUMN = "since INTEGER NOT NULL DEFAULT 0"
ADD = f'con.execute("ALTER TABLE jobs ADD COLUMN {COLUMN}")'
FILL = 'con.execute("UPDATE jobs SET since = available_at")'
BEGIN = 'con.execute("BEGIN IMMEDIATE")'
COMMIT = "con.commit()"
REBUILD = [
    'con.execute("ALTER TABLE jobs RENAME TO old")',
    'con.execute(_TABLES["jobs"])',
    'con.execute("INSERT INTO jobs SELECT *, available_at FROM old")',
    'con.execute("DROP TABLE old")',
]
INDEXES = "list(map(con.execute, _INDEXES))"
OPENING = "test_chaos and a and file and worker"


def if_old(*steps):
    return f"if is_old(): {'; '.join(steps)}"


def add_a_column(*steps):
    edit("worker.py", "reason TEXT)", f"reason TEXT, {COLUMN})")
    edit("model/worker.py", "reason: str | None = None\n", "reason: str | None = None\n    since: int = 0\n")
    changes.migrate("since", "".join(f"\n        {step}" for step in steps))


@pytest.mark.parametrize(
    ("steps", "message"),
    [
        pytest.param([BEGIN, if_old(ADD, FILL), COMMIT], "", id="correct"),
        pytest.param([BEGIN, if_old(*REBUILD, INDEXES), COMMIT], "", id="a correct rebuild"),
        pytest.param(
            [BEGIN, if_old(ADD, COMMIT, FILL), COMMIT], "since is 0, expected 4", id="a kill between two commits"
        ),
        pytest.param([BEGIN, ADD, FILL, COMMIT], "duplicate column name", id="it does not look again"),
        pytest.param(['con.execute("BEGIN")', if_old(ADD, FILL), COMMIT], "database is locked", id="a deadlock"),
        pytest.param(
            [BEGIN, if_old(*REBUILD, COMMIT, INDEXES), COMMIT], "the schema differs", id="a kill costs the indexes"
        ),
        pytest.param([BEGIN, if_old(ADD), COMMIT], "so must `migrated` in model/worker.py", id="no backfill"),
    ],
)
def test_a_migration_is_killed_and_raced(steps, message):
    add_a_column(*steps)
    filled = "state._replace(jobs=tuple(job._replace(since=job.available_at) for job in state.jobs))"
    append("model/worker.py", f"def migrated(state): return {filled}")
    check(OPENING, message)


def test_a_migration_that_loses_the_indexes_makes_a_claim_slow():
    add_a_column(BEGIN, if_old(*REBUILD), COMMIT)
    check("whole_queue", "need an index, also in a migrated file")


@pytest.mark.parametrize("program", ["worker", "client"])
def test_an_old_journal_is_still_needed(program):
    is_old = (
        'os.path.exists(journal := f"{path}-journal") and os.path.getmtime(journal) < __import__("time").time() - 60'
    )
    edit(
        f"{program}.py", '    # The "./" prefix', f'    if {is_old}:\n        os.remove(journal)\n    # The "./" prefix'
    )
    check(f"test_chaos and opening and {program}", "with the hot journal of a crash long ago")


def test_a_repair_from_unlocked_reads_is_raced():
    repair = """\
        total = _row(con, "SELECT coalesce(sum(delta), 0) FROM ledger")[0]
        if total != _checkpoint(con)[1]:
            con.execute("UPDATE checkpoint SET total = ?", [total])
"""
    edit("client.py", "        _initialize(con)\n", f"        _initialize(con)\n{repair}")
    check("test_chaos and once and client", "rows.checkpoint[0].total is 0, expected 1")


# Locks that end


@pytest.mark.parametrize(
    ("program", "again", "message"),
    [
        ("worker", "", ""),
        ("worker", "result = body()", "enqueue() is False, expected True"),
        ("worker", 'result = body() if body.__name__ == "lease" else result', "claim() is None, expected {"),
        ("client", "result = body()", "apply_event() is False, expected True"),
    ],
    ids=["only the COMMIT", "the body", "only the body of claim", "the body of the client"],
)
def test_a_second_try_after_a_busy_commit_is_checked(program, again, message):
    condition = "con.total_changes == before" if program == "worker" else "result is False"
    commit = f'con.execute("ROLLBACK" if {condition} else "COMMIT")'
    lines = ["try:", f"    {commit}", "except sqlite3.OperationalError:", f"    {again}", '    con.execute("COMMIT")']
    edit(f"{program}.py", commit, "\n        ".join(lines))
    check(f"test_locks and ends and {program}", message)


def test_a_second_try_that_fails_for_a_reason_of_its_own_is_no_lock_error():
    commit = 'con.execute("ROLLBACK" if con.total_changes == before else "COMMIT")'
    lines = ["try:", f"    {commit}", "except sqlite3.OperationalError:", '    con.execute("BEGIN IMMEDIATE")']
    edit("worker.py", commit, "\n        ".join(lines))
    check("test_locks and ends and worker", "cannot start a transaction within a transaction")


def test_a_run_that_starts_over_after_a_lock_sends_twice():
    finish = "status = finish(con, ticket, outcome, second_ms, delay_ms)"
    again = "return run_once(con, owner, clock, send, jitter, lease_ms)"
    edit("worker.py", finish, f"try:\n        {finish}\n    except sqlite3.OperationalError:\n        {again}")
    check("nothing_is_sent_again and writer", "to have been called once. Called 2 times")


# Functions that only read


@pytest.mark.parametrize(("begin", "message"), [("BEGIN", ""), ("SELECT 1", "history_of() has a race condition")])
def test_a_query_is_raced(begin, message):
    """Only a redrive of the job in question changes both reads."""
    code = f"""
def history_of(con, job_id):
    job = {{"id": _identifier("job_id", job_id)}}
    con.execute("{begin}")
    dead = _row(con, "SELECT count(*) FROM jobs WHERE id = :id AND status = 'dead'", job)
    redrives = _row(con, "SELECT count(*) FROM redrives WHERE id = :id", job)
    con.commit()
    return {{"deaths": dead[0] + redrives[0]}}
"""
    model = """
def history_of(state, job_id):
    rows = [*(job for job in state.jobs if job.status == "dead"), *state.redrives]
    return state, {"deaths": sum(row.id == job_id for row in rows)}
"""
    changes.add_operation("history_of", "arg.JOB_ID", code, model, caller="OPERATOR")
    check("each_pair and worker", message)


def test_a_call_that_is_wrong_without_its_rival_is_not_called_a_race():
    edit("worker.py", '"token": token + 1', '"token": token + 2')
    check("each_pair and worker", 'claim()["token"] is 2, expected 1')


def test_the_result_of_a_session_is_raced():
    edit(
        "client.py",
        "    checkpoint = _checkpoint(con)\n",
        "    checkpoint = _checkpoint(con)[0], _checkpoint(con)[1]\n",
    )
    check("a_checkpoint_that", "run_client() gives (0, 12), which the checkpoint has never been")


# Added hooks


@pytest.mark.parametrize(
    ("file", "old", "new", "tests", "message"),
    [
        (
            "model/operations.py",
            '"after-send": COMMITTED',
            '"after-send": ROLLED_BACK',
            "they_see",
            "at after-send, the committed rows",
        ),
        (
            "model/operations.py",
            '"after-send": COMMITTED',
            '"after-send": ALL_COMMITTED',
            "a_kill_at",
            'is "leased", expected',
        ),
        ("worker.py", '_reach(fault, "after-send")', "pass", "test_chaos", "no call of run_once has reached the hook"),
        (
            "worker.py",
            '"after-send"',
            '"after-sent"',
            "they_see",
            "run_once() calls the hooks ['after-sent'], expected []",
        ),
    ],
    ids=["too little is committed", "too much is committed", "never reached", "not declared"],
)
def test_an_added_hook_must_be_as_it_is_declared(file, old, new, tests, message):
    changes.follow("A fault hook")
    edit(file, old, new)
    check(f"{tests} and run_once", message)
