"""``tox run -e gate``, in a copy of the project: from a planted bug to its fix, and what each argument runs."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import textwrap
from pathlib import Path

import psutil
import pytest

from tests.gate.techniques.support import needs_strace
from tests.harness.changes import HEARTBEAT_FILES, add_heartbeat
from tests.harness.project import ROOT, add_rule, append, edit, gate, harness, paste, run, work_in_a_copy
from tests.waiting import eventually

LOST_PLACE = ("ORDER BY seq LIMIT", "ORDER BY attempts > 1, seq LIMIT")
NO_SYNC = ("    if directory:\n        _sync_directory(directory)\n", "")
EARLY_COMMIT = ('_reach(fault, "after-total")', 'con.executescript("BEGIN"); _reach(fault, "after-total")')
EARLY_AUDIT = ('_reach(fault, "after-audit")', 'con.executescript("BEGIN IMMEDIATE"); _reach(fault, "after-audit")')

UP_TO_THE_DEADLINE = "lambda c: c.job.lease_until != c.new.lease_until == c.job.deadline"
BROKEN_HEARTBEATS = [
    (
        "_row(con, _HELD, held)\n        if row is None or",
        '_row(con, _HELD, {**held, "now_ms": 0})\n        if row is None or',
        "heartbeat() is {",
    ),
    ('"lease_ms", lease_ms)\n\n    def extend', '"delay_ms", lease_ms)\n\n    def extend', "lease_ms = 0 is accepted"),
    (
        "    def extend() -> dict[str, Any] | None:\n        row = _row(con, _HELD, held)\n",
        "    row = _row(con, _HELD, held)\n\n    def extend():\n",
        "within_one_begin_immediate[worker.heartbeat]",
    ),
]
"""One extends an expired lease, one accepts a duration of 0, and one checks the ticket before it takes the lock."""
NOT_NEEDED = ["fencepost", "_fencepost_pytest", "pytest_timeout", "black", "jinja2", "rich", "sqlglot", "time_machine"]

# The engine takes minutes, so most tests replace it with this program.
STAND_IN = "import sys; print('engine:', *sys.argv[1:]); print('::error::annotation'); sys.exit({status})"
PROBE = """
import os, pathlib, pytest
from hypothesis import core

@pytest.mark.parametrize("number", range(8))
def test_seed(number):
    pathlib.Path(f"seed {core.global_force_seed} on {os.environ['PYTEST_XDIST_WORKER']}").touch()
"""

# Some tests run most of the harness, which can come near the default timeout on a busy machine.
pytestmark = [pytest.mark.integration, pytest.mark.timeout(600)]


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    work_in_a_copy(tmp_path, monkeypatch)


def replace_engine(status=0, program=STAND_IN):
    edit(".ci/gate.py", '"-P", "-m", "fencepost", "gate"', f'"-c", {program.format(status=status)!r}')


def replace_stateful_tests(source):
    for file in Path("stateful_tests").glob("test_*.py"):
        file.unlink()
    tests = [f"@pytest.mark.{mark}\ndef test_{mark}(): pass" for mark in ("model_check", "machine")]
    Path("stateful_tests/test_first.py").write_text("\n".join(["import pytest", *tests]))
    Path("stateful_tests/test_it.py").write_text(source)


def readme_lines():
    """Return the output that the README shows for a failed gate."""
    block = re.search(r"^```text\n(seed .*?)^```", (ROOT / "README.md").read_text(), re.MULTILINE | re.DOTALL)[1]
    return [line for line in block.replace(".tox/gate/bin/python", sys.executable).splitlines() if line != "..."]


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_a_bug_is_shown_reproduced_kept_as_a_test_and_fixed():
    assert "'s/{}/{}/'".format(*LOST_PLACE) in (ROOT / "docs/lease-queue.md").read_text()
    edit("worker.py", *LOST_PLACE)
    red = gate("--seed", "1")
    lines = red.stdout.splitlines()
    assert (red.returncode, lines[-1]) == (1, "verdict: invalid")
    assert len(lines) <= 60
    assert [line for line in readme_lines() if line not in lines] == []
    verdict = json.loads(Path("fencepost-results/verdict.json").read_text())
    assert (verdict["verdict"], verdict["seed"]) == ("valid", 1)  # only Hypothesis finds this bug, not the engine
    assert "\nchaos           18 passed in " in red.stdout

    again = paste(red.stdout, "reproduce")
    assert again.returncode == 1
    assert re.search(r"    con = .*regressions/", red.stdout, re.DOTALL)[0] in again.stdout

    assert paste(red.stdout, "keep as a regression test").returncode == 0
    (file,) = Path("stateful_tests/regressions").glob("test_*.py")
    assert file.read_text() == (ROOT / file).read_text(), "the project ships this test"
    kept = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/regressions"]
    assert run(*kept).returncode == 1
    assert run(sys.executable, "-m", "ruff", "check", "stateful_tests").returncode == 0

    shutil.move("worker.py", "broken.py")
    shutil.copy(ROOT / "worker.py", ".")
    assert run(*kept, "--worker", "broken.py").returncode == 1
    assert paste(red.stdout, "reproduce").returncode == 0
    replace_engine()
    green = gate("--seed", "1", "--worker", "worker.py")
    assert green.returncode == 0
    assert green.stdout.splitlines()[1].startswith("regressions     1 passed in")


def test_a_new_seed_reaches_every_part_and_a_failed_experiment_can_be_repeated():
    replace_engine()
    replace_stateful_tests(PROBE)
    shutil.copy("client.py", "my client.py")
    edit("my client.py", *EARLY_COMMIT)
    red = gate("--client", "my client.py", "-n", "2", "--results", "out")
    seed = re.match(r"seed (\d+) ", red.stdout)[1]
    assert red.returncode == 1
    assert {file.name for file in Path().glob("seed *")} == {f"seed {seed} on gw0", f"seed {seed} on gw1"}
    assert f"engine: --seed={seed} --client my client.py" in Path("out/gate.log").read_text()
    assert "\n::error::annotation\n" in red.stdout
    assert Path(re.search(r"^database: (out/\S+\.db)", red.stdout, re.MULTILINE)[1]).exists()
    again = paste(red.stdout, "reproduce").stdout
    assert again.startswith(f"seed {seed}\n")
    assert again.endswith("0 passed, 1 failed\n")


@pytest.mark.slow
def test_x_stops_at_the_first_failure_and_a_kill_is_kept_as_a_test():
    replace_engine()
    edit("worker.py", *EARLY_AUDIT)
    earlier_verdict = Path("fencepost-results/verdict.json")
    earlier_verdict.parent.mkdir()
    earlier_verdict.write_text('{"verdict": "valid", "seed": 1}')
    red = gate("-x", "--worker", "worker.py")
    assert not earlier_verdict.exists()
    assert (red.returncode, red.stdout.splitlines()[-1]) == (1, "verdict: invalid")
    assert 'note="why")  # SIGKILL at after-audit\n' in red.stdout
    assert not re.search(r"^(chaos|properties|engine|also failed)", red.stdout, re.MULTILINE)

    paste(red.stdout, "keep as a regression test")
    assert "\nregressions     0 passed, 1 failed" in gate("-x").stdout
    shutil.copy(ROOT / "worker.py", ".")
    assert run(sys.executable, "-m", "pytest", "-n0", "stateful_tests/regressions").returncode == 0


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_an_operation_is_added_as_the_manual_says():
    add_heartbeat("worker.py")
    unchecked = harness("-x", "-n1", "--worker", "worker.py")
    assert unchecked.returncode == 1
    assert "error: nothing checks heartbeat of worker.py" in unchecked.stdout

    add_heartbeat(*HEARTBEAT_FILES[1:])
    assert harness("--strict", "--worker", "worker.py").returncode == 0
    assert "worker: SIGKILL heartbeat at after-heartbeat: rolled back" in Path("fencepost-results/gate.log").read_text()

    correct = Path("worker.py").read_text()
    for old, new, message in BROKEN_HEARTBEATS:
        assert correct.count(old) == 1
        Path("worker.py").write_text(correct.replace(old, new))
        assert message in run(sys.executable, "-m", "pytest", "-n0", "-x", "stateful_tests", "-k", "heartbeat").stdout


@pytest.mark.slow
def test_a_design_bug_is_reported_as_the_manual_shows():
    add_heartbeat()
    by_owner = '"SELECT lease_until, deadline FROM jobs WHERE id = :id AND owner = :owner AND :now_ms < lease_until"'
    edit("worker.py", "_HELD, held)\n        if row is None or", f"{by_owner}, held)\n        if row is None or")
    edit("worker.py", 'min(ticket["lease_until"] +', "min(row[0] +")
    is_owner = "(job.id, job.owner) == (ticket.id, ticket.owner) and now_ms < job."
    edit("model/worker.py", "ticket == ticket_of(job) and now_ms < ticket.", is_owner)
    edit("model/worker.py", "min(ticket.lease_until +", "min(job.lease_until +")
    edit("model/worker.py", "ticket_of(extended)", "ticket._replace(lease_until=extended.lease_until)")
    output = harness("--worker", "worker.py").stdout
    shown = re.search(r"```text\n(error: heartbeat.*?)```", (ROOT / "docs/lease-queue.md").read_text(), re.DOTALL)[1]
    assert [part for part in shown.split("...\n") if part not in output] == []


@pytest.mark.slow
def test_an_operation_that_can_never_succeed_fails_with_a_message():
    add_heartbeat()
    append(
        "stateful_tests/cases/situations.py",
        f'SITUATIONS["heartbeat"] = {{"up to the deadline": {UP_TO_THE_DEADLINE}}}',
    )
    edit("model/worker.py", "now_ms < ticket.lease_until < job.deadline", "False")
    edit("worker.py", 'if row is None or ticket["lease_until"] >= row[1]:', "if True:")
    assert "no call of heartbeat has changed the state" in run(sys.executable, "-m", "chaos", "-k", "heartbeat").stdout
    process = harness("-x", "--worker", "worker.py")
    assert process.returncode == 1
    assert "error: in the model check, no call of heartbeat changes a row" in process.stdout
    process = run(sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_worker.py")
    assert "no sequence has reached heartbeat: up to the deadline; heartbeat: SIGKILL at " in process.stdout


def test_a_situation_of_an_unknown_operation_is_an_error():
    append("stateful_tests/cases/situations.py", 'SITUATIONS["clam"] = {}')
    process = run(sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_client.py")
    assert process.returncode != 0
    assert "SITUATIONS has clam, but" in process.stdout


@pytest.mark.slow
def test_an_operation_may_have_the_name_of_a_method_of_its_machine():
    """The program is wrong only after three events, so no prefix shows the bug."""
    append("model/client.py", "def seq(state): return state, len(state.ledger)")
    append("model/operations.py", 'RECEIVER += (Operation(client.seq, []),)\nOPERATIONS["seq"] = RECEIVER[-1]')
    append("client.py", 'def seq(con): return min(2, con.execute("SELECT count(*) FROM ledger").fetchone()[0])')
    command = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_client.py"]
    rule = '@rule()\ndef call_seq(self):\n    self.both(Call("seq"))'
    assert textwrap.indent(rule, "    ") in run(*command).stdout
    add_rule(rule, "client")
    assert "seq() is 2, expected 3" in run(*command).stdout


@pytest.mark.slow
def test_a_public_helper_fails_only_in_the_projects_own_file():
    Path("client.py").write_text(Path("client.py").read_text() + "\n\ndef helper(): pass\n")
    shutil.copy("client.py", "mine.py")
    command = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_client.py", "-k", "unchecked"]
    assert "nothing checks helper of client.py" in run(*command).stdout
    assert run(*command, "--client", "mine.py").returncode == 0


@pytest.mark.slow
def test_the_harness_needs_three_packages_and_shows_its_coverage(monkeypatch):
    """The other packages of this environment are hidden, Fencepost among them."""
    Path("hidden").mkdir()
    Path("hidden/sitecustomize.py").write_text(f"import sys; sys.modules.update(dict.fromkeys({NOT_NEEDED}))")
    monkeypatch.setenv("PYTHONPATH", str(Path("hidden").resolve()))
    process = harness("--client", "client.py")
    assert process.returncode == 0
    assert re.search(r"model/client.py: \d+ states, [\d,]+ transitions \(calls <= 4, ledger <= 3\)\n", process.stdout)
    assert re.search(r"client.py: \d+ situations, and \d+ random sequences of [\d,]+ calls\n", process.stdout)


@pytest.mark.slow
def test_the_statistics_of_hypothesis_show_the_situations():
    process = run(
        sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_client.py", "--hypothesis-show-statistics"
    )
    assert re.search(r"\d%, apply_event: a gap of one event\n", process.stdout)


@pytest.mark.parametrize(("arguments", "has_note"), [("worker_postgres.py -x", True), ("worker.py", False)])
def test_the_light_environment_names_the_full_one_for_other_files(monkeypatch, arguments, has_note):
    replace_engine()
    monkeypatch.setenv("TOX_ENV_NAME", "gate")
    assert (f"run: tox run -e gate-full -- {arguments}\n" in gate(*arguments.split()).stdout) == has_note


@pytest.mark.parametrize(
    "arguments",
    [
        "worker.py",
        "-k kill",
        "--worker worker.py worker.py::kill[short]",
        "--collect-only",
        "--worker worker_postgres.py",
        "--worker missing.py",
    ],
)
def test_some_arguments_run_only_the_engine(arguments):
    replace_engine(status=2)
    process = gate(*arguments.split(), "--hypothesis-seed=7")
    strict = "" if "missing" in arguments else " --strict"
    note = "note: worker_postgres.py uses a database server, so only the engine checks it\n"
    assert process.returncode == 2
    assert process.stdout.startswith(f"{note if 'postgres' in arguments else ''}engine: --seed=7 {arguments}{strict}\n")


def test_widen_is_refused_if_only_the_engine_runs():
    process = gate("worker.py", "--widen", "1")
    assert process.returncode == 2
    assert "error: --widen is for the harness" in process.stdout


@pytest.mark.essential
def test_with_block_network_a_solution_never_runs_outside_the_guard():
    replace_engine()
    Path("mine.py").write_text("open('imported', 'w').close()")
    process = gate("--worker", "mine.py", "--block-network")
    assert not Path("imported").exists()
    assert process.stdout.startswith("note: the harness cannot block the network, so only the engine runs\nengine: ")


@pytest.mark.slow
def test_a_kept_regression_test_runs_whatever_its_name():
    replace_engine()
    replace_stateful_tests(PROBE)
    Path("stateful_tests/regressions/test_mine.py").write_text("def test_event_from_a_worker(client): assert 1 == 2")
    process = gate("--client", "client.py")
    assert process.returncode == 1
    assert "--> regressions/test_mine.py::test_event_from_a_worker" in process.stdout


@pytest.mark.parametrize(("of_engine", "of_gate"), [(0, 1), (1, 1), (2, 2)])
def test_a_file_that_opens_no_database_is_one_failure(of_engine, of_gate):
    replace_engine(of_engine)
    process = gate("--worker", "client.py")
    assert process.returncode == of_gate
    assert process.stdout.count("has no attribute 'open_queue'") == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "status"),
    [("--seed 7", 1), ("--client client.py -x", 1), ("--client mine.py", 0), ("--client mine.py --strict", 1)],
)
def test_a_should_clause_fails_the_shipped_files_and_a_strict_gate(arguments, status):
    replace_engine()
    shutil.copy("client.py", "mine.py")
    replace_stateful_tests(f"{PROBE}\n@pytest.mark.should\ndef test_advice_for_the_client(): assert False")
    assert gate(*arguments.split()).returncode == status


@pytest.mark.slow
@needs_strace
@pytest.mark.parametrize(
    ("arguments", "status"),
    [("-x worker.py", 1), ("--worker mine.py", 0), ("--worker worker.py --client other.py", 1)],
)
def test_a_commit_that_a_power_loss_undoes_is_only_a_warning_in_another_solution(arguments, status):
    edit("worker.py", *NO_SYNC)
    shutil.copy("worker.py", "mine.py")
    shutil.copy("client.py", "other.py")
    process = gate(*arguments.split(), "-k", "power_cut", "--effort", "0.1")
    assert process.returncode == status
    assert "power loss" in process.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "for_the_engine", "sequences"),
    [
        ("--client client.py --effort 0.5", "--strict --effort=0.1 --deselect=client.py::interleave[receive]", 15),
        ("--client client.py --effort 5", "--strict --effort=1", 150),
        ("--client mine.py --effort 2", "", 60),
    ],
)
def test_the_effort_scales_both_the_harness_and_the_engine(arguments, for_the_engine, sequences):
    replace_engine()
    shutil.copy("client.py", "mine.py")
    replace_stateful_tests(
        f"from stateful_tests.cases.effort import examples\ndef test_it(): assert examples(30).max_examples == {sequences}"
    )
    process = gate("--seed", "1", *arguments.split())
    assert process.returncode == 0
    assert f"engine: --seed=1 {arguments} {for_the_engine}".strip() in process.stdout.splitlines()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("import missing", "error: cannot be imported"),
        ("", "error: no property has run"),
        ("import os\ndef test_exit(): os._exit(0)", "error: a call hung or ended its process"),
        ("import signal\ndef test_hang(): signal.pause()", "error: a call hung"),
        (PROBE.replace("(8)", "(99)") + "    raise ValueError('a line\\n' * 99)", "  and 91 more"),
    ],
    ids=["import", "no tests", "exit", "hang", "many"],
)
def test_however_the_tests_fail_the_gate_fails_briefly(source, message):
    replace_engine()
    replace_stateful_tests(source)
    edit("stateful_tests/parts.py", "HANG_TIMEOUT_S = 300", "HANG_TIMEOUT_S = 5")
    process = gate("--client", "client.py")
    assert process.returncode == 1
    assert message in process.stdout
    assert len(process.stdout.splitlines()) <= 60


@pytest.mark.slow
@pytest.mark.parametrize("part", ["stateful_tests", "engine"])
@pytest.mark.essential
def test_ctrl_c_leaves_no_process_behind(part):
    wait = "import pathlib, time; pathlib.Path('waiting').touch(); time.sleep(600)"
    replace_engine(program=wait)
    replace_stateful_tests(f"def test_it(): {'assert 1 == 2' if part == 'engine' else wait}")
    command = [sys.executable, ".ci/gate.py", "--client", "client.py"]
    with psutil.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, process_group=0) as process:
        eventually(Path("waiting").exists)
        children = process.children(recursive=True)
        os.killpg(process.pid, signal.SIGINT)  # to the whole group, as a terminal does
        output, errors = process.communicate()
    assert process.returncode == 130
    assert errors.endswith("interrupted\n")
    assert ("error: assert 1 == 2" in output) == (part == "engine")
    assert [child for child in children if child.is_running()] == []
