"""The pytest hooks of ``--fencepost``. ``_fencepost_pytest`` registers them only if that flag is given."""

import ast
import contextlib
import json
from collections.abc import Generator
from typing import Any

import pytest

from fencepost.errors import ConfigError
from fencepost.host import require_linux, usable_cpus
from fencepost.web.channel import Channel
from fencepost.web.examination.client import running_service
from fencepost.web.jobs import AwaitProgress, Collect
from fencepost.web.options import DEFAULT_BUDGET, Options
from fencepost.web.recording.recorder import Recorder
from fencepost.web.recording.selection import submit_new
from fencepost.web.reporting.json_report import as_json
from fencepost.web.reporting.terminal import summary_lines
from fencepost.web.results import Results

SOCKET_KEY = "fencepost_socket"


def register(config: pytest.Config) -> None:
    """With pytest-xdist, each worker records its own tests, and the main process has the service and the report."""
    resources = contextlib.ExitStack()
    config.add_cleanup(resources.close)
    if worker_input := getattr(config, "workerinput", None):
        path = worker_input[SOCKET_KEY]
    else:
        try:
            require_linux()
            path = resources.enter_context(running_service(_options(config)))
        except ConfigError as error:
            raise pytest.UsageError(str(error)) from None
        config.pluginmanager.register(Reporting(config, path), "fencepost-reporting")
    recorder = Recorder()
    resources.enter_context(recorder.installed())
    service = resources.enter_context(contextlib.closing(Channel.connect(path)))
    config.pluginmanager.register(Recording(recorder, service), "fencepost-recording")


def _options(config: pytest.Config) -> Options:
    settings = {}
    for text in [*config.getini("fencepost_settings"), *config.getoption("fencepost_settings")]:
        name, _, value = text.partition("=")
        try:
            settings[name.strip()] = ast.literal_eval(value.strip())
        except (ValueError, SyntaxError):
            raise ConfigError(f"invalid setting {text!r}; expected NAME=VALUE, as in ATOMIC_REQUESTS=True") from None
    budget = config.getoption("fencepost_budget")
    if budget is not None and budget < 1:
        raise ConfigError("--fencepost-budget must be at least 1")
    return Options(processes=usable_cpus(), budget=budget or DEFAULT_BUDGET, settings=settings)


class Recording:
    def __init__(self, recorder: Recorder, service: Channel) -> None:
        self._recorder = recorder
        self._service = service

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        """Hand requests over only after their test, and outside of its timeout, since that may have to wait."""
        recorder = self._recorder
        recorder.test = item.nodeid
        result = yield
        submit_new(recorder.take_candidates(), self._service)
        if recorder.results.requests:
            self._service.ask(recorder.results)
            recorder.results = Results()
        return result

    def pytest_sessionfinish(self) -> None:
        for candidate in self._recorder.take_candidates():  # of a test that was interrupted
            candidate.checkpoint.close()


class Reporting:
    def __init__(self, config: pytest.Config, path: str) -> None:
        self._config = config
        self._path = path
        self._results = Results()

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput[SOCKET_KEY] = self._path

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self) -> Generator[None, object, object]:
        result = yield
        with contextlib.closing(Channel.connect(self._path)) as service:
            progress = service.ask(AwaitProgress(-1))
            while progress.done < progress.total:
                progress = service.ask(AwaitProgress(progress.done))
        return result

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        with contextlib.closing(Channel.connect(self._path)) as service:
            self._results = service.ask(Collect())
        if directory := self._config.getoption("fencepost_results"):
            directory.mkdir(parents=True, exist_ok=True)
            (directory / "web.json").write_text(json.dumps(as_json(self._results), indent=2))
        if session.exitstatus == pytest.ExitCode.OK and any(each.is_harmful for each in self._results.findings):
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        terminalreporter.section("fencepost")
        for line in summary_lines(self._results, verbose=self._config.get_verbosity() > 0):
            terminalreporter.line(line)
