"""The one rule about a dead holder that is not learned: if the check file sets ``WAIT``, its lock expires."""

from collections.abc import Iterator

from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.inference.lock_model import LockModel, patient_attempts
from fencepost.gate.lock_techniques.scripts import OBSERVER, model_of, starts
from fencepost.gate.lock_techniques.trials import trial_after
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.kill import KILLS
from fencepost.gate.violations.problems import WrongResult
from fencepost.gate.violations.timeline import operations_in
from fencepost.model.clients import ClientCall, Script, kill_of
from fencepost.model.comparison import same_result


def require_expiry(context: CheckContext) -> None:
    """Kill a holder between its calls. Raise ``Violation`` if no other client ever gets the lock. Needs the session."""
    model = model_of(context.target)
    acquire = model.lock.acquire
    attempts = patient_attempts(ClientCall(acquire, OBSERVER))
    for holding in _ways_to_hold(context.target):
        dead = (*holding, kill_of(FIRST_CLIENT))
        context.count_fault(acquire, KILLS, during_call=False)
        if not _refuses_all(model, dead, attempts):
            continue
        shortest = attempts[1:3]  # one wait and one attempt
        script = (*dead, *(shortest if _refuses_all(model, dead, shortest) else attempts))
        granted = model.result_of((ClientCall(acquire, OBSERVER),))
        with trial_after(context.session, script) as trial:
            raise trial.violation(WrongResult(operations_in(trial.steps)[-1], (granted,)))


def _ways_to_hold(target: Target) -> Iterator[Script]:
    """Yield scripts in which the first client takes the lock: as its first holder, after others, or to renew it."""
    for start in starts(target):
        if start.holder == FIRST_CLIENT:
            yield start.script
        elif start.holder != SECOND_CLIENT:
            yield (*start.script, ClientCall(model_of(target).lock.acquire, FIRST_CLIENT))


def _refuses_all(model: LockModel, earlier: Script, attempts: Script) -> bool:
    model.learn((*earlier, *attempts))
    return all(
        same_result(model.result_of((*earlier, *attempts[:length])), model.lock.refused)
        for length, call in enumerate(attempts, 1)
        if call.function == model.lock.acquire.function
    )
