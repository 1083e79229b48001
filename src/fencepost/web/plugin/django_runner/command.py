"""Translates between the command lines of ``manage.py test`` and pytest."""

import argparse
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from _fencepost_pytest import add_options
from fencepost.base.errors import ConfigError
from fencepost.web.plugin.django_setup import RUNNER
from fencepost.web.reporting.report import RunnerCommand

DEFAULT_PATTERN = "test*.py"


def add_arguments(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    """Add Fencepost's options, and return those that pytest has, too."""
    group = parser.add_argument_group("fencepost")
    group.add_argument(
        "--fencepost",
        action=argparse.BooleanOptionalAction,
        default=True,
        help="examine the requests and tasks of the tests, which is the default; regression tests run either way",
    )
    actions = []
    add_options(lambda name, **details: actions.append(group.add_argument(name, **details)))
    return actions


@dataclass
class ManageCommand(RunnerCommand):
    """The call of ``manage.py test`` that is running."""

    verbose_flag = "-v2"
    without_migrations = "a MIGRATION_MODULES with None for each app"

    argv: Sequence[str]
    labels: list[str]
    options: Mapping[str, Any]
    """What Django has passed to the runner."""
    labels_of_tests: dict[str, str] = field(default_factory=dict)
    """The label of each test that has run and can be selected by itself, by its node id."""

    @property
    def pattern(self) -> str:
        return self.options.get("pattern") or DEFAULT_PATTERN

    def pytest_arguments(self) -> Iterator[str]:
        yield "-v" if self.options.get("verbosity", 1) > 1 else "-q"
        yield f"--override-ini=python_files={self.pattern}"
        if self.options.get("no_color"):
            yield "--color=no"
        if self.options.get("force_color"):
            yield "--color=yes"
        if self.options.get("fencepost", True):
            yield "--fencepost"
        for action in add_arguments(argparse.ArgumentParser()):
            name = action.option_strings[0]
            match self.options.get(action.dest):
                case None | False:
                    pass
                case True:
                    yield name
                case list(values):
                    yield from (f"{name}={value}" for value in values)
                case value:
                    yield f"{name}={value}"

    def for_tests(self, tests: Sequence[str], _root: Path, arguments: Sequence[str]) -> list[str]:
        """The labels come first, since an option such as ``--shuffle`` would take one for its value."""
        labels = self.labels
        if all(test in self.labels_of_tests for test in tests):
            labels = [self.labels_of_tests[test] for test in tests]
        if list(self.argv[1:2]) != ["test"]:  # a script has called the command or the runner
            return ["python", "manage.py", "test", *labels, "--testrunner", RUNNER, *arguments]
        program = ["-m", "django"] if Path(self.argv[0]).match("django/__main__.py") else self.argv[:1]
        return ["python", *program, "test", *labels, *self._other_options(), *arguments]

    def to_repeat(self, tests: Sequence[str], arguments: Sequence[str], /) -> list[str]:
        """Raise ``ConfigError`` if that is not possible."""
        if list(self.argv[1:2]) != ["test"]:
            raise ConfigError("a script has started the tests, so the command is not known")
        return self.for_tests(tests, Path(), [each for each in arguments if each.startswith("--fencepost-")])[1:]

    def _other_options(self) -> list[str]:
        """Return all options but Fencepost's. Any of them may decide what the project's runner sets up."""
        parser = argparse.ArgumentParser(add_help=False)
        add_arguments(parser)
        _, words = parser.parse_known_args(self.argv[2:])
        words = [word for word in words if word != "--"]
        count = len(self.labels)
        starts = [index for index in range(len(words)) if words[index : index + count] == self.labels]
        if starts:  # in `--tag shop shop`, the label is the one that follows no option
            start = min(starts, key=lambda index: index > 0 and words[index - 1].startswith("-"))
            del words[start : start + count]
        return words
