"""``tox run -e gate``, in a copy of the project: from a planted bug to its fix, and what each argument runs."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from tests.waiting import eventually

ROOT = Path(__file__).parents[2]
LATE_LEASE = ("AND :now_ms < lease_until", "AND :now_ms <= lease_until")
EARLY_COMMIT = ('_reach(fault, "after-total")', 'con.executescript("BEGIN"); _reach(fault, "after-total")')

# The engine takes minutes, so most tests replace it with this program.
STAND_IN = "import sys; print('engine:', *sys.argv[1:]); print('::error::annotation'); sys.exit({status})"
PROBE = """
import os, pathlib, pytest
from hypothesis import core

@pytest.mark.parametrize("number", range(8))
def test_seed(number):
    pathlib.Path(f"seed {core.global_force_seed} on {os.environ['PYTEST_XDIST_WORKER']}").touch()
"""

pytestmark = pytest.mark.essential


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    for name in (".ci", "chaos", "model", "stateful_tests"):
        shutil.copytree(ROOT / name, tmp_path / name, ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("worker.py", "worker_postgres.py", "client.py", "conftest.py", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    for file in tmp_path.glob("stateful_tests/regressions/test_*.py"):
        file.unlink()
    for name in [name for name in os.environ if name.startswith(("PYTEST_", "GITHUB_"))]:
        monkeypatch.delenv(name)
    monkeypatch.chdir(tmp_path)


def run(*command):
    process = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)  # noqa: S603
    print(process.stdout)  # pytest shows it if the test fails
    return process


def paste(output, label):
    """Run the one command that the output has after this label."""
    (command,) = re.findall(rf"^{label}: (.*)$", output, re.MULTILINE)
    return run("sh", "-c", command)


def gate(*arguments):
    return run(sys.executable, ".ci/gate.py", *arguments)


def edit(name, old, new):
    source = Path(name).read_text()
    assert source.count(old) == 1
    Path(name).write_text(source.replace(old, new))


def replace_engine(status=0, program=STAND_IN):
    edit(".ci/gate.py", '"-P", "-m", "fencepost", "gate"', f'"-c", {program.format(status=status)!r}')


def replace_stateful_tests(source):
    for file in Path("stateful_tests").glob("test_*.py"):
        file.unlink()
    Path("stateful_tests/test_it.py").write_text(source)


def readme_lines():
    """Return the output that the README shows for a failed gate."""
    block = re.search(r"^```text\n(seed .*?)^```", (ROOT / "README.md").read_text(), re.MULTILINE | re.DOTALL)[1]
    return [line for line in block.replace(".tox/gate/bin/python", sys.executable).splitlines() if line != "..."]


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_a_bug_is_shown_reproduced_kept_as_a_test_and_fixed():
    edit("worker.py", *LATE_LEASE)
    red = gate("--seed", "1", "-x")  # -x only ends the engine sooner
    lines = red.stdout.splitlines()
    assert (red.returncode, lines[-1]) == (1, "verdict: invalid")
    assert len(lines) <= 60
    assert [line for line in readme_lines() if line not in lines] == []
    verdict = json.loads(Path("fencepost-results/verdict.json").read_text())
    assert (verdict["verdict"], verdict["seed"]) == ("invalid", 1)

    again = paste(red.stdout, "reproduce")
    assert again.returncode == 1
    assert re.search(r"    con = .*regressions/", red.stdout, re.DOTALL)[0] in again.stdout

    assert paste(red.stdout, "keep as a regression test").returncode == 0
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
    note = "note: worker_postgres.py uses a database server, so only the engine checks it\n"
    assert process.returncode == 2
    assert process.stdout.startswith(f"{note if 'postgres' in arguments else ''}engine: --seed=7 {arguments}\n")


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
@pytest.mark.parametrize(("arguments", "status"), [("--seed 7", 1), ("--client client.py", 0)])
def test_a_should_clause_fails_only_a_strict_gate(arguments, status):
    replace_engine()
    replace_stateful_tests(f"{PROBE}\n@pytest.mark.should\ndef test_advice(): assert False")
    assert gate(*arguments.split()).returncode == status


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("import missing", "error: cannot be imported"),
        ("", "error: pytest exited with status 5"),
        ("import os\ndef test_exit(): os._exit(0)", "error: a call hung or ended its process"),
        ("import pytest, signal\n@pytest.mark.timeout(1)\ndef test_hang(): signal.pause()", "error: a call hung"),
        (PROBE.replace("(8)", "(99)") + "    raise ValueError('a line\\n' * 99)", "  and 91 more"),
    ],
    ids=["import", "no tests", "exit", "hang", "many"],
)
def test_however_the_tests_fail_the_gate_fails_briefly(source, message):
    replace_engine()
    replace_stateful_tests(source)
    process = gate("--client", "client.py")
    assert process.returncode == 1
    assert message in process.stdout
    assert len(process.stdout.splitlines()) <= 60


@pytest.mark.slow
@pytest.mark.parametrize("part", ["stateful_tests", "engine"])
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
