"""What is shown while the examination goes on."""

import io
import re
import time
from types import SimpleNamespace
from unittest import mock

from fencepost.findings.display import Display
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import Collect, Goal
from fencepost.web.reporting.monitor import Monitor
from tests.web.reporting.samples import crash, race, report_of, results_of


def output_of_waiting(seconds, *, is_terminal):
    clock = SimpleNamespace(now=0)

    def ask(question):
        if isinstance(question, Collect):
            return results_of(race(), crash("buy"))
        clock.now += 1
        return SimpleNamespace(revision=1, jobs=2, begun=1, finished=1, fixing=None, may_go_on=clock.now > seconds)

    stream = io.StringIO()
    stream.isatty = lambda: is_terminal
    service = SimpleNamespace(ask=ask, close=lambda: None)
    with (
        mock.patch.object(time, "monotonic", side_effect=lambda: clock.now),
        mock.patch.object(Channel, "connect", return_value=service),
    ):
        Monitor("", Display(stream), report_of).wait(Goal.END)
    return stream.getvalue()


def test_a_log_gets_ever_fewer_lines_and_the_headlines_only_of_a_long_run():
    output = output_of_waiting(800, is_terminal=False)
    assert re.findall(r"\((\d+) s\)", output) == ["30", "60", "120", "240", "480", "780"]
    assert output.count("so far: POST /buy shows") == 1
    assert output_of_waiting(20, is_terminal=False) == ""


def test_a_terminal_gets_each_finding_once():
    assert output_of_waiting(2, is_terminal=True).count("POST /buy shows") == 1
