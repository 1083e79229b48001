"""The pytest hooks for regression tests. ``_fencepost_pytest`` registers them only if it has collected such a test."""

import contextlib
from collections.abc import Generator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from itertools import pairwise
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.private import UnsupportedRelease
from fencepost.base.pytest_private import check_for_regression_tests, copy_node_id, run_test
from fencepost.base.signatures import signature_of
from fencepost.races.public import RaceFound
from fencepost.schedules.executions import Inconclusive
from fencepost.storage.postgres.server import Databases, choose_server
from fencepost.storage.scratch import scratch_directory
from fencepost.web.data.options import Options
from fencepost.web.data.production_settings import parse_settings
from fencepost.web.data.results import Results
from fencepost.web.data.shards import Shard
from fencepost.web.execution.database.copies import Copies
from fencepost.web.execution.replayer import Workspace
from fencepost.web.plugin.configuration import command_for, options_of, report_options_of, scope_of
from fencepost.web.regression.failures import rewrite_failure
from fencepost.web.regression.fixture import ReplayFixture
from fencepost.web.regression.originals import (
    MARKER,
    OTHER_ORIGINALS,
    REGRESSION_TEST,
    Marked,
    OriginalRun,
    running,
    stand_in_for,
)
from fencepost.web.reporting.acceptance import Acceptance, read_entries
from fencepost.web.reporting.report import Report

PLUGIN_NAME = "fencepost-regression"

ORIGINAL_RUN = pytest.StashKey[Sequence[OriginalRun] | Inconclusive]()
_FIXTURE = pytest.StashKey[ReplayFixture]()


def prepare(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Replace each regression test by its original. One that has none stays, and fails with the reason."""
    if not config.pluginmanager.has_plugin(PLUGIN_NAME):
        config.pluginmanager.register(RegressionTests(config), PLUGIN_NAME)
    for index, item in enumerate(items):
        if item.get_closest_marker(MARKER):
            try:
                check_for_regression_tests()
                items[index] = stand_in_for(item, items)
                _drop_automatic_fixtures(item)
            except Inconclusive as error:
                item.stash[ORIGINAL_RUN] = error
            except UnsupportedRelease as error:
                item.stash[ORIGINAL_RUN] = Inconclusive(str(error))


def _drop_automatic_fixtures(test: pytest.Item) -> None:
    """Remove the autouse fixtures of a regression test.

    They are meant for the application, and the original gets them. A frozen clock would break the race itself.
    """
    if isinstance(test, pytest.Function):
        requested = set(signature_of(test.function).parameters)
        requested.update(name for mark in test.iter_markers("usefixtures") for name in mark.args)
        test.fixturenames = [name for name in test.fixturenames if name in requested]


def replay_for(test: pytest.Item) -> ReplayFixture:
    """Return the fixture for a regression test whose originals have run. The caller must close it."""
    __tracebackhide__ = True
    marked = Marked.on(test)
    originals = test.stash[ORIGINAL_RUN]
    if isinstance(originals, Inconclusive):
        raise originals.with_traceback(None)
    for original in originals:
        if original.skip_reason is not None:
            pytest.skip(f"{original.test} is skipped: {original.skip_reason}")
    plugin = test.config.pluginmanager.get_plugin(PLUGIN_NAME)
    assert isinstance(plugin, RegressionTests)  # it has run the original
    try:
        options = replace(options_of(test.config), shard=Shard())  # like any other test, it runs whole in each shard
        own_settings = parse_settings(f"{name}={value!r}" for name, value in marked.settings.items())
        workspace = plugin.workspace(replace(options, settings={**options.settings, **own_settings}))
    except ConfigError as error:
        raise Inconclusive(str(error)) from None
    test.stash[_FIXTURE] = ReplayFixture(originals, workspace, partial(_acceptance_of, test.config, options))
    return test.stash[_FIXTURE]


def _acceptance_of(config: pytest.Config, options: Options, results: Results) -> Acceptance:
    report_options = report_options_of(config, options)
    entries = read_entries(report_options.accepted_path)
    return Report(results=results, scope=scope_of(config), options=report_options, entries=entries).acceptance


class RegressionTests:
    """The hooks that run each regression test after its originals, and the resources that those tests share."""

    def __init__(self, config: pytest.Config) -> None:
        self._resources = contextlib.ExitStack()
        config.add_cleanup(self._resources.close)

    def workspace(self, options: Options) -> Workspace:
        return Workspace(self._copies, self._scratch, options)

    @cached_property
    def _copies(self) -> Copies:
        """The copies of the database. They last for the session, so that the tables are created only once."""
        server = choose_server(None)
        self._resources.callback(Databases(server).drop_all)
        return self._resources.enter_context(contextlib.closing(Copies(server, self._new_directory())))

    @cached_property
    def _scratch(self) -> str:
        return str(self._new_directory())

    def _new_directory(self) -> Path:
        return self._resources.enter_context(scratch_directory())

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
        """Run the originals without a report. The regression test follows when their mocks and clocks are gone."""
        test = item.stash.get(REGRESSION_TEST, None)
        if test is None:
            return None
        copy_node_id(item, test)  # pytest-xdist may have added a group
        test.ihook.pytest_runtest_logstart(nodeid=test.nodeid, location=test.location)
        with contextlib.ExitStack() as stack:
            items = pairwise([item, *item.stash[OTHER_ORIGINALS], test])
            test.stash[ORIGINAL_RUN] = [stack.enter_context(running(*each)) for each in items]
            run_test(test, nextitem=nextitem)
        test.ihook.pytest_runtest_logfinish(nodeid=test.nodeid, location=test.location)
        return True

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None]:
        """Report a failure in the terms of requests, and an obstacle as inconclusive.

        To ``race``, a replay that gives up looks like an actor that fails. But it says nothing about the bug.
        """
        __tracebackhide__ = True
        fixture = item.stash.get(_FIXTURE, None)
        try:
            return (yield)
        except RaceFound as error:
            if fixture and not fixture.dispatcher.obstacle:
                rewrite_failure(error, fixture.dispatcher.requests, partial(command_for, item.config))
            raise
        finally:
            if fixture and fixture.dispatcher.obstacle:
                raise fixture.dispatcher.obstacle.with_traceback(None) from None
