"""Chooses the line of help for a violation: that for its circumstances, or else the usual one for its kind."""

from collections.abc import Sequence

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.remedies import remedy_for
from fencepost.findings.traces import Command, FileAction, FileOperation, Statement
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.traced_calls import TracedStep
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import CorruptDatabase, ForkBlocked, TimeoutIgnored, WrongEffects


def remedy(evidence: TrialEvidence, conclusion: Conclusion, target: Target) -> str:
    """Return the line of help for a conclusion. It is empty for a contract, whose clauses say what to do."""
    if conclusion.kind is Kind.WRONG_RESULT and not target.traits.may_have_mistakes:  # the model is Fencepost's own
        return ""
    if isinstance(evidence.problem, WrongEffects):
        return _for_effects(evidence, evidence.problem, conclusion.trigger)
    if isinstance(evidence.problem, TimeoutIgnored):
        if evidence.problem.statement.upper().startswith("PRAGMA"):
            return "retry the switch to WAL after a lock error, or make it once, before the processes start"
        return "start a transaction that may write with BEGIN IMMEDIATE, or retry all of it after a lock error"
    if conclusion.help:
        return conclusion.help
    layer = _layer_of(conclusion.steps)
    return (
        _for_sharing(evidence, conclusion)
        or _for_crash(evidence, conclusion, layer, target)
        or _for_kind(conclusion, layer, target)
    )


def _for_kind(conclusion: Conclusion, layer: DataLayer | None, target: Target) -> str:
    if conclusion.kind is Kind.WRONG_RESULT and target.is_inferred:  # the usual help presumes that there is a model
        return "fix the code or, if it behaves as intended, write a MODEL that allows this"
    return remedy_for(conclusion.kind, layer, anomaly=conclusion.anomaly)


def _for_effects(evidence: TrialEvidence, problem: WrongEffects, trigger: Trigger) -> str:
    name = f"{problem.effect.name}()"
    kind = problem.kind
    if kind is not Kind.LOST_EFFECT:
        if problem.is_compensated:
            return f"undo {name} on every path on which the call stores nothing, including exceptions"
        # The fix depends on whether a second call has acted, or one call has acted too early.
        is_second_call = trigger is Trigger.CONCURRENCY and not problem.has_failed
        kind = Kind.DUPLICATE_EFFECT if is_second_call else Kind.ORPHANED_EFFECT
    steps = [step for call in evidence.calls for step in call.steps]
    return remedy_for(kind, _layer_of(steps), trigger=trigger, effect=name)


def _for_sharing(evidence: TrialEvidence, conclusion: Conclusion) -> str | None:
    """Return the help for a handle or a storage that is shared in a way that the code does not expect."""
    trigger = conclusion.trigger
    if isinstance(evidence.problem, ForkBlocked):
        return "fork before any thread starts, or open the handle after the fork"
    if evidence.fork_ending:
        return "remember os.getpid() when taking a lock or opening a connection, and release it only in that process"
    if evidence.fails_to_open_concurrently:
        return "create the schema or the files once, before the processes start, or under a lock that all of them take"
    if conclusion.kind in (Kind.LOST_UPDATE, Kind.CHECK_THEN_ACT) and _ends_in_open(conclusion):
        return "open() races with other processes, too: let it check and write under the lock that the operations take"
    if trigger is Trigger.LOCK_TIMEOUT and evidence.failing and evidence.failing is evidence.faulted:
        return "wait for the lock, or let the lock error reach the caller"
    if trigger is Trigger.FORK:
        return "open a new handle in each process, and never use or close an inherited one"
    if trigger is Trigger.MIXED_VERSIONS:
        return "make each version read what the other one writes"
    if trigger is Trigger.CONCURRENCY and evidence.shares_handle:
        return "hold a lock for the whole call, or give each thread or task its own handle"
    return None


def _for_crash(evidence: TrialEvidence, conclusion: Conclusion, layer: DataLayer | None, target: Target) -> str | None:
    """Return the help for a bug that no exception handler can fix, because the process is gone."""
    blames_pragma = layer is DataLayer.SQLITE and not set(evidence.opening.steps).isdisjoint(conclusion.steps)
    loses_only_names = evidence.power_loss is not None and evidence.power_loss.loses_only_names
    match conclusion.kind, conclusion.trigger:
        case Kind.LOCK_NOT_RELEASED, Trigger.KILL:
            return "use a lock that is released when its process dies, such as flock(), or one that expires"
        case Kind.ACKNOWLEDGED_WRITE_LOST, Trigger.POWER_LOSS if layer is DataLayer.SQLITE:
            if target.clauses_on("power_cut"):  # the contract may prescribe the PRAGMAs
                return "keep synchronous = FULL, and fsync the database's directory after each COMMIT"
            return "set PRAGMA synchronous = FULL in WAL mode, or EXTRA in the other journal modes"
        case Kind.ACKNOWLEDGED_WRITE_LOST, Trigger.POWER_LOSS:
            return "fsync the file, and after a rename also its directory, before returning"
        case Kind.PARTIAL_WRITE, Trigger.POWER_LOSS if loses_only_names and layer is DataLayer.FILES:
            return (
                "after creating, renaming or deleting a file, fsync its directory before any step that relies on that"
            )
        case Kind.PARTIAL_WRITE, Trigger.POWER_LOSS if _blames(conclusion, FileAction.RENAME):
            return "fsync the new file before renaming it over the original"
        case Kind.PARTIAL_WRITE, Trigger.POWER_LOSS if _blames(conclusion, FileAction.APPEND):
            return "detect an incomplete last record, as with a checksum, and truncate it before the next append"
        case _ if isinstance(evidence.problem, CorruptDatabase) or (blames_pragma and evidence.calls):
            return "keep SQLite's journal on disk and synced: avoid journal_mode = OFF or MEMORY, and synchronous = OFF"
        case _:
            return None


def _ends_in_open(conclusion: Conclusion) -> bool:
    return bool(conclusion.steps) and conclusion.steps[-1].in_open


def _blames(conclusion: Conclusion, action: FileAction) -> bool:
    accesses = [step.access for step in conclusion.steps]
    return any(isinstance(access, FileOperation) and access.action is action for access in accesses)


def _layer_of(steps: Sequence[TracedStep]) -> DataLayer | None:
    """One target can use several, such as SQLite and plain files, so the last step decides."""
    match steps[-1].access if steps else None:
        case FileOperation():
            return DataLayer.FILES
        case Statement(_, database):
            return database.with_orm(steps[-1].event.stack)
        case Command():
            return DataLayer.REDIS
        case None:
            return None
