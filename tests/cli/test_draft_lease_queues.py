"""``fencepost try`` finds the roles of a lease queue by making its calls."""

import pytest

from fencepost.gate.runner import Runner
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
    process = run(directory, *PLAIN_COMMAND, "try", "shop:Queue")
    assert (process.returncode, process.stderr) == (status, ""), process.stdout
    assert sorted(path.name for path in directory.iterdir()) == ["check_queue.py", "shop.py"]
    if status == 0:
        with Runner(directory / "check_queue.py") as runner:
            assert runner.checks
    return (directory / "check_queue.py").read_text(), process.stdout


def test_each_role_goes_to_the_call_that_has_its_effect(tmp_path):
    source, output = draft(tmp_path, ORDINARY)
    assert source == CHECK_QUEUE
    assert output.startswith(f"wrote check_queue.py:\n\n{CHECK_QUEUE}")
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
    source, _ = draft(tmp_path, FIFO)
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
