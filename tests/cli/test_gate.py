"""``fencepost gate`` and ``fencepost replay``: what they print, what they write, and how they exit."""

import re
import signal
import sys
import xml.etree.ElementTree as ET

import psutil
import pytest

from fencepost.base.call_sites import EMBEDDED_PACKAGE
from tests.check_files import RACY, write_check_file
from tests.cli.helpers import (
    COMMAND,
    INBOX,
    PLAIN_COMMAND,
    ROOT,
    fencepost,
    gate,
    result_file,
    run,
    start_interruptible,
    written,
)

QUEUE_WITHOUT_OPEN = """import io
from fencepost import LeaseQueue
MODEL = LeaseQueue(acks=False)
def claim(q): return 7
def put(q, job): pass
"""
ENDLESS_MODEL = """from fencepost import Call, Model
class Endless(Model):
    empty = 0
    def actions(self, state): yield Call("add")
    def add(self, state): return state + 1, None
MODEL = Endless()
def open(path): pass
def add(q): pass
"""
WITHOUT_A_READER = """
from pathlib import Path
def open(path): return Path(path)
def add(file, x: int): file.write_text(f"{file.exists() and file.read_text()} {x}")
"""
WITHOUT_MODEL = WITHOUT_A_READER + "UNCHECKED = ['data']"
WITH_AN_UNREACHED_OPERATION = """from pathlib import Path
from fencepost import Call, Model
class Flag(Model):
    empty = False
    def actions(self, state): yield Call("set")
    def set(self, state): return True, None
    def clear(self, state): return False, None
MODEL = Flag()
def open(path): return Path(path)
def set(file): file.touch()
def clear(file): raise NotImplementedError
def observe(path): return Path(path).exists()
"""
BUSY_PROCESSES = 3  # two runners and at least one check


def headlines(verdict):
    return {failure["test"]: failure["headline"] for failure in verdict["failures"]}


def test_a_correct_target_is_valid(tmp_path):
    process = fencepost(tmp_path, "gate", INBOX, "-k", "replay or kill")
    assert (process.returncode, process.stderr) == (0, "")
    assert re.search(r"replay +passed +[\d.]+ s  36 of 36 model transitions, \d+ ", process.stdout)
    assert process.stdout.rstrip().endswith("verdict: valid")
    assert written(tmp_path)["verdict"] == "valid"


@pytest.mark.slow
def test_a_broken_target_is_invalid_and_its_reproducer_shows_the_bug(tmp_path, broken_inbox):
    process = fencepost(tmp_path, "gate", broken_inbox, "-k", "replay")
    assert process.returncode == 1
    assert len(written(tmp_path)["failures"]) > 1
    assert re.findall(r"^error\[(.*?)\]", process.stdout, re.MULTILINE) == ["wrong-result"]
    assert "import sqlite3" not in process.stdout
    (reproducer,) = re.findall(r"^  reproducer: (.*)", process.stdout, re.MULTILINE)
    assert reproducer == "fencepost-results/reproduce_wrong_wrong_result.py"
    shown = run(tmp_path, sys.executable, reproducer)
    assert (shown.returncode, shown.stdout.splitlines()[-1]) == (1, "This run showed the bug.")
    assert "wrong.py" in result_file(tmp_path, "report.html")


def test_v_prints_the_reproducer_and_keeps_the_verdict_last(tmp_path, broken_inbox):
    output = gate(tmp_path, f"{broken_inbox}::replay[2-of-12]", "-v").stdout
    assert "\n    import sqlite3\n" in output
    assert output.rstrip().endswith("verdict: invalid")


@pytest.mark.slow
def test_junit_xml_has_the_diagnostic(tmp_path, broken_inbox):
    output = gate(tmp_path, f"{broken_inbox}::replay[2-of-12]").stdout
    (failure,) = ET.fromstring(result_file(tmp_path, "junit.xml")).iter("failure")  # noqa: S314 - our own file
    lines = failure.text.splitlines()
    assert lines[0].startswith("error[wrong-result]: ")
    assert lines[-2].startswith("  reproduce: fencepost gate 'wrong.py::replay[2-of-12]' --seed ")
    assert lines[-1].startswith("  accept: ")
    assert set(lines) <= set(output.splitlines())


@pytest.mark.slow
def test_the_return_values_of_a_file_without_a_model_are_shown(tmp_path):
    (tmp_path / "mine.py").write_text(WITHOUT_MODEL)
    process = gate(tmp_path, "mine.py", "-k", "answers")
    assert process.returncode == 0
    assert "  None                 after add(1)" in process.stdout
    assert "after add(1)" in result_file(tmp_path, "report.html")
    assert result_file(tmp_path, ".gitignore") == "*\n"


@pytest.mark.slow
def test_a_gap_is_in_every_report_and_its_line_declares_it(tmp_path):
    (tmp_path / "mine.py").write_text(WITHOUT_A_READER)
    process = gate(tmp_path, "mine.py", "-k", "answers")
    assert process.returncode == 2
    (gap,) = written(tmp_path)["unchecked"]
    assert "add() changes the file 'data'" in gap
    assert f"not checked: {gap}\n\nseed:" in process.stdout
    for name in ("report.html", "summary.md", "junit.xml"):
        assert "but no result depends on that" in result_file(tmp_path, name)

    (tmp_path / "mine.py").write_text(WITHOUT_A_READER + gap.partition(", write ")[2])
    assert gate(tmp_path, "mine.py", "-k", "answers").returncode == 0


@pytest.mark.slow
def test_an_operation_that_no_scenario_reaches_is_a_gap(tmp_path):
    (tmp_path / "mine.py").write_text(WITH_AN_UNREACHED_OPERATION)
    assert gate(tmp_path, "mine.py", "-k", "kill").returncode == 2
    (gap,) = written(tmp_path)["unchecked"]
    assert gap.startswith("mine.py: no scenario reaches clear();")


@pytest.mark.slow
def test_keep_saves_the_return_values_next_to_the_file(tmp_path):
    (tmp_path / "mine.py").write_text(WITHOUT_MODEL)
    assert gate(tmp_path, "mine.py::answers", "--keep").returncode == 0
    assert "after add(1)" in (tmp_path / "mine.answers.txt").read_text()


@pytest.mark.slow
def test_issue_prints_a_title_a_reproducer_and_versions(tmp_path, broken_inbox):
    broken_inbox.write_text(broken_inbox.read_text().replace("import sqlite3", "import sqlite3, psutil"))
    output = gate(tmp_path, broken_inbox, "-k", "replay", "--issue").stdout
    issue = output.partition("verdict: invalid\n")[2]
    title, diagnostic, _, reproducer, versions = issue.split("```")
    assert re.fullmatch(r"# .*take\(.*", title.strip())
    assert diagnostic.startswith("text\nerror[wrong-result]: ")
    assert "\n    process A\n" in diagnostic
    assert "fencepost" not in diagnostic
    assert "sqlite3.connect(" in reproducer
    assert f"psutil {psutil.__version__}" in versions


@pytest.mark.slow
def test_issue_is_short_and_names_a_standalone_reproducer_that_leaves_one_directory(tmp_path_factory):
    tmp_path = tmp_path_factory.mktemp("issue")  # short enough for TMPDIR
    output = gate(tmp_path, f"{write_check_file(tmp_path, RACY)}::interleave[short]", "--issue").stdout
    issue = output.partition("verdict: invalid\n")[2]
    assert len(issue.splitlines()) < 130
    attachment = tmp_path / re.search(r"<!-- Attach (.*) -->", issue)[1]
    attachment.with_name("fencepost.py").write_text("raise ImportError")
    process = run(tmp_path, sys.executable, "-S", attachment, TMPDIR=str(tmp_path), PYTHONPATH="")
    assert "actual:   1.0" in process.stdout
    assert process.returncode == 1
    assert "with confirm_bug(" in issue
    assert "\n".join(written(tmp_path)["failures"][0]["program"]) in attachment.read_text()
    (directory,) = tmp_path.glob("reproducer-*")
    assert all(directory in path.parents for name in (EMBEDDED_PACKAGE, "*.db") for path in tmp_path.rglob(name))


@pytest.mark.slow
def test_the_name_and_the_seed_of_a_check_reproduce_its_failure(tmp_path, broken_inbox):
    gate(tmp_path, broken_inbox, "-k", "programs", "--seed", 3)
    first = written(tmp_path)["failures"][0]
    check_name = first["test"].partition("::")[2]
    assert gate(tmp_path, f"{broken_inbox}::{check_name}", "--seed", 3).returncode == 1
    assert written(tmp_path)["failures"][0]["headline"] == first["headline"]


@pytest.mark.slow
def test_previous_failures_run_first_with_their_seed(tmp_path, broken_inbox):
    gate(tmp_path, broken_inbox, "-k", "programs", "--seed", 3)
    gate(tmp_path, broken_inbox, "-k", "interleave or programs", "-x")
    (failure,) = written(tmp_path)["failures"]
    assert (failure["technique"], failure["seed"]) == ("programs", 3)


@pytest.mark.slow
def test_replay_repeats_the_failures_until_they_are_fixed(tmp_path, broken_inbox):
    gate(tmp_path, broken_inbox, "-k", "programs or kill", "--seed", 3, "--effort", 0.1)
    first = written(tmp_path)
    assert fencepost(tmp_path, "replay").returncode == 1
    replayed = written(tmp_path)
    assert replayed["effort"] == 0.1
    assert headlines(replayed) == headlines(first)

    gate(tmp_path, INBOX, "-k", "replay", "--effort", 0.1)
    assert written(tmp_path)["failed"] == replayed["failed"], "checking another file must not clear them"

    broken_inbox.write_text(INBOX.read_text())
    assert fencepost(tmp_path, "replay", "--results", "elsewhere").returncode == 0
    assert fencepost(tmp_path, "replay").returncode == 0
    assert fencepost(tmp_path, "replay").stdout == "nothing to replay: no check failed in the previous run\n"


@pytest.mark.slow
def test_replay_does_not_pass_after_a_run_that_checked_nothing(tmp_path):
    (tmp_path / "empty.py").touch()
    gate(tmp_path, "empty.py")
    process = fencepost(tmp_path, "replay")
    assert process.returncode == 2
    assert "no check failed in the previous run, but its verdict was `unknown`" in process.stdout


@pytest.mark.slow
def test_replay_needs_a_report(tmp_path):
    assert fencepost(tmp_path, "replay", "nowhere").returncode == 2


@pytest.mark.slow
def test_x_stops_the_run_at_the_first_failure(tmp_path, broken_inbox):
    process = fencepost(tmp_path, "gate", broken_inbox, "-x")
    assert process.returncode == 1
    assert len(written(tmp_path)["failures"]) == 1
    assert process.stdout.count("error[wrong-result]: ") == 1
    assert "!!!" not in process.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("x =", "error: mine.py:1: SyntaxError: invalid syntax"),
        ("x = 1", "open() is missing"),
        ("import nothing_of_this_name\nMODEL = 1", "mine.py:1: cannot import mine.py: ModuleNotFoundError"),
        (
            "import os\nos._exit(0)\nMODEL = 1",
            "error: {directory}/mine.py: the process exited while importing this file",
        ),
        ("MODEL = 1", "mine.py:1: MODEL must be QueueGuarantees() or an instance of fencepost.Model"),
        (ENDLESS_MODEL + "def observe(path): pass", "the model has too many states to explore"),
        (ENDLESS_MODEL.replace("state + 1", "0"), "cannot read the stored state; define observe(path) or Model.probes"),
        (
            QUEUE_WITHOUT_OPEN + "def open(path): return shelf.open(path)",
            "mine.py:6: NameError: name 'shelf' is not defined",
        ),
        (
            QUEUE_WITHOUT_OPEN + "def open(path): return io.StringIO()",
            "mine.py:4: claim() returned 7, but a call with a ticket must return None or (result, object)",
        ),
    ],
)
def test_a_file_that_cannot_be_checked_is_unknown_with_a_reason(tmp_path, source, message):
    (tmp_path / "mine.py").write_text(source)
    process = gate(tmp_path, "mine.py")
    assert process.returncode == 2
    assert message.format(directory=tmp_path) in process.stdout
    assert "Traceback" not in process.stdout + process.stderr


@pytest.mark.slow
def test_the_modules_and_the_pytest_setup_of_the_project_have_no_effect(tmp_path):
    for name in ("model", "chaos", "stateful_tests", "worker", "conftest"):
        (tmp_path / f"{name}.py").write_text("raise RuntimeError")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --no-such-option\n")
    assert gate(tmp_path, INBOX, "-k", "replay").returncode == 0


@pytest.mark.slow
def test_the_pytest_plugins_of_the_user_are_not_loaded(tmp_path):
    (tmp_path / "fewer.py").write_text("def pytest_collection_modifyitems(items): del items[1:]\n")
    variables = {"PYTEST_PLUGINS": "fewer", "PYTHONPATH": f"{ROOT}/src:{tmp_path}"}
    assert "36 of 36 model transitions" in run(tmp_path, *COMMAND, "gate", INBOX, "-k", "replay", **variables).stdout


@pytest.mark.slow
def test_a_file_may_import_its_neighbors_but_they_do_not_shadow_the_standard_library(tmp_path):
    (tmp_path / "tests").mkdir()
    (tmp_path / "library.py").touch()
    (tmp_path / "tests" / "neighbor.py").touch()
    for directory in (tmp_path, tmp_path / "tests"):
        (directory / "queue.py").write_text("raise SystemExit")
    (tmp_path / "tests" / "check.py").write_text(INBOX.read_text() + "import library, neighbor\n")
    assert "verdict: valid" in gate(tmp_path, "tests/check.py", "-k", "replay").stdout


@pytest.mark.slow
def test_an_interrupt_leaves_no_process(tmp_path):
    with start_interruptible(tmp_path, "gate", ROOT / "worker.py") as process:
        descendants = []
        while len(descendants) < BUSY_PROCESSES:
            assert process.poll() is None
            descendants = psutil.Process(process.pid).children(recursive=True)
        process.send_signal(signal.SIGINT)
        process.stdout.read()
    gone, alive = psutil.wait_procs(descendants, timeout=30)
    assert gone
    assert not alive


@pytest.mark.slow
def test_with_one_job_each_selected_file_is_imported_once(tmp_path):
    for name in ("one", "two", "test_not_selected"):
        (tmp_path / f"{name}.py").write_text(f"import os\nos.write(2, b'<{name}>')\ndef open(path): pass\n")
    process = run(tmp_path, *PLAIN_COMMAND, "gate", "-n", "1", "one.py", "two.py", "--capture=no")
    assert process.stderr == "<one><two>"
