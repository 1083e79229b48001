"""Describes a violation by its symptom and its circumstances alone. This applies whenever no rule finds the cause."""

import math
from dataclasses import replace

from fencepost.base.call_sites import CallStack
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.traces import Command
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.impacts import Boundary
from fencepost.gate.diagnosis.phrases import condition, joined, subject
from fencepost.gate.diagnosis.traced_calls import TracedCall, TracedStep
from fencepost.gate.diagnosis.wrong_effects import explain_effects
from fencepost.gate.violations.faults import ENDINGS
from fencepost.gate.violations.problems import (
    AfterClockChange,
    AfterPowerLoss,
    AfterSecondOpen,
    BaselineChanged,
    CallHangs,
    CorruptDatabase,
    Deadlock,
    ForkBlocked,
    NotLinearizable,
    OpenFailed,
    PartialSchema,
    ProcessExited,
    ResourceLeaked,
    SharedConnection,
    TimeoutIgnored,
    UnreadableState,
    WrongEffects,
    WrongResult,
    WrongState,
)
from fencepost.gate.violations.timeline import Leak
from fencepost.model.base import LOCKED, Raised
from fencepost.model.history import Operation

_LEAKED = {Leak.SESSION: "a server session", Leak.TASK: "a task", Leak.THREAD: "a thread"}


def explain_symptom(evidence: TrialEvidence) -> Conclusion | None:  # noqa: C901 - one case for each problem
    """Return the conclusion for a problem whose kind does not depend on its cause. None for a wrong result or state."""
    problem = evidence.problem
    last_call = evidence.calls[-1] if evidence.calls else None
    match problem:
        case CallHangs():
            stuck = evidence.stuck
            if stuck is None:
                return _conclusion(evidence, Kind.HANG, _with_circumstances(evidence, hang_message(problem), []), ())
            symptom = hang_message(
                replace(problem, call="open()" if stuck.stopped_in_open else str(stuck.operation.call))
            )
            return _conclusion(evidence, Kind.HANG, _with_circumstances(evidence, symptom, [stuck]), stuck.stuck_stack)
        case Deadlock(operations):
            return _explain_deadlock(evidence, operations)
        case TimeoutIgnored():
            name = subject(evidence.faulted) if evidence.faulted else "a call"
            message = f"{name} raises a lock error at once, despite its timeout, if another connection is writing"
            stack = evidence.faulted.error_stack if evidence.faulted else ()
            return _conclusion(evidence, Kind.RACE_CONDITION, message, stack)
        case ProcessExited(error, stack):
            name = last_call.name if last_call else "a call"
            predicate = f"exits the process with {error}" if error else "exits the process"
            message = _with_circumstances(evidence, f"{name} {predicate}", evidence.calls[-1:])
            return _conclusion(evidence, Kind.PROCESS_EXIT, message, stack)
        case ResourceLeaked(leak):
            name = evidence.faulted.name if evidence.faulted else "a call"
            message = f"{name} leaks {_LEAKED[leak]}{condition(evidence.triggers)}"
            return _conclusion(evidence, Kind.RESOURCE_LEAK, message, _fault_stack(evidence.faulted))
        case ForkBlocked() | SharedConnection():
            return _explain_fork(evidence, problem)
        case PartialSchema(tables):
            message = f"open() creates only {joined(tables)} and not the other tables{condition(evidence.triggers)}"
            return _conclusion(evidence, Kind.PARTIAL_WRITE, message, _fault_stack(evidence.faulted))
        case WrongEffects():
            return explain_effects(evidence, problem)
        case BaselineChanged(file_name):
            return _conclusion(evidence, Kind.CHANGED_RESULT, f"the results differ from those saved in {file_name}", ())
        case (
            WrongResult()
            | NotLinearizable()
            | WrongState()
            | UnreadableState()
            | CorruptDatabase()
            | OpenFailed()
            | AfterPowerLoss()
            | AfterClockChange()
            | AfterSecondOpen()
        ):
            return None
        case _:
            return _conclusion(evidence, Kind.CONTRACT_VIOLATION, problem.headline(), last_stack(last_call))


def _explain_fork(evidence: TrialEvidence, problem: ForkBlocked | SharedConnection) -> Conclusion:
    if isinstance(problem, SharedConnection):
        name = evidence.calls[-1].name
        message = f"{name} can receive the response to another process's request, because forks share one connection"
        return _conclusion(evidence, Kind.RACE_CONDITION, message, ())
    symptom = "raises a lock error" if problem.gives_up else "hangs"
    message = f"{problem.function}() {symptom} in a forked process, although no call is running in its parent"
    kind = Kind.LOCK_NOT_RELEASED if problem.gives_up else Kind.HANG
    return _conclusion(evidence, kind, message, _race_stack(evidence))


def _explain_deadlock(evidence: TrialEvidence, operations: tuple[Operation, ...]) -> Conclusion:
    calls = [call for call in map(evidence.call_of, operations) if call]
    names = joined(call.name for call in calls)
    if len(calls) > 1:
        message = f"concurrent calls of {names} wait for each other's locks forever"
    elif calls and calls[0].steps and isinstance(calls[0].steps[-1].access, Command):
        command = calls[0].steps[-1].access.words[0]
        message = f"{names} waits forever in {command} if a concurrent call runs before that reaches the server"
    else:
        message = f"{names} waits forever for a lock that a concurrent call has not released"
    return _conclusion(evidence, Kind.HANG, message, calls[-1].error_stack if calls else ())


def hang_message(hang: CallHangs) -> str:
    return f"{hang.call} does not return within {hang.seconds:g} s"


def explain_fork_ending(evidence: TrialEvidence) -> Conclusion | None:
    """A fork has ended in the middle of a call. The technique has shown that all is correct without that fork."""
    parent = evidence.faulted
    if evidence.fork_ending is None or parent is None:
        return None
    message = f"{parent.name} is not safe if a forked child {ENDINGS[evidence.fork_ending]} in the middle of it"
    stacks = [event.stack for event, _ in parent.faults if event.stack]
    kind = Kind.RACE_CONDITION if evidence.races else Kind.FAILED_RECOVERY
    return _conclusion(evidence, kind, message, stacks[0] if stacks else _race_stack(evidence))


def explain_generally(evidence: TrialEvidence) -> Conclusion:
    """Return the general conclusion for a wrong result or a wrong state."""
    faulted = evidence.faulted
    failing = evidence.failing
    error_stack = failing.error_stack if failing else ()
    if isinstance(evidence.problem, OpenFailed):
        error_stack = evidence.problem.stack

    if evidence.races:
        race = evidence.suspect_race
        names = joined(call.name for call in race)
        faults = [trigger for trigger in evidence.triggers if trigger is not Trigger.CONCURRENCY]
        if evidence.fails_to_open_concurrently:
            message = "open() fails if another process opens the storage at the same time"
        elif faulted:
            message = f"{subject(faulted)} is not safe{condition(faults)} while other calls run concurrently"
        else:
            message = f"concurrent calls of {names} have an outcome that no sequential order gives{condition(faults)}"
        return _conclusion(evidence, Kind.RACE_CONDITION, message, _race_stack(evidence))
    if faulted and faulted is failing and faulted.has_succeeded and evidence.trigger is Trigger.LOCK_TIMEOUT:
        return _explain_hidden_lock_error(evidence, faulted)
    if faulted:
        message = _with_circumstances(evidence, _symptom(evidence), [failing] if failing else [])
        return _conclusion(evidence, Kind.FAILED_RECOVERY, message, _fault_stack(faulted) or error_stack)
    stack = error_stack or last_stack(evidence.calls[-1] if evidence.calls else None)
    return _conclusion(evidence, Kind.WRONG_RESULT, _symptom(evidence) + condition(evidence.triggers), stack)


def _explain_hidden_lock_error(evidence: TrialEvidence, call: TracedCall) -> Conclusion:
    """The call has returned, although a lock kept it from its work. Point to the statement that met the lock."""
    fault_ns = call.faults[0][0].time_ns
    later = [step for step in call.own_steps if step.time_ns > fault_ns]
    writes = [step for step in later if step.impact.writes]
    message = f"{call.name} hides a lock error, and returns a wrong result,{condition(evidence.triggers)}"
    kind = Kind.ACKNOWLEDGED_WRITE_LOST if writes else Kind.FAILED_RECOVERY
    suspects = writes or [step for step in later if step.impact.boundary is not Boundary.ROLLBACK][-1:]
    return _conclusion(evidence, kind, message, suspects[0].event.stack if suspects else _fault_stack(call))


def _symptom(evidence: TrialEvidence) -> str:
    match evidence.problem:
        case WrongResult(Operation(call, result)):
            name = subject(evidence.failing) if evidence.failing else f"{call.function}()"
            if result == LOCKED:
                return f"{name} raises a lock error"
            return f"{name} raises {result.error}" if isinstance(result, Raised) else f"{name} returns a wrong result"
        case OpenFailed():
            return "open() fails"
        case UnreadableState():
            return "the stored state cannot be read"
        case CorruptDatabase():
            return "the database is corrupt"
        case _ if evidence.calls and not evidence.faulted:
            return f"the stored state is wrong after {evidence.calls[-1].name}"
        case _:
            return "the stored state is wrong"


def _with_circumstances(evidence: TrialEvidence, symptom: str, victims: list[TracedCall]) -> str:
    """Add the triggers to a symptom. If the fault hit another call than the victims of the symptom, name that call."""
    faulted = evidence.faulted
    if faulted is None or faulted in victims:
        return symptom + condition(evidence.triggers)
    return f"{subject(faulted)} is not safe{condition(evidence.triggers)}: afterwards, {symptom}"


def _fault_stack(call: TracedCall | None) -> CallStack:
    if call is None:
        return ()
    event, _ = call.faults[0]
    return event.stack or call.error_stack or last_stack(call)


def _race_stack(evidence: TrialEvidence) -> CallStack:
    """Return where a call of the race raised or was preempted, or else where one continued after another had run."""
    race = evidence.suspect_race
    for call in race:
        if call.error_stack and call.operation.result != LOCKED:
            return call.error_stack
    for call in race:
        if call.preemption and call.preemption.stack:
            return call.preemption.stack
    resumed = [(call, step) for call in race for step in _after_being_overtaken(call, race)]
    for call, step in resumed:
        others_commits = [commit for other in race if other is not call for commit in other.commits]
        if step.impact.overwrites and any(commit.writes & step.impact.writes for commit in others_commits):
            return step.event.stack
    for _, step in resumed:
        # After correct results, only a write can be the cause.
        if step.impact.writes or evidence.has_wrong_results(race):
            return step.event.stack
    writers = [call for call in race if not call.only_reads] or race
    return last_stack(writers[0]) if writers else ()


def _after_being_overtaken(call: TracedCall, race: list[TracedCall]) -> list[TracedStep]:
    """Return the steps that a call made after another actor had used the storage in the middle of it."""
    others_ns = [step.time_ns for other in race if other.actor != call.actor for step in other.own_steps]
    overtaken_ns = min((time_ns for time_ns in others_ns if time_ns > call.trace.started_ns), default=math.inf)
    return [step for step in call.own_steps if step.time_ns > overtaken_ns]


def last_stack(call: TracedCall | None) -> CallStack:
    """Return the stack of a call's last write, or else of its last read, or else of any last step."""
    steps: list[TracedStep] = call.own_steps if call else []
    candidates = (
        [step for step in steps if step.impact.writes] or [step for step in steps if step.impact.reads] or steps
    )
    return candidates[-1].event.stack if candidates else ()


def _conclusion(evidence: TrialEvidence, kind: Kind, message: str, stack: CallStack) -> Conclusion:
    calls = [*evidence.episodes[-1].calls] if evidence.episodes else []
    calls += evidence.suspect_race
    return Conclusion(kind=kind, trigger=evidence.trigger, message=message, stack=stack, calls=calls)
