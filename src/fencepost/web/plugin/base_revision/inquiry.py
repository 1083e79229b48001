"""Runs the tests of the errors on the base revision.

The first run has the base as it is. If the pull request has changed the module of a test whose error is still standing,
a second run has that module as it is now, since a new test may only have exposed an old error.
"""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from pathlib import Path, PurePosixPath

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.host.orphans import Leash
from fencepost.base.text import counted, one_line
from fencepost.web.data.findings import Finding
from fencepost.web.plugin.base_revision.checkout import Checkout
from fencepost.web.plugin.base_revision.respondent import OPTION, Errand
from fencepost.web.recording.edits.git import working_tree
from fencepost.web.reporting.base_revision import Age, Answer, Harm, Question, Survey
from fencepost.web.reporting.report import Report

MIN_TIMEOUT_S = 300.0
"""A run may take this long, plus twice the time of the run that asks. A new test may hang on the old code."""
TEARDOWN_TIMEOUT_S = 30.0
"""How long an interrupted run may take to tear down its fixtures."""

_MEASURING_VARIABLES = ("COVERAGE_", "COV_CORE_", "GITHUB_STEP_SUMMARY", "GITHUB_OUTPUT", "PYTEST_CURRENT_TEST")
"""Prefixes of the variables that describe the asking run. With them, the base would add to its coverage and summary."""


def ask_base(config: pytest.Config, report: Report, elapsed_s: float, say: Callable[[str], None]) -> Report:
    """Return the report with the base revision's answer for each error that would fail the run."""
    revision = report.options.revision
    errors = [finding for cause in report.failing for finding in cause.findings if finding.is_harmful]
    if revision is None or not errors or report.options.accept or not report.scope.is_finished:
        return report
    inquiry = _Inquiry(config, report, errors, timeout_s=MIN_TIMEOUT_S + 2 * elapsed_s, say=say)
    try:
        inquiry.run(revision)
    except (ConfigError, OSError) as error:
        inquiry.give_up(one_line(str(error)))
    except KeyboardInterrupt:
        inquiry.give_up("that run was interrupted")
    return replace(report, answers_of_base=inquiry.answers)


class _Inquiry:
    """The questions of one run to its base revision, and the answers so far."""

    def __init__(
        self,
        config: pytest.Config,
        report: Report,
        errors: Sequence[Finding],
        *,
        timeout_s: float,
        say: Callable[[str], None],
    ) -> None:
        self.answers: dict[Harm, Answer] = {}
        self._config = config
        self._report = report
        self._questions = [(Question.about(each, report.results, report.scope.root), each) for each in errors]
        self._timeout_s = timeout_s
        self._say = say

    def give_up(self, reason: str) -> None:
        for question, _ in self._questions:
            self.answers.setdefault(question.harm, Answer(Age.UNKNOWN, reason))

    def run(self, revision: str) -> None:
        if self._config.getoption("fencepost_one_pass"):
            raise ConfigError("with --fencepost-one-pass, no test runs a second time")
        if self._report.results.is_out_of_time:
            raise ConfigError("--fencepost-max-time has run out")
        tree = working_tree(revision, self._config.rootpath)
        if not self._config.invocation_params.dir.resolve().is_relative_to(tree.root):
            raise ConfigError("the tests were started outside of the repository")
        with tempfile.TemporaryDirectory(prefix="fencepost-base-", ignore_cleanup_errors=True) as directory:
            checkout = Checkout(tree, Path(directory) / "checkout")
            new_files = set(tree.changed)
            self._ask([question for question, _ in self._questions], checkout, new_files, revision)

            questions = list(self._questions_for_new_tests(new_files, tree.root))
            modules = {self._file_of(test, tree.root) for each in questions for test in each.harm.tests} & new_files
            checkout.take(modules)
            self._ask(questions, checkout, new_files - modules, f"{revision}, as they are now")

    def _questions_for_new_tests(self, changed: Collection[str], root: Path) -> Iterator[Question]:
        if any(PurePosixPath(file).name == "conftest.py" for file in changed):
            return  # a new test may rely on a new fixture to keep it from a real service
        for question, finding in self._questions:
            modules = {self._file_of(test, root) for test in question.harm.tests}.intersection(changed)
            lines = [*finding.trail.functions, *(entry.location for entry in finding.short_timeline)]
            code = {Path(line.path).resolve() for line in lines if line}
            has_code_of_error = any(root / module in code for module in modules)  # the application may be in there
            if modules and not has_code_of_error and self.answers[question.harm].age is not Age.OLD:
                yield question

    def _file_of(self, test: str, root: Path) -> str:
        return os.path.relpath((self._config.rootpath / test.partition("::")[0]).resolve(), root)

    def _ask(self, questions: Sequence[Question], checkout: Checkout, new_files: Collection[str], where: str) -> None:
        if not questions:
            return
        tree = checkout.tree
        tests = sorted({test for question in questions for test in question.tests})
        self._say(f"to see which errors are old, running {counted(len(tests), 'test')} on {where}")
        errand = Errand(
            directory=Path(tempfile.mkdtemp(dir=checkout.root.parent.parent)),
            tests=tests,
            new_modules={tree.root / file: tree.read(file) for file in new_files if file.endswith(".py")},
        )
        survey = self._survey(checkout, errand)
        for question in questions:
            answer = question.answer(survey)
            if question.harm not in self.answers or answer.age is not Age.UNKNOWN:
                self.answers[question.harm] = answer

    def _survey(self, checkout: Checkout, errand: Errand) -> Survey:
        errand.save()
        command = [sys.executable, *map(checkout.translate, self._arguments(errand)), f"{OPTION}={errand.directory}"]
        directory = Path(checkout.translate(str(self._config.invocation_params.dir.resolve())))
        if not directory.is_relative_to(checkout.root):
            raise ConfigError("the tests were started in a directory that Git ignores")
        directory.mkdir(parents=True, exist_ok=True)
        log = errand.directory / "output"
        try:
            _run(command, directory, _environment(checkout), log, self._timeout_s)
        except subprocess.TimeoutExpired:
            return Survey(problem=f"its tests have not ended within {self._timeout_s:,.0f} s")
        *_, last_line = ["no output", *log.read_text(errors="replace").strip().splitlines()]
        return errand.survey() or Survey(problem=f"its tests do not start ({one_line(last_line.strip())})")

    def _arguments(self, errand: Errand) -> list[str]:
        """Return the user's own command, since any of its options may choose the database, but without its reports."""
        config = self._config
        arguments = list(map(str, config.invocation_params.args))
        arguments += [f"--rootdir={config.rootpath.resolve()}", f"--basetemp={errand.directory / 'temporary'}"]
        if config.getoption("xmlpath", default=None):
            arguments.append(f"--junitxml={errand.directory / 'junit.xml'}")
        if config.pluginmanager.has_plugin("logging-plugin"):  # it would truncate the user's log file
            arguments.append(f"--log-file={errand.directory / 'log'}")
        if config.getoption("cov_source", default=None):
            arguments.append("--no-cov")
        if config.pluginmanager.has_plugin("cacheprovider"):
            arguments.append(f"--override-ini=cache_dir={errand.directory / 'cache'}")
        if config.getoption("numprocesses", default=None):
            arguments.append("--numprocesses=1")  # the tests may need a worker, and two would not share all pairs
        return self._report.options.command.to_repeat(list(errand.tests), arguments)


def _environment(checkout: Checkout) -> dict[str, str]:
    environment = {
        name: checkout.translate(value)
        for name, value in os.environ.items()
        if not name.startswith(_MEASURING_VARIABLES)
    }
    entries = [*checkout.import_path(), environment.get("PYTHONPATH", "")]
    return environment | {"PYTHONPATH": os.pathsep.join(filter(None, entries))}


def _run(command: Sequence[str], directory: Path, environment: dict[str, str], log: Path, timeout_s: float) -> None:
    """Run a command to its end. Whatever ends the wait, it gets one SIGINT, and time to tear down its fixtures."""
    leash = Leash(signal.SIGINT)
    with log.open("wb") as output:
        process = subprocess.Popen(  # noqa: S603 - the user's own command
            command,
            cwd=directory,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            preexec_fn=leash.in_child,  # noqa: PLW1509 - it makes one system call
        )
    try:
        leash.attach(process.pid)
        process.wait(timeout_s)
    finally:
        try:
            process.send_signal(signal.SIGINT)  # which does nothing if it has ended
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(TEARDOWN_TIMEOUT_S)
        finally:
            leash.release()
            process.kill()
            process.wait()
