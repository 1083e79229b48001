"""The experiments: a SIGKILL at a fault hook, two concurrent claims, and a death at the worst moment.

Each experiment returns a summary of what it saw, or raises ``Failure``. Those on opening a file are in ``opening.py``.
"""

import asyncio
import queue
from collections import Counter
from collections.abc import Hashable, Iterator
from functools import partial
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any

from chaos.process import TIMEOUT_S, Failure, HookNotReached, Paused, Raised, Returned
from chaos.servers import HOST, Publisher, Receiver, post, running
from chaos.targets import Fault, Target
from chaos.trial import Trial, new_trial
from model.arguments import History
from model.calls import Call, literal
from model.operations import ROLLED_BACK, Operation
from model.transitions import Transition

MAX_WALK_LENGTH = 20
MAX_WALKS = 2000  # for each shipped operation, more than one walk in ten ends in a suitable call
MAX_MISSES = 10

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
    """Kill a process at a hook. Only what is committed by then may remain, and another process must go on."""
    misses: Counter[Hashable] = Counter()
    for _ in range(rounds):
        for setup, last in _random_walks(operation, target, random):
            # The model knows which calls reach a prescribed hook. For any other, try each kind of call a few times.
            is_prescribed = hook in operation.prescribed_hooks
            if last.call.hooks(last.before) if is_prescribed else misses[last.kind] < MAX_MISSES:
                if _kill_and_recover(target, setup, last.call, hook, must_reach=is_prescribed):
                    break
                misses[last.kind] += 1
        else:
            raise Failure(
                f"in {MAX_WALKS} random sequences, no call of {operation.name} has reached the hook {hook}; "
                "check the program, its model, and the hooks, arguments and needs in model/operations.py"
            )
    return f"{'rolled back' if operation.hooks[hook] == ROLLED_BACK else 'committed'} in {rounds} of {rounds} kills"


def _kill_and_recover(target: Target, setup: list[Call], fatal_call: Call, hook: str, *, must_reach: bool) -> bool:
    """Return whether the call has reached the hook."""
    with new_trial(target) as trial:
        with trial.start_process() as victim:
            for call in setup:
                trial.check_call(victim, call)
            try:
                trial.kill_during(victim, fatal_call, hook)
            except HookNotReached:
                if must_reach:
                    raise
                return False
        trial.log("a new process opens the database")
        with trial.start_process() as survivor:
            trial.check_rows()
            trial.check_call(survivor, fatal_call)  # a caller that got no result retries
            trial.check_call(survivor, target.next_write(trial.model.rows))
    return True


def _random_walks(wanted: Operation, target: Target, random: Random) -> Iterator[tuple[list[Call], Transition]]:
    """Yield short random sequences of calls that all change the model's state, each with a call to make after it."""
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
        if wanted.can_be_called(history):
            yield calls, Transition(history, Call.pick(wanted, history, random.choice))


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
        if not alice.advance(steps):
            return  # this claim was shorter than the one that was counted

        bob_result = bob.call(BOB_CLAIMS)
        trial.log(f"concurrently, {BOB_CLAIMS} {bob_result}")
        alice_result = alice.run_to_end()
        trial.log(f"alice resumed; her claim {alice_result}")
        if bob_result.is_locked:
            bob_result = bob.call(BOB_CLAIMS)
            trial.log(f"bob retried; his claim {bob_result}")

    # In the model the first claim gets the job, so if Alice got nothing, her claim comes second.
    claims = [(ALICE_CLAIMS, alice_result), (BOB_CLAIMS, bob_result)]
    if alice_result == Returned("None"):
        claims.reverse()
    for call, result in claims:
        trial.check_result(call, result)
    trial.check_rows()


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


def _run_file(database: Path, port: int, owner: str, now_ms: int, worker: ModuleType, pause: Fault) -> object:
    """Deliver one job to the receiver. This runs in a child process."""

    def send(event: dict[str, Any]) -> bool:
        accepted = post(port, event)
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
