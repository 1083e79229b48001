"""``fencepost chaos`` on one machine."""

import re
import signal
from concurrent.futures import Future

import psutil
import pytest

from fencepost.base.verdicts import Verdict
from fencepost.cli.batches import BatchPool, BatchReport
from fencepost.cli.chaos import Campaign, Plan
from fencepost.cli.options import ChaosOptions
from fencepost.gate.report.log import NoticeLog
from fencepost.gate.results import Check, Result, Status
from fencepost.gate.runner.protocol import TechniqueInfo
from fencepost.gate.stats import Stat, Stats
from fencepost.sandbox.policy import Policy
from tests.cli.helpers import INBOX, fencepost, start_interruptible
from tests.storage.guard.support import NOTES

pytestmark = pytest.mark.slow


def chaos(directory, *arguments):
    return fencepost(directory, "chaos", *arguments)


def test_a_correct_target_survives(tmp_path):
    process = chaos(tmp_path, INBOX, "--minutes", 0.02, "--seed", 1, "--technique", "kill")
    assert (process.returncode, process.stderr) == (0, "")
    assert re.search(r"^  kill  passed .*\d", process.stdout, re.MULTILINE)


def test_even_the_shortest_campaign_has_concurrent_calls(tmp_path):
    process = chaos(tmp_path, INBOX, "--minutes", 0.0001, "--seed", 1)
    assert process.returncode == 0
    assert re.search(r"^  crowd +passed", process.stdout, re.MULTILINE)


def test_a_campaign_without_concurrent_calls_is_unknown(tmp_path, capsys):
    def submit(_batch):
        future = Future()
        future.set_result(BatchReport([(Check("kill", "put"), Result(Status.PASSED, stats=Stats({Stat("kills"): 1})))]))
        return future

    def verdict(*selected):
        unset = dict.fromkeys(["seed", "techniques", "cluster"])
        options = ChaosOptions(file=INBOX, minutes=1e-9, results=str(tmp_path), database="", policy=Policy(), **unset)
        plan = Plan({"kill": TechniqueInfo("", in_chaos=True)}, selected, survey="", sequential=[])
        return Campaign(options, plan, BatchPool(submit, size=1), NoticeLog(tmp_path)).run()

    assert verdict("kill") is Verdict.VALID
    assert verdict("crowd", "kill") is Verdict.UNKNOWN
    assert "not checked: inbox.py: no calls have run concurrently" in capsys.readouterr().out


def test_what_the_code_prints_is_discarded(tmp_path):
    noise = "print('noise', flush=True)"
    (tmp_path / "mine.py").write_text(f"{NOTES}{noise}\ndef note(file): {noise}; file.touch()\n")
    process = chaos(tmp_path, "mine.py", "--minutes", 0.01, "--seed", 1, "--technique", "kill")
    assert (process.returncode, process.stderr) == (0, "")
    assert "noise" not in process.stdout


def test_a_failure_comes_with_the_command_that_repeats_it(tmp_path, broken_inbox):
    process = chaos(tmp_path, broken_inbox, "--minutes", 0.02, "--technique", "crowd")
    assert process.returncode == 1
    assert "\n  reproduce: fencepost gate " in process.stdout
    assert "`crowd` depends on timing, so it can pass by chance" in process.stdout


def test_an_unknown_technique_is_refused_with_the_available_ones(tmp_path):
    process = chaos(tmp_path, INBOX, "--technique", "kill", "--technique", "flood")
    assert process.returncode == 2
    assert process.stdout.startswith(f"error: unknown technique `flood` (available for {INBOX}: crowd, kill")


@pytest.mark.parametrize(("option", "value"), [("--results", "file"), ("--cluster", "nowhere")])
def test_an_unusable_option_is_refused_before_the_campaign(tmp_path, option, value):
    (tmp_path / "file").touch()
    process = chaos(tmp_path, INBOX, "--minutes", 0.01, option, value)
    assert (process.returncode, process.stderr) == (2, "")
    assert value in process.stdout


def test_the_duration_must_be_positive(tmp_path):
    assert chaos(tmp_path, INBOX, "--minutes", 0).stderr.endswith("must be a finite number greater than 0\n")


def test_an_interrupt_leaves_no_process(tmp_path):
    with start_interruptible(tmp_path, "chaos", INBOX, "--minutes", 5) as process:
        assert process.stdout.readline().startswith("running checks for 5 minutes")
        descendants = []
        while not descendants:
            descendants = psutil.Process(process.pid).children(recursive=True)
        process.send_signal(signal.SIGINT)
        process.wait()
    assert process.returncode == 130
    gone, alive = psutil.wait_procs(descendants, timeout=30)
    assert gone
    assert not alive
