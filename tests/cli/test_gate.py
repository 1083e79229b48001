"""The gate from outside, as a user calls it: what it says, what it leaves, how it exits."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import psutil
import pytest

from fencepost.cli.plugin import seconds_left
from fencepost.model.explore import SCENES
from fencepost.report.verdict import Outcome, table, verdict
from fencepost.runner import Check, Result

ROOT = Path(__file__).parents[2]
INBOX = ROOT / "examples" / "inbox.py"
QUEUE = """import io
from fencepost import LeaseQueue
MODEL = LeaseQueue(acks=False)
def claim(q): return 7
def put(q, job): pass
"""
MODEL = """from fencepost import Call, Model
class Endless(Model):
    empty = 0
    def actions(self, state): yield Call("add")
    def add(self, state): return state + 1, None
MODEL = Endless()
def open(path): pass
def add(q): pass
"""
LOST = """
def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
    if row is None:
        con.execute("INSERT INTO inbox VALUES (?, ?)", (name, quantity))
    try:
        con.execute("COMMIT")
    except sqlite3.OperationalError:
        con.execute("ROLLBACK")
    if row and row != (quantity,):
        raise ValueError
    return row is None
"""
"""While another one reads, a delivery is lost."""
COMMAND = [sys.executable, "-P", "-m", "fencepost"]
AT_WORK = 3
"""Processes: two runners, and a check at least."""


def fencepost(folder: Path, *words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # noqa: S603 - our own command
        [*COMMAND, *map(str, words)], cwd=folder, env=environment(), capture_output=True, text=True, check=False
    )


def gate(folder: Path, *arguments: object) -> subprocess.CompletedProcess[str]:
    """One check after another, always in the same order."""
    return fencepost(folder, "gate", "-n1", *arguments)


def environment() -> dict[str, str]:
    """Ours, without what the pytest around this one has put there."""
    ours = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "COV_"))}
    return ours | {"PYTHONPATH": str(ROOT / "src")}


def written(folder: Path) -> dict[str, Any]:
    data: dict[str, Any] = json.loads((folder / "fencepost-results" / "verdict.json").read_text())
    return data


@pytest.fixture
def wrong(tmp_path: Path) -> Path:
    """An inbox that says of each delivery that it is new."""
    file = tmp_path / "wrong.py"
    file.write_text(INBOX.read_text().replace("return row is not None", "return True"))
    return file


def test_a_right_system_is_valid(tmp_path: Path) -> None:
    done = fencepost(tmp_path, "gate", INBOX, "-k", "replay or kill")
    assert (done.returncode, done.stderr) == (0, "")
    assert re.search(r"36 of 36 steps, \d+ also by another way", done.stdout)
    assert done.stdout.rstrip().endswith("verdict: valid")
    assert written(tmp_path)["verdict"] == "valid"


def test_a_wrong_one_is_invalid_and_its_program_runs_alone(tmp_path: Path, wrong: Path) -> None:
    done = fencepost(tmp_path, "gate", wrong, "-k", "replay")
    assert done.returncode == 1
    assert "# True, must be False" in done.stdout
    program = written(tmp_path)["failures"][0]["program"]
    alone = subprocess.run([sys.executable, "-c", "\n".join(program)], cwd=tmp_path, check=False)  # noqa: S603
    assert alone.returncode == 0
    assert "wrong.py" in (tmp_path / "fencepost-results" / "report.html").read_text()


def test_a_file_without_a_model_is_shown_by_its_answers(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text("""
from pathlib import Path
def open(path): return Path(path)
def add(file, x: int): file.write_text(f"{file.exists() and file.read_text()} {x}")
""")
    done = gate(tmp_path, "mine.py", "-k", "answers")
    assert done.returncode == 0
    results = tmp_path / "fencepost-results"
    assert "  None                 after add(1)" in done.stdout
    assert "after add(1)" in (results / "report.html").read_text()
    assert (results / ".gitignore").read_text() == "*\n"


def test_a_failure_is_printed_as_an_issue(tmp_path: Path, wrong: Path) -> None:
    wrong.write_text(wrong.read_text().replace("import sqlite3", "import sqlite3, psutil"))
    _, _, issue = gate(tmp_path, wrong, "-k", "replay", "--issue").stdout.partition("verdict: invalid\n")
    title, program, versions = (part.strip() for part in issue.replace("```python", "```").split("```"))
    assert re.fullmatch(r"# take\(.*\) returns True instead of False|# row = .*", title.splitlines()[0]), title
    assert "q = sqlite3.connect('queue.db'" in program
    assert f"psutil {psutil.__version__}" in versions


def test_the_line_again_brings_a_failure_back(tmp_path: Path, wrong: Path) -> None:
    gate(tmp_path, wrong, "-k", "programs", "--seed", 3)
    first = written(tmp_path)["failures"][0]
    done = gate(tmp_path, f"{wrong}::{first['test'].partition('::')[2]}", "--seed", 3)
    assert done.returncode == 1
    assert written(tmp_path)["failures"][0]["headline"] == first["headline"]


def test_what_failed_comes_first_next_time(tmp_path: Path, wrong: Path) -> None:
    gate(tmp_path, wrong, "-k", "programs", "--seed", 3)
    gate(tmp_path, wrong, "-k", "interleave or programs", "-x")
    (failure,) = written(tmp_path)["failures"]
    assert (failure["technique"], failure["seed"]) == ("programs", 3)


def test_replay_runs_what_failed_with_its_seed(tmp_path: Path, wrong: Path) -> None:
    gate(tmp_path, wrong, "-k", "programs or kill", "--seed", 3, "--effort", 0.1)
    first = written(tmp_path)
    done = fencepost(tmp_path, "replay")
    again = written(tmp_path)
    assert (done.returncode, again["effort"]) == (1, 0.1)
    assert {each["test"]: each["headline"] for each in again["failures"]} == {
        each["test"]: each["headline"] for each in first["failures"]
    }
    gate(tmp_path, INBOX, "-k", "replay", "--effort", 0.1)
    assert written(tmp_path)["failed"] == again["failed"], "another file was judged"
    wrong.write_text(INBOX.read_text())
    assert fencepost(tmp_path, "replay", "--results", "elsewhere").returncode == 0
    assert fencepost(tmp_path, "replay").returncode == 0
    assert fencepost(tmp_path, "replay").stdout == "nothing had failed\n"
    assert fencepost(tmp_path, "replay", "nowhere").returncode == 2


@pytest.mark.parametrize(
    ("words", "says"),
    [
        ("gate inbox.py --efort 1", "there is no option --efort: did you mean --effort?"),
        ("bench inbox.py --secs 1", "there is no option --secs"),
        ("gate inbox.py --techniques kill", "there is no option --techniques"),
        ("gate inbox.py --effort 0", "argument --effort: must be above 0"),
        ("gate inbox.py --seed x", "argument --seed: invalid int value: 'x'"),
        ("gate notes.txt", "notes.txt is no Python file"),
        ("gate inbox.py --results inbox.py", "inbox.py: File exists"),
    ],
)
def test_a_mistake_in_a_command_is_told_in_a_line(tmp_path: Path, words: str, says: str) -> None:
    for name in ("inbox.py", "notes.txt"):
        (tmp_path / name).write_text(INBOX.read_text())
    done = fencepost(tmp_path, *words.split())
    (line,) = (done.stdout + done.stderr).strip().splitlines()
    assert (done.returncode, says in line) == (2, True), line


def test_a_check_that_does_not_exist_is_unknown(tmp_path: Path) -> None:
    done = gate(tmp_path, f"{INBOX}::kill[taken]")
    assert (done.returncode, "there is no check kill[taken], but kill[short], kill[take]" in done.stdout) == (2, True)


def test_a_known_bug_is_green_until_it_is_gone(tmp_path: Path, wrong: Path) -> None:
    wrong.write_text(INBOX.read_text() + 'POWER_CUT = "nothing"\n' + LOST)
    pinned = gate(tmp_path, wrong.name, "--seed", 1, "--effort", 0.1, "--pin").stdout.partition("\n[tool")[2]
    (tmp_path / "pyproject.toml").write_text(f'[tool.fencepost]\nfiles = ["{wrong.name}"]\n[tool{pinned}')
    assert '"wrong.py::blocked" = ' in pinned
    done = gate(tmp_path, "--seed", 1, "--effort", 0.1)
    assert (done.returncode, "blocked     known" in done.stdout) == (0, True), done.stdout
    wrong.write_text(INBOX.read_text())
    done = gate(tmp_path, "--seed", 1, "--effort", 0.1)
    assert done.returncode == 1
    assert "wrong.py::blocked finds no bug any more" in done.stdout


def test_options_stand_in_pyproject(tmp_path: Path, wrong: Path) -> None:
    (tmp_path / "pyproject.toml").write_text(f'[tool.fencepost]\nfiles = ["{wrong.name}"]\nseed = 7\nx = true\n')
    (tmp_path / "below").mkdir()
    done = gate(tmp_path / "below", "-k", "replay")
    assert (done.returncode, written(tmp_path / "below")["seed"]) == (1, 7)
    assert written(tmp_path / "below")["failures"][0]["file"] == wrong.name


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("", "no file to judge: name one, or write files = [...] under [tool.fencepost] in pyproject.toml"),
        ("[tool.fencepost]\nfiles = ['inbx.py']\n", "no such file: inbx.py"),
        ("[tool.fencepost]\nspeed = 7\n", "[tool.fencepost] knows no speed"),
        ("[tool.fencpost]\nfiles = ['inbox.py']\n", "[tool.fencpost]: did you mean [tool.fencepost]?"),
        ("[tool.fencepost]\nfiles = 'inbx.py'\n", "no such file: inbx.py"),
        ("[tool.fencepost]\neffort = -1\n", "argument --effort: must be above 0"),
        ("[tool.fencepost]\nstrict = 'yes'\n", "strict must be true or false"),
        ("[tool]\nfencepost = 3\n", "[tool.fencepost] knows no fencepost"),
    ],
)
def test_a_mistake_in_pyproject_is_told(tmp_path: Path, text: str, says: str) -> None:
    (tmp_path / "pyproject.toml").write_text(text)
    done = gate(tmp_path)
    assert (done.returncode, (done.stdout + done.stderr).endswith(f"{says}\n")) == (2, True), done.stdout


def test_the_first_failure_can_end_the_run(tmp_path: Path, wrong: Path) -> None:
    done = fencepost(tmp_path, "gate", wrong, "-x")
    assert done.returncode == 1
    assert len(written(tmp_path)["failures"]) == 1
    assert "!!!" not in done.stdout


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("x =", "is not Python"),
        ("x = 1", "defines no open(path)"),
        ("import nothing_of_this_name\nMODEL = 1", "cannot be imported: ModuleNotFoundError"),
        ("import os\nos._exit(0)\nMODEL = 1", "its import ends the process"),
        ("MODEL = 1", "MODEL must be a fencepost.Model"),
        (f"{MODEL}def observe(path): pass", "its model cannot be explored: Endless: the model has too many states"),
        (MODEL.replace("state + 1", "0"), "define observe(path), or probes in the model"),
        (f"{QUEUE}def open(path): return shelf.open(path)", "mine.py:6: NameError: name 'shelf' is not defined"),
        (f"{QUEUE}def open(path): return io.StringIO()", "mine.py:4: claim must return None or (reply, ticket)"),
    ],
)
def test_what_cannot_be_judged_is_unknown_and_says_why(tmp_path: Path, text: str, says: str) -> None:
    (tmp_path / "mine.py").write_text(text)
    done = gate(tmp_path, "mine.py")
    assert done.returncode == 2
    assert says in done.stdout
    assert "Traceback" not in done.stdout + done.stderr


def test_a_missing_file_is_told_in_one_line(tmp_path: Path) -> None:
    done = gate(tmp_path, "missing.py")
    assert (done.returncode, done.stdout, done.stderr) == (2, "fencepost: no such file: missing.py\n", "")


def test_the_folder_it_is_called_in_changes_nothing(tmp_path: Path) -> None:
    """Somebody's project has modules of our names, and a conftest and settings of its own."""
    for name in ("model", "chaos", "stateful_tests", "worker", "conftest"):
        (tmp_path / f"{name}.py").write_text("raise RuntimeError")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --no-such-option\n")
    assert gate(tmp_path, INBOX, "-k", "replay").returncode == 0


def test_the_plugins_of_the_caller_stay_outside(tmp_path: Path) -> None:
    (tmp_path / "fewer.py").write_text("def pytest_collection_modifyitems(items): del items[1:]\n")
    done = subprocess.run(  # noqa: S603 - our own command
        [*COMMAND, "gate", str(INBOX), "-k", "replay"],
        cwd=tmp_path,
        env=environment() | {"PYTEST_PLUGINS": "fewer", "PYTHONPATH": f"{ROOT}/src:{tmp_path}"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "36 of 36 steps" in done.stdout


def test_a_file_may_import_its_neighbours_but_they_hide_no_module_of_python(tmp_path: Path) -> None:
    (tmp_path / "tests").mkdir()
    for folder, name in ((tmp_path, "library"), (tmp_path / "tests", "neighbour")):
        (folder / f"{name}.py").touch()
        (folder / "queue.py").write_text("raise SystemExit")
    (tmp_path / "tests" / "check.py").write_text(INBOX.read_text() + "import library, neighbour\n")
    assert "verdict: valid" in gate(tmp_path, "tests/check.py", "-k", "replay").stdout


def test_an_interrupt_leaves_no_process(tmp_path: Path) -> None:
    with subprocess.Popen(  # noqa: S603 - our own command
        [*COMMAND, "gate", str(ROOT / "worker.py")],
        cwd=tmp_path,
        env=environment(),
        stdout=subprocess.PIPE,
        text=True,
        # What a shell starts with & ignores Ctrl-C, and so would this.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - there are no threads
    ) as running:
        assert running.stdout
        while len(family := psutil.Process(running.pid).children(recursive=True)) < AT_WORK:
            assert running.poll() is None
        running.send_signal(signal.SIGINT)
        running.stdout.read()
    gone, alive = psutil.wait_procs(family, timeout=30)
    assert gone
    assert not alive


def test_files_are_compared_by_operation(tmp_path: Path) -> None:
    (tmp_path / "slow.py").write_text(
        INBOX.read_text().replace("    row =", "    __import__('time').sleep(0.01)\n    row =")
    )
    done = fencepost(tmp_path, "bench", INBOX, "slow.py", "--seconds", 0.5)
    assert (done.returncode, done.stderr) == (0, "")
    found = re.search(r"^take +\d+ x +(\d+) +(\d+) \((\d+\.\d+)\)$", done.stdout, re.MULTILINE)
    assert found
    quick, slow, ratio = map(float, found.groups())
    assert slow > 10_000  # microseconds: it sleeps for so long
    assert ratio == pytest.approx(slow / quick, rel=0.1)


@pytest.mark.parametrize(("promise", "setting"), [("atomic", 3), ("durable", 0)])
def test_all_can_be_measured_as_durable(tmp_path: Path, promise: str, setting: int) -> None:
    asked = f"""    con.execute("PRAGMA synchronous = OFF")
    assert con.execute("PRAGMA synchronous").fetchone() == ({setting},)
    row ="""
    mine = INBOX.read_text().replace("    row =", asked) + f"\nPOWER_CUT = {promise!r}\n"
    (tmp_path / "mine.py").write_text(mine)
    done = fencepost(tmp_path, "bench", INBOX, "mine.py", "--seconds", 0.5, "--durable")
    assert done.returncode == 0
    assert re.search(r"^sets synchronous +- +OFF$", done.stdout, re.MULTILINE)
    assert fencepost(tmp_path, "bench", "mine.py", "--seconds", 0.5).returncode == (2 if setting else 0)


def test_what_does_not_do_what_its_model_says_is_not_measured(tmp_path: Path) -> None:
    (tmp_path / "wrong.py").write_text(INBOX.read_text().replace("return row is not None", "return 7"))
    done = fencepost(tmp_path, "bench", "wrong.py", "--seconds", 0.5)
    assert done.returncode == 2
    assert re.fullmatch(r"fencepost: wrong: take\(.*\) returns 7; `fencepost gate` says more about that\n", done.stdout)


def test_the_rest_takes_as_long_as_the_like_did() -> None:
    done = [Outcome("x.py::kill[a]", Check("kill", "a"), Result("right", seconds=3))]
    done.append(Outcome("x.py::replay[1]", Check("replay", "1"), Result("right", seconds=1)))
    rest = ["x.py::kill[b]", "x.py::kill[c]", "x.py::crowd[1]"]  # a crowd takes as long as the average: 2 s
    assert seconds_left(done, [*(each.test for each in done), *rest], workers=2) == 4


def outcome(word: Any, **did: int) -> Outcome:
    return Outcome("x.py::kill[a]", Check("kill", "a"), Result(word, did=did))


@pytest.mark.parametrize(
    ("outcomes", "expected", "strict", "word"),
    [
        ([outcome("right", kills=1)], 1, False, "valid"),
        ([outcome("right")], 1, False, "unknown"),
        ([outcome("right", kills=1)], 2, False, "unknown"),
        ([], 0, False, "unknown"),
        ([outcome("right", kills=1), outcome("unknown")], 2, False, "unknown"),
        ([outcome("right", kills=1), outcome("wrong")], 3, False, "invalid"),
        ([outcome("right", kills=1), outcome("advice")], 2, False, "valid"),
        ([outcome("right", kills=1), outcome("advice")], 2, True, "invalid"),
    ],
)
def test_the_verdict(outcomes: list[Outcome], expected: int, strict: bool, word: str) -> None:  # noqa: FBT001
    assert verdict(outcomes, expected, strict=strict) == word


def test_a_row_says_how_much_of_how_much() -> None:
    (row,) = table([outcome("right", situations=3, kills=70), outcome("right", situations=4, of=1000)])
    assert row.tried == "7 of 1,000 situations, 70 kills"
    (row,) = table([outcome("right", interrupts=40, of=36, **{"copies of the process": 1})])
    assert row.tried == "40 interrupts, 1 copy of the process"
    (row,) = table([outcome("right")])
    assert (row.word, row.tried) == ("not tried", "no call came to a place for a fault")
    idle = outcome("right", **{SCENES: 5}, of=9)
    idle = idle._replace(result=replace(idle.result, headline="no time"))
    (row,) = table([idle, outcome("right", **{SCENES: 1}, kills=4)])
    assert (row.word, row.tried) == ("right", "6 of 9 situations, 4 kills, not tried: a (no time)")
    (row,) = table([outcome("right", kills=4), outcome("right", **{SCENES: 5}, of=9, kills=1)])
    assert row.tried == "5 of 9 situations, 5 kills"


def test_each_file_is_imported_once_for_one_check_at_a_time(tmp_path: Path) -> None:
    for name in ("one", "two", "test_not_named"):
        (tmp_path / f"{name}.py").write_text(f"import os\nos.write(2, b'<{name}>')\ndef open(path): pass\n")
    command = [sys.executable, "-m", "fencepost", "gate", "-n", "1", "one.py", "two.py", "--capture=no"]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stderr  # noqa: S603
    assert said == "<one><two>"
