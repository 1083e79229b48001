"""Formats the reproducer of a failed check, and runs that text to confirm that it shows the bug."""

import math
import os
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from fencepost.base import notices
from fencepost.base.errors import ConfigError
from fencepost.base.text import printable_lines
from fencepost.drivers.files.data_files import DATABASE_NAME
from fencepost.findings.formatting import formatted
from fencepost.gate.engine.stopwatch import Stopwatch
from fencepost.gate.report.endings import describe_error
from fencepost.gate.reproducer.docstring import docstring
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.expectation import Ending, Expectation, Outcome, Printed
from fencepost.gate.reproducer.self_check import in_sandbox, with_self_check, with_temporary_server
from fencepost.gate.reproducer.stopped_clock import with_stopped_clock
from fencepost.gate.results import Check, Reproduction, Result
from fencepost.gate.runner import recorder
from fencepost.gate.runner.check_job import CheckReport
from fencepost.gate.runner.child import ChildJob, Workspace
from fencepost.gate.runner.outcome_log import RecorderSettings
from fencepost.gate.runner.supervisor import ENDLESS_WAIT_S, Supervisor, TimeLimits
from fencepost.gate.target.environment import STORAGE_DIRECTORY
from fencepost.gate.target.target import Target
from fencepost.program.skipped_time import SERVER_CLOCK_VARIABLE
from fencepost.storage.base import ServerStorage
from fencepost.storage.guard.rules import guard

MAX_SLEEP_S = 10  # a reproducer that sleeps longer, such as until a lease expires, is not run
RUN_TIMEOUT_S = 30  # enough for slow imports, and for a few calls that wait for a lock until their driver gives up
SETUP_TIMEOUT_S = 30  # for formatting, and for starting a server
POLL_S = 0.1
NOT_REPEATABLE = '"""These calls have given another result before. That need not be a bug."""'


@dataclass(frozen=True)
class _Verdict:
    """The final code of a reproducer, and what happened when it was run."""

    code: Sequence[str]
    reproduction: Reproduction
    detail: str = ""
    self_checking: Sequence[str] = ()
    with_server: Sequence[str] = ()
    """As in ``Finding``."""
    is_contradicted: bool = False
    has_other_numbers: bool = False
    """Whether the run was wrong, too, and differed from the check only in numbers."""


class Confirmer:
    """Completes the results of one target with their reproducers.

    ``project_directories`` are where the check file's imports are found, apart from the installed packages.
    """

    def __init__(self, target: Target, supervisor: Supervisor, project_directories: Sequence[str]) -> None:
        self._target = target
        self._supervisor = supervisor
        self._project_directories = project_directories
        self._verdicts: dict[Draft, _Verdict] = {}

    def complete(self, report: CheckReport, check: Check) -> Result:
        """Return the result with the final text of its reproducer, and with what happened when that was run."""
        result = report.result
        draft = report.draft
        if draft is None:
            return _with_verdict(result, _Verdict([], Reproduction.NOT_RUN, "the steps that led here are unknown"))
        if check.solution:  # as in the mutation tests, which need only the status and must stay fast
            return _with_verdict(
                result, _Verdict(draft.lines, Reproduction.NOT_RUN, "it imports another implementation")
            )
        if draft not in self._verdicts:
            self._verdicts[draft] = self._best_verdict(draft, check)
        verdict = self._verdicts[draft]
        if result.finding:
            finding = replace(
                result.finding,
                python_path=self._relative_python_path(draft),
                self_checking=self._with_docstring(verdict.self_checking, draft, result),
                with_server=self._with_docstring(verdict.with_server, replace(draft, server_instructions=()), result),
            )
            result = replace(result, finding=finding)
        return _with_verdict(result, replace(verdict, code=self._with_docstring(verdict.code, draft, result)))

    def text_of(self, report: CheckReport) -> list[str]:
        """Return the calls whose results vary. This imports Black, so call it only if no check will follow."""
        if report.draft is None:
            return report.result.reproducer
        return [NOT_REPEATABLE, "", *formatted(report.draft.lines)]

    def _with_docstring(self, code: Sequence[str], draft: Draft, result: Result) -> list[str]:
        if all(line.startswith("#") for line in code):  # it only describes the finding
            return list(code)
        return [*docstring(draft, result.message, self._relative_python_path(draft)), "", *code]

    def _relative_python_path(self, draft: Draft) -> list[str]:
        return [os.path.relpath(directory) for directory in self._python_path(draft)]

    def _python_path(self, draft: Draft) -> list[str]:
        return [directory for directory in self._project_directories if directory in draft.import_roots]

    def _best_verdict(self, draft: Draft, check: Check) -> _Verdict:
        """Prefer the real clock: a bug that shows on it cannot be an effect of the frozen one."""
        verdict = self._supervise(draft, check)
        if verdict.has_other_numbers and (stopped := with_stopped_clock(draft)):
            second = self._supervise(stopped, check)
            if second.reproduction is Reproduction.CONFIRMED:
                return second
        return verdict

    def _supervise(self, draft: Draft, check: Check) -> _Verdict:
        inherited = [entry for entry in os.environ.get("PYTHONPATH", "").split(os.pathsep) if entry]
        hang_s = min(check.patience_s, ENDLESS_WAIT_S) if draft.waits_forever else check.patience_s
        job = _ConfirmationJob(self._target, draft, [*inherited, *self._python_path(draft)], hang_s=hang_s)
        stall_s = SETUP_TIMEOUT_S + _run_timeout_s(self._target) + MAX_SLEEP_S + check.patience_s
        try:
            verdict = self._supervisor.run(job, TimeLimits(stall_s=stall_s, call_s=math.inf))
        except Exception as error:  # noqa: BLE001 - a finding must not be lost over its reproducer
            notices.post_internal_error(error, f"while running the reproducer of {check.name}")
            return _Verdict(draft.lines, Reproduction.NOT_RUN, f"internal error: {describe_error(error)}")
        if isinstance(verdict, _Verdict):
            return verdict
        return _Verdict(draft.lines, Reproduction.NOT_RUN, "the process that prepares the run did not finish")


def _run_timeout_s(target: Target) -> float:
    """A reproducer repeats the setup function, which may take longer this time."""
    return RUN_TIMEOUT_S + (2 * target.setup.duration_s if target.setup else 0)


def _with_verdict(result: Result, verdict: _Verdict) -> Result:
    if result.finding is None:
        return result
    finding = replace(
        result.finding,
        reproduction=verdict.reproduction,
        reproduction_detail=verdict.detail,
        is_contradicted=verdict.is_contradicted and not result.finding.depends_on_timing,
    )
    return replace(result, reproducer=list(verdict.code), finding=finding)


@dataclass(frozen=True)
class _ConfirmationJob(ChildJob[_Verdict]):
    """Runs in a fork, so that neither Black nor the storage of the reproducer leaves a trace in the runner."""

    target: Target
    draft: Draft
    python_path: Sequence[str]
    hang_s: float
    """How long a call must take to count as a hang."""

    def run(self, workspace: Workspace) -> _Verdict:
        code = printable_lines(formatted(self.draft.lines))  # the user gets it without passwords, so run it that way
        checked = with_self_check(code, self.draft)
        self_checking = formatted(in_sandbox(checked, [repr(self.draft.url)] if self.draft.url else [], guard.policy))
        with_server = []
        if self.draft.timed_server:
            with_server = formatted(in_sandbox(with_temporary_server(checked, self.draft), [], guard.policy))
        return replace(self._confirm(code, workspace), self_checking=self_checking, with_server=with_server)

    def _confirm(self, code: Sequence[str], workspace: Workspace) -> _Verdict:
        draft = self.draft
        if draft.expectation is None:
            return _Verdict(code, Reproduction.NOT_RUN, draft.obstacle)
        if draft.sleep_s > MAX_SLEEP_S:
            return _Verdict(code, Reproduction.NOT_RUN, f"it has to sleep for {draft.sleep_s:g} s")
        try:
            url = self._create_storage(workspace.scratch)
        except ConfigError as error:  # for example, no database of the user's Redis server is free
            return _Verdict(code, Reproduction.NOT_RUN, str(error))

        outcomes, ending = self._execute(code, draft.expectation, url, workspace.scratch)
        mismatch = draft.expectation.mismatch(outcomes, ending)
        if mismatch is None:
            return _Verdict(code, Reproduction.CONFIRMED)
        if draft.depends_on_timing:
            mismatch = f"the bug depends on timing, and in this run {mismatch}"
        elif draft.adds_recovery:
            mismatch += "; unlike the check, it lets each open() recover unfinished work"
        is_contradicted = draft.repeats_check_exactly and draft.expectation.is_contradicted_by(outcomes, ending)
        has_other_numbers = draft.expectation.is_wrong_by_other_numbers(outcomes)
        return _Verdict(
            code, Reproduction.NOT_SHOWN, mismatch, is_contradicted=is_contradicted, has_other_numbers=has_other_numbers
        )

    def _create_storage(self, scratch: Path) -> str:
        """Return the URL of a new storage, or an empty string for files. The supervisor removes it."""
        storage = self.target.storage
        directory = scratch / STORAGE_DIRECTORY
        storage.create_empty(directory)
        return storage.address(directory) if storage.kind else ""

    def _execute(
        self, code: Sequence[str], expectation: Expectation, url: str, scratch: Path
    ) -> tuple[list[Outcome], Ending]:
        source = "\n".join(code)
        program = scratch / "reproducer.py"
        program.write_text(source.replace(self.draft.url, url) if self.draft.url else source, encoding="utf-8")
        log = scratch / "outcomes"
        log.touch()
        storage = self.target.storage
        recording = RecorderSettings(
            log=str(log),
            labels=[outcome.label for outcome in expectation.outcomes],
            generated=expectation.generated_by_label,
            normalizes=self.draft.normalizes,
            storage_url=url,
            owns_server=isinstance(storage, ServerStorage) and storage.is_ours,
        )
        with notices.forwarding_warnings() as inbox:
            # The supervisor kills this process and its descendants when the job ends.
            process = subprocess.Popen(  # noqa: S603 - our own module
                [sys.executable, "-P", "-m", recorder.__name__, program],
                env=self._environment() | recording.environment | inbox.environment,
            )
            has_exited = self._wait(process, recording, expectation)
        outcomes, has_finished = recording.read()
        if self.draft.file_name:
            outcomes = [self._with_engine_file_name(outcome) for outcome in outcomes]
        if has_finished:
            return outcomes, Ending.FINISHES
        return outcomes, Ending.EXITS if has_exited else Ending.HANGS

    def _environment(self) -> dict[str, str]:
        environment = dict(os.environ)
        environment["PYTHONPATH"] = os.pathsep.join(self.python_path)
        environment["PYTHONDONTWRITEBYTECODE"] = "1"
        if self.draft.timed_server:
            environment[SERVER_CLOCK_VARIABLE] = str(self.target.storage.clock_file())
        return environment

    def _wait(self, process: subprocess.Popen[bytes], recording: RecorderSettings, expectation: Expectation) -> bool:
        """Wait until the program exits or its time is up, and return whether it has exited."""
        stopwatch = Stopwatch(process.pid)
        limit_s = _run_timeout_s(self.target) + self.draft.sleep_s
        awaits_hang = expectation.ending is Ending.HANGS
        while stopwatch.elapsed() < limit_s:
            try:
                process.wait(POLL_S)
            except subprocess.TimeoutExpired:
                if awaits_hang and expectation.mismatch(recording.read()[0], Ending.HANGS) is None:
                    awaits_hang = False  # the program has reached the call that must hang
                    limit_s = stopwatch.elapsed() + self.hang_s
            else:
                return True
        return False

    def _with_engine_file_name(self, outcome: Outcome) -> Outcome:
        """A result may name the file that ``open`` received, which was another one in the check."""
        if isinstance(outcome, Printed):
            return replace(outcome, value=outcome.value.replace(self.draft.file_name, DATABASE_NAME))
        return outcome
