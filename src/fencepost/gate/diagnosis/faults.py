"""The rules for what a fault can cause: a lock that stays, or a write that is lost, repeated or incomplete."""

from dataclasses import replace

from fencepost.base.text import shorten
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.traces import FileOperation
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.impacts import Boundary
from fencepost.gate.diagnosis.phrases import condition, subject
from fencepost.gate.diagnosis.traced_calls import Commit, TracedCall, TracedStep
from fencepost.gate.violations.problems import OpenFailed, StateProblem, WrongResult
from fencepost.model.base import LOCKED, Raised
from fencepost.model.history import INDETERMINATE

_CLOSES_CONNECTION = {Trigger.KILL, Trigger.CONNECTION_LOSS, Trigger.POWER_LOSS}
"""After these, the database itself rolls back an open transaction."""

RESULT_WIDTH = 30
MAX_ATTEMPTS = 100  # each one is a step of the model, which is a real call if the model is inferred


def explain_lock(evidence: TrialEvidence) -> Conclusion | None:
    """A call is blocked by, or continues within, something that an earlier call has left open."""
    victim = evidence.stuck or evidence.failing
    for episode_number in reversed(range(len(evidence.episodes))):
        later = [call for episode in evidence.episodes[episode_number + 1 :] for call in episode.calls]
        for call in evidence.episodes[episode_number].calls:
            outlives_call = victim in later or (victim is evidence.stuck and call.trace.ended_ns is not None)
            if outlives_call and (step := _awaited_lock(evidence, call, victim)):
                return _unreleased(evidence, call, "does not release its lock", step)
            if step := _lingering_transaction(evidence, call, later):
                conclusion = _unreleased(evidence, call, "leaves its transaction open", step)
                return replace(conclusion, calls=[call, *_on_same_handle(call, later)[:1]])

    # No trace shows the lock. But only an earlier call can hold it, since the failing one ran alone.
    faulted = evidence.faulted
    if not _is_lock_error(evidence) or (faulted and faulted is victim):
        return None
    if faulted:
        return conclude(evidence, Kind.LOCK_NOT_RELEASED, faulted, "leaves the storage locked", step=None)
    if victim and not evidence.triggers:
        predicate = "raises a lock error although no other call is running"
        return conclude(evidence, Kind.LOCK_NOT_RELEASED, victim, predicate, victim.failed_step)
    return None


def _unreleased(evidence: TrialEvidence, holder: TracedCall, predicate: str, step: TracedStep) -> Conclusion:
    """If the holder had no fault and did not raise, whatever else happened in the trial is not needed for the bug."""
    conclusion = conclude(evidence, Kind.LOCK_NOT_RELEASED, holder, predicate, step)
    if holder.faults or not holder.has_succeeded:
        return conclusion
    message = f"{holder.name} {predicate} when it returns {shorten(repr(holder.operation.result), RESULT_WIDTH)}"
    return replace(conclusion, trigger=Trigger.NONE, message=message)


def _awaited_lock(evidence: TrialEvidence, holder: TracedCall, victim: TracedCall | None) -> TracedStep | None:
    """Return the step at which the holder claimed what the victim tried last, before it raised or hung."""
    if victim is None or victim.has_succeeded or not victim.steps:
        return None
    attempt = victim.steps[-1]
    wanted = {attempt.impact.awaits}
    if not isinstance(attempt.access, FileOperation):  # only for a file does the trace say whether the claim failed
        wanted.add(attempt.impact.acquires)
    if victim.operation.result is INDETERMINATE:  # it may be polling for the lock to disappear
        wanted |= attempt.impact.reads
    for name, step in holder.held_locks.items():
        if name in wanted and not _was_locked_again(evidence, step):
            return step
    return None


def _was_locked_again(evidence: TrialEvidence, lock: TracedStep) -> bool:
    """Closing a file releases its lock without a trace, but then a later call can take the lock."""
    later = (step for call in evidence.calls for step in call.steps if step.time_ns > lock.time_ns)
    return lock.is_flock and any(step.impact.acquires == lock.impact.acquires for step in later)


def _lingering_transaction(evidence: TrialEvidence, call: TracedCall, later: list[TracedCall]) -> TracedStep | None:
    """Return the BEGIN of an unfinished transaction, if a later call shows that it is really still open.

    The trace alone cannot tell, because closing a connection ends its transaction without any statement.
    """
    begin = call.open_transaction
    if begin is None or not _keeps_its_connection(call):
        return None
    if _is_lock_error(evidence):
        return begin
    same_handle = _on_same_handle(call, later)
    if not same_handle or not same_handle[0].trace.is_complete:
        return None
    successor = same_handle[0]
    begins = [step for step in successor.own_steps if step.impact.boundary is Boundary.BEGIN]
    if begins:
        return begin if successor.failed_step is begins[0] else None
    return begin if any(step.impact.writes for step in successor.own_steps) else None


def _on_same_handle(call: TracedCall, others: list[TracedCall]) -> list[TracedCall]:
    return [other for other in others if other.operation.client == call.operation.client]


def _is_lock_error(evidence: TrialEvidence) -> bool:
    problem = evidence.problem
    return isinstance(problem, WrongResult) and problem.operation.result == LOCKED and not problem.operation.contended


def explain_write(evidence: TrialEvidence, counterfactuals: Counterfactuals) -> Conclusion | None:
    """The call with the fault took effect neither exactly once nor, if it did not succeed, not at all."""
    call = evidence.faulted
    is_about_data = isinstance(evidence.problem, WrongResult | StateProblem | OpenFailed)
    if call is None or evidence.races or not is_about_data:  # a concurrent call could be the cause as well
        return None

    if call is evidence.failing:
        return None

    retries = _retried_writes(call)
    attempts = 1 + sum(1 + step.event.repeats for step in retries)
    if retries and attempts <= MAX_ATTEMPTS and counterfactuals.explained_by_repeating(call, attempts):
        return conclude(evidence, Kind.DUPLICATE_WRITE, call, "takes effect more than once", retries[0])

    has_returned = call.has_succeeded or _was_killed_after_return(call)
    if has_returned and counterfactuals.explained_without([call]):
        writes = [step for step in call.own_steps if step.impact.writes or step.impact.boundary is Boundary.COMMIT]
        step = writes[-1] if writes else None
        return conclude(evidence, Kind.ACKNOWLEDGED_WRITE_LOST, call, "returns, but its write is lost", step)

    accesses = [step.access for step in call.own_steps]
    if not call.commits or any(accesses.count(step.access) > 1 for step in retries):
        return None  # after a retry, there may be too much instead of too little
    if call.operation.result is not INDETERMINATE and counterfactuals.explained_by_any_result(call):
        return None  # the write is complete, and only the result misreports it
    commit = _commit_to_blame(call)
    if _only_its_own_handle_fails(evidence, call) and not commit.step.writes_in_place:
        return None  # the storage may be fine, and the handle confused, as by a response that it has not read
    return conclude(evidence, Kind.PARTIAL_WRITE, call, "leaves a partial write", commit.step)


def _commit_to_blame(call: TracedCall) -> Commit:
    """Return the write to a file that the error left incomplete, or else the commit closest to the fault."""
    for commit in call.commits:
        if commit.step is call.failed_step:
            return commit
    fault_event, _ = call.faults[0]
    before_fault = [commit for commit in call.commits if commit.step.time_ns < fault_event.time_ns]
    return before_fault[-1] if before_fault else call.commits[0]


def _only_its_own_handle_fails(evidence: TrialEvidence, call: TracedCall) -> bool:
    failing = evidence.failing
    return failing is not None and failing.operation.client == call.operation.client and _keeps_its_connection(call)


def _keeps_its_connection(call: TracedCall) -> bool:
    return not any(fault.trigger in _CLOSES_CONNECTION for _, fault in call.faults)


def _retried_writes(call: TracedCall) -> list[TracedStep]:
    """Return the writes after the fault that repeat an earlier one: same line, and same table, key or file."""
    fault_ns = call.faults[0][0].time_ns
    retries = []
    seen = set()
    for step in call.own_steps:
        key = (step.event.stack[:1], step.impact.writes)
        if step.impact.writes and key in seen and step.time_ns > fault_ns:
            retries.append(step)
        seen.add(key)
    return retries


def _was_killed_after_return(call: TracedCall) -> bool:
    event, fault = call.faults[-1]
    has_raised = isinstance(call.operation.result, Raised) or bool(call.error_stack)
    is_cancelled = any(fault.trigger is Trigger.CANCELLATION for _, fault in call.faults)
    return fault.trigger is Trigger.KILL and event.time_ns > call.ended_ns and not has_raised and not is_cancelled


def conclude(
    evidence: TrialEvidence, kind: Kind, call: TracedCall, predicate: str, step: TracedStep | None
) -> Conclusion:
    """Return the conclusion that a call does something under the circumstances of the trial, at this step."""
    fault_stack = call.faults[0][0].stack if call.faults else call.error_stack
    return Conclusion(
        kind=kind,
        trigger=evidence.trigger,
        message=f"{subject(call)} {predicate}{condition(evidence.triggers)}",
        stack=step.event.stack if step else fault_stack,
        calls=[call],
        steps=[step] if step else [],
    )
