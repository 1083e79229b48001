"""A pytest plugin that names each failure at once. A run that is killed at a time limit never prints its summary."""

import pytest


@pytest.hookimpl(trylast=True)  # the terminal reporter must be registered
def pytest_configure(config: pytest.Config) -> None:
    if terminal := config.pluginmanager.get_plugin("terminalreporter"):
        config.pluginmanager.register(EarlyFailures(terminal))


class EarlyFailures:
    def __init__(self, terminal: pytest.TerminalReporter) -> None:
        self.terminal = terminal

    @pytest.hookimpl(trylast=True)  # after the letter that stands for the test
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self.terminal.write(f"\n{report.nodeid} failed after {report.duration:.0f} s\n", flush=True)
