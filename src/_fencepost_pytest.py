"""The pytest plugin that provides the option ``--fencepost`` and the fixtures of Fencepost.

pytest loads it in every project that has Fencepost installed. So it is outside of the package, which is imported only
if the option is given or a test uses a fixture.
"""

import argparse
import os
import shlex
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from itertools import pairwise
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

_OPTIONS_THAT_RUN_NO_TEST = (
    "cacheshow",
    "collectonly",
    "help",
    "markers",
    "setuponly",
    "setupplan",
    "show_fixtures_per_test",
    "showfixtures",
)


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("fencepost", "race conditions and crash bugs in web applications")
    group.addoption(
        "--fencepost",
        action="store_true",
        help="replay the requests and tasks of the tests on a copy of the database, concurrently and with crashes",
    )
    add_options(group.addoption)
    _add_ini_options(parser)


def add_options(add: Callable[..., object]) -> None:
    """Declare the options that pytest and ``manage.py test`` share. ``add`` works like ``add_argument``."""
    add(
        "--fencepost-setting",
        action="append",
        default=[],
        dest="fencepost_settings",
        metavar="NAME=VALUE",
        help="replay with this production setting, such as ATOMIC_REQUESTS=True; can be repeated",
    )
    add(
        "--fencepost-only",
        action="append",
        default=[],
        metavar="ENDPOINT",
        help="examine only the endpoints that match this pattern, such as 'POST /orders/*'; can be repeated",
    )
    add(
        "--fencepost-exclude",
        action="append",
        default=[],
        metavar="ENDPOINT",
        help="do not examine the endpoints that match this pattern; can be repeated",
    )
    add(
        "--fencepost-changed",
        metavar="REF",
        help="examine only the requests that can reach code which differs from this Git revision",
    )
    add(
        "--fencepost-one-pass",
        action="store_true",
        help="with --fencepost-changed, record all requests at once instead of running the affected tests twice",
    )
    add(
        "--fencepost-shard",
        metavar="K/N",
        help="run all tests, but examine only the Kth of N shares of the endpoints and pairs",
    )
    add(
        "--fencepost-budget",
        type=int,
        metavar="N",
        help="run up to N schedules of each race, and N crashes of each request (default: 4 to 20)",
    )
    add(
        "--fencepost-pairs",
        type=int,
        metavar="N",
        help="race up to N pairs of requests from different tests (default: 6, and 1 for every 4 requests)",
    )
    add(
        "--fencepost-max-time",
        type=float,
        metavar="SECONDS",
        help="wait at most this long for the examination, and report what is left (default: no limit)",
    )
    add(
        "--fencepost-max-memory",
        metavar="SIZE",
        help="keep the forks of the tests within this, such as 1.5G (default: half of the machine or the container)",
    )
    add("--fencepost-processes", type=int, metavar="N", help="examine N requests at a time (default: one for each CPU)")
    add("--fencepost-try-fixes", action="store_true", help="try the usual fixes for each error, without editing a file")
    add("--fencepost-strict", action="store_true", help="fail for notes, too")
    add(
        "--fencepost-accept",
        action="store_true",
        help="add the new findings to the file of accepted findings, and remove its stale entries",
    )
    add(
        "--fencepost-results",
        type=Path,
        metavar="DIR",
        help="write the reports to this directory (default: fencepost-results)",
    )
    add("--fencepost-respond-to", type=Path, help=argparse.SUPPRESS)  # for the run on the base revision


def _add_ini_options(parser: pytest.Parser) -> None:
    parser.addini(
        "fencepost_accepted",
        "the file of accepted findings, relative to the rootdir (default: fencepost-accepted.toml)",
        default="fencepost-accepted.toml",
    )
    parser.addini(
        "fencepost_effects", "functions that --fencepost stubs and counts as effects, as PATH[=RESULT]", type="linelist"
    )
    parser.addini("fencepost_exclude", "patterns of endpoints that --fencepost does not examine", type="linelist")
    parser.addini("fencepost_exclusive", "patterns of tasks and commands that never run twice at once", type="linelist")
    parser.addini("fencepost_functions", "functions that --fencepost examines like requests, as PATH", type="linelist")
    parser.addini("fencepost_logs", "tables whose rows --fencepost does not compare", type="linelist")
    parser.addini("fencepost_sqlite_only", "production uses SQLite, so a request may fail on PostgreSQL", type="bool")
    parser.addini("fencepost_statistics", "columns that --fencepost does not compare, as TABLE.COLUMN", type="linelist")
    parser.addini("fencepost_users", "tables of users, if --fencepost does not recognize them", type="args")
    parser.addini("fencepost_errors", "symptoms that fail --fencepost even without evidence", type="args")
    parser.addini("fencepost_notes", "symptoms that never fail --fencepost", type="args")
    parser.addini("fencepost_settings", "production settings for --fencepost, as NAME=VALUE", type="linelist")


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """This comes before the project is imported."""
    arguments = early_config.known_args_namespace
    if arguments.fencepost and _PlainImports not in sys.meta_path:
        sys.meta_path.insert(0, _PlainImports)
    _reject_values_taken_for_paths(early_config)
    is_narrowed = arguments.fencepost_changed is not None and arguments.fencepost_respond_to is None
    if arguments.fencepost and is_narrowed and not _platform_problem():
        from fencepost.web.plugin.changed import start_watching  # noqa: PLC0415 - see above

        start_watching(early_config, arguments.fencepost_changed)


def _reject_values_taken_for_paths(config: pytest.Config) -> None:
    """Refuse an option whose value has led pytest to another rootdir or configuration file.

    pytest chooses those before it knows the options of plugins, and takes each word that exists for a path of tests.
    """
    paths = config.known_args_namespace.file_or_dir
    words = [*shlex.split(os.environ.get("PYTEST_ADDOPTS", "")), *map(str, config.invocation_params.args)]
    for option, value in pairwise(words):
        if not option.startswith("--fencepost-") or "=" in option or value in paths or not os.path.exists(value):
            continue
        from fencepost.base.pytest_private import root_and_ini_file  # noqa: PLC0415 - see above

        intended = root_and_ini_file(config, paths)
        if intended not in ((config.rootpath, config.inipath), root_and_ini_file(config, [value, *paths])):
            raise pytest.UsageError(
                f"pytest has taken {value} for a path of tests, and so {config.rootpath} for the rootdir; "
                f"write {option}={shlex.quote(value)}"
            )


class _PlainImports:
    """A finder that comes before pytest's. That would rewrite the assertions of Fencepost, which takes seconds."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None, _target: ModuleType | None = None, /) -> ModuleSpec | None:
        return PathFinder.find_spec(name, path) if name.startswith("fencepost.") else None


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "fencepost_replay(*tests, settings=None): run those first, and replay their requests in this one"
    )
    config.pluginmanager.register(_RefusalSummary(), "fencepost-refusals")
    if not config.getoption("fencepost"):
        _reject_other_options(config)
    elif not any(config.getoption(name, default=None) for name in _OPTIONS_THAT_RUN_NO_TEST):
        if problem := _platform_problem():
            raise pytest.UsageError(problem)
        from fencepost.web.plugin.registration import register  # noqa: PLC0415 - see above

        register(config)


def _platform_problem() -> str | None:
    """Ask this before importing the engine, which is impossible on Windows."""
    from fencepost.base.errors import ConfigError  # noqa: PLC0415 - see above
    from fencepost.base.host import require_supported_platform  # noqa: PLC0415 - see above

    try:
        require_supported_platform()
    except ConfigError as error:
        return str(error)
    return None


def _reject_other_options(config: pytest.Config) -> None:
    """Those in ``addopts`` are allowed: they configure the runs that do have the flag."""
    for argument in map(str, config.invocation_params.args):
        if argument.startswith("--fencepost-"):
            raise pytest.UsageError(f"{argument.partition('=')[0]} has no effect without --fencepost; add that flag")


class _RefusalSummary:
    """Lists the tests in which ``fencepost.race`` has tolerated a refusal that an actor raised to its caller."""

    def __init__(self) -> None:
        self._refusals_by_test: dict[str, set[str]] = {}

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        notices = sys.modules.get("fencepost.races.notices")  # only there if a test uses `race`
        if notices and (refusals := notices.take_raised_refusals()):
            # xdist sends all attributes of a report to the controller. `user_properties` would end up in JUnit XML.
            vars(report)["fencepost_refusals"] = refusals
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if refusals := getattr(report, "fencepost_refusals", None):
            self._refusals_by_test.setdefault(report.nodeid, set()).update(refusals)

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        if not self._refusals_by_test:
            return
        terminalreporter.section("refusals that fencepost.race tolerated", yellow=True)
        for test, refusals in sorted(self._refusals_by_test.items()):
            terminalreporter.line(f"{test}: {', '.join(sorted(refusals))}")
        terminalreporter.line("an actor raised each of these to its caller; pass tolerate=() to make that a failure")


@pytest.fixture
def fencepost_postgres() -> Iterator[str]:
    """A fixture with the URL of a new, empty PostgreSQL database, on which ``fencepost.race`` works."""
    if problem := _platform_problem():
        pytest.fail(problem, pytrace=False)
    from fencepost.races.postgres import postgres  # noqa: PLC0415 - see above

    with postgres() as url:
        yield url


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None]:
    tests = [item for item in items if item.get_closest_marker("fencepost_replay")]
    if tests and (problem := _platform_problem()):
        for test in tests:
            test.add_marker(pytest.mark.skip(reason=problem))
    elif tests:
        from fencepost.web.plugin.regression import prepare  # noqa: PLC0415 - see above

        prepare(config, items)
    return (yield)


@pytest.fixture
def fencepost_replay(request: pytest.FixtureRequest) -> Iterator[object]:
    """A ``ReplayFixture``, which turns the requests of another test into actors for ``fencepost.race``.

    Name that test with ``@pytest.mark.fencepost_replay(NODE_ID, settings=None)``. It runs first, with its fixtures and
    mocks. ``settings`` is a dict of production settings, as for ``--fencepost-setting``.
    """
    from fencepost.web.plugin.regression import replay_for  # noqa: PLC0415 - see above

    replay = replay_for(request.node)
    yield replay
    replay.close()
