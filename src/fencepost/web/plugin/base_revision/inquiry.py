"""Decides what to ask the base revision, and runs the tests of those errors there.

A test runs as the base has it. If the pull request has added or edited the test, and its error is still standing, its
module is also tried on the old code as it is now, since the test may only have exposed an old error.
"""

import ast
import contextlib
import os
import signal
import subprocess
import tempfile
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path, PurePosixPath

import psutil
import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.host.termination import TERMINATION_SIGNALS
from fencepost.base.text import counted, listed, one_line
from fencepost.storage.sandbox_host import SandboxHost
from fencepost.storage.scratch import scratch_directory
from fencepost.web.data.findings import Finding
from fencepost.web.plugin.base_revision import process, surroundings
from fencepost.web.plugin.base_revision.checkout import Checkout
from fencepost.web.plugin.base_revision.contacts import RECORDER
from fencepost.web.plugin.base_revision.respondent import OPTION, Errand
from fencepost.web.plugin.changed import WATCH
from fencepost.web.recording.edits.definitions import Function, parse
from fencepost.web.recording.edits.git import WorkingTree, working_tree
from fencepost.web.reporting.base_revision import Age, Answer, Harm, Question, Survey
from fencepost.web.reporting.report import Report

MIN_TIMEOUT_S = 300.0
"""A run may take this long, plus twice the time of the run that asks. A new test may hang on the old code."""


def ask_base(config: pytest.Config, report: Report, elapsed_s: float, say: Callable[[str], None]) -> Report:
    """Return the report with the base revision's answer for each error that would fail the run."""
    revision = report.options.revision
    errors = [finding for cause in report.failing for finding in cause.findings if finding.is_harmful]
    if revision is None or not errors or report.options.accept or not report.scope.is_finished:
        return report
    inquiry = _Inquiry(config, report, revision, errors, timeout_s=MIN_TIMEOUT_S + 2 * elapsed_s, say=say)
    try:
        with _interrupted_by_termination():
            inquiry.run()
    except (ConfigError, OSError) as error:
        inquiry.give_up(one_line(str(error)))
    except KeyboardInterrupt:
        inquiry.give_up("that run was interrupted")
    return replace(report, answers_of_base=inquiry.answers)


@contextlib.contextmanager
def _interrupted_by_termination() -> Iterator[None]:
    """Let SIGTERM and SIGHUP remove the copy, which may hold secrets, before they have their usual effect."""
    received: list[int] = []

    def interrupt_once(number: int, _frame: object) -> None:
        received.append(number)
        if len(received) == 1:  # `timeout` sends its signal twice
            raise KeyboardInterrupt

    fatal = [number for number in TERMINATION_SIGNALS if signal.getsignal(number) is signal.SIG_DFL]
    try:
        with contextlib.ExitStack() as stack:
            for number in fatal if threading.current_thread() is threading.main_thread() else ():
                stack.callback(signal.signal, number, signal.signal(number, interrupt_once))
            yield
    finally:
        if received:
            signal.raise_signal(received[0])


class _Inquiry:
    """The questions of one run to its base revision, and the answers so far."""

    def __init__(
        self,
        config: pytest.Config,
        report: Report,
        revision: str,
        errors: Sequence[Finding],
        *,
        timeout_s: float,
        say: Callable[[str], None],
    ) -> None:
        self.answers: dict[Harm, Answer] = {}
        self._config = config
        self._report = report
        self._revision = revision
        self._questions = [Question.about(each, report.results, report.scope.root) for each in errors]
        self._timeout_s = timeout_s
        self._say = say

    def give_up(self, reason: str) -> None:
        for question in self._questions:
            self.answers.setdefault(question.harm, Answer(Age.UNKNOWN, reason))

    def run(self) -> None:
        for question in self._questions:
            if answer := question.answer_without_run():
                self.answers[question.harm] = answer
        questions = [each for each in self._questions if each.harm not in self.answers]
        with_old_tests = [each for each in questions if self._may_take_old_tests(each)]
        with_new_tests = [each for each in questions if self._may_take_new_tests(each)]
        for question in questions:
            if question not in with_old_tests and question not in with_new_tests:
                missing = question.new_endpoints or sorted(filter(self._is_added, question.harm.tests))
                self.answers[question.harm] = Answer(Age.UNKNOWN, f"it has no {listed(missing)}")
        if not with_old_tests and not with_new_tests:
            return

        with self._checkout() as checkout:
            changed = set(self._tree.changed)
            self._ask(with_old_tests, checkout, changed, self._revision)

            standing = [each for each in with_new_tests if not self._is_old(each)]
            modules = {self._file_of(test) for each in standing for test in each.harm.tests} & changed
            checkout.take(modules)
            self._ask(standing, checkout, changed - modules, f"{self._revision}, as they are now")

    @cached_property
    def _tree(self) -> WorkingTree:
        """The files as they are after the tests, which may have created or changed some."""
        return working_tree(self._revision, self._config.rootpath)

    @cached_property
    def _environment(self) -> dict[str, str]:
        """The variables with which Python has started. ``os.environ`` also has those that the new code has set."""
        return psutil.Process().environ()

    def _is_old(self, question: Question) -> bool:
        return question.harm in self.answers and self.answers[question.harm].age is Age.OLD

    # Tests

    def _may_take_old_tests(self, question: Question) -> bool:
        """Return whether the base's own tests may make the requests of an error.

        If a test is unchanged, they do even if the handler is new: it may have been renamed.
        """
        if any(map(self._is_added, question.harm.tests)):
            return False
        return not (question.new_endpoints and self._has_edited_test(question))

    def _may_take_new_tests(self, question: Question) -> bool:
        """Return whether it is safe and may be of use to run the tests of an error as they are now."""
        if question.new_endpoints:
            return False
        changed = self._tree.changed
        if any(PurePosixPath(file).name == "conftest.py" for file in changed):
            return False  # a new test may rely on a new fixture to keep it from a real service
        modules = {self._file_of(test) for test in question.harm.tests}.intersection(changed)
        if any(self._tree.root / module in question.files for module in modules):
            return False  # the application is in there
        return self._has_edited_test(question)

    def _has_edited_test(self, question: Question) -> bool:
        return any(old != new for old, new in map(self._sources_of, question.harm.tests))

    def _is_added(self, test: str) -> bool:
        old, new = self._sources_of(test)
        return self._tree.is_added(self._file_of(test)) or (bool(new) and not old)

    def _sources_of(self, test: str) -> tuple[list[str], list[str]]:
        """Return the syntax of the functions with the name of a test in its module, before and after the edits."""
        file = self._file_of(test)
        if file not in self._tree.changed or not file.endswith(".py"):
            return [], []
        if self._tree.is_added(file):
            return [], [test]  # it may inherit the function
        name = test.partition("[")[0].rpartition("::")[2]
        return _functions_named(name, self._tree.read_old(file)), _functions_named(name, self._tree.read(file))

    def _file_of(self, test: str) -> str:
        return os.path.relpath((self._config.rootpath / test.partition("::")[0]).resolve(), self._tree.root)

    # Runs

    @contextlib.contextmanager
    def _checkout(self) -> Iterator[Checkout]:
        """Raise ``ConfigError`` unless a run in the copy is both harmless and meaningful."""
        if self._config.getoption("fencepost_one_pass"):
            raise ConfigError("with --fencepost-one-pass, no test runs a second time")
        if self._report.results.is_out_of_time:
            raise ConfigError("--fencepost-max-time has run out")
        if not self._config.invocation_params.dir.resolve().is_relative_to(self._tree.root):
            raise ConfigError("the tests were started outside of the repository")
        contacts = self._config.stash[RECORDER].contacts
        surroundings.require_same_packages(self._tree)
        surroundings.require_same_variables(self._tree, self._environment)
        if schema_edit := self._config.stash[WATCH].schema_edit:
            surroundings.require_no_kept_tables(schema_edit, contacts, self._tree.root)
        with scratch_directory(executable=True) as directory:
            yield Checkout(self._tree, directory / "checkout", written=contacts.paths, takes_databases=not schema_edit)

    def _ask(self, questions: Sequence[Question], checkout: Checkout, new_files: Collection[str], where: str) -> None:
        if not questions:
            return
        tree = self._tree
        order = {test: index for index, test in enumerate(self._report.scope.outcomes)}
        wanted = sorted({test for question in questions for test in question.tests})
        tests = sorted(wanted, key=lambda test: order.get(test, len(order)))
        self._say(f"to see which errors are old, running {counted(len(tests), 'test')} on {where}")
        errand = Errand(
            directory=Path(tempfile.mkdtemp(dir=checkout.root.parent.parent)),
            root=checkout.root,
            tests=tests,
            focus=frozenset(topic for question in questions for topic in question.topics),
            new_modules={tree.root / file: tree.read(file) for file in new_files if file.endswith(".py")},
            new_requirements=surroundings.added_requirements(tree),
        )
        survey = self._survey(checkout, errand)
        for question in questions:
            answer = question.answer(survey)
            if question.harm not in self.answers or answer.age is not Age.UNKNOWN:
                self.answers[question.harm] = answer

    def _survey(self, checkout: Checkout, errand: Errand) -> Survey:
        errand.save()
        arguments = [*map(checkout.translate, self._arguments(errand)), f"{OPTION}={errand.directory}"]
        directory = Path(checkout.translate(str(self._config.invocation_params.dir.resolve())))
        if not directory.is_relative_to(checkout.root):
            raise ConfigError("the tests were started in a directory that Git ignores")
        directory.mkdir(parents=True, exist_ok=True)
        permit = process.permit_for(self._config.stash[RECORDER].contacts, self._tree.root)
        log = errand.directory / "output"
        with contextlib.closing(SandboxHost(permit, [str(checkout.root), str(errand.directory)])) as sandbox:
            environment = process.environment_in(checkout, self._environment, sandbox.environment)
            try:
                process.run_python(arguments, directory, environment, log, self._timeout_s)
            except subprocess.TimeoutExpired:
                return Survey(problem=f"its tests have not ended within {self._timeout_s:,.0f} s")
            sandbox.inbox.receive()
            if sandbox.refusal:  # the code may have gone on without a lock, for example
                refusal = str(sandbox.refusal).replace(f"{checkout.root}/", "")
                cause = "perhaps for lack of uncommitted settings"
                return Survey(problem=f"its tests go beyond what this run has reached, {cause} ({refusal})")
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


def _functions_named(name: str, source: bytes) -> list[str]:
    with contextlib.suppress(SyntaxError):
        return [ast.dump(node) for node in ast.walk(parse(source)) if isinstance(node, Function) and node.name == name]
    return []
