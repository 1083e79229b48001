"""Options on the command line and in pyproject.toml, and the messages for mistakes in them."""

import pytest

from tests.cli.errors import error_message
from tests.cli.helpers import INBOX, fencepost, gate, written

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("command_line", "message"),
    [
        ("gate inbox.py --efort 1", "unknown option --efort; did you mean --effort?"),
        ("bench inbox.py --secs 1", "unknown option --secs; did you mean --seconds?"),
        ("gate inbox.py --techniques kill", "unknown option --techniques"),
        ("-x gate inbox.py", "unknown option -x"),
        ("gate inbox.py --effort 0", "argument --effort: must be a finite number greater than 0"),
        ("gate inbox.py --seed x", "argument --seed: invalid int value: 'x'"),
        ("gate notes.txt", "notes.txt is not a Python file"),
        ("gate inbox.py --allow-host a:b", "invalid value for --allow-host; expected HOST, or HOST:PORT"),
        ("gate inbox.py --results inbox.py", "inbox.py: File exists"),
    ],
)
def test_a_mistake_on_the_command_line_gets_one_line(tmp_path, command_line, message):
    for name in ("inbox.py", "notes.txt"):
        (tmp_path / name).write_text(INBOX.read_text())
    process = fencepost(tmp_path, *command_line.split())
    (line,) = (process.stdout + process.stderr).strip().splitlines()
    assert message in line
    assert process.returncode == 2


def test_a_missing_file_gets_one_line(tmp_path):
    process = gate(tmp_path, "missing.py")
    assert (process.returncode, process.stdout, process.stderr) == (2, "error: no such file: missing.py\n", "")


def test_pyproject_supplies_files_and_options_also_in_a_subdirectory(tmp_path, broken_inbox):
    (tmp_path / "pyproject.toml").write_text(f'[tool.fencepost]\nfiles = ["{broken_inbox.name}"]\nseed = 7\nx = true\n')
    subdirectory = tmp_path / "below"
    subdirectory.mkdir()
    assert gate(subdirectory, "-k", "replay").returncode == 1
    verdict = written(subdirectory)
    assert verdict["seed"] == 7
    assert [failure["file"] for failure in verdict["failures"]] == [broken_inbox.name]


def invalid(key, problem):
    return f"pyproject.toml: invalid value for {key!r} in [tool.fencepost]: {problem}"


@pytest.mark.parametrize(
    ("pyproject", "message"),
    [
        ("", "no check file given; name one, or set `files` under [tool.fencepost] in pyproject.toml"),
        ("[tool.fencepost]\nfiles = ['inbx.py']\n", "no such file: inbx.py"),
        ("[tool.fencepost]\nspeed = 7\n", "unknown option 'speed' in [tool.fencepost]; did you mean 'seed'?"),
        ("[tool.fencpost]\nfiles = ['inbox.py']\n", "unknown table [tool.fencpost]; did you mean [tool.fencepost]?"),
        ("[tool.fencepost]\nfiles = 'inbx.py'\n", "no such file: inbx.py"),
        ("[tool.fencepost]\neffort = -1\n", invalid("effort", "must be a finite number greater than 0")),
        ("[tool.fencepost]\nstrict = 'yes'\n", invalid("strict", "expected true or false")),
        ("[tool.fencepost]\nseed = true\n", invalid("seed", "expected a string or a number, not a boolean")),
        ("[tool.fencepost]\nseed = [1]\n", invalid("seed", "expected a single value, not an array or a table")),
        ("[tool.fencepost]\nseed = 'x'\n", invalid("seed", "'x' is not a valid number for this option")),
        ("[tool]\nfencepost = 3\n", "tool.fencepost must be a table; put the options below a [tool.fencepost] line"),
        ("tool = 1\n", "pyproject.toml: tool must be a table; put the options below a [tool.fencepost] line"),
    ],
)
def test_a_mistake_in_pyproject_is_explained(tmp_path, pyproject, message):
    (tmp_path / "pyproject.toml").write_text(pyproject)
    process = gate(tmp_path)
    assert (process.stdout + process.stderr).endswith(f"{message}\n")
    assert process.returncode == 2


def test_an_invalid_database_in_pyproject_is_reported_under_its_key(tmp_path):
    (tmp_path / "pyproject.toml").write_text("[tool.fencepost]\ndatabase = 'sqlite:///shop.db'")
    assert error_message(fencepost(tmp_path, "explore", INBOX)) == (
        "'database' in [tool.fencepost]: unsupported URL scheme sqlite://; use postgresql:// or redis://"
    )
