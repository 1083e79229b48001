"""Searches for fixes of the errors, once all other jobs have ended.

Each error comes with a few *remedies*: sets of edits, such as a transaction with a lock. A remedy is tried in a
*retest* of every job that runs an edited function, with the usual scenarios, search and oracle. It is a *fix* if the
serial runs are as before, the error is gone, and no other error is new. A remaining or new error is an *objection*.
Its own remedies are then added in turn: a transaction may need its mail to be deferred, and a lock may need the other
request to take it, too.

Invariants
----------
- Each retest includes all earlier fixes, so the fixes of a run have passed together.
- Which jobs are kept and in which order they are judged depends on no timing, nor on the number of examiners.
- The retests of a remedy run in batches that double in size. So a remedy that passes uses all examiners, and one that
  fails wastes at most half of its retests.
- A *case* is a job that has ended. Only a bounded number of cases keep their forks, and so can be retested. A fix names
  the other cases that it affects.
"""

from collections.abc import Generator, Iterator, Sequence
from dataclasses import dataclass, field, replace

from fencepost.schedules.executions import Refusal
from fencepost.web.data.channel import Channel
from fencepost.web.data.edits import Edit, Remedy, UniqueConstraint, with_milder_locks
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.footprints import ConflictKind, Footprint, conflicts_between
from fencepost.web.data.jobs import Features, FixProgress, JobState, ReplayJob, unique_features
from fencepost.web.data.results import Competition, Fix, Fixes, Rejection, Results
from fencepost.web.data.retests import Bug, Retest
from fencepost.web.data.units import words_in
from fencepost.web.execution.changes import NULL, Change, ChangeType
from fencepost.web.replay.checkpoint import branch_of

MAX_KEPT_JOBS = 64
MAX_ATTEMPTS = 6
"""How many remedies are tried for one error."""

Batch = list[tuple[ReplayJob, list[Channel]]]
"""Retests that may run at the same time, each with its checkpoints."""
type _Retests[T] = Generator[Batch, None, T]
"""A search that yields each batch, and goes on once that has ended."""


@dataclass(eq=False)
class _Case:
    """A job that has ended, and what it takes to repeat it."""

    job: ReplayJob
    checkpoints: Sequence[Channel]
    state: JobState
    errors: list[Finding] = field(init=False)
    """Its findings with a consequence that no fix has removed yet."""
    failed: dict[frozenset[Edit], JobState] = field(default_factory=dict)
    """The retests with an objection. The errors of one function tend to have the same remedies."""

    def __post_init__(self) -> None:
        self.errors = [each for each in self.state.results.findings if each.has_consequence]

    @property
    def priority(self) -> tuple[bool, bool, list[tuple[str, str, int]]]:
        """A sort key that puts first the cases whose checkpoints are most worth keeping."""
        requests = [(each.test, each.endpoint, each.ordinal) for each in self.job.requests]
        return not self.errors, self.job.is_pair, requests

    def has(self, bug: Bug) -> bool:
        return bug in map(Bug.of, self.errors)

    def release(self) -> None:
        for checkpoint in self.checkpoints:
            checkpoint.close()
        self.checkpoints = ()

    def known_failure(self, retest: Retest) -> JobState | None:
        """Return the result of an earlier retest with the same edits, if that has an objection to this one, too."""
        state = self.failed.get(frozenset(retest.edits))
        return state if state and retest.objections(state.results.findings) else None


_Passed = dict[_Case, JobState]


class FixSearch:
    """Keeps the jobs that have ended, and then hands out their retests."""

    def __init__(self) -> None:
        self.fixes = Fixes()
        self.progress: FixProgress | None = None
        self._released: set[str] = set()
        """The endpoints of the jobs that were given up for lack of memory."""
        self._cases: list[_Case] = []
        self._retests: _Retests[None] | None = None
        self._ended: dict[Features, JobState] = {}

    @property
    def idle_forks(self) -> int:
        return sum(len(case.checkpoints) for case in self._cases)

    @property
    def wanted_forks(self) -> int:
        return self.idle_forks + len(self._released)

    def release_one(self) -> None:
        case = next(case for case in reversed(self._cases) if case.checkpoints)
        self._released.update(case.job.pair)
        case.release()

    def note_end(self, job: ReplayJob, checkpoints: Sequence[Channel], state: JobState) -> None:
        """Take over the checkpoints of a job, or take note of the result of a retest."""
        if job.retest:
            self._ended[job.features] = state
            return
        case = _Case(job, checkpoints, state)
        if not state.conduct.behaviors:  # a retest would have nothing to be compared with
            case.release()
            return
        self._cases.append(case)
        self._cases.sort(key=lambda each: each.priority)
        for surplus in self._cases[MAX_KEPT_JOBS:]:
            surplus.release()

    def next_batch(self, findings: Sequence[Finding]) -> Batch:
        """Return the next retests, if any are left. ``findings`` are those that will be reported."""
        if self._retests is None:
            self._retests = self._search([each for each in findings if each.is_harmful])
        return next(self._retests, [])

    def report_to(self, results: Results) -> None:
        results.fixes = self.fixes
        results.omissions.update(f"the search for fixes at {endpoint}" for endpoint in self._released)

    def _search(self, reported: list[Finding]) -> _Retests[None]:
        """Fix one bug after the other, and yield each batch of retests. Several reported errors may be one bug."""
        bugs = dict.fromkeys(map(Bug.of, sorted(reported, key=_order_of_fixing)))
        for number, bug in enumerate(bugs):
            _, function = bug.place
            self.progress = FixProgress(function, number / len(bugs))
            cases = [case for case in self._cases if case.has(bug)]
            if not cases:  # an earlier fix has removed this bug, too
                continue
            if not all(case.checkpoints for case in cases):  # without the fork of its test, a job cannot be repeated
                continue
            errors = [each for case in cases for each in case.errors if Bug.of(each) == bug]
            yield from self._fix(bug, [remedy for error in errors for remedy in error.remedies])

    def _fix(self, bug: Bug, remedies: list[Remedy]) -> _Retests[None]:
        """Try remedies for a bug, and adopt the first one that passes without a new exception.

        A unique constraint, say, passes but makes the loser of the race raise an exception. Such a remedy is adopted
        only if no better one is found.
        """
        tried: list[Remedy] = []
        rejections: list[Rejection] = []
        best: tuple[Fix, _Passed] | None = None
        while remedies and len(tried) < MAX_ATTEMPTS:
            remedy = tuple(edit for edit in dict.fromkeys(remedies.pop(0)) if edit not in self.fixes.edits)
            if not remedy or set(remedy) in map(set, tried):
                continue
            tried.append(remedy)
            result = yield from self._attempt(bug, remedy)
            if isinstance(result, Rejection):
                successors = _successors(result, rejections)
                fails_for_other_bug = result.error is not None and Bug.of(result.error) != bug  # which is progress
                remedies = successors + remedies if fails_for_other_bug else remedies + successors
                rejections.append(result)
                continue
            fix = self._describe(remedy, result)
            if not fix.exceptions:
                best = fix, result
                break
            if best is None:
                best = fix, result
        self.fixes = replace(self.fixes, rejected={**self.fixes.rejected, bug: rejections})
        if best is not None:
            self._adopt(*best)

    def _attempt(self, bug: Bug, remedy: Remedy) -> _Retests[_Passed | Rejection]:
        """Retest each case that a remedy affects. Return their new states, or the first reason against the remedy."""
        cases = [case for case in self._cases if case.checkpoints and (case.has(bug) or _affects(remedy, case))]
        cases.sort(key=lambda case: (not case.failed, not case.has(bug)))  # the likeliest to object go first
        for case in self._cases:
            if reason := _constant_in_key(remedy, case):
                return Rejection(remedy, f"{case.job.endpoint} {reason}")
        passed: _Passed = {}
        edits = self.fixes.edits + remedy
        while batch := cases[len(passed) : 2 * len(passed) + 1]:
            retests = {case: Retest(edits, frozenset(map(Bug.of, case.errors)) - {bug}) for case in batch}
            states = yield from self._repeat(retests)
            for case, retest in retests.items():
                if rejection := _rejection(bug, remedy, retest, case, states[case]):
                    return rejection
                passed[case] = states[case]

            # A new lock may deadlock with another request. Such a pair first runs without the remedy, for comparison.
            pairs = [pair for case in batch for pair in self._new_pairs(case, states[case])]
            before = yield from self._repeat(dict.fromkeys(pairs, Retest(self.fixes.edits)))
            cases += [_Case(pair.job, pair.checkpoints, before[pair]) for pair in pairs if before[pair].is_examined]
        return passed

    def _repeat(self, retests: dict[_Case, Retest]) -> _Retests[dict[_Case, JobState]]:
        """Run these retests as one batch, apart from those that are known to fail, and return their results."""
        states = {}
        jobs = {}
        for case, retest in retests.items():
            assert set(self.fixes.edits) <= set(retest.edits), "each retest includes all earlier fixes"
            if known := case.known_failure(retest):
                states[case] = known
            else:
                jobs[case] = replace(case.job, retest=retest, features=unique_features())
        if jobs:
            yield [(job, list(map(branch_of, case.checkpoints))) for case, job in jobs.items()]
        for case, job in jobs.items():
            states[case] = self._ended.pop(job.features)
            if retests[case].objections(states[case].results.findings):
                case.failed[frozenset(retests[case].edits)] = states[case]
        return states

    def _new_pairs(self, case: _Case, state: JobState) -> Iterator[_Case]:
        """Yield the pairs that only the new locks of a request make worth a race."""
        for other in self._cases:
            theirs = other.state.footprint
            if other is case or not other.checkpoints:
                continue
            if _lock_conflicts(state.footprint, theirs) - _lock_conflicts(case.state.footprint, theirs):
                job = ReplayJob(
                    requests=[*case.job.requests, *other.job.requests], features=frozenset(), is_from_pool=True
                )
                yield _Case(job, [case.checkpoints[0], other.checkpoints[0]], JobState())

    def _describe(self, remedy: Remedy, passed: _Passed) -> Fix:
        """Return a remedy that has passed as a fix, with what the user should know about its retests."""
        known = {Bug.of(each) for case in (*self._cases, *passed) for each in case.state.results.findings}
        found = {Bug.of(each): each for state in passed.values() for each in state.results.findings}
        new = [finding for bug, finding in found.items() if bug not in known]
        endpoints = [endpoint for state in passed.values() for endpoint in state.results.endpoints.values()]
        left_out = [case for case in self._cases if case not in passed and _affects(remedy, case)]
        return Fix(
            edits=remedy,
            together_with=tuple(edit for edit in self.fixes.edits if any(_affects((edit,), each) for each in passed)),
            explorations=[each for endpoint in endpoints for each in endpoint.explorations],
            exceptions=[each.diagnostic.message for each in new if each.is_exception],
            notes=[each.diagnostic.message for each in new if not each.is_exception],
            left_out=sorted({endpoint for case in left_out for endpoint in case.job.pair}),
        )

    def _adopt(self, fix: Fix, passed: _Passed) -> None:
        """Record a fix for each bug that it has removed from all cases. Later retests compare with its results."""
        bugs = {Bug.of(error) for case in self._cases for error in case.errors}
        for case, state in passed.items():
            case.errors = [error for error in case.errors if _may_remain(error, state)]
            case.state = state
        removed = sorted(bug for bug in bugs if not any(case.has(bug) for case in self._cases))
        self.fixes = replace(self.fixes, found={**self.fixes.found, **dict.fromkeys(removed, fix)})


def _order_of_fixing(error: Finding) -> tuple[bool, bool, bool, Bug]:
    """Return the sort key by which errors are fixed. The lock for a request's own race often removes the rest."""
    return error.is_exception, error.scenario is Scenario.CRASH, error.scenario is Scenario.PAIR, Bug.of(error)


def _rejection(bug: Bug, remedy: Remedy, retest: Retest, case: _Case, state: JobState) -> Rejection | None:
    """Say why the result of a retest speaks against a remedy, if it does."""
    if reason := _difference_without_race(before=case.state, after=state):
        return Rejection(remedy, f"{case.job.endpoint} {reason}")
    if objections := retest.objections(state.results.findings):
        error = objections[0]
        return Rejection(remedy, "the error remains" if Bug.of(error) == bug else error.diagnostic.message, error)
    if any(_may_remain(error, state) for error in case.errors if Bug.of(error) == bug):
        return Rejection(remedy, "the outcome is still wrong, or its scenario no longer runs")
    return None


def _successors(rejection: Rejection, earlier: Sequence[Rejection]) -> list[Remedy]:
    """Return a rejected remedy extended by each remedy of the error that it was rejected for.

    If a new transaction sends a mail before its commit, a successor has the transaction and defers the mail. For a
    deadlock without remedies of its own, the successor has a milder form of each edit.
    """
    remedy = rejection.edits
    error = rejection.error
    extending_was_futile = any(set(each.edits) < set(remedy) and each.reason == rejection.reason for each in earlier)
    if error is None or extending_was_futile:
        return []
    if error.refusal is Refusal.DEADLOCK and not error.remedies:
        return [with_milder_locks(remedy)]
    return [remedy + each for each in error.remedies]


def _affects(remedy: Remedy, case: _Case) -> bool:
    return any(map(case.state.conduct.is_affected_by, remedy))


def _constant_in_key(remedy: Remedy, case: _Case) -> str:
    """Say which column of a new constraint a request sets to a value that it was not sent, if it does.

    With a constraint on (email, status), a view that sets the status to "cancelled" works only once for each address.
    """
    constraints = [edit for edit in remedy if isinstance(edit, UniqueConstraint)]
    keys = {f"{each.table}.{column}" for each in constraints for column in each.columns}
    typed = {word for request in case.job.requests for word in request.typed_words}
    outcomes = [outcome for behavior in case.state.conduct.behaviors.values() for outcome in behavior.outcomes]
    for change in sorted(each for outcome in outcomes for each in outcome if isinstance(each, Change)):
        if change.verb is not ChangeType.UPDATE or change.name not in keys:
            continue
        words = words_in(change.after)
        is_typed = bool(words) and words <= typed
        is_constant = not (is_typed or change.is_reference or change.is_random)
        if is_constant and change.after != NULL:  # any number of rows may have NULL
            return f"may fail, because it sets {change.name} to a value that another row may have"
    return ""


def _difference_without_race(before: JobState, after: JobState) -> str:
    """Say how a job differs with a remedy even without a race, if it does."""
    if new := _obstacles(after) - _obstacles(before):
        return min(new)
    if not after.conduct.behaviors or not after.conduct.is_like(before.conduct):
        return "behaves differently even without a race"
    return ""


def _obstacles(state: JobState) -> set[str]:
    reasons = {f"cannot be raced, because {reason}" for reason in state.results.pairs.unstaged.values()}
    for endpoint in state.results.endpoints.values():
        reasons.update(map(str, endpoint.obstacles))
        early = [each for each in endpoint.skips if each.competition is Competition.EARLY_START]
        reasons.update(f"cannot be raced, because {each.reason}" for each in early)
    return reasons


def _may_remain(error: Finding, state: JobState) -> bool:
    """Return whether the result of a retest fails to show that an error is gone."""
    is_race = error.scenario not in (Scenario.CRASH, Scenario.EARLY_START)
    has_repeated_scenario = (error.scenario, error.contention) in state.conduct.behaviors
    if is_race and not has_repeated_scenario:
        return True
    bug = Bug.of(error)
    findings = state.results.findings
    if error.follower_test:
        # A retest has no review. The duplicate row that broke a reader would now be a note, with another symptom.
        wrong_outcomes = [Bug.of(each) for each in findings if not each.is_exception]
        return any((each.is_crash, each.subject) == (bug.is_crash, bug.subject) for each in wrong_outcomes)
    return bug in map(Bug.of, findings)


def _lock_conflicts(one: Footprint | None, other: Footprint | None) -> set[object]:
    conflicts = conflicts_between(one, other) if one and other else []
    return {each for each in conflicts if each.kind in (ConflictKind.LOCK_ORDER, ConflictKind.ROW_ORDER)}
