"""The rules for concurrent calls. Each looks for a pattern of reads and writes in which two calls take part."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import combinations, permutations, product

from fencepost.base.call_sites import CallStack
from fencepost.findings.kinds import Anomaly, Kind, Trigger
from fencepost.findings.traces import Command, FileAction, FileOperation, Statement
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.impacts import SCHEMA, Boundary
from fencepost.gate.diagnosis.phrases import joined
from fencepost.gate.diagnosis.second_open import RECOVERY_HELP, RECOVERY_MESSAGE
from fencepost.gate.diagnosis.traced_calls import Commit, TracedCall, TracedStep
from fencepost.model.base import LOCKED

KEEP_THE_LOCK_FILE = "keep the lock file, or check after locking it that its path still leads to the same file"


@dataclass(frozen=True)
class _FileLock:
    """A call has locked the file that it opened last."""

    call: TracedCall
    name: str
    opening: TracedStep
    step: TracedStep


@dataclass(frozen=True)
class _StaleRead:
    """A call reads something that another call then changes, and continues without reading it again."""

    reader: TracedCall
    read: TracedStep
    writer: TracedCall
    commit: Commit
    later_steps: list[TracedStep]

    @property
    def objects(self) -> frozenset[str]:
        return self.read.impact.reads & self.commit.writes


def explain_race(evidence: TrialEvidence, counterfactuals: Counterfactuals) -> Conclusion | None:
    """Return the conclusion of the first rule that applies to any race, latest race first."""
    for race in reversed(evidence.races):
        rules = _Rules(evidence, counterfactuals, race)
        conclusion = (
            rules.removed_lock()
            or rules.early_recovery()
            or rules.partial_write()
            or rules.inconsistent_read()
            or rules.lost_update()
            or rules.check_then_act()
        )
        if conclusion:
            return conclusion
    return _explain_unreadable_file(evidence, counterfactuals)


def _explain_unreadable_file(evidence: TrialEvidence, counterfactuals: Counterfactuals) -> Conclusion | None:
    """Only calls that raised after reading a file are wrong, and its last write in place was not exclusive."""
    last_calls = evidence.episodes[-1].calls if evidence.episodes else []
    readers = [call for call in last_calls if call.error_stack and call.only_reads and call.own_steps]
    if not readers or not counterfactuals.explained_without(readers):
        return None
    reader = readers[0]
    read = reader.own_steps[-1]
    writes = [
        (call, step)
        for call in evidence.calls
        for step in call.own_steps
        if step.impact.writes & read.impact.reads and step.time_ns < reader.ended_ns
    ]
    if not writes:
        return None
    writer, write = max(writes, key=lambda pair: pair[1].time_ns)
    overlapping = [call for call, step in writes if step.writes_in_place and call.ended_ns > write.time_ns]
    if not write.writes_in_place or any(call.faults for call in overlapping):
        return None
    if writer.ended_ns > read.time_ns:
        message = f"a concurrent call of {reader.name} sees a partial write of {writer.name}"
    elif len({call.actor for call in overlapping}) > 1:
        message = f"concurrent calls of {joined(call.name for call in overlapping)} each write a part of the same file"
    else:
        return None
    return Conclusion(
        kind=Kind.PARTIAL_WRITE,
        trigger=Trigger.CONCURRENCY,
        message=message,
        stack=write.event.stack,
        calls=[*overlapping, reader],
        steps=[read, write],
    )


class _Rules:
    def __init__(self, evidence: TrialEvidence, counterfactuals: Counterfactuals, race: Sequence[TracedCall]) -> None:
        self._counterfactuals = counterfactuals
        self._race = race
        self._has_scheduled_open = evidence.has_scheduled_open
        self._has_wrong_results = evidence.has_wrong_results(race)
        self._is_only_suspect = self._has_wrong_results or (len(evidence.races) == 1 and evidence.faulted is None)
        self._pairs = [(one, other) for one, other in permutations(race, 2) if one.actor != other.actor]
        if evidence.fails_to_open_concurrently:  # what the other calls did to each other cannot explain that
            self._pairs = [pair for pair in self._pairs if any(call.stopped_in_open for call in pair)]

    def removed_lock(self) -> Conclusion | None:
        """One call locks a file that is deleted, and before it ends, another locks a new file of the same name."""
        locks = [lock for call in self._race for lock in _file_locks(call)]
        deletions = [(call, step) for call in self._race for step in call.own_steps if deleted_file(step)]
        for (old, new), (remover, deletion) in product(permutations(locks, 2), deletions):
            is_one_name = old.name == new.name == deleted_file(deletion)
            is_replaced = old.opening.time_ns < deletion.time_ns < new.opening.time_ns
            overlap = new.step.time_ns < old.call.ended_ns and old.step.time_ns < new.call.ended_ns
            if is_one_name and is_replaced and overlap and remover not in (old.call, new.call):
                message = f"{remover.name} deletes its lock file, so two concurrent calls can both hold the lock"
                conclusion = self._conclusion(
                    Kind.RACE_CONDITION, message, [old.step, new.step, deletion], deletion.event.stack
                )
                return replace(conclusion, help=KEEP_THE_LOCK_FILE)
        return None

    def early_recovery(self) -> Conclusion | None:
        """``open`` changes what a call has written, such as its claim or its temporary file, before that is done."""
        if not self._has_scheduled_open:  # in a crowd, any bug can coincide with an ``open`` that changes nothing
            return None
        for opener, worker in self._pairs:
            recoveries = [step for step in opener.steps if step.in_open and not step.impact.inserts]
            for claim, recovery in product(worker.commits, recoveries):
                later = [step for step in worker.own_steps if step.time_ns > recovery.time_ns and step.impact.writes]
                if later and claim.time_ns < recovery.time_ns and claim.writes & recovery.impact.writes:
                    steps = [claim.step, later[0], recovery]
                    conclusion = self._conclusion(Kind.EARLY_RECOVERY, RECOVERY_MESSAGE, steps, recovery.event.stack)
                    return replace(conclusion, help=RECOVERY_HELP)
        return None

    def partial_write(self) -> Conclusion | None:
        """Only the result of a reader is wrong, and it read between two commits, or from a half-written file."""
        for reader, writer in self._pairs:
            for commit in writer.commits:
                for read in reader.own_steps:
                    sees_commit = read.impact.reads & commit.writes and read.time_ns > commit.time_ns
                    if sees_commit and _is_unfinished(writer, commit, read) and self._is_only_wrong_reader(reader):
                        message = f"a concurrent call of {reader.name} sees a partial write of {writer.name}"
                        return self._conclusion(
                            Kind.PARTIAL_WRITE, message, [read, commit.step], commit.step.event.stack
                        )
        return None

    def inconsistent_read(self) -> Conclusion | None:
        """Only the result of a reader is wrong, and it read both before and after a commit."""
        for stale in self._stale_reads():
            later_reads = [step for step in stale.later_steps if step.impact.reads]
            if later_reads and self._is_only_wrong_reader(stale.reader):
                writer = stale.writer.name_at(stale.commit.step)
                message = f"{stale.reader.name} reads partly before and partly after a concurrent {writer}"
                return self._conclusion(
                    Kind.INCONSISTENT_READ, message, [stale.read, stale.commit.step, later_reads[0]]
                )
        return None

    def lost_update(self) -> Conclusion | None:
        """A call overwrites what another one wrote after its read, and it is as if that call had never been made."""
        # What is lost is rather a write of the call itself than the empty storage that its ``open`` has created.
        for stale, write in sorted(self._stale_writes(), key=lambda pair: pair[0].commit.step.in_open):
            reader = stale.reader
            writer = stale.writer
            if not (write.impact.overwrites and write.impact.writes & stale.objects):
                continue
            if not (reader.has_succeeded and writer.has_succeeded and self._is_explained_without(writer, reader)):
                continue
            # If the results are wrong already, the state has not been read. Then the write is known to be missing only
            # if it is needed in any order. Otherwise one of the calls should not have written, as in a double claim.
            if self._has_wrong_results and not self._counterfactuals.always_write(self._race, [reader, writer]):
                continue
            overwriting = reader.name_at(write)
            overwritten = writer.name_at(stale.commit.step)
            if overwriting == overwritten:
                message = f"two concurrent calls of {overwriting} lose one of the writes"
            else:
                message = f"{overwriting} overwrites the write of a concurrent {overwritten}"
            return self._conclusion(Kind.LOST_UPDATE, message, [stale.read, stale.commit.step, write])
        return None

    def check_then_act(self) -> Conclusion | None:
        """A call writes although what it has read is out of date."""
        if not self._is_only_suspect:
            return None
        for stale, write in [*sorted(self._stale_writes(), key=_most_direct_first), *self._uncommitted_writes()]:
            # Nearly every call writes something after it has read the schema, so that alone means nothing.
            is_unrelated = SCHEMA in stale.objects and SCHEMA not in write.impact.writes
            if is_unrelated or stale.reader.operation.result == LOCKED:
                continue
            reader = stale.reader.name_at(write)
            writer = stale.writer.name_at(stale.commit.step)
            objects = joined(_object_text(stale.read, name) for name in sorted(stale.objects))
            message = f"{reader} checks {objects} and then writes, but a concurrent {writer} changes it in between"
            conclusion = self._conclusion(Kind.CHECK_THEN_ACT, message, [stale.read, stale.commit.step, write])
            return replace(conclusion, anomaly=_anomaly_of(stale, write))
        return None

    def _stale_reads(self) -> Iterator[_StaleRead]:
        for reader, writer in self._pairs:
            for commit in writer.all_commits:
                earlier = [step for step in reader.steps if step.time_ns < commit.time_ns]
                reads = [step for step in earlier if step.impact.reads & commit.writes]
                # The latest read explains the most, and a read of the content more than a ``stat``.
                for read in sorted(reads, key=lambda step: (step.is_stat, -step.time_ns)):
                    yield _StaleRead(reader, read, writer, commit, reader.steps[len(earlier) :])

    def _stale_writes(self) -> Iterator[tuple[_StaleRead, TracedStep]]:
        """Yield each stale read with each write that follows it, until the call reads the same thing again."""
        for stale in self._stale_reads():
            if not stale.reader.trace.is_complete:
                continue
            for step in stale.later_steps:
                if step.impact.writes:
                    if not _is_abandoned(stale, step):
                        yield stale, step
                elif step.impact.reads & stale.objects:
                    break

    def _uncommitted_writes(self) -> Iterator[tuple[_StaleRead, TracedStep]]:
        """Yield each write that comes before the other call's commit, and is committed after it, as in write skew."""
        for stale in self._stale_reads():
            commits = [each for each in stale.reader.commits if each.time_ns > stale.read.time_ns]
            if not commits or commits[0].time_ns < stale.commit.time_ns:
                continue
            for step in stale.reader.steps:
                if stale.read.time_ns < step.time_ns < stale.commit.time_ns and step.impact.writes & commits[0].writes:
                    yield stale, step

    def _is_only_wrong_reader(self, call: TracedCall) -> bool:
        return self._has_wrong_results and call.only_reads and self._counterfactuals.explained_without([call])

    def _is_explained_without(self, lost: TracedCall, kept: TracedCall) -> bool:
        """Other calls of the race may have seen or extended the lost write, so try leaving out any of them, too."""
        others = [call for call in self._race if call not in (lost, kept)]
        subsets = (subset for size in range(len(others) + 1) for subset in combinations(others, size))
        return any(self._counterfactuals.explained_without([lost, *subset]) for subset in subsets)

    def _conclusion(self, kind: Kind, message: str, steps: Sequence[TracedStep], stack: CallStack = ()) -> Conclusion:
        """By default, point to the last step, in the function that also runs the first."""
        return Conclusion(
            kind=kind,
            trigger=Trigger.CONCURRENCY,
            message=message,
            stack=stack or _within_common_function(steps[-1], steps[0]),
            calls=self._race,
            steps=steps,
        )


def _file_locks(call: TracedCall) -> Iterator[_FileLock]:
    opened: tuple[str, TracedStep] | None = None
    for step in call.own_steps:
        match step.access:
            case FileOperation(FileAction.LOCK) if opened:
                yield _FileLock(call, *opened, step)
            case FileOperation(name=name) if not step.is_flock and not step.is_stat:
                opened = (name, step)


def deleted_file(step: TracedStep) -> str | None:
    match step.access:
        case FileOperation(FileAction.DELETE, name):
            return name
        case _:
            return None


def _anomaly_of(stale: _StaleRead, write: TracedStep) -> Anomaly | None:
    """A row that does not exist yet cannot be locked, so a check before an insert needs another fix."""
    if not (write.impact.inserts and write.impact.writes & stale.objects):
        return None
    return Anomaly.UNHANDLED_REFUSAL if write is stale.reader.failed_step else Anomaly.PREDICATE_WRITE_SKEW


def _is_abandoned(stale: _StaleRead, write: TracedStep) -> bool:
    """Return whether the call took a write back, or started over, as after a failed WATCH or compare-and-set."""
    if write is stale.reader.failed_step:
        return False
    following = stale.later_steps[stale.later_steps.index(write) + 1 :]
    boundaries = [step.impact.boundary for step in following if step.impact.boundary]
    is_retried = any(
        step.event.stack == stale.read.event.stack and step.access == stale.read.access for step in following
    )
    return is_retried or boundaries[:1] == [Boundary.ROLLBACK]


def _object_text(step: TracedStep, name: str) -> str:
    noun = {Statement: "table", Command: "key", FileOperation: "file"}[type(step.access)]
    return name if name == SCHEMA else f"the {noun} {name!r}"


def _most_direct_first(candidate: tuple[_StaleRead, TracedStep]) -> tuple[bool, ...]:
    """Prefer a write that raised, and then a write to the very thing that was read.

    Among those, the likeliest cause is an ``open`` that replaces what an operation has written.
    """
    stale, write = candidate
    starts_over = write.in_open and write.impact.overwrites and not stale.commit.step.in_open
    return write is not stale.reader.failed_step, not write.impact.writes & stale.objects, not starts_over


def _within_common_function(step: TracedStep, other: TracedStep) -> CallStack:
    """Return the stack of a step without the helpers that the other step does not run in, such as ``_save``.

    A race between two steps is a bug of the function that runs both.
    """
    functions = {(site.path, site.function) for site in other.event.stack}
    stack = step.event.stack
    common = [depth for depth, site in enumerate(stack) if (site.path, site.function) in functions]
    # If both steps run in the same helper, continue to the function that calls it twice.
    distinct = [depth for depth in common if stack[depth] not in other.event.stack]
    depth = min(distinct or common, default=0)
    return stack[depth:]


def _is_unfinished(writer: TracedCall, commit: Commit, read: TracedStep) -> bool:
    """Return whether the writer had more to write, after this commit, when the read took place."""
    if commit.step.writes_in_place and read.time_ns < writer.ended_ns:
        return True
    return any(later.time_ns > read.time_ns for later in writer.commits)
