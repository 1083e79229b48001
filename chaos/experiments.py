"""The experiments: a SIGKILL at a fault hook, two concurrent claims, and a worker that dies after sending.

Each experiment returns a summary of what it saw, or raises ``Failure``.
"""

from functools import partial
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any

from chaos.process import Failure, Paused, Raised, Result, Returned
from chaos.receiver import post, running_receiver
from chaos.targets import Call, Fault, Target
from chaos.trial import Trial, new_trial

MAX_WARM_UP_CALLS = 12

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


def kill_at_hook(target: Target, operation: str, hook: str, rounds: int, random: Random) -> str:
    """Kill a process at a hook. Its call must be atomic, and another process must be able to continue."""
    is_committed = target.model.HOOKS[operation][hook]
    for _ in range(rounds):
        *setup, fatal_call = _random_calls_ending_in(operation, target, random)
        with new_trial(target) as trial:
            _crash(trial, setup, fatal_call, hook)
            if is_committed:
                trial.apply_to_model(fatal_call)
            _recover(trial, fatal_call)
    return f"{'committed' if is_committed else 'rolled back'} in {rounds} of {rounds} kills"


def _crash(trial: Trial, setup: list[Call], fatal_call: Call, hook: str) -> None:
    with trial.start_process() as victim:
        for call in setup:
            trial.check_call(victim, call)
        trial.log(f"{fatal_call}, to be killed at {hook}")
        victim.begin(fatal_call)
        victim.run_to_hook(hook)
        victim.kill()


def _recover(trial: Trial, fatal_call: Call) -> None:
    trial.log("a new process opens the database")
    with trial.start_process() as survivor:
        trial.check_rows()
        trial.check_call(survivor, fatal_call)  # a caller that got no result retries
        trial.check_call(survivor, trial.target.next_write(trial.state))


def _random_calls_ending_in(operation: str, target: Target, random: Random) -> list[Call]:
    """Return a random sequence of calls that all change the model's state. The last one is of this operation."""
    warm_up_calls = random.randint(0, MAX_WARM_UP_CALLS)
    state = target.model.State()
    now_ms = 0
    calls = []
    while True:
        now_ms += random.randint(0, 3)
        call = target.random_call(state, now_ms, random)
        after, result = target.predict(state, call)
        if after == state:
            continue
        state = after
        calls.append(call)
        reaches_hooks = result is not None  # a claim that only quarantines jobs reaches none
        if len(calls) > warm_up_calls and call.operation == operation and reaches_hooks:
            return calls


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
        for _ in range(steps):
            if not isinstance(alice.step(), Paused):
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
    if alice_result == Returned.of(None):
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
        running_receiver() as receiver,  # last, because it is unsafe to fork once its thread runs
    ):
        deliver = partial(_run_file, trial.database, receiver.port)
        trial.check_call(alice, ENQUEUE)

        trial.log(f"run_file as alice at {START_MS} ms, to be killed after sending")
        alice.begin(partial(deliver, "alice", START_MS))
        alice.run_to_hook("after-send")
        alice.kill()
        trial.apply_to_model(ALICE_CLAIMS)
        trial.check_rows()

        lease_end_ms = START_MS + LEASE_MS
        for now_ms in (lease_end_ms - 1, lease_end_ms):  # Bob must wait until the dead worker's lease has expired
            trial.log(f"run_file as bob at {now_ms} ms")
            result = bob.call(partial(deliver, "bob", now_ms))
            trial.check_result(Call("run_once", "bob", now_ms, ACCEPTED, now_ms, JITTER, LEASE_MS), result)
            trial.check_rows()

        if receiver.requests != 2:
            raise Failure(f"expected 2 requests, but the receiver saw {receiver.requests}")
        expected_inbox = {JOB_ID: JOB_QTY}
        if receiver.inbox != expected_inbox:
            raise Failure(f"the receiver recorded {receiver.inbox}, expected {expected_inbox}")
    return "job sent twice, applied once"


def _run_file(database: Path, port: int, owner: str, now_ms: int, worker: ModuleType, pause: Fault) -> object:
    """Deliver one job to the receiver. This runs in a child process."""

    def send(event: dict[str, Any]) -> bool:
        accepted = post(port, event)
        pause("after-send")
        return accepted

    return worker.run_file(database, owner, lambda: now_ms, send, JITTER, LEASE_MS)
