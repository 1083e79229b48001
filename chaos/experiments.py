"""The experiments: a SIGKILL at a fault hook or elsewhere, two concurrent claims, and a death at the worst moment.

Each experiment returns a summary of what it saw, or raises ``Failure``.
"""

import asyncio
import queue
import sqlite3
from contextlib import closing
from functools import partial
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any
from unittest import mock

from chaos.process import TIMEOUT_S, Failure, Paused, Process, Raised, Result, Returned
from chaos.servers import HOST, Publisher, Receiver, post, running
from chaos.targets import Fault, Target, Worker
from chaos.trial import Trial, new_trial
from model.arguments import History
from model.calls import Call, literal
from model.operations import Operation
from model.transitions import Transition

MAX_WALK_LENGTH = 20
MAX_WALKS = 2000  # for each shipped operation, more than one walk in ten ends in a suitable call

# For ``claim_concurrently`` and ``die_after_sending``. The job outlives the lease by far, and has attempts to spare.
JOB_ID = "snack"
JOB_QTY = 7
START_MS = 0
TTL_MS = 60_000
MAX_ATTEMPTS = 3
ENQUEUE = Call("enqueue", JOB_ID, JOB_QTY, START_MS, TTL_MS, MAX_ATTEMPTS)
LEASE_MS = 1000
JITTER = 1
ACCEPTED = True  # what send returns
ALICE_CLAIMS = Call("claim", "alice", START_MS, LEASE_MS)
BOB_CLAIMS = Call("claim", "bob", START_MS, LEASE_MS)


# A SIGKILL at a fault hook


def kill_at_hook(target: Target, operation: Operation, hook: str, rounds: int, random: Random) -> str:
    """Kill a process at a hook. Its call must be atomic, and another process must be able to continue."""
    for _ in range(rounds):
        *setup, fatal_call = _random_calls_ending_in(operation, target, random)
        with new_trial(target) as trial:
            with trial.start_process() as victim:
                for call in setup:
                    trial.check_call(victim, call)
                trial.kill_during(victim, fatal_call, hook)
            _recover(trial, fatal_call)
    return f"{'committed' if operation.hooks[hook] else 'rolled back'} in {rounds} of {rounds} kills"


def _recover(trial: Trial, fatal_call: Call) -> None:
    trial.log("a new process opens the database")
    with trial.start_process() as survivor:
        trial.check_rows()
        trial.check_call(survivor, fatal_call)  # a caller that got no result retries
        trial.check_call(survivor, trial.target.next_write(trial.model.rows))


def _random_calls_ending_in(wanted: Operation, target: Target, random: Random) -> list[Call]:
    """Return a short random sequence of calls that all change the model's state. The last reaches the wanted hooks."""
    transactions = [operation for operation in target.operations if operation.is_transaction]
    for _ in range(MAX_WALKS):
        history = History(target.model.State())
        calls = []
        for _ in range(random.randint(0, MAX_WALK_LENGTH)):
            operation = random.choice([each for each in transactions if each.is_worth_trying(history)])
            call = Call.pick(operation, history, random.choice)
            advanced = Transition(history, call).next_history()
            if advanced.state != history.state:
                calls.append(call)
                history = advanced
        if wanted.is_worth_trying(history):
            call = Call.pick(wanted, history, random.choice)
            if call.hooks(history.state):
                return [*calls, call]
    raise Failure(
        f"in {MAX_WALKS} random sequences, no call of {wanted.name} has changed the state of the model; "
        "check its model, and its arguments and needs in model/operations.py"
    )


# A SIGKILL while the tables are created


def kill_while_creating(target: Target) -> str:
    """Kill a process at every SQL statement with which it opens a new file. The next process must not notice."""
    kills = 0
    while True:
        with new_trial(target) as trial:
            if not _crash_while_opening(trial, statements=kills + 1):
                break
            kills += 1
            tables = _tables(trial.database) & set(trial.model.rows._fields)
            if isinstance(target, Worker) and len(tables) == 1:  # the client's exercise does not require this
                raise Failure(f"only the table {tables.pop()} exists, expected both or neither")
            _recover(trial, target.next_write(trial.model.rows))
    if kills == 0:
        raise Failure("opening a new file executed no SQL statement on a connection from sqlite3.connect")
    return f"recovered in {kills} of {kills} kills"


def _crash_while_opening(trial: Trial, statements: int) -> bool:
    """Kill a process before that many statements have run. Return False if it needs fewer."""
    with new_trial(trial.target) as elsewhere, elsewhere.start_process() as victim:
        trial.log(f"a process opens a new file, to be killed at SQL statement number {statements}")
        victim.begin(partial(_open_step_by_step, trial.target, trial.database))
        is_running = _advance(victim, statements)
        trial.kill(victim)
        return is_running


def _advance(process: Process, steps: int) -> bool:
    """Resume a call that many times, and return whether it is still running."""
    return all(isinstance(process.step(), Paused) for _ in range(steps))


def _open_step_by_step(target: Target, database: Path, _module: ModuleType, pause: Fault) -> None:
    """Open the database, and pause before each statement. This runs in a child process."""
    connect = sqlite3.connect

    def connect_and_trace(*arguments: Any, **keywords: Any) -> sqlite3.Connection:
        con: sqlite3.Connection = connect(*arguments, **keywords)
        con.set_trace_callback(pause)
        return con

    # The program creates the connection itself. It is imported again, in case it says `from sqlite3 import connect`.
    with mock.patch("sqlite3.connect", connect_and_trace):
        target.open(target.load(), database).close()


def _tables(database: Path) -> set[str]:
    with closing(sqlite3.connect(database)) as con:
        return {name for (name,) in con.execute("SELECT name FROM sqlite_master WHERE type = 'table'")}


# A SIGKILL that leaves a hot journal


def leave_hot_journal(target: Target) -> str:
    """Kill a process when half of its transaction is in the database file. The next one must roll that back."""
    with new_trial(target) as trial, trial.start_process() as victim, trial.start_process() as survivor:
        trial.check_call(victim, target.next_write(trial.model.rows))
        trial.log("a process deletes all rows, to be killed before its COMMIT")
        victim.begin(partial(_overflow_the_cache, trial.database, trial.model.rows._fields))
        victim.run_to_hook("before-commit")
        trial.kill(victim)

        if isinstance(target, Worker):
            trial.log(f"run_file as bob at {START_MS} ms")
            result = survivor.call(partial(_run_file, trial.database, None, "bob", START_MS))
            trial.check_result(Call("run_once", "bob", START_MS, ACCEPTED, START_MS, JITTER, LEASE_MS), result)
        _recover(trial, target.next_write(trial.model.rows))
    return "rolled back"


def _overflow_the_cache(database: Path, tables: tuple[str, ...], _module: ModuleType, pause: Fault) -> None:
    """Change more pages than SQLite can hold, so that it writes them before the COMMIT. This runs in a child."""
    con = sqlite3.connect(database, isolation_level=None)
    con.execute("PRAGMA cache_size = 1")
    con.execute("BEGIN")
    for table in tables:
        con.execute(f"DELETE FROM {table}")  # noqa: S608 - the names are the model's
    con.execute("CREATE TABLE ballast AS SELECT zeroblob(1000000)")
    pause("before-commit")


# Two processes claim concurrently


def claim_concurrently(target: Target) -> str:
    """Let Bob claim the only job at every point of Alice's claim. Exactly one of them must get the job."""
    with new_trial(target) as trial:
        total_steps = _count_steps_of_claim(trial)
    for steps in range(1, total_steps + 1):
        with new_trial(target) as trial:
            _interleave_claims(trial, steps)
    return f"exactly one winner in {total_steps} of {total_steps} interleavings"


def _count_steps_of_claim(trial: Trial) -> int:
    """Return the number of SQL statements and hooks at which a claim can be paused."""
    with trial.start_process() as alice:
        trial.check_call(alice, ENQUEUE)
        trial.log(str(ALICE_CLAIMS))
        alice.begin(ALICE_CLAIMS)
        steps = 0
        while isinstance(alice.step(), Paused):
            steps += 1
    if steps == 0:
        raise Failure("claim executed no SQL statement on the connection that it was given")
    return steps


def _interleave_claims(trial: Trial, steps: int) -> None:
    with trial.start_process() as alice, trial.start_process() as bob:
        trial.check_call(alice, ENQUEUE)
        trial.log(f"{ALICE_CLAIMS}, paused at SQL statement or hook number {steps}")
        alice.begin(ALICE_CLAIMS)
        if not _advance(alice, steps):
            return  # this claim was shorter than the one that was counted

        bob_result = bob.call(BOB_CLAIMS)
        trial.log(f"concurrently, {BOB_CLAIMS} {bob_result}")
        alice_result = alice.run_to_end()
        trial.log(f"alice resumed; her claim {alice_result}")
        if _is_locked(bob_result):
            bob_result = bob.call(BOB_CLAIMS)
            trial.log(f"bob retried; his claim {bob_result}")

    # In the model the first claim gets the job, so if Alice got nothing, her claim comes second.
    claims = [(ALICE_CLAIMS, alice_result), (BOB_CLAIMS, bob_result)]
    if alice_result == Returned("None"):
        claims.reverse()
    for call, result in claims:
        trial.check_result(call, result)
    trial.check_rows()


def _is_locked(result: Result) -> bool:
    return isinstance(result, Raised) and "database is locked" in result.message


# A worker dies after sending


def die_after_sending(target: Target) -> str:
    """Kill a worker once the receiver has its job. Another must send the job again, and it must count only once."""
    with (
        new_trial(target) as trial,
        trial.start_process() as alice,
        trial.start_process() as bob,
        running(Receiver()) as receiver,
    ):
        deliver = partial(_run_file, trial.database, receiver.port)
        trial.check_call(alice, ENQUEUE)

        trial.log(f"run_file as alice at {START_MS} ms, to be killed after sending")
        alice.begin(partial(deliver, "alice", START_MS))
        alice.run_to_hook("after-send")
        trial.kill(alice)
        trial.model.run(ALICE_CLAIMS)
        trial.check_rows()

        lease_end_ms = START_MS + LEASE_MS
        for now_ms in (lease_end_ms - 1, lease_end_ms):  # Bob must wait until the dead worker's lease has expired
            trial.log(f"run_file as bob at {now_ms} ms")
            result = bob.call(partial(deliver, "bob", now_ms))
            trial.check_result(Call("run_once", "bob", now_ms, ACCEPTED, now_ms, JITTER, LEASE_MS), result)
            trial.check_rows()

        if receiver.requests != 2:
            raise Failure(f"expected 2 requests, but the receiver saw {receiver.requests}")
        expected_effects = [{"id": JOB_ID, "qty": JOB_QTY}]
        if receiver.effects != expected_effects:
            raise Failure(f"the receiver applied {literal(receiver.effects)}, expected {literal(expected_effects)}")
    return "job sent twice, applied once"


def _run_file(database: Path, port: int | None, owner: str, now_ms: int, worker: ModuleType, pause: Fault) -> object:
    """Deliver one job to the receiver, if there is one. This runs in a child process."""

    def send(event: dict[str, Any]) -> bool:
        accepted = port is None or post(port, event)
        pause("after-send")
        return accepted

    return worker.run_file(str(database), owner, lambda: now_ms, send, JITTER, LEASE_MS)


# A client dies before its ACK


def die_before_ack(target: Target) -> str:
    """Kill a client between a commit and its ACK. The next must resume there, and count the resent event once."""
    events = [b"EVENT 0 7\n", b"EVENT 1 -2\n", b"EVENT 2 5\n"]
    with (
        new_trial(target) as trial,
        trial.start_process() as first,
        trial.start_process() as second,
        running(Publisher()) as publisher,
    ):
        session = partial(_run_client, trial.database, publisher.port)

        trial.log("run_client receives events 0 and 1, to be killed before it sends ACK 1")
        publisher.lines = events[:2]
        first.begin(session)
        for line in publisher.lines:
            first.run_to_hook("after-commit")
            trial.model.run(Call("consume_line", line))
        trial.kill(first)
        _check_session(publisher, b"RESUME -1\nACK 0\n")
        trial.check_rows()

        trial.log("run_client in another process receives events 1 and 2")
        publisher.lines = events[1:]
        result = second.call(session)
        if isinstance(result, Raised):
            raise Failure(f"run_client {result}")
        _check_session(publisher, trial.model.run(Call("receive", b"".join(publisher.lines))))
        trial.check_rows()
    return "event sent twice, applied once"


def _run_client(database: Path, port: int, client: ModuleType, pause: Fault) -> object:
    """Receive events until the publisher closes the connection. This runs in a child process."""
    return asyncio.run(client.run_client(str(database), HOST, port, TIMEOUT_S, pause))


def _check_session(publisher: Publisher, expected: object) -> None:
    try:
        received = publisher.sessions.get(timeout=TIMEOUT_S)
    except queue.Empty:
        raise Failure("run_client did not connect to the publisher") from None
    if received != expected:
        raise Failure(f"the publisher received {received!r}, expected {expected!r}")
