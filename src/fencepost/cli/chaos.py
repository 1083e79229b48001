"""``fencepost chaos FILE``: runs the techniques that use real processes over and over, with new seeds."""

import itertools
import os
import sys
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Notice, Topic
from fencepost.base.verdicts import Verdict
from fencepost.cli.batches import (
    CONCURRENT_TECHNIQUES,
    Batch,
    BatchPool,
    BatchReport,
    cluster_pool,
    is_concurrent,
    local_pool,
)
from fencepost.cli.options import ChaosOptions
from fencepost.findings.display import Display
from fencepost.gate.report import messages, terminal
from fencepost.gate.report.acceptance import Acceptance
from fencepost.gate.report.directory import claim_results_directory
from fencepost.gate.report.log import NoticeLog
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.report.progress import chaos_progress
from fencepost.gate.report.run import Run
from fencepost.gate.report.verdict import decide, explain_unknown, gaps_in
from fencepost.gate.results import Check, Result, random_seed
from fencepost.gate.runner import Runner, RunnerContext
from fencepost.gate.runner.protocol import TechniqueInfo
from fencepost.gate.settings import RunSettings

BATCH_S = 10  # long enough to be worth starting a runner, short enough that a lost batch costs little
SEEDS_PER_BATCH = 1000  # more checks than fit into a batch, so that no seed is used twice
SEQUENTIAL = "guarantees"  # the technique that reports what the search of a queue has found
POLL_INTERVAL_S = 1  # how often the progress is updated while no batch finishes


def run(options: ChaosOptions) -> int:
    log = NoticeLog(options.results)
    plan = _plan(options, log)
    if options.cluster and options.database:
        log.add(Notice(Topic.ADVICE, messages.DATABASE_NOT_SENT))
    claim_results_directory(Path(options.results))
    with cluster_pool(options.cluster) if options.cluster else local_pool() as pool:
        return Campaign(options, plan, pool, log).run().exit_status


@dataclass(frozen=True)
class Plan:
    """What loading the file has shown."""

    techniques: Mapping[str, TechniqueInfo]
    """All techniques of the file."""
    selected: Sequence[str]
    survey: str
    sequential: Sequence[tuple[Check, Result]]
    """The guarantees of a queue that are broken even without a fault. The batches excuse those, to find others."""


class Campaign:
    """Keeps a pool busy with batches until the time is up, and reports what they find."""

    def __init__(self, options: ChaosOptions, plan: Plan, pool: BatchPool, log: NoticeLog) -> None:
        self._options = options
        self._plan = plan
        self._pool = pool
        self._log = log
        self._acceptance = Acceptance()
        self._source = options.file.read_bytes()
        self._first_seed = random_seed() if options.seed is None else options.seed
        self._seeds = itertools.count(self._first_seed, SEEDS_PER_BATCH)
        self._duration_s = 60 * options.minutes
        self._deadline = time.monotonic() + self._duration_s
        self._display = Display(sys.stdout)
        self._outcomes: list[CheckOutcome] = []

    def run(self) -> Verdict:
        """Run the campaign. The report is written even if it is interrupted."""
        self._display.write(terminal.chaos_heading(self._options.minutes, self._first_seed, self._pool.size))
        self._record_batch(BatchReport(list(self._plan.sequential)))
        try:
            self._run_batches()
        except BaseException:
            self._report(is_finished=False)
            raise
        return self._report(is_finished=True)

    def _run_batches(self) -> None:
        running = {self._submit(starts_concurrently=True)}  # at least one batch, however short the time
        while True:
            while len(running) < self._pool.size and self._seconds_left() > 0:
                running.add(self._submit())
            if not running:
                return
            done, running = wait(running, POLL_INTERVAL_S, FIRST_COMPLETED)
            for future in done:
                self._record_batch(future.result())
            self._display.write(*self._log.take_unprinted())
            self._display.show_progress(chaos_progress(self._outcomes, self._seconds_left(), self._duration_s))

    def _seconds_left(self) -> float:
        return max(0, self._deadline - time.monotonic())

    def _submit(self, *, starts_concurrently: bool = False) -> Future[BatchReport]:
        batch = Batch(
            path=Path(os.path.abspath(self._options.file)),
            source=self._source,
            techniques=tuple(self._plan.selected),
            policy=self._options.policy.with_environment(),  # another machine has other variables
            seed=next(self._seeds),
            seconds=min(BATCH_S, self._seconds_left()),
            # On a cluster, the password would cross the network, and "localhost" would be another server.
            database="" if self._options.cluster else self._options.database,
            survey=self._plan.survey,
            starts_concurrently=starts_concurrently,
        )
        return self._pool.submit(batch)

    def _record_batch(self, report: BatchReport) -> None:
        for notice in report.notices:
            self._log.add(notice)
        for check, result in report.results:
            outcome = CheckOutcome(
                f"{self._options.file}::{check.name}",
                check,
                result,
                arguments=self._options.policy.arguments,
                technique_summary=self._plan.techniques[check.technique].summary,
            )
            self._outcomes.append(self._acceptance.judge(outcome, self._options.file).unless_contradicted())

    def _report(self, *, is_finished: bool) -> Verdict:
        gaps = self._gaps_of_the_campaign() if is_finished else []
        verdict = decide(self._outcomes, is_finished=is_finished, strict=False, gaps=gaps)
        run = Run(
            verdict=verdict,
            outcomes=self._outcomes,
            directory=Path(os.path.abspath(self._options.results)),
            seed=self._first_seed,
            warnings=self._log.warnings,
            gaps=[*gaps_in(self._outcomes, is_finished=is_finished), *gaps],
            errors=explain_unknown(self._outcomes) if is_finished else [],
        )
        terminal.report(run, self._display)
        return verdict

    def _gaps_of_the_campaign(self) -> list[str]:
        """Most bugs are races, so a campaign that could have had concurrent calls says little without any."""
        results = [outcome.result for outcome in self._outcomes if is_concurrent(outcome.check)]
        if set(self._plan.selected).isdisjoint(CONCURRENT_TECHNIQUES) or any(
            result.stats.tried_anything or result.status.is_problem for result in results
        ):
            return []
        return [messages.no_concurrent_calls(self._options.file)]


def _plan(options: ChaosOptions, log: NoticeLog) -> Plan:
    context = RunnerContext(policy=options.policy, on_notice=log.add, capture_output=True)
    with Runner(options.file, RunSettings(database=options.database), context) as runner:
        selected = _selected_techniques(options, runner)
        searched = [(check, runner.run(check)) for check in runner.checks if check.technique == SEQUENTIAL]
    sequential = [(check, result) for check, result in searched if result.status.is_problem]
    return Plan(runner.ready.techniques, selected, runner.ready.survey, sequential)


def _selected_techniques(options: ChaosOptions, runner: Runner) -> list[str]:
    available = sorted(
        {check.technique for check in runner.checks if runner.ready.techniques[check.technique].in_chaos}
    )
    if not available:
        raise ConfigError(f"{options.file}: no technique of `fencepost chaos` applies to this file")
    wanted = options.techniques or available
    for name in wanted:
        if name not in available:
            raise ConfigError(f"unknown technique `{name}` (available for {options.file}: {', '.join(available)})")
    return [name for name in available if name in wanted]
