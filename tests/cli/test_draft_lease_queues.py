"""``fencepost try`` finds the roles of a lease queue by making its calls."""

import re
import sys

import pytest

from fencepost.cli.drafts.roles import GUESSED_ROLES
from fencepost.cli.drafts.template import FURTHER_FORMS, stub
from fencepost.gate.runner import Runner
from fencepost.model.queues.roles import ROLES
from tests.cli.drafting import run_draft
from tests.cli.helpers import PLAIN_COMMAND, run

pytestmark = pytest.mark.slow

BASE = """
import pathlib, sqlite3, threading, time, types, uuid

class Empty(Exception): pass

class Base:
    def __init__(self, path):
        self._db = sqlite3.connect(path, isolation_level=None)
        self._db.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, body, token DEFAULT 0, until)")
    def _put(self, body): self._db.execute("INSERT INTO jobs (body) VALUES (?)", (body,))
    def _claim(self):
        sql = '''UPDATE jobs SET token = token + 1, until = ? WHERE id = (SELECT min(id) FROM jobs WHERE until IS NULL)
            RETURNING id, body, token'''
        return next(iter(self._db.execute(sql, (time.time() + 60,)).fetchall()), None)
    def _change(self, change, id, token, *values):
        sql = f"{change} WHERE id = ? AND token = ? AND until IS NOT NULL"
        return self._db.execute(sql, (*values, id, token)).rowcount == 1
    def _ack(self, id, token): return self._change("DELETE FROM jobs", id, token)
    def _lease(self, id, token, until): return self._change("UPDATE jobs SET until = ?", id, token, until)
    def _sweep(self): self._db.execute("UPDATE jobs SET until = NULL WHERE until < ?", (time.time(),))
"""
ORDINARY = """
class Queue(Base):
    def enqueue(self, payload): self._put(payload)
    def claim(self, worker):
        row = self._claim()
        return row and types.SimpleNamespace(id=row[0], payload=row[1], token=row[2])
    def complete(self, job): return self._ack(job.id, job.token)
    def retry(self, job): return True  # only its name fits
    def fail(self, job): return self._lease(job.id, job.token, None)
    def heartbeat(self, job): return self._lease(job.id, job.token, time.time() + 60)
    def list_expired(self): return []
    def requeue_stale(self): self._sweep()
"""
CHECK_QUEUE = '''\
"""A Fencepost check file for the lease queue Queue.

open() returns the queue, and every other function has a role in QueueGuarantees.
"""

from fencepost import QueueGuarantees
from shop import Queue

MODEL = QueueGuarantees()


def open(path):
    return Queue(path)


def put(queue, job):
    queue.enqueue(job)


def claim(queue):
    ticket = queue.claim('w')
    if not ticket:
        return None
    return ticket.payload, ticket


def ack(queue, ticket):
    return queue.complete(ticket)


def nack(queue, ticket):
    return queue.fail(ticket)


def extend(queue, ticket):
    return queue.heartbeat(ticket)


def sweep(queue):
    queue.requeue_stale()
'''
WAITS_AND_RAISES = """
class Queue(Base):
    async def put(self, data): self._put(b"".join([data, uuid.uuid1().bytes[:0]]))
    async def dequeue(self, timeout=0):
        self._sweep()
        row = self._claim()
        if row is None and timeout == 0:
            threading.Event().wait()
        if row is None:
            raise Empty
        return row[1], row[0] + 100, row[2]
    async def ack(self, first, second): return self._ack(second - 100, first)
    async def extend(self, job): pathlib.Path(__file__).with_name("precious").touch()
"""
PAIR_OF_NONES = """
class Queue(Base):
    def add(self, task): self._put(task["name"])
    def get(self):
        self._sweep()
        row = self._claim()
        return ({"name": row[1]}, (row[0], row[2])) if row else (None, None)
    def delete(self, receipt): self._ack(*receipt)
"""
FIFO = """
class Queue(Base):
    def put(self, item): self._put(item)
    def pop(self):
        return self._db.execute("DELETE FROM jobs WHERE id = (SELECT min(id) FROM jobs) RETURNING body").fetchall()
    def remove(self, item): self._db.execute("DELETE FROM jobs WHERE body = ?", (item,))
"""


def draft(directory, source, status=0):
    """Return the file that the command writes, and its output. A finished file must work with the gate."""
    (directory / "shop.py").write_text(BASE + source)
    process = run_draft(directory, "shop:Queue")
    assert (process.returncode, process.stderr) == (status, ""), process.stdout
    assert sorted(path.name for path in directory.iterdir()) == ["check_queue.py", "shop.py"]
    if status == 0:
        with Runner(directory / "check_queue.py") as runner:
            assert runner.checks
    return (directory / "check_queue.py").read_text(), process.stdout


def test_each_role_goes_to_the_call_that_has_its_effect(tmp_path):
    source, output = draft(tmp_path, ORDINARY)
    functions = source
    for comment in [*(stub(role) for role in ROLES.values() if role not in GUESSED_ROLES), FURTHER_FORMS]:
        assert comment in source
        functions = functions.replace(f"\n\n{comment}\n", "")
    assert functions == CHECK_QUEUE
    assert output.startswith(f"wrote check_queue.py:\n\n{source}")
    assert output.endswith("then run: fencepost gate check_queue.py\n")


@pytest.mark.essential
def test_a_call_that_hangs_or_leaves_the_sandbox_gets_no_role(tmp_path):
    source, output = draft(tmp_path, WAITS_AND_RAISES)
    assert "    await queue.put(job.encode())\n" in source
    assert "        ticket = await queue.dequeue(timeout=1)\n    except Empty:\n        return None\n" in source
    assert "    return ticket[0].decode(), ticket\n" in source
    assert "    return await queue.ack(ticket[2], ticket[1])\n" in source
    assert "# This guess does not work: extend() was stopped, because it writes the file" in source
    assert "\n# async def extend(queue, ticket):\n" in source
    assert "  - resolve or delete the TODO for extend()\n" in output


def test_an_experiment_shows_that_a_vague_name_is_an_acknowledgement(tmp_path):
    source, _ = draft(tmp_path, PAIR_OF_NONES)
    assert "    if not ticket[0]:\n        return None\n    return ticket[0]['name'], ticket\n" in source
    assert "    return queue.delete(ticket[1])\n" in source


def test_a_queue_without_leases_gets_an_ordinary_draft(tmp_path):
    source, output = draft(tmp_path, FIFO)
    assert "does not check the guarantees of a lease queue: a job that is not acknowledged does not come back" in output
    assert output.endswith("delete check_queue.py and run: fencepost try --queue shop:Queue\n")
    assert "MODEL" not in source
    assert "def pop(queue):\n" in source


def test_a_queue_whose_ack_does_not_work_gets_the_template_with_the_roles_that_do(tmp_path):
    source, output = draft(tmp_path, ORDINARY.replace("self._ack(job.id, job.token)", "None"), status=2)
    assert "error: ack() does not change when the job comes back" in output
    assert "\nraise NotImplementedError(" in source
    assert "\ndef claim(queue):\n" in source
    assert "\n# def ack(queue, ticket):\n#     return queue.complete(ticket)\n" in source


def test_a_queue_that_cannot_be_created_gets_the_template(tmp_path):
    source, output = draft(tmp_path, ORDINARY + "    def __init__(self): pass\n", status=2)
    assert "Queue() has no parameter that looks like a path" in output
    assert "\nMODEL = QueueGuarantees()\n" in source
    assert "def open(path):\n    return Queue(...)\n" in source


def test_a_queue_may_take_its_jobs_back_only_when_it_is_opened(tmp_path):
    recovers = "    def __init__(self, path): super().__init__(path); self._sweep()\n"
    source, _ = draft(tmp_path, ORDINARY.replace("    def requeue_stale(self): self._sweep()\n", recovers))
    assert "\ndef ack(queue, ticket):\n    return queue.complete(ticket)\n" in source
    assert "\ndef nack(queue, ticket):\n    return queue.fail(ticket)\n" in source


DELAYS = """
    def enqueue(self, payload):
        self._db.execute("INSERT INTO jobs (body, until) VALUES (?, ?)", (payload, time.time() + 300))
"""
SWEEPS_IN_CLAIM = """
    def _claim(self):
        self._sweep()
        return super()._claim()
    requeue_stale = list_expired = None
"""
GRACE_PERIOD = """
    def heartbeat(self, job):
        is_live = self._db.execute("SELECT until > ? FROM jobs", (time.time(),)).fetchone()[0]
        return is_live and self._lease(job.id, job.token, time.time() + 60)
    def _sweep(self): self._db.execute("UPDATE jobs SET until = NULL WHERE until < ?", (time.time() - 60,))
"""


@pytest.mark.parametrize(
    ("change", "sweeps"),
    [(DELAYS, ["sweep"]), (DELAYS + SWEEPS_IN_CLAIM, []), (GRACE_PERIOD, ["sweep"])],
    ids=["a sweep starts a delayed job", "a claim starts a delayed job", "a grace period"],
)
def test_the_roles_are_found_whenever_the_jobs_are_due(tmp_path, change, sweeps):
    source, _ = draft(tmp_path, ORDINARY + change)
    assert re.findall(r"^def (\w+)", source, re.MULTILINE) == ["open", "put", "claim", "ack", "nack", "extend", *sweeps]


def test_a_call_that_only_looks_at_a_job_is_no_claim(tmp_path):
    looks = """    def claim(self): return self._db.execute("SELECT body FROM jobs").fetchone()\n"""
    _, output = draft(tmp_path, ORDINARY + looks, status=2)
    assert "error: claim() returns the only job again although it is taken" in output


def test_each_experiment_is_announced_although_there_is_no_terminal(tmp_path):
    (tmp_path / "shop.py").write_text(BASE + ORDINARY)
    lines = run(tmp_path, *PLAIN_COMMAND, "try", "shop:Queue").stderr.splitlines()
    assert lines[:3] == ["importing shop:Queue ...", "opening the queue ...", "trying queue.enqueue(job) as put() ..."]


def test_a_search_that_runs_out_of_time_says_so(tmp_path):
    (tmp_path / "shop.py").write_text(BASE + ORDINARY)
    main = "from fencepost.cli import main; import fencepost.cli.drafts.lease_queues as queues"
    program = f"{main}; queues.SEARCH_LIMIT_S = 0; raise SystemExit(main.main())"
    process = run(tmp_path, sys.executable, "-c", program, "try", "shop:Queue")
    assert process.returncode == 2
    assert process.stdout.endswith("error: the time for trying calls has run out\n")
    assert "# def put(queue, job):\n#     queue.enqueue(job)\n" in (tmp_path / "check_queue.py").read_text()
