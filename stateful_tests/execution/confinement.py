"""The pytest plugin that runs the harness in the sandbox, reports what that refuses, and masks secrets."""

import sys
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from hypothesis.configuration import storage_directory

from chaos.sandbox import exceptions_in, new_warnings, sandboxed
from chaos.terminal import EXIT_BAD_INPUT, escaped
from fencepost.base.notices import first_refusal
from fencepost.base.patching.attributes import patched
from fencepost.base.text import redact
from fencepost.storage.sandbox_host import SandboxHost

HARNESS = Path(__file__).parents[1]


def is_refusal(report: pytest.TestReport) -> bool:
    return getattr(report, "is_refusal", False)


class SandboxHooks:
    """A worker of pytest-xdist tells the main process through further attributes of its reports."""

    def __init__(self) -> None:
        self._host: SandboxHost | None = None
        self._was_refused = False
        self._warnings: dict[str, None] = {}

    @contextmanager
    def sandboxed(self, session: pytest.Session) -> Iterator[None]:
        config = session.config
        directories = [Path(config.option.basetemp)] if config.option.basetemp else []  # the parent of `tmp_path`
        with suppress(OSError):  # Hypothesis can do without its cache
            storage_directory().create_if_missing()
            directories.append(storage_directory().path)
        with (
            sandboxed(exceptions_in(config.option), directories, with_kernel=_has_no_other_work(session)) as host,
            patched(sys, "dont_write_bytecode", value=True),  # pytest would save what it rewrites, and be refused
        ):
            self._host = host
            yield
            self._host = None

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if self._host is None:
            return report
        if (refusal := first_refusal()) and not self._was_refused:  # any failure is probably a consequence
            report.outcome, report.longrepr = "failed", escaped(f"error: {refusal}")
            vars(report)["is_refusal"] = self._was_refused = True
            item.session.shouldfail = "the sandbox has stopped the code under test"
        _mask_secrets(report)
        vars(report)["sandbox_warnings"] = new_warnings(self._host, report.longreprtext if report.failed else "")
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._was_refused |= is_refusal(report)
        self._warnings |= dict.fromkeys(getattr(report, "sandbox_warnings", ()))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        for warning in self._warnings:
            terminalreporter.line(warning)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self._was_refused:
            session.exitstatus = EXIT_BAD_INPUT


def _has_no_other_work(session: pytest.Session) -> bool:
    """Return whether the kernel may confine this process for good.

    pytest's main process has yet to write its cache and its reports, and so has a process that measures coverage.
    """
    is_measuring = "coverage.control" in sys.modules and sys.modules["coverage"].Coverage.current()
    has_other_tests = not all(item.path.is_relative_to(HARNESS) for item in session.items)
    return hasattr(session.config, "workerinput") and not is_measuring and not has_other_tests


def _mask_secrets(report: pytest.TestReport) -> None:
    text = report.longreprtext
    if text and redact(text) != text:  # or else keep the colors of a traceback
        report.longrepr = redact(text)
    report.sections = [(title, redact(content)) for title, content in report.sections]
