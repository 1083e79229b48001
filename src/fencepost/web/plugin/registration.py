"""Registers the pytest hooks of ``--fencepost``. ``_fencepost_pytest`` imports this only if that flag is given."""

import contextlib
from dataclasses import replace
from typing import Any

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.data.options import Options
from fencepost.web.plugin.base_revision.respondent import RESPONDENT, register_respondent
from fencepost.web.plugin.changed import WATCH
from fencepost.web.plugin.configuration import options_of, report_options_of, results_directory_of
from fencepost.web.plugin.recording import RecordingHooks
from fencepost.web.plugin.reporting import ReportingHooks
from fencepost.web.plugin.second_pass import PLUGIN_NAME, REPORTING_PLUGIN, SecondPass
from fencepost.web.reporting.acceptance import read_entries
from fencepost.web.reporting.files import withdraw_green_reports
from fencepost.web.service.launcher import running_service

SOCKET_KEY = "fencepost_socket"


def register(config: pytest.Config) -> None:
    """Register the hooks of this process.

    With pytest-xdist, each worker records its own tests, and the main process has the service and the report.
    """
    resources = contextlib.ExitStack()
    config.add_cleanup(resources.close)
    register_respondent(config)
    if RESPONDENT not in config.stash:
        with contextlib.suppress(OSError):  # the end of the run reports that it cannot write there
            withdraw_green_reports(results_directory_of(config))
    try:
        options = options_of(config)
        if respondent := config.stash.get(RESPONDENT, None):
            options = replace(options, focus=respondent.focus)
        if worker_input := getattr(config, "workerinput", None):
            recording = RecordingHooks(worker_input[SOCKET_KEY], options, config.stash.get(WATCH, None))
        else:
            recording = _register_main_process(config, options, resources)
    except ConfigError as error:
        raise pytest.UsageError(str(error)) from None
    resources.callback(recording.close)
    config.pluginmanager.register(recording, "fencepost-recording")


def _register_main_process(config: pytest.Config, options: Options, resources: contextlib.ExitStack) -> RecordingHooks:
    report_options = report_options_of(config, options)
    entries = read_entries(report_options.accepted_path)
    path = resources.enter_context(running_service(options))
    reporting = ReportingHooks(config, path, report_options, entries)
    config.pluginmanager.register(reporting, REPORTING_PLUGIN)
    config.pluginmanager.register(_Workers(path), "fencepost-workers")
    recording = RecordingHooks(path, options, config.stash.get(WATCH, None), reporting.wait_for_room)
    if recording.may_have_two_passes:
        reporting.second_pass = SecondPass(config, path, recording, options.max_pairs)
        resources.callback(reporting.second_pass.close)
        config.pluginmanager.register(reporting.second_pass, PLUGIN_NAME)
    return recording


class _Workers:
    """Tells the workers of pytest-xdist where the service is."""

    def __init__(self, path: str) -> None:
        self._path = path

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput[SOCKET_KEY] = self._path
