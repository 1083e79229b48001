"""The rules for a lock that handles hold: it is granted twice, or nobody can get it any more."""

from dataclasses import replace

from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.traces import FileAction, FileOperation
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.phrases import condition, joined
from fencepost.gate.diagnosis.races import KEEP_THE_LOCK_FILE, deleted_file, explain_race
from fencepost.gate.diagnosis.symptoms import explain_generally
from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.violations.violation import LockHolders
from fencepost.model.base import EXIT, WAIT
from fencepost.model.clients import KILL, LONGEST_LEASE_S
from fencepost.model.comparison import same_result

_REMEDIES = {
    Trigger.NONE: "release the lock only if it is still this handle's, and check that in the same atomic step",
    Trigger.CONCURRENCY: "check and change the lock in one atomic step, such as O_EXCL, SET NX or a conditional delete",
    Trigger.KILL: "store the lock together with its owner and its expiry, in one atomic step",
    Trigger.CANCELLATION: "keep the token from before the lock is requested until its release has been confirmed",
    Trigger.FORK: "remember which process took the lock, and release it only in that process",
}
_SET_THE_EXPIRY = (
    "set the expiry in the same atomic step that takes or renews the lock; if it is not meant to expire, remove WAIT"
)


def explain_holders(evidence: TrialEvidence, counterfactuals: Counterfactuals, lock: LockHolders) -> Conclusion:
    """Return the conclusion for a wrong result in a file whose handles hold a lock."""
    general = explain_generally(evidence)
    if evidence.races:
        if _is_granted_twice(evidence, lock):
            names = joined(call.name for call in evidence.suspect_race)
            general = replace(general, message=f"concurrent calls of {names} let two clients hold the lock at once")
        return explain_race(evidence, counterfactuals) or _at_deletion(evidence, general)
    if not _is_about_lock(evidence) or evidence.failing is None:
        return general
    if evidence.trigger is Trigger.FORK:
        exits = any(call.operation.call.function == EXIT for call in evidence.calls)
        ending = "exits" if exits else "closes its inherited handle"
        message = f"a forked child that {ending} changes who holds the lock of its parent"
        return replace(general, message=message)
    if faulted := evidence.faulted:
        if not _is_refusal(evidence.failing, lock):
            return general
        message = f"{faulted.name} leaves a lock that nobody can release{condition(evidence.triggers)}"
        return replace(general, kind=Kind.LOCK_NOT_RELEASED, message=message)
    if _is_refusal(evidence.failing, lock) and (holding := _last_call_of_dead_holder(evidence)):
        return Conclusion(
            kind=Kind.LOCK_NOT_RELEASED,
            trigger=Trigger.KILL,
            message=f"the lock never expires if its holder is killed after {holding.name}, although WAIT is set",
            stack=holding.own_steps[-1].event.stack if holding.own_steps else (),
            calls=[holding, evidence.failing],
            help=_SET_THE_EXPIRY,
        )
    if len(evidence.calls) < 2:
        return general
    release = evidence.calls[-2]
    if release.operation.call.function != lock.release or _is_refusal(evidence.failing, lock):
        return general
    stack = release.own_steps[-1].event.stack if release.own_steps else ()
    return replace(general, message=f"{release.name} frees a lock that another client holds", stack=stack)


def _last_call_of_dead_holder(evidence: TrialEvidence) -> TracedCall | None:
    """If a client was killed between two calls, and the others have outwaited any lease since, return its last call."""
    operations = [call.operation for call in evidence.calls]
    deaths = [index for index, operation in enumerate(operations) if operation.call.function == KILL]
    if not deaths or not any(each.call.arguments == (LONGEST_LEASE_S,) for each in operations[deaths[-1] :]):
        return None
    return next((call for call in reversed(evidence.calls[: deaths[-1]]) if call.operation.call.function != WAIT), None)


def _at_deletion(evidence: TrialEvidence, conclusion: Conclusion) -> Conclusion:
    """If the lock is on a file, and a call of the race deletes one, point there."""
    steps = [step for call in evidence.suspect_race for step in call.own_steps]
    deletions = [step for step in steps if deleted_file(step)]
    if deletions and any(step.is_flock for call in evidence.calls for step in call.steps):
        return replace(conclusion, stack=deletions[0].event.stack, steps=deletions[:1])
    return conclusion


def _is_about_lock(evidence: TrialEvidence) -> bool:
    """Return whether the symptom is in the lock, as opposed to other data of the same file."""
    lock = evidence.violation.layout
    if not isinstance(lock, LockHolders) or not evidence.episodes:
        return False
    return any(call.operation.call.function in (lock.acquire, lock.release) for call in evidence.episodes[-1].calls)


def remedy_for_lock(evidence: TrialEvidence, conclusion: Conclusion) -> str | None:
    if conclusion.kind in (Kind.HANG, Kind.PROCESS_EXIT) or not _is_about_lock(evidence):
        return None
    accesses = [step.access for call in evidence.calls for step in call.steps]
    actions = {access.action for access in accesses if isinstance(access, FileOperation)}
    if conclusion.trigger is Trigger.CONCURRENCY and {FileAction.LOCK, FileAction.DELETE} <= actions:
        return KEEP_THE_LOCK_FILE
    return conclusion.help or _REMEDIES.get(conclusion.trigger)


def _is_granted_twice(evidence: TrialEvidence, lock: LockHolders) -> bool:
    """Return whether the calls with the wrong results, which are the last ones, have all been granted the lock."""
    return all(
        call.operation.call.function == lock.acquire and call.has_succeeded and not _is_refusal(call, lock)
        for call in evidence.episodes[-1].calls
    )


def _is_refusal(call: TracedCall, lock: LockHolders) -> bool:
    return same_result(call.operation.result, lock.refused)
