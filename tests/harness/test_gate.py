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
from tests.harness.project import (
    ROOT,
    add_rule,
    append,
    edit,
    gate,
    link_fencepost,
    paste,
    replace_fencepost_gate,
    run,
    some_tests,
    work_in_a_copy,
)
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
NOT_NEEDED = ["_fencepost_pytest", "pytest_timeout", "black", "jinja2", "rich", "sqlglot", "time_machine", "tomlkit"]
WITHOUT_OTHER_PACKAGES = f"""
import os, sys
sys.modules.update(dict.fromkeys({NOT_NEEDED}))
sys.path = [each for each in sys.path if not os.path.isfile(os.path.join(each, "fencepost", "__init__.py"))]
"""

PROBE = """
import os, pathlib, pytest
from hypothesis import core

@pytest.mark.parametrize("number", range(8))
def test_seed(number):
    pathlib.Path(f"seed {core.global_force_seed} on {os.environ['PYTEST_XDIST_WORKER']}").touch()
"""

# Some tests run most of the harness, which can come near the default timeout on a busy machine.
pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    work_in_a_copy(tmp_path, monkeypatch)


def replace_stateful_tests(source):
    shutil.rmtree("stateful_tests/properties")
    for file in Path("stateful_tests").glob("test_*.py"):
        file.unlink()
    Path("stateful_tests/test_declarations.py").write_text("def test_quickly(): pass")
    Path("stateful_tests/test_it.py").write_text(source)


def arguments_of_fencepost(process):
    return re.search(r"^fencepost gate:(.*)", process.stdout, re.MULTILINE)[1].split()


def tutorial_lines():
    """Return the output that the tutorial shows for a failed gate."""
    page = (ROOT / "docs/lease-queue.md").read_text()
    block = re.search(r"^```text\n(seed .*?)^```", page, re.MULTILINE | re.DOTALL)[1]
    return [line for line in block.replace(".tox/gate/bin/python", sys.executable).splitlines() if line != "..."]


@pytest.mark.timeout(1800)
def test_a_bug_is_shown_reproduced_kept_as_a_test_and_fixed():
    assert "'s/{}/{}/'".format(*LOST_PLACE) in (ROOT / "docs/lease-queue.md").read_text()
    edit("worker.py", *LOST_PLACE)
    red = gate("--seed", "1")
    lines = red.stdout.splitlines()
    assert (red.returncode, lines[-1]) == (1, "verdict: invalid")
    assert len(lines) <= 60
    assert [line for line in tutorial_lines() if line not in lines] == []
    assert 'claim()["id"] is "7"' in Path("fencepost-results/gate.log").read_text()

    again = paste(red.stdout, "reproduce")
    assert again.returncode == 1
    assert re.search(r"    con = .*regressions/", red.stdout, re.DOTALL)[0] in again.stdout

    assert paste(red.stdout, "keep as a regression test").returncode == 0
    (file,) = Path("stateful_tests/regressions").glob("test_*.py")
    assert file.read_text() == (ROOT / file).read_text(), "the project ships this test"
    kept = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/regressions"]
    assert run(*kept).returncode == 1
    assert run(sys.executable, "-m", "ruff", "check", "stateful_tests/regressions").returncode == 0

    shutil.move("worker.py", "broken.py")
    shutil.copy(ROOT / "worker.py", ".")
    assert run(*kept, "--worker", "broken.py").returncode == 1
    assert paste(red.stdout, "reproduce").returncode == 0
    replace_fencepost_gate()
    shutil.rmtree("stateful_tests/properties")
    green = gate("--seed", "1", "--worker", "worker.py", "--effort=0.1")
    assert green.returncode == 0
    assert "worker.py: 107 situations, and " in green.stdout
    assert "model/worker.py: 9,686 states" in green.stdout


def test_a_new_seed_reaches_each_process_and_fencepost_gate():
    replace_fencepost_gate()
    replace_stateful_tests(PROBE)
    process = gate("-n", "2", "--results", "out")
    seed = re.match(r"seed (\d+) ", process.stdout)[1]
    assert process.returncode == 0
    assert {file.name for file in Path().glob("seed *")} == {f"seed {seed} on gw0", f"seed {seed} on gw1"}
    assert {f"--seed={seed}", "--results=out"} <= set(arguments_of_fencepost(process))


def test_the_settings_of_the_project_apply_to_the_harness_too():
    replace_fencepost_gate()
    replace_stateful_tests(PROBE)
    edit("pyproject.toml", "[tool.fencepost]\n", '[tool.fencepost]\nseed = 77\nresults = "out"\n')
    assert gate("-n1").returncode == 0
    assert Path("seed 77 on gw0").exists()
    assert Path("out/gate.log").exists()


def test_a_failed_experiment_keeps_its_database_and_can_be_repeated():
    Path("saved.py").write_text(Path("stateful_tests/test_chaos.py").read_text())
    replace_stateful_tests(Path("saved.py").read_text())
    shutil.copy("client.py", "my client.py")
    edit("my client.py", *EARLY_COMMIT)
    red = gate("--client", "my client.py", "-n1", "--results", "out")
    assert red.returncode == 1
    assert Path(re.search(r"^database: (out/\S+\.db)", red.stdout, re.MULTILINE)[1]).exists()
    report = re.search(r"^rows.*?^database: .*?\n", red.stdout, re.MULTILINE | re.DOTALL)[0]
    assert report in paste(red.stdout, "reproduce").stdout


def test_the_first_failure_stops_the_gate_and_a_kill_is_kept_as_a_test():
    replace_fencepost_gate()
    edit("worker.py", *EARLY_AUDIT)
    earlier_verdict = Path("fencepost-results/verdict.json")
    earlier_verdict.parent.mkdir()
    earlier_verdict.write_text('{"verdict": "valid", "seed": 1}')
    red = gate("-n1", "--worker", "worker.py")
    assert not earlier_verdict.exists()
    assert (red.returncode, red.stdout.splitlines()[-1]) == (1, "verdict: invalid")
    assert 'note="why")  # SIGKILL at after-audit\n' in red.stdout
    assert "\n1 failed in " in red.stdout  # the state machine, before the model check
    assert "fencepost gate:" not in red.stdout

    paste(red.stdout, "keep as a regression test")
    assert re.search(r"^reproduce: .* stateful_tests/regressions/", gate().stdout, re.MULTILINE)
    shutil.copy(ROOT / "worker.py", ".")
    assert some_tests("stateful_tests/regressions").returncode == 0


@pytest.mark.essential
@pytest.mark.parametrize("name", ["verdict.json", "gate.log"])
def test_a_file_that_is_not_fenceposts_is_left_alone(name):
    Path(name).write_text("mine")
    replace_stateful_tests("def test_it(): assert False")
    process = gate("--results", ".")
    assert (process.returncode, Path(name).read_text()) == (2, "mine")
    assert f"{name} is not a report of Fencepost" in process.stdout


@pytest.mark.timeout(1800)
def test_an_operation_is_added_as_the_manual_says():
    replace_fencepost_gate()
    add_heartbeat("worker.py")
    unchecked = gate("--worker", "worker.py")
    assert unchecked.returncode == 1
    assert "nothing checks heartbeat of worker.py" in unchecked.stdout

    add_heartbeat(*HEARTBEAT_FILES[1:])
    assert some_tests("stateful_tests/test_declarations.py").returncode == 0  # test_changes.py has the whole gate
    assert (
        "SIGKILL heartbeat at after-heartbeat   rolled back" in run(sys.executable, "-m", "chaos", "-k", "beat").stdout
    )

    correct = Path("worker.py").read_text()
    for old, new, message in BROKEN_HEARTBEATS:
        assert correct.count(old) == 1
        Path("worker.py").write_text(correct.replace(old, new))
        assert message in run(sys.executable, "-m", "pytest", "-n0", "-x", "stateful_tests", "-k", "heartbeat").stdout


def test_a_design_bug_is_reported_as_the_manual_shows():
    add_heartbeat()
    by_owner = '"SELECT lease_until, deadline FROM jobs WHERE id = :id AND owner = :owner AND :now_ms < lease_until"'
    edit("worker.py", "_HELD, held)\n        if row is None or", f"{by_owner}, held)\n        if row is None or")
    edit("worker.py", 'min(ticket["lease_until"] +', "min(row[0] +")
    is_owner = "(job.id, job.owner) == (ticket.id, ticket.owner) and now_ms < job."
    edit("model/worker.py", "ticket == ticket_of(job) and now_ms < ticket.", is_owner)
    edit("model/worker.py", "min(ticket.lease_until +", "min(job.lease_until +")
    edit("model/worker.py", "ticket_of(extended)", "ticket._replace(lease_until=extended.lease_until)")
    output = some_tests("stateful_tests/test_model.py").stdout
    shown = re.search(r"```text\n(heartbeat.*?)```", (ROOT / "docs/lease-queue.md").read_text(), re.DOTALL)[1]
    assert [part for part in shown.split("...\n") if part not in output] == []


def test_an_operation_that_can_never_succeed_fails_with_a_message():
    add_heartbeat()
    append(
        "stateful_tests/cases/situations.py",
        f'SITUATIONS["heartbeat"] = {{"up to the deadline": {UP_TO_THE_DEADLINE}}}',
    )
    edit("model/worker.py", "now_ms < ticket.lease_until < job.deadline", "False")
    edit("worker.py", 'if row is None or ticket["lease_until"] >= row[1]:', "if True:")
    assert "no call of heartbeat has reached the hook" in run(sys.executable, "-m", "chaos", "-k", "heartbeat").stdout
    output = some_tests("stateful_tests/test_model.py", "-k", "within_the_bounds").stdout
    assert "in the model check, no call of heartbeat changes a row" in output
    process = run(sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_worker.py")
    assert "no sequence has reached heartbeat: up to the deadline; heartbeat: SIGKILL at after-commit" in process.stdout


def test_a_situation_of_an_unknown_operation_is_an_error():
    append("stateful_tests/cases/situations.py", 'SITUATIONS["clam"] = {}')
    process = run(sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_client.py")
    assert process.returncode != 0
    assert "SITUATIONS has clam, but" in process.stdout


def test_an_operation_may_have_the_name_of_a_method_of_its_machine():
    """The program is wrong only after three events, so no prefix shows the bug."""
    append("model/client.py", "def seq(state): return state, len(state.ledger)")
    append("model/operations.py", 'RECEIVER += (Operation(client.seq, []),)\nOPERATIONS["seq"] = RECEIVER[-1]')
    append("client.py", 'def seq(con): return min(2, con.execute("SELECT count(*) FROM ledger").fetchone()[0])')
    command = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_client.py"]
    rule = '@rule()\ndef call_seq(self):\n    self.both(Call("seq"))'
    assert textwrap.indent(rule, "    ") in some_tests("stateful_tests/test_declarations.py", "-k", "a_rule").stdout
    add_rule(rule, "client")
    assert "seq() is 2, expected 3" in run(*command).stdout


def test_a_public_helper_fails_only_in_the_projects_own_file():
    Path("client.py").write_text(Path("client.py").read_text() + "\n\ndef helper(): pass\n")
    shutil.copy("client.py", "mine.py")
    command = [sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_declarations.py", "-k", "unchecked"]
    assert "nothing checks helper of client.py" in run(*command).stdout
    assert run(*command, "--client", "mine.py").returncode == 0


def test_the_harness_runs_alone_with_three_packages_and_says_so(monkeypatch):
    """The other packages of this environment are hidden, and Fencepost is only in the clone's src/."""
    link_fencepost(monkeypatch)
    Path("hidden").mkdir()
    Path("hidden/sitecustomize.py").write_text(WITHOUT_OTHER_PACKAGES)
    monkeypatch.setenv("PYTHONPATH", str(Path("hidden").resolve()))
    assert gate("check_mine.py").returncode == 2
    earlier = Path("fencepost-results/summary.md")
    earlier.parent.mkdir()
    earlier.write_text("## Fencepost: valid")
    process = gate("--client", "client.py", "--effort=0.1")
    assert (process.returncode, earlier.exists()) == (0, False)
    assert "It has run alone, because the package fencepost is not installed\nnot checked: " in process.stdout
    assert re.search(r"model/client.py: \d+ states, [\d,]+ transitions \(calls <= 4, ledger <= 3\)\n", process.stdout)
    assert re.search(r"client.py: \d+ situations, and \d+ random sequences of [\d,]+ calls\n", process.stdout)


def test_the_statistics_of_hypothesis_show_the_situations():
    process = run(
        sys.executable, "-m", "pytest", "-n0", "stateful_tests/test_client.py", "--hypothesis-show-statistics"
    )
    assert re.search(r"\d%, apply_event: a gap of one event\n", process.stdout)


@pytest.mark.parametrize(
    ("arguments", "reason", "is_strict"),
    [
        ("worker.py", "select files or checks", True),
        ("-k kill", "select files or checks", True),
        ("--worker=worker.py worker.py::kill[short]", "select files or checks", True),
        ("--collect-only", "select files or checks", True),
        ("worker.py check_mine.py", "select files or checks", False),
        ("--worker=worker_postgres.py", "worker_postgres.py uses a database server", True),
    ],
)
def test_some_arguments_run_only_fencepost_gate(arguments, reason, is_strict):
    replace_fencepost_gate(status=2)
    process = gate(*arguments.split(), "--hypothesis-seed=7")
    assert process.returncode == 2
    assert f"{reason}, so only `fencepost gate` runs" in process.stdout.splitlines()[0]
    assert arguments_of_fencepost(process) == ["--seed=7", *arguments.split(), *["--strict"] * is_strict]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--worker missing.py", "missing.py is not a file"),
        ("--worker pyproject.toml", "pyproject.toml"),
        ("--effort 0", "expected a positive number"),
        ("--acept", "--accept"),
    ],
)
def test_bad_input_is_refused_before_any_test_runs(arguments, message):
    process = gate(*arguments.split())
    assert process.returncode == 2
    assert message in process.stdout
    assert "repeats this run" not in process.stdout


def test_widen_is_refused_if_only_fencepost_gate_runs():
    process = gate("worker.py", "--widen", "1")
    assert process.returncode == 2
    assert "error: --widen is for the harness" in process.stdout


def test_a_stored_block_network_leaves_the_harness_on():
    replace_fencepost_gate()
    replace_stateful_tests("def test_it(): assert False")
    edit("pyproject.toml", "[tool.fencepost]\n", "[tool.fencepost]\nblock-network = true\n")
    assert gate("-n1").stdout.endswith("verdict: invalid\n")


def test_a_kept_regression_test_runs_whatever_its_name():
    replace_fencepost_gate()
    replace_stateful_tests(PROBE)
    Path("stateful_tests/regressions/test_mine.py").write_text("def test_event_from_a_worker(client): assert 1 == 2")
    process = gate("--client", "client.py")
    assert process.returncode == 1
    assert "regressions/test_mine.py::test_event_from_a_worker" in process.stdout


def test_a_file_that_opens_no_database_is_one_failure():
    process = gate("--worker", "client.py")
    assert process.returncode == 1
    assert process.stdout.count("has no attribute 'open_queue'") == 1


@pytest.mark.parametrize(
    ("arguments", "status"),
    [("--seed 7", 1), ("--client client.py -x", 1), ("--client mine.py", 0), ("--client mine.py --strict", 1)],
)
def test_a_should_clause_fails_the_shipped_files_and_a_strict_gate(arguments, status):
    replace_fencepost_gate()
    shutil.copy("client.py", "mine.py")
    replace_stateful_tests(f"{PROBE}\n@pytest.mark.should\ndef test_advice_for_the_client(): assert False")
    assert gate(*arguments.split()).returncode == status


@needs_strace
@pytest.mark.parametrize(
    ("arguments", "status"),
    [("-x worker.py", 1), ("--worker mine.py", 0), ("--worker mine.py --strict", 1)],
)
def test_a_commit_that_a_power_loss_undoes_is_only_a_warning_in_another_solution(arguments, status):
    edit("worker.py", *NO_SYNC)
    shutil.copy("worker.py", "mine.py")
    process = gate(*arguments.split(), "-k", "power_cut", "--effort", "0.1")
    assert process.returncode == status
    assert "power loss" in process.stdout


@pytest.mark.parametrize(
    ("file", "effort", "of_fencepost", "sequences", "left_out"),
    [
        ("client.py", 0.5, 0.1, 15, {"interleave", "clauses"}),
        ("client.py", 5, 1, 150, {"clauses"}),
        ("mine.py", 2, 2.0, 60, set()),
    ],
)
def test_the_effort_scales_both_the_harness_and_fencepost_gate(file, effort, of_fencepost, sequences, left_out):
    replace_fencepost_gate()
    shutil.copy("client.py", "mine.py")
    imports = "from stateful_tests.cases.effort import examples"
    replace_stateful_tests(f"{imports}\ndef test_it(): assert examples(30).max_examples == {sequences}")
    process = gate("--client", file, "--effort", str(effort))
    assert process.returncode == 0
    assert re.findall(r"--effort=(\S+)", process.stdout)[-1] == str(of_fencepost)
    assert set(re.findall(r"--deselect=client.py::(\w+)", process.stdout)) == left_out


def test_after_the_harness_fencepost_gate_runs_only_the_clauses_that_the_harness_does_not_check():
    replace_stateful_tests("def test_it(): pass")
    edit("worker.py", 'if name in ("", ":memory:"):', "if False:")
    edit("worker.py", '"ttl_ms": (1, 60_000)', '"ttl_ms": (1, 70_000)')
    process = gate("--worker", "worker.py", "--effort", "0.01")
    assert process.returncode == 1
    failures = json.loads(Path("fencepost-results/verdict.json").read_text())["failures"]
    assert [failure["test"] for failure in failures] == ["worker.py::clauses[no-memory]"]


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("import missing", "No module named 'missing'"),
        ("", "no tests ran"),
        ("import os\ndef test_exit(): os._exit(0)", "crashed while running"),
        ("import signal\ndef test_hang(): signal.pause()", "crashed while running"),
        (PROBE.replace("(8)", "(99)") + "    raise ValueError", "stopping after 1 failures"),
    ],
    ids=["import", "no tests", "exit", "hang", "many"],
)
def test_however_the_tests_fail_the_gate_fails(source, message):
    replace_fencepost_gate()
    replace_stateful_tests(source)
    edit("stateful_tests/runner/harness.py", "HANG_TIMEOUT_S = 600", "HANG_TIMEOUT_S = 5")
    process = gate("--client", "client.py")
    assert process.returncode == 1
    assert message in process.stdout
    assert process.stdout.endswith("verdict: invalid\n")


@pytest.mark.parametrize("stop_signal", [signal.SIGINT, signal.SIGTERM], ids=lambda number: number.name)
@pytest.mark.essential
def test_an_interrupt_leaves_no_process_behind(stop_signal):
    """A terminal sends its SIGINT to the whole group. A CI service may send SIGTERM only to the first process."""
    replace_stateful_tests("import pathlib, time\ndef test_it(): pathlib.Path('waiting').touch(); time.sleep(600)")
    earlier = Path("fencepost-results/summary.md")
    earlier.parent.mkdir()
    earlier.write_text("## Fencepost: valid")
    command = [sys.executable, "-m", "stateful_tests", "--client", "client.py"]
    with psutil.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, process_group=0) as process:
        eventually(Path("waiting").exists)
        children = process.children(recursive=True)
        (os.killpg if stop_signal == signal.SIGINT else os.kill)(process.pid, stop_signal)
        output, errors = process.communicate()
    assert process.returncode == 130
    assert errors.endswith("interrupted\n")
    assert "verdict" not in output
    assert not earlier.exists()
    assert [child for child in children if child.is_running()] == []
