"""Changes that the owner of the lease queue might make. Each edits the copy of the project in the current directory."""

import re
import sys
import textwrap
from pathlib import Path

from tests.harness.project import ROOT, add_rule, append, edit, run

HEARTBEAT_FILES = ["worker.py", "model/worker.py", "model/operations.py", "stateful_tests/test_worker.py"]
FREES_THE_JOB = '"status", "owner", "lease_until"'


# What the manual says


def blocks_in(page: str, heading: str) -> dict[str, str]:
    """Return the code blocks of a section of the manual, by the file that the sentence before each names."""
    section = (ROOT / page).read_text().partition(f"## {heading}\n")[2].partition("\n## ")[0]
    return dict(re.findall(r"`([\w/]+\.\w+)`:\n\n```\w+\n(.*?)^```", section, re.MULTILINE | re.DOTALL))


def add_heartbeat(*files: str) -> None:
    """Follow the tutorial, as far as it concerns these files."""
    blocks = blocks_in("docs/lease-queue.md", "Add an operation")
    assert list(blocks) == HEARTBEAT_FILES
    for name in files or blocks:
        if name == "model/operations.py":
            declare(blocks[name].strip())
        elif name == "stateful_tests/test_worker.py":
            add_rule(blocks[name])
        else:
            append(name, blocks[name])


def follow(heading: str, *, except_for: str = "", page: str = "docs/changing-the-queue.md") -> None:
    """Apply the diffs of a section of the manual."""
    blocks = blocks_in(page, heading)
    assert blocks
    blocks.pop(except_for, None)
    for name, diff in blocks.items():
        for hunk in diff.split("@@\n"):
            lines = hunk.splitlines(keepends=True)
            old = "".join(line[1:] for line in lines if not line.startswith("+"))
            new = "".join(line[1:] for line in lines if not line.startswith("-"))
            edit(name, old, new)


def add_the_rule_that_the_harness_prints() -> None:
    output = run(
        sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_declarations.py", "-k", "has_a_rule"
    ).stdout
    (rule,) = re.findall(r"such as:\n\n((?:    .*\n)+)", output)
    add_rule(textwrap.dedent(rule))


# Further operations


def declare(operation: str) -> None:
    edit("model/operations.py", "\n)\n\nRECEIVER", f"\n    {operation},\n)\n\nRECEIVER")


def add_operation(name: str, arguments: str, code: str, model: str, *, caller: str, writes: str = "") -> None:
    hooks = f'{{"after-{name}": ROLLED_BACK, "after-commit": COMMITTED}}' if writes else "{}"
    append("worker.py", code)
    append("model/worker.py", model)
    columns = f"({writes},)" if writes else "()"
    declare(f"Operation(worker.{name}, [{arguments}], caller=Caller.{caller}, writes={columns}, hooks={hooks})")
    add_the_rule_that_the_harness_prints()


def add_release() -> None:
    """A worker that shuts down hands its job back."""
    code = """
def release(con, ticket, now_ms, fault=None):
    held = {**_ticket(ticket), "now_ms": _exact_int("now_ms", now_ms)}

    def hand_back():
        if not _row(con, _HELD, held):
            return False
        con.execute("UPDATE jobs SET status = 'pending', owner = NULL, lease_until = NULL WHERE id = :id", held)
        _reach(fault, "after-release")
        return True

    return _write(con, hand_back, fault)
"""
    model = """
def release(state, ticket, now_ms):
    for job in state.jobs:
        if ticket_of(job) == ticket and now_ms < min(job.lease_until, job.deadline):
            return _update(state, job._replace(status="pending", owner=None, lease_until=None)), True
    return state, False
"""
    add_operation("release", "arg.TICKET, arg.NOW", code, model, caller="WORKER", writes=FREES_THE_JOB)


def add_query() -> None:
    code = """
def backlog(con, now_ms):
    sql = "SELECT id FROM jobs WHERE status = 'pending' AND available_at <= ? ORDER BY seq"
    return [job_id for (job_id,) in con.execute(sql, [_exact_int("now_ms", now_ms)]).fetchall()]
"""
    model = """
def backlog(state, now_ms):
    return state, [job.id for job in state.jobs if job.status == "pending" and job.available_at <= now_ms]
"""
    add_operation("backlog", "arg.NOW", code, model, caller="OPERATOR")


def add_batches() -> None:
    """A worker takes two jobs at once, and finishes a list of them."""
    code = """
def finish_all(con, tickets, now_ms, fault=None):
    batch = [{**_ticket(ticket), "now_ms": _exact_int("now_ms", now_ms)} for ticket in tickets]
    done = {"status": "done", "reason": None, "available_at": _exact_int("now_ms", now_ms)}

    def settle_all():
        count = sum(con.execute(_SETTLE, done | held).rowcount for held in batch if _row(con, _HELD, held))
        if count:
            _reach(fault, "after-finish_all")
        return count

    return _write(con, settle_all, fault)
"""
    model = """
def finish_all(state, tickets, now_ms):
    count = 0
    for ticket in tickets:
        state, status = finish(state, ticket, "ok", now_ms, 0)
        count += bool(status)
    return state, count
"""
    writes = f'{FREES_THE_JOB}, "available_at"'
    add_operation("finish_all", "arg.TICKET_LIST, arg.NOW", code, model, caller="WORKER", writes=writes)
    code = """
def claim_two(con, owner, now_ms, lease_ms, fault=None):
    now = {"now_ms": _exact_int("now_ms", now_ms)}
    owner = _identifier("owner", owner)
    lease_ms = _exact_int("lease_ms", lease_ms)

    def lease_two():
        con.execute(_QUARANTINE, now)
        tickets = []
        while len(tickets) < 2 and (row := _row(con, _FIRST_DUE, now)):
            seq, job_id, qty, token, attempts, deadline = row
            ticket = {"id": job_id.decode(), "qty": qty, "owner": owner, "token": token + 1, "attempt": attempts + 1}
            tickets.append(ticket | {"lease_until": min(now_ms + lease_ms, deadline)})
            con.execute(_LEASE, {**tickets[-1], "seq": seq})
        if tickets:
            _reach(fault, "after-claim_two")
        return tickets

    return _write(con, lease_two, fault)
"""
    model = """
def claim_two(state, owner, now_ms, lease_ms):
    state, first = claim(state, owner, now_ms, lease_ms)
    state, second = claim(state, owner, now_ms, lease_ms)
    return state, [ticket for ticket in (first, second) if ticket]
"""
    writes = f'{FREES_THE_JOB}, "attempts", "token", "reason"'
    add_operation("claim_two", "arg.OWNER, arg.NOW, arg.LEASE", code, model, caller="WORKER", writes=writes)


def add_cancel() -> None:
    """An operator gives a job up, even while a worker holds it."""
    code = """
def cancel(con, job_id, fault=None):
    job_id = _identifier("job_id", job_id)

    def give_up():
        sql = "UPDATE jobs SET status = 'dead', reason = 'canceled', owner = NULL, lease_until = NULL"
        if not con.execute(f"{sql} WHERE id = ? AND {_OPEN}", [job_id]).rowcount:
            raise ValueError(f"{job_id} is not an unfinished job")
        _reach(fault, "after-cancel")
        return True

    return _write(con, give_up, fault)
"""
    model = """
def cancel(state, job_id):
    for job in state.jobs:
        if job.id == job_id and job.status in UNFINISHED:
            return _update(state, job._replace(status="dead", reason="canceled", owner=None, lease_until=None)), True
    return state, Error.VALUE_ERROR
"""
    add_operation("cancel", "arg.JOB_ID", code, model, caller="OPERATOR", writes=f'{FREES_THE_JOB}, "reason"')


def add_purge() -> None:
    """Delete the jobs that are done. This forgets their tokens, which is a bug."""
    code = """
def purge(con, fault=None):
    def delete():
        count = con.execute("DELETE FROM jobs WHERE status = 'done'").rowcount
        if count:
            _reach(fault, "after-purge")
        return count

    return _write(con, delete, fault)
"""
    model = """
def purge(state):
    kept = tuple(job for job in state.jobs if job.status != "done")
    return state._replace(jobs=kept), len(state.jobs) - len(kept)
"""
    add_operation("purge", "", code, model, caller="OPERATOR", writes='"jobs"')


def remember_purged_tokens() -> None:
    """Fix ``purge`` with a further table, from which a job that is enqueued again takes its token."""
    table = '"CREATE TABLE purged (seq INTEGER PRIMARY KEY, id TEXT NOT NULL, token INTEGER NOT NULL)"'
    edit("worker.py", "_TABLES: Final = {", f'_TABLES: Final = {{"purged": {table},')
    last_token = "SELECT coalesce(max(token), 0) FROM purged WHERE id = :id"  # noqa: S105 - no secret
    edit("worker.py", ":max_attempts, 0,", f":max_attempts, ({last_token}),")
    copy = "INSERT INTO purged (id, token) SELECT id, token FROM jobs WHERE status = 'done' ORDER BY seq"
    edit("worker.py", "def delete():", f'def delete():\n        con.execute("{copy}")')

    model = "model/worker.py"
    edit(model, "class State(", "class Purged(NamedTuple):\n    seq: int\n    id: str\n    token: int\n\nclass State(")
    edit(model, "[Audit, ...] = ()", "[Audit, ...] = ()\n    purged: tuple[Purged, ...] = ()")
    edit(model, "token=0,", "token=max([row.token for row in state.purged if row.id == job_id], default=0),")
    rows = "tuple(Purged(0, job.id, job.token) for job in state.jobs if job not in kept)"
    edit(model, "jobs=kept", f"jobs=kept, purged=state.purged + {rows}")
    edit("model/operations.py", 'writes=("jobs",), hooks', 'writes=("jobs", "purged"), hooks')


def add_hooks() -> None:
    """Before a transaction, between statements, in rare branches, after a commit, and in a session."""
    follow("A fault hook")
    operations = "model/operations.py"
    edit(
        "worker.py",
        "        row = _row(con, _FIRST_DUE",
        '        _reach(fault, "after-sweep")\n        row = _row(con, _FIRST_DUE',
    )
    edit(
        "worker.py", "    return _write(con, lease,", '    _reach(fault, "before-begin")\n    return _write(con, lease,'
    )
    edit(operations, '{"after-claim"', '{"before-begin": ROLLED_BACK, "after-sweep": ROLLED_BACK, "after-claim"')
    edit(
        "worker.py",
        "        con.execute(_SETTLE,",
        '        reason == "exhausted" and _reach(fault, "gives-up")\n        con.execute(_SETTLE,',
    )
    edit(
        "worker.py",
        "        if row is None:\n            return False",
        '        if row is None:\n            _reach(fault, "stale")\n            return False',
    )
    edit(operations, '{"after-finish"', '{"stale": ROLLED_BACK, "gives-up": ROLLED_BACK, "after-finish"')
    edit("worker.py", "second_ms, delay_ms)\n", 'second_ms, delay_ms, fault)\n    _reach(fault, "after-run")\n')
    edit(operations, '"after-send": COMMITTED', '"after-send": COMMITTED, "after-run": ALL_COMMITTED')

    edit(
        "client.py",
        '    con.execute("INSERT INTO ledger',
        '    _reach(fault, "before-insert")\n    con.execute("INSERT INTO ledger',
    )
    edit(operations, "[arg.SEQ, arg.DELTA], hooks={", '[arg.SEQ, arg.DELTA], hooks={"before-insert": ROLLED_BACK, ')
    answer = 'answer = consume_line(con, line, fault); _reach(fault, "before-ack"); await _send(writer, answer'
    edit("client.py", "await _send(writer, consume_line(con, line, fault)", answer)
    edit(operations, "        [arg.SENT],\n", '        [arg.SENT],\n        hooks={"before-ack": COMMITTED},\n')


PRIORITY = "priority INTEGER NOT NULL DEFAULT 0"


def add_priority() -> None:
    """Among the jobs that are due, a claim takes the one with the highest priority. No index has that order."""
    edit("worker.py", "reason TEXT)", f"reason TEXT, {PRIORITY})")

    edit("worker.py", "max_attempts: int = 3)", "max_attempts: int = 3, priority: int = 0)")
    edit("worker.py", "_BOUNDS: Final = {", '_BOUNDS: Final = {"priority": (0, 9),')
    edit("worker.py", "    job = {", '    job = {"priority": _exact_int("priority", priority),')
    edit("worker.py", "INSERT INTO jobs (", "INSERT INTO jobs (priority, ")
    edit("worker.py", "VALUES (:id, :qty", "VALUES (:priority, :id, :qty")
    edit("worker.py", "ORDER BY seq LIMIT 1", "ORDER BY priority DESC, seq LIMIT 1")

    model = "model/worker.py"
    edit(model, "reason: str | None = None", "reason: str | None = None\n    priority: int = 0")
    edit(model, "ttl_ms: int, max_attempts: int", "ttl_ms: int, max_attempts: int, priority: int = 0")
    edit(model, "qty=qty,", "qty=qty, priority=priority,")
    edit(model, "state.jobs:\n        is_due", "sorted(state.jobs, key=lambda job: -job.priority):\n        is_due")
    append("model/arguments.py", 'PRIORITY = Argument("priority", range(10), one_of(0, 1), sets=stored_in("priority"))')
    edit("model/operations.py", "arg.MAX_ATTEMPTS", "arg.MAX_ATTEMPTS, arg.PRIORITY")

    machine = "stateful_tests/test_worker.py"
    edit(machine, "max_attempts=BUDGETS)", "max_attempts=BUDGETS, priority=st.sampled_from([0, 1]))")
    edit(machine, "ttl_ms, max_attempts):", "ttl_ms, max_attempts, priority):")
    edit(machine, "ttl_ms, max_attempts))", "ttl_ms, max_attempts, priority))")


def index_by_priority() -> None:
    """Give each priority buckets of its own, the highest first. A claim then sorts only the jobs of one bucket."""
    edit("worker.py", '_BUCKET: Final = "seq >> 9"', '_BUCKET: Final = "((9 - priority) << 40) + (seq >> 9)"')
    source = Path("worker.py").read_text()
    old = source[source.index("seq >= coalesce(") : source.index("ORDER BY priority DESC, seq")]
    edit("worker.py", old, "{_BUCKET} = (SELECT n FROM bucket {_WITH_DUE_JOB})\n")


def migrate_to_priority() -> None:
    migrate(
        "priority",
        f"""
        con.execute("BEGIN IMMEDIATE")
        if is_old():
            con.execute("ALTER TABLE jobs ADD COLUMN {PRIORITY}")
            con.execute("DROP INDEX IF EXISTS jobs_by_due")
            con.execute(_INDEXES[1])
        con.execute("COMMIT")
        """,
    )


def migrate(column: str, steps: str, *, program: str = "worker", table: str = "jobs") -> None:
    """Take these steps when a file is opened that lacks a column."""
    code = f"""
def _migrate(con):
    def is_old():
        return "{column}" not in [column[1] for column in con.execute("PRAGMA table_info({table})").fetchall()]

    if is_old():{steps.rstrip()}
"""
    append(f"{program}.py", code)
    edit(f"{program}.py", "        _initialize(con)\n", "        _initialize(con)\n        _migrate(con)\n")
