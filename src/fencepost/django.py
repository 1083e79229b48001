"""The test runner for ``manage.py test --testrunner fencepost.django.Runner``."""

import argparse
import sys
import unittest
from collections.abc import Sequence
from typing import Any, Self

import pytest
from django.conf import settings
from django.core.management import CommandError
from django.test.runner import DiscoverRunner
from django.test.utils import get_runner

from fencepost.web.plugin.django_runner.command import ManageCommand, add_arguments
from fencepost.web.plugin.django_runner.session import HostSession
from fencepost.web.reporting.verdict import Status

__all__ = ["Runner"]


class Runner(DiscoverRunner):  # type: ignore[misc]  # Django has no types
    """The project's ``TEST_RUNNER``, extended to examine the tests like ``pytest --fencepost``."""

    parallel: int

    def __new__(cls, *_arguments: Any, **_options: Any) -> Self:
        return object.__new__(cls._with_project_runner())

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.__options = options  # the names are mangled, since the project's runner shares this object
        self.__session: HostSession | None = None

    @classmethod
    def _with_project_runner(cls) -> type[Self]:
        """Return a subclass of both. This cannot be done on import, since ``TEST_RUNNER`` may be or extend this one."""
        project = get_runner(settings)
        if not isinstance(project, type) or not issubclass(project, DiscoverRunner):
            print(
                f"ERROR: Fencepost cannot extend the TEST_RUNNER {settings.TEST_RUNNER}, which is not a subclass of"
                " DiscoverRunner; make it one, or if it starts pytest, pass --fencepost to that",
                file=sys.stderr,
            )
            sys.exit(pytest.ExitCode.USAGE_ERROR)
        if issubclass(cls, project):
            return cls
        return project if issubclass(project, cls) else type(cls.__name__, (cls, project), {})

    @classmethod
    def add_arguments(cls, parser: argparse.ArgumentParser) -> None:
        combined = cls._with_project_runner()
        if combined is cls:
            super().add_arguments(parser)
            add_arguments(parser)
        else:
            combined.add_arguments(parser)

    def run_tests(self, test_labels: Sequence[str], *arguments: Any, **options: Any) -> int:
        """Return the exit status if it is 0 or 1. Exit with any other, which Django would turn into 1."""
        if self.parallel > 1:
            self.log("Fencepost runs the tests in one process, and examines their requests in parallel.")
            self.parallel = 1
        run_tests = super().run_tests
        command = ManageCommand(sys.argv, list(test_labels or ()), self.__options)
        self.__session = HostSession(command, lambda: run_tests(test_labels, *arguments, **options))
        status = self.__session.run()
        if status > pytest.ExitCode.TESTS_FAILED:
            sys.exit(status)
        return status

    def run_suite(self, suite: unittest.TestSuite, *arguments: Any, **options: Any) -> Any:
        if self.__session is None:
            raise CommandError(
                f"{type(self).__name__}.run_tests() must call super().run_tests(), which starts Fencepost"
            )
        before = self.__session.tests_run
        result = super().run_suite(suite, *arguments, **options)
        if result is not None and result.testsRun > self.__session.tests_run - before:
            raise CommandError(
                f"{settings.TEST_RUNNER} has run tests that Fencepost could not examine;"
                " its suites must call unittest.TestSuite.run(), in the main process",
                returncode=Status.UNKNOWN.exit_status,
            )
        return result

    def teardown_databases(self, *arguments: Any, **options: Any) -> None:
        """Finish the examination first, since replays may need what the project has set up, such as a directory."""
        try:
            if self.__session is not None and sys.exception() is None:
                self.__session.finish()
        finally:
            super().teardown_databases(*arguments, **options)
