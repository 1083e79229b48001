"""The checks of a whole worker. They start real worker processes, and use neither a model nor ``techniques``."""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from fencepost.base.errors import ConfigError, Unsupported
from fencepost.base.notices import Topic, post, post_internal_error
from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.report import endings
from fencepost.gate.report.findings import citations
from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.results import Check, Finding, Reproduction, Result, Status
from fencepost.gate.runner.child import ChildJob, Hang, Workspace
from fencepost.gate.runner.protocol import Ready, TechniqueInfo
from fencepost.gate.runner.suite import Suite, reporting_failed
from fencepost.gate.runner.supervisor import Exit, StalledChild, Supervisor, TimeLimits
from fencepost.gate.stats import Stat, Stats
from fencepost.gate.workers import checks, gaps, messages, samples
from fencepost.gate.workers.backlog import check_backlog
from fencepost.gate.workers.baseline import WorkerBaseline, observe_baseline, observe_choice, observe_listener
from fencepost.gate.workers.choices import Choice, parts_of_choices
from fencepost.gate.workers.confirmation import Confirmation, confirm
from fencepost.gate.workers.diagnosis import diagnose
from fencepost.gate.workers.events import RAISED, TOGETHER, WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence
from fencepost.gate.workers.gaps import Gap, Unchecked
from fencepost.gate.workers.long_delay import check_long_delay
from fencepost.gate.workers.offers import choices_of
from fencepost.gate.workers.results import Sample, learn_results
from fencepost.gate.workers.retries import MAX_ATTEMPTS, Retries, observe_retries
from fencepost.gate.workers.run import FEW_JOBS
from fencepost.gate.workers.script import Reproducer, write_reproducer
from fencepost.gate.workers.slow import check_slow
from fencepost.gate.workers.target import WorkerTarget
from fencepost.gate.workers.verdict import check_together, concurrent_jobs

MIN_LIMIT_FACTOR = 2  # stretches the time limit of a check, because real workers take seconds to start

INJECTED_FAULTS = Stat("workers disturbed", plural="faults injected")
CONCURRENT_JOBS_RUN = Stat("jobs done by several workers", plural="jobs run by concurrent workers")
SLOW_JOB_SECONDS = Stat("seconds of a slow job", plural="seconds in one job")
ARRIVALS = Stat("moments of arrival", singular="moment of arrival")
FAILED_ATTEMPTS = Stat("failed attempts", singular="failed attempt")
JOBS_NOT_RETRIED = Stat(
    "jobs not retried",
    plural="jobs given up",
    is_trial=False,
    explanation="the worker does not retry a job that raises ConnectionError, so no retry was checked",
)
JOBS_STILL_RETRIED = Stat(
    "jobs still retried",
    singular="job still retried",
    is_trial=False,
    explanation=f"the worker makes at least {MAX_ATTEMPTS} attempts at a job, so giving up was not checked",
)


@dataclass(frozen=True)
class _WorkerJob[OutcomeT](ChildJob[OutcomeT | Result | Gap]):
    """Calls a function with the scratch directory. An exception becomes a ``Result`` or a ``Gap``."""

    function: Callable[[Path], OutcomeT]
    check: Check
    target_name: str

    def run(self, workspace: Workspace) -> OutcomeT | Result | Gap:
        try:
            return self.function(workspace.scratch)
        except Unchecked as error:
            return error.gap
        except Unsupported as error:
            return endings.skipped(error)
        except ConfigError as error:
            return Result.from_config_error(error)
        except Exception as error:  # noqa: BLE001 - the code under test runs elsewhere, so this is our own bug
            post_internal_error(error, f"in {self.check.name} of {self.target_name}, seed {self.check.seed}")
            return Result(Status.ERROR, endings.describe_error(error))


@dataclass(frozen=True)
class _Failure:
    """What a check that has found a problem sends to the runner."""

    diagnostic: Diagnostic
    evidence: WorkerEvidence
    stats: Stats


def _outcome(evidence: WorkerEvidence | None, stats: Stats) -> Result | _Failure:
    return Result(Status.PASSED, stats=stats) if evidence is None else _Failure(diagnose(evidence), evidence, stats)


def _run_trial(trial: checks.WorkerTrial, scratch: Path) -> Result | _Failure:
    return _outcome(trial(scratch), Stats())


class WorkerSuite(Suite):
    """Runs the worker once without faults to find its failpoints, and then offers checks at those failpoints."""

    def __init__(self, target: WorkerTarget, supervisor: Supervisor) -> None:
        self._target = target
        self._supervisor = supervisor
        self._baseline = self._observe_baseline()
        if self._baseline.unread_files:
            post(Topic.ADVICE, messages.unread_files(target.path, self._baseline.unread_files))
        for technique in checks.promised_in_vain(target.config, self._baseline):
            gaps.technique_without_checks(technique).post(target.path)
        self._choices = self._observe_choices()
        # Learning these takes seconds, so that waits for the first need.
        self._retries: Retries | Result | None = None
        self._knows_results = False
        self._confirmations_by_bug: dict[tuple[Kind, Trigger], Confirmation] = {}

    def describe(self) -> Ready:
        parts = checks.parts_by_technique(self._baseline)
        ranks = {}
        for value, parts_with_value in {"": parts, **parts_of_choices(self._baseline, self._choices)}.items():
            for technique, names in parts_with_value.items():
                for turn, part in enumerate(names):
                    # A missing fence is the likeliest bug. Then the techniques take turns, beginning with ``STOPPED``,
                    # since every worker gets stopped in production.
                    check = Check(technique, part, value=value)
                    takes_long = technique == WorkerEvent.SLOW or checks.has_failing_job(check)
                    ranks[check] = (check != checks.STALE_FAILURE, takes_long, turn, technique != WorkerEvent.STOPPED)
        return Ready(
            checks=sorted(ranks, key=ranks.__getitem__),
            extra_checks=[
                Check(event.value, part, value=value)
                for value in ("", *self._choices)
                for event in WorkerEvent
                for part in self._choice(value).baseline.all_parts()
            ],
            techniques={name: TechniqueInfo(messages.SUMMARIES[name], in_chaos=True) for name in parts},
        )

    def run(self, check: Check) -> Result:
        started = time.monotonic()
        outcome = self._check(check)
        result = self._result_of(outcome, check) if isinstance(outcome, _Failure) else outcome
        return replace(result, seconds=time.monotonic() - started)

    def _observe_baseline(self) -> WorkerBaseline:
        check = Check("baseline", part="")
        first = self._supervise(partial(observe_baseline, self._target), check)
        if isinstance(first, WorkerBaseline):
            return first
        # A worker may hear only of new jobs. Or its import creates tables, and so works only on a new storage.
        for observe in (observe_listener, partial(observe_baseline, import_sets_up=True)):
            other = self._supervise(partial(observe, self._target), check)
            if isinstance(other, WorkerBaseline):
                return other
        raise ConfigError(first.message)

    def _observe_choices(self) -> dict[str, Choice]:
        """Run the worker once with each choice of offered values. Return the choices by their labels."""
        usual = self._baseline
        choices = {}
        for chosen in choices_of(self._target.values):
            target = self._target.choosing(chosen)
            label = target.values.label
            check = Check("baseline", part="", value=label)
            baseline = usual if usual.only_listens else self._supervise(partial(observe_choice, target, usual), check)
            if isinstance(baseline, Result):
                if baseline.status is not Status.SKIPPED:  # which has left its own gap
                    error = baseline.message.removeprefix(f"{target.path.name}: ")
                    gaps.value_not_checked(label, error).post(target.path)
                # The checks of ``enqueued`` can still tell what becomes of such a job.
                baseline = replace(usual, failpoints=(), duplicate=None, only_listens=True)
            choices[label] = Choice(target, baseline)
        return choices

    def _choice(self, value: str) -> Choice:
        return self._choices[value] if value else Choice(self._target, self._baseline)

    def _check(self, check: Check) -> Result | _Failure:
        target, baseline = self._choice(check.value)
        duplicate = baseline.duplicate
        if duplicate and not duplicate.is_warning:  # any other check would blame its fault for the same duplicate
            return self._run_trials(check, [lambda _scratch: duplicate], Stats())
        if check.technique == WorkerEvent.ENQUEUED:
            trial = checks.trial_of_arrival(target, baseline, check.part)
            return self._run_trials(check, [trial], Stats({ARRIVALS: 1}))
        if baseline.only_listens:
            return self._skip(gaps.ONLY_LISTENS)
        if checks.needs_results(check):
            if not self._knows_results and (error := self._learn_results(check)):
                return error
            self._knows_results = True
            self._name_missing_results(check)
        if checks.has_failing_job(check):
            return self._check_failing_job(check)
        if check.technique == TOGETHER:
            return self._supervise(partial(self._check_together, check), check)
        if check.technique == WorkerEvent.SLOW:
            return self._supervise(partial(self._check_slow, check), check)
        trials = checks.trials_at_failpoint(*self._choice(check.value), WorkerEvent(check.technique), check.part)
        return self._run_trials(check, trials, Stats({INJECTED_FAULTS: 1}))

    def _check_together(self, check: Check, scratch: Path) -> Result | _Failure:
        target, baseline = self._choice(check.value)
        if check.part == checks.BACKLOG:
            evidence = check_backlog(target, baseline, scratch)
            jobs = FEW_JOBS
        elif check.part == checks.LONG_DELAY:
            evidence = check_long_delay(target, baseline, scratch)
            jobs = FEW_JOBS
        else:
            evidence = check_together(target, baseline, scratch)
            jobs = tuple(concurrent_jobs(baseline))
        return _outcome(evidence, Stats() if evidence else Stats({CONCURRENT_JOBS_RUN: len(jobs)}))

    def _check_slow(self, check: Check, scratch: Path) -> Result | _Failure:
        evidence, held_s = check_slow(*self._choice(check.value), scratch, check.part, check.effort)
        return _outcome(evidence, Stats({SLOW_JOB_SECONDS: math.ceil(held_s)}))

    def _learn_retries(self, check: Check) -> Retries | Result:
        if self._retries is None:
            self._retries = self._supervise(partial(observe_retries, self._target, self._baseline), check)
        return self._retries

    def _learn_results(self, check: Check) -> Result | None:
        """Add the ``Results`` to the baseline. Return the error of a run, if there is one."""
        target, baseline = self._target, self._baseline
        retries = self._learn_retries(check)
        if isinstance(retries, Result):  # the checks with a failing job report why
            return None
        found: list[Sample | None] = []
        for sample in (samples.sample_failures, samples.sample_takeover, samples.sample_retry):
            outcome = self._supervise(partial(sample, target, baseline, retries), check)
            if isinstance(outcome, Result) and outcome.failed:
                return outcome
            found.append(None if isinstance(outcome, Result) else outcome)
        two_failures, takeover, retry = found
        baseline = replace(baseline, may_take_over=takeover is not None)
        if two_failures:
            results = learn_results(baseline.sample, two_failures, retries.given_up, takeover, retry)
            baseline = replace(baseline, traits=replace(baseline.traits, results=results))
        self._baseline = baseline
        return None

    def _name_missing_results(self, check: Check) -> None:
        results = self._baseline.traits.results
        if check.technique == WorkerEvent.HELD_UP and not self._baseline.may_take_over:
            if gap := gaps.no_takeover(self._target.config, can_set_clock=self._baseline.can_set_clock):
                gap.post(self._target.path)
            else:
                post(Topic.ADVICE, messages.no_takeover(self._target.path))
        if check.technique == WorkerEvent.HELD_UP and not results.success:
            post(Topic.ADVICE, messages.no_result(self._target.path))
        gives_up = isinstance(self._retries, Retries) and self._retries.gives_up
        if check.part == checks.FAILED_JOB and gives_up and not results.failure_fields:
            post(Topic.ADVICE, messages.no_dead_letter(self._target.path))

    def _check_failing_job(self, check: Check) -> Result | _Failure:
        retries = self._learn_retries(check)
        if isinstance(retries, Result):
            return retries
        if check.part == checks.EVERY_ATTEMPT:
            stats = Stats({FAILED_ATTEMPTS: retries.attempts})
            if retries.attempts == 1:
                stats[JOBS_NOT_RETRIED] = 1
            if not retries.gives_up:
                stats[JOBS_STILL_RETRIED] = 1
        else:
            stats = Stats({FAILED_ATTEMPTS if check.technique == RAISED else INJECTED_FAULTS: 1})
        trials = checks.trials_with_failing_job(self._target, self._baseline, retries, check)
        return self._run_trials(check, trials, stats)

    def _run_trials(self, check: Check, trials: list[checks.WorkerTrial], stats_of_each: Stats) -> Result | _Failure:
        """Run the trials up to the first failure, each with a time limit of its own. Return the worst outcome."""
        stats = Stats()
        warning: _Failure | None = None
        undecided: Result | None = None
        for trial in trials:
            outcome = self._supervise(partial(_run_trial, trial), check)
            if isinstance(outcome, Result) and outcome.status is not Status.PASSED:
                if outcome.status is not Status.SKIPPED:
                    return outcome
                undecided = outcome
                continue
            stats.update(stats_of_each)
            if isinstance(outcome, _Failure):
                if not outcome.evidence.is_warning:
                    return replace(outcome, stats=stats)
                warning = warning or outcome
        return replace(warning or undecided or Result(Status.PASSED), stats=stats)

    def _result_of(self, failure: _Failure, check: Check) -> Result:
        diagnostic = failure.diagnostic
        is_warning = failure.evidence.is_warning
        lines, script, confirmation = self._reproduce(failure, check)
        finding = Finding(
            diagnostic=diagnostic,
            reproduction=confirmation.reproduction,
            reproduction_detail=confirmation.detail,
            clauses=citations([messages.ADVICE[diagnostic.kind]]) if is_warning else [],
            script=script,
        )
        status = Status.WARNING if is_warning else Status.FAILED
        return Result(status, diagnostic.message, lines, finding, stats=failure.stats)

    def _reproduce(self, failure: _Failure, check: Check) -> tuple[list[str], list[str], Confirmation]:
        """Return the reproducer, its standalone form, and what happened when that was run.

        Writing and running are jobs with their own time limits, because a finding must not be lost over its reproducer.
        """
        written = self._supervise(lambda _scratch: self._write(failure), check)
        if isinstance(written, Result):
            return [], [], Confirmation(Reproduction.NOT_RUN, f"it could not be written: {written.message}")
        reproducer, script = written
        return reproducer.lines, script, self._confirm(failure.diagnostic, reproducer, script, check)

    def _write(self, failure: _Failure) -> tuple[Reproducer, list[str]]:
        target, baseline = self._choice(failure.evidence.offer.values.label)
        reproducer = write_reproducer(target, baseline.traits, failure.evidence, failure.diagnostic.message)
        return reproducer, standalone(reproducer.lines)

    def _confirm(self, diagnostic: Diagnostic, reproducer: Reproducer, script: list[str], check: Check) -> Confirmation:
        """Run the reproducer, unless a similar one was tried: each takes seconds, and one bug fails many checks."""
        if reproducer.obstacle:
            return Confirmation(Reproduction.NOT_RUN, reproducer.obstacle)
        bug = (diagnostic.kind, diagnostic.trigger)
        if bug in self._confirmations_by_bug:
            return self._confirmations_by_bug[bug]
        outcome = self._supervise(partial(confirm, self._target, reproducer, script), check)
        confirmation = Confirmation(Reproduction.NOT_RUN, outcome.message) if isinstance(outcome, Result) else outcome
        self._confirmations_by_bug[bug] = confirmation.for_similar_findings(check.name)
        return confirmation

    def _supervise[OutcomeT](self, function: Callable[[Path], OutcomeT], check: Check) -> OutcomeT | Result:
        """Call the function in a process of its own, and again if it leaves a gap that may be due to chance."""
        outcome = self._supervise_once(function, check)
        for _ in range(gaps.ATTEMPTS - 1):
            if isinstance(outcome, Gap) and outcome.may_be_chance:
                outcome = self._supervise_once(function, check)
        return self._skip(outcome) if isinstance(outcome, Gap) else outcome

    def _skip(self, gap: Gap) -> Result:
        gap.post(self._target.path)
        return Result(Status.SKIPPED, gap.cause)

    def _supervise_once[OutcomeT](self, function: Callable[[Path], OutcomeT], check: Check) -> OutcomeT | Result | Gap:
        limits = TimeLimits(stall_s=check.limit_s * max(MIN_LIMIT_FACTOR, check.effort), call_s=math.inf)
        try:
            ending = self._supervisor.run(_WorkerJob(function, check, self._target.name), limits)
        except Exception as error:  # noqa: BLE001 - a bug in Fencepost must not crash the runner
            return reporting_failed(error, check, self._target.name)
        if isinstance(ending, StalledChild):
            return replace(endings.killed_at_limit(ending.seconds), reproducer=ending.stacks)
        if isinstance(ending, Exit | Hang):
            return endings.fatal_call(endings.unexplained_exit(), target=None, check=check)
        return ending
