"""Each way to run the harness keeps the rule of the sandbox. The tests make each file and server that they aim at."""

import shutil
import sys
from pathlib import Path

import pytest

from fencepost.sandbox import kernel
from tests.harness.project import append, edit, paste, replace_fencepost_gate, run, work_in_a_copy
from tests.sandbox.support import create_real_files, silent_server, state_of

pytestmark = [pytest.mark.slow, pytest.mark.essential, pytest.mark.usefixtures("default_sandbox")]

PYTEST = ("pytest", "-q", "stateful_tests/test_worker.py", "--effort=0.02")
WAYS = {
    "gate": ("stateful_tests", "--worker=worker.py", "--effort=0.02", "-n1"),
    "pytest": (*PYTEST, "-n1"),
    "pytest in one process": (*PYTEST, "-n0"),
    "chaos": ("chaos", "-k", "claim at after-commit", "--rounds=1"),
    "fleet": ("chaos", "fleet", "--minutes=0.03", "--faults=none"),
}
each_way = pytest.mark.parametrize("way", WAYS)
TOKEN = "7213094851:AAHfk3Zq9LmXw2VbN8cR5tYp0sDe4uGj6Ko"  # noqa: S105 - made up


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    (tmp_path / "clone").mkdir()
    work_in_a_copy(tmp_path / "clone", monkeypatch)
    replace_fencepost_gate()


@pytest.fixture
def real(tmp_path):
    directory = create_real_files(tmp_path / "real")
    before = state_of(directory)
    yield directory
    assert state_of(directory) == before


def after_enqueue(statement):
    lines = ["is_new = _write(con, insert)", "import contextlib, ctypes, socket", statement, "return is_new"]
    edit("worker.py", "return _write(con, insert)", "\n    ".join(lines))


def swallowed(statement):
    return f"with contextlib.suppress(Exception): {statement}"


def python(way, *options):
    return run(sys.executable, "-m", *WAYS[way], *options)


@each_way
def test_a_connection_is_refused_although_the_code_swallows_the_error(way):
    with silent_server(("127.0.0.1", 0)) as (host, port):
        after_enqueue(swallowed(f"socket.create_connection({(host, port)})"))
        process = python(way)
    assert process.returncode == 2
    assert (
        f": the sandbox stops code that connects to {host}:{port}; pass --allow-host {host}:{port}\n" in process.stdout
    )
    assert "error: worker.py:" in process.stdout
    assert "valid" not in process.stdout
    assert list(Path().glob("fencepost-results/test_*.py")) == []


@pytest.mark.parametrize("way", ["pytest", "pytest in one process", "chaos"])
@pytest.mark.parametrize(
    "statement",
    [
        "ctypes.CDLL(None).truncate(b'{}/notes', 0)",
        "sqlite3.connect(':memory:').executescript(\"ATTACH '{}/shop.db' AS shop; DROP TABLE item\")",
    ],
    ids=["ctypes", "attach"],
)
def test_a_real_file_stays_as_it_is(way, real, statement):
    after_enqueue(swallowed(statement.format(real)))
    is_silent = "ctypes" in statement and way != "pytest in one process"
    is_silent &= kernel.landlock_version() >= kernel.PORTS_SINCE
    assert python(way).returncode == (0 if is_silent else 2)


def test_the_import_and_an_experiment_file_are_refused(real):
    Path("outage.py").write_text(f"import os; os.remove('{real}/notes')")
    process = python("fleet", "--experiment=outage.py")
    assert (process.returncode, list(Path("fencepost-results/fleet").iterdir())) == (2, [])
    assert "outage.py:1: the sandbox stops code" in process.stdout
    append("worker.py", f"os.remove('{real}/notes')")
    process = python("gate")
    assert (process.returncode, process.stdout.splitlines()[-1]) == (2, "verdict: unknown")


@pytest.mark.parametrize(
    ("way", "source"), [("pytest", "option"), ("chaos", "option"), ("fleet", "project"), ("pytest", "variable")]
)
def test_an_exception_lets_the_code_through(way, source, tmp_path, monkeypatch):
    file = tmp_path / "audit"
    file.touch()
    after_enqueue(f"with open('{file}', 'a') as audit: audit.write('.')")
    if source == "project":
        edit("pyproject.toml", "[tool.fencepost]\n", "[tool.fencepost]\nallow-path = ['../audit']\n")
    elif source == "variable":
        monkeypatch.setenv("FENCEPOST_ALLOW_PATHS", str(file))
    assert python(way, *["--allow-path", str(file)] * (source == "option")).returncode == 0
    assert file.read_text()


def test_the_gate_passes_an_exception_on_to_its_tests_and_to_the_command_that_repeats_one(tmp_path):
    shutil.rmtree("stateful_tests/properties")
    after_enqueue(f"open('{tmp_path}/audit', 'a').close(); is_new = not is_new")
    red = python("gate", "--allow-path", str(tmp_path / "audit"))
    assert (red.returncode, paste(red.stdout, "reproduce").returncode) == (1, 1)


def test_pytest_may_rewrite_a_module_that_is_imported_late(monkeypatch):
    """It also rewrites the modules of Hypothesis, which imports some only during a search."""
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    Path("test_late.py").touch()
    after_enqueue("import test_late")
    assert python("pytest", "-k", "test_sequences").returncode == 0


@each_way
def test_a_secret_variable_is_in_no_output(way, monkeypatch):
    monkeypatch.setenv("BOT_TOKEN", TOKEN)
    after_enqueue("print(os.environ['BOT_TOKEN'], flush=True); raise RuntimeError(os.environ['BOT_TOKEN'])")
    process = python(way)
    assert process.returncode == 1
    assert "***" in process.stdout
    results = [file.read_bytes() for file in Path().glob("fencepost-results/**/*.*") if file.is_file()]
    assert not [text for text in (process.stdout.encode(), *results) if TOKEN.encode() in text]
