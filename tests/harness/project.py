"""A copy of the project in the current directory, which a test can edit and run."""

import os
import re
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
STAND_IN = "import sys; print('fencepost gate:', *sys.argv[1:]); sys.exit({status})"
Process = subprocess.CompletedProcess[str]


def work_in_a_copy(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(directory)
    _copy_directories("chaos", "docs/contracts", "model", "stateful_tests")
    for name in ("worker.py", "worker_postgres.py", "client.py", "conftest.py", "pyproject.toml"):
        shutil.copy(ROOT / name, directory)
    for file in directory.glob("stateful_tests/regressions/test_*.py"):
        file.unlink()
    for name in [name for name in os.environ if name.startswith(("PYTEST_", "GITHUB_"))]:
        monkeypatch.delenv(name)
    monkeypatch.delenv("CI", raising=False)  # with it, pytest's summary repeats each whole message


def link_fencepost(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make `fencepost gate` use the model and the contracts of the copy, which it reaches through symbolic links."""
    _copy_directories("src")
    monkeypatch.setenv("PYTHONPATH", str(Path("src").resolve()))


def _copy_directories(*names: str) -> None:
    for name in names:
        # Bytecode saves each test some seconds. But that of pytest has the path of the original in it.
        shutil.copytree(ROOT / name, name, symlinks=True, ignore=shutil.ignore_patterns("*-pytest-*.pyc*"))


def edit(name: str, old: str, new: str) -> None:
    source = Path(name).read_text()
    assert source.count(old) == 1
    Path(name).write_text(source.replace(old, new))


def append(name: str, text: str) -> None:
    Path(name).write_text(f"{Path(name).read_text()}\n\n{text}")


def add_rule(code: str, program: str = "worker") -> None:
    heading = "    # Faults, and shortcuts"
    edit(f"stateful_tests/test_{program}.py", heading, f"{textwrap.indent(code.strip(), '    ')}\n\n{heading}")


def run(*command: str) -> Process:
    process = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)  # noqa: S603
    print(process.stdout)  # pytest shows it if the test fails
    return process


def paste(output: str, label: str) -> Process:
    """Run the one command that the output has after this label."""
    (command,) = re.findall(rf"^{label}: (.*)$", output, re.MULTILINE)
    return run("sh", "-c", command)


def gate(*arguments: str) -> Process:
    return run(sys.executable, "-m", "stateful_tests", *arguments)


def replace_fencepost_gate(status: int = 0, program: str = STAND_IN) -> None:
    """`fencepost gate` takes long, so most tests replace it with a program that prints its arguments."""
    command = '"-P", "-m", "fencepost", "gate"'
    edit("stateful_tests/runner/fencepost_gate.py", command, f'"-c", {program.format(status=status)!r}')


def some_tests(*arguments: str) -> Process:
    return run(sys.executable, "-m", "pytest", "-n0", "-x", "-q", *arguments)
