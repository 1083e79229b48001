"""``python -m chaos fleet`` from end to end: its verdicts, what it keeps, and how it ends."""

import os
import re
import signal
import subprocess
import sys
from itertools import islice
from pathlib import Path

import psutil
import pytest

from chaos.fleet.faults import FAULTS, schedule
from chaos.fleet.history import read_events
from tests.harness import changes
from tests.harness.fleet_bugs import broken
from tests.harness.project import edit, paste, run, some_tests, work_in_a_copy
from tests.waiting import eventually

pytestmark = pytest.mark.slow

COMMAND = [sys.executable, "-m", "chaos"]
HISTORY = Path("fencepost-results/fleet/seed-1/history.jsonl")
BRIEFLY = ("--minutes", "0.05")


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    work_in_a_copy(tmp_path, monkeypatch)


def fleet(*arguments):
    return run(*COMMAND, "fleet", "--seed", "1", *map(str, arguments))


def has_logged(kind, file=HISTORY):
    return file.exists() and any(event["kind"] == kind for event in read_events(file))


@pytest.mark.parametrize("program", ["worker", "client"])
def test_a_shipped_program_passes_and_its_history_gets_the_same_verdict_again(program):
    process = fleet(f"--{program}", f"{program}.py", "--minutes", "0.2")
    assert (process.returncode, process.stdout.splitlines()[-1]) == (0, "verdict: valid")
    assert process.stdout.startswith("seed 1 (--seed 1 repeats the faults, but not the timing)\n")
    assert HISTORY.with_name("picture.png").read_bytes().startswith(b"\x89PNG")
    assert has_logged("fault")
    again = paste(process.stdout, "judge again")
    assert again.returncode == 0
    assert re.search(r"^calls checked.*?^largest", process.stdout, re.MULTILINE | re.DOTALL)[0].split() == (
        re.search(r"^calls checked.*?^largest", again.stdout, re.MULTILINE | re.DOTALL)[0].split()
    )

    HISTORY.write_text("".join(HISTORY.read_text().splitlines(keepends=True)[:50]))
    cut_short = paste(process.stdout, "judge again")
    assert cut_short.returncode == 2
    assert "the final rows, since the history ends early" in cut_short.stdout


@pytest.mark.parametrize(
    ("program", "bug"),
    [
        ("worker", "frees_the_leases"),
        ("worker", "chooses_before_the_lock"),
        ("worker", "deletes_the_journal"),
        ("client", "acknowledges_early"),
        ("client", "reads_the_cursor_before_the_lock"),
    ],
)
def test_a_bug_that_needs_several_processes_fails(program, bug, tmp_path):
    """Each takes a few seconds, as a rule. The run ends at its first problem."""
    process = fleet(f"--{program}", broken(program, bug, tmp_path), "--minutes", "3")
    assert process.returncode == 1
    (error,) = re.findall(r"^error at .*", process.stdout, re.MULTILINE)
    assert error in paste(process.stdout, "judge again").stdout


def test_a_failure_that_calls_in_sequence_repeat_is_kept_as_a_test():
    edit("worker.py", '"attempt": attempts + 1', '"attempt": 1')
    process = fleet("--minutes", "3")
    assert process.returncode == 1
    assert 'they fail there, too: claim()["attempt"] is 1, expected 2' in process.stdout
    assert len(re.findall(r"^    \w+\(con", process.stdout, re.MULTILINE)) <= 4
    paste(process.stdout, "keep as a regression test")
    assert some_tests("stateful_tests/regressions").returncode == 1
    edit("worker.py", '"attempt": 1,', '"attempt": attempts + 1,')
    assert some_tests("stateful_tests/regressions").returncode == 0


def test_a_queue_that_does_not_drain_fails():
    edit("chaos/fleet/conductor.py", "STALL_S = 30", "STALL_S = 1")
    edit(
        "worker.py",
        "    _ratio(jitter)\n    first_ms",
        '    raise sqlite3.OperationalError("database is locked")\n    first_ms',
    )
    process = fleet(*BRIEFLY, "--faults", "none")
    assert process.returncode == 1
    assert "the backlog does not drain after the last fault" in process.stdout


def test_a_queue_whose_finish_never_returns_is_not_valid():
    edit(
        "worker.py", "    return _write(con, settle, fault)", '    raise sqlite3.OperationalError("database is locked")'
    )
    process = fleet("--minutes", "0.15", "--faults", "none")
    assert process.returncode == 2
    assert "not checked in worker.py: finish(), of which no call has returned" in process.stdout


def test_a_worker_that_hangs_fails_even_if_the_others_drain_the_queue():
    edit("chaos/fleet/conductor.py", "STALL_S = 30", "STALL_S = 5")
    edit(
        "worker.py",
        "    first_ms = clock()\n",
        '    first_ms = clock()\n    owner == "worker-1" and os.read(os.pipe()[0], 1)\n',
    )
    process = fleet(*BRIEFLY, "--faults", "none")
    assert process.returncode == 1
    assert "a call hangs, in 1 of the processes" in process.stdout


def test_the_experiment_of_the_manual_adds_a_fault_and_a_hypothesis():
    Path("outage.py").write_text(changes.blocks_in("docs/chaos.md", "State your own hypothesis")["outage.py"])
    process = fleet("--minutes", "0.12", "--experiment", "outage.py", "--faults", "kill_all")
    assert re.search(r"^fault: kill_all +[1-9]", process.stdout, re.MULTILINE)
    edit("outage.py", "< 200", "< 0")
    process = paste(process.stdout, "judge again")
    assert process.returncode == 1
    assert "error: it is not true that the backlog stays small\n\n  assert max(run.backlog) < 0" in process.stdout


def test_the_bug_and_the_comparison_of_the_manual():
    Path("wal.py").write_text(Path("worker.py").read_text())
    changes.follow("Compare two journal modes", page="docs/chaos.md")
    assert fleet("--minutes", "0.1", "--worker", "wal.py").returncode == 0
    changes.follow("Plant a bug", page="docs/chaos.md")
    assert re.search(r"^error at .*fault +slow_reader", fleet("--minutes", "3").stdout, re.MULTILINE | re.DOTALL)


def test_two_files_are_compared_and_a_changed_queue_passes():
    changes.follow("A payload")
    changes.add_hooks()
    Path("other.py").write_text(Path("worker.py").read_text())
    process = fleet("--minutes", "0.1", "--worker", "worker.py", "--worker", "other.py")
    assert re.search(r"^verdict +valid +valid$", process.stdout, re.MULTILINE)
    assert {file.parent.name for file in HISTORY.parent.glob("*/history.jsonl")} == {"worker", "other"}


def test_a_seed_decides_when_each_fault_comes_and_what_it_draws():
    def turns(name, seed):
        return [(due_s, random.random()) for due_s, random in islice(schedule(name, seed), 5)]

    assert all(turns(name, 1) == turns(name, 1) != turns(name, 2) for name in FAULTS)


@pytest.mark.essential
def test_a_second_run_with_the_same_seed_keeps_the_files_of_the_first():
    HISTORY.parent.mkdir(parents=True)
    HISTORY.write_text("earlier")
    assert "history and database: fencepost-results/fleet/seed-1-2\n" in fleet("--minutes", "0.001").stdout
    assert HISTORY.read_text() == "earlier"


STOP_ALL = """
from pathlib import Path
from chaos.fleet import fault

@fault
def stop_all(fleet, random):
    for name in fleet.members:
        fleet.process(name).suspend()
    Path("stopped").touch()
    fleet.sleep(600)
"""


@pytest.mark.essential
@pytest.mark.parametrize("stop_signal", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=lambda number: number.name)
def test_no_process_survives_the_runner_even_if_it_is_stopped(stop_signal):
    Path("stop.py").write_text(STOP_ALL)
    command = [*COMMAND, "fleet", "--seed", "1", "--minutes", "10", "--experiment", "stop.py", "--faults", "stop_all"]
    with psutil.Popen(command, stdout=subprocess.PIPE, text=True, process_group=0) as process:
        eventually(Path("stopped").exists)
        children = process.children(recursive=True)
        os.killpg(process.pid, stop_signal)  # to the whole group, as a terminal does
        output, _ = process.communicate()

    def is_gone(child):
        try:
            return child.status() == psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return True

    assert len(children) == 10
    eventually(lambda: all(map(is_gone, children)))
    if stop_signal != signal.SIGKILL:
        assert process.returncode == 130
        assert re.search(r"^interrupted after \d+ s$.*^calls checked +[1-9]", output, re.MULTILINE | re.DOTALL)
        assert has_logged("drained")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("fleet --minutes 0", "--minutes must be a positive number"),
        ("fleet --minutes nan", "--minutes must be a positive number"),
        ("fleet --workers 0", "--workers must be from 1 to 64"),
        ("fleet --faults kil", "there is no fault 'kil' for this program; choose from kill, "),
        ("fleet --client client.py --faults skew", "there is no fault 'skew'"),
        ("fleet --worker missing.py", "missing.py is not a file"),
        ("fleet --worker client.py", "has no attribute 'open_queue'"),
        ("fleet --worker worker.py --client client.py", "not allowed with"),
        ("fleet --worker worker_postgres.py", "run `fencepost chaos worker_postgres.py`"),
        ("--worker worker_postgres.py", "run `fencepost chaos worker_postgres.py`"),
        ("fleet --experiment worker.py", "worker.py has no function with @fault or @steady_state"),
        ("fleet --experiment pyproject.toml", "cannot run pyproject.toml"),
        ("fleet --results worker.py", "worker.py"),
        ("judge worker.py", "worker.py:1 is not an event of a fleet"),
        ("judge missing", "No such file"),
    ],
)
def test_bad_input_gets_a_message(arguments, message):
    process = run(*COMMAND, *arguments.split())
    assert process.returncode == 2
    assert message in process.stdout
    assert "Traceback" not in process.stdout


def test_a_fault_that_was_asked_for_and_never_struck_is_a_gap():
    source = "import psutil\nfrom chaos.fleet import fault\n@fault\ndef mine(*_): raise psutil.NoSuchProcess(0)"
    Path("mine.py").write_text(source)
    process = fleet(*BRIEFLY, "--experiment", "mine.py", "--faults", "mine")
    for each in (process, paste(process.stdout, "judge again")):
        assert each.returncode == 2
        assert "not checked in worker.py: the fault mine, which has never struck" in each.stdout


def test_a_mistake_in_a_fault_is_not_blamed_on_the_program():
    Path("mine.py").write_text("from chaos.fleet import fault\n@fault\ndef mine(fleet, random): 1 / 0")
    process = fleet("--experiment", "mine.py", "--faults", "mine")
    assert process.returncode == 2
    assert "error: the fault mine raises ZeroDivisionError at mine.py:3" in process.stdout
