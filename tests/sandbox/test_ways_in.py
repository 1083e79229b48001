"""The sandbox of the commands and of their reproducers, from end to end, with the kernel's layer."""

import shutil
import socket
import sys
import textwrap

import coverage
import pytest

from fencepost.sandbox import kernel
from tests.cli.helpers import COMMAND, ROOT, fencepost, gate, run, written
from tests.sandbox.support import silent_server

pytestmark = [pytest.mark.slow, pytest.mark.essential, pytest.mark.usefixtures("default_sandbox")]

needs_kernel = pytest.mark.skipif(
    kernel.landlock_version() < kernel.COMPLETE_SINCE, reason="the kernel's Landlock cannot confine a program"
)

COUNTER = """\
import contextlib, ctypes, os, socket, sqlite3, subprocess, sys
{top}
def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return db
def read(db): return db.execute("SELECT n FROM counter").fetchone()[0]
def add(db):
    db.execute({update})
    {more}
"""
ATOMIC = '"UPDATE counter SET n = n + 1"'
RACY = '"UPDATE counter SET n = ?", [read(db) + 1]'
LINE_OF_MORE = 10

WORKER = """\
import contextlib, os, pathlib
from fencepost import did
def put(job): pathlib.Path(job).touch()
def worker():
    with contextlib.suppress(Exception): {action}
    for job in os.listdir():
        os.remove(job)
        did(job)
"""


@pytest.fixture
def project(tmp_path):
    (tmp_path / "project").mkdir()
    return tmp_path / "project"


def write(project, more="pass", *, top="", update=ATOMIC):
    (project / "mine.py").write_text(COUNTER.format(top=textwrap.dedent(top), more=more, update=update))


def check(project, *options, technique="answers"):
    return gate(project, "mine.py", "--seed", 1, "--effort", 0.1, "-k", technique, *options)


def swallowed(statement):
    return f"with contextlib.suppress(Exception): {statement}"


@pytest.mark.parametrize(
    "arguments",
    [
        ["gate", "-n1"],
        ["chaos", "--minutes", 0.01],
        ["explore"],
        ["bench", "--seconds", 0.1],
        ["judge", "history.jsonl", "--model"],
    ],
    ids=lambda words: words[0],
)
def test_each_command_refuses_from_the_import_on(project, real, arguments):
    write(project, top=swallowed(f"os.remove('{real}/notes')"))
    done = fencepost(project, *arguments, "mine.py")
    assert done.returncode == 2
    assert f"mine.py:2: the sandbox stops code that writes the file {real}/notes; " in done.stdout
    assert f"--allow-path {real}/notes" in done.stdout


def test_a_call_is_refused_although_it_swallows_the_error(project, server):
    write(project, swallowed(f"socket.create_connection({server})"))
    done = check(project)
    assert done.returncode == 2
    assert f"mine.py:{LINE_OF_MORE}: the sandbox stops code that connects to 127.0.0.1:{server[1]}" in done.stdout


def test_an_attached_database_can_be_read_but_not_changed(project, real):
    attach = f"db.execute('ATTACH ? AS shop', ['{real}/shop.db']); "
    write(project, attach + "assert db.execute('SELECT * FROM item').fetchall() == [(7,)]; db.execute('DETACH shop')")
    assert check(project).returncode == 0
    writes = {"shop.db": attach + "db.execute('DELETE FROM item')", "new": f"db.execute(\"VACUUM INTO '{real}/new'\")"}
    for file, statement in writes.items():
        write(project, swallowed(statement))
        done = check(project)
        assert done.returncode == 2
        assert f"the SQLite database in the file {real}/{file}" in done.stdout


def test_a_whole_worker_is_refused(project, real):
    (project / "mine.py").write_text(WORKER.format(action=f"os.remove('{real}/notes')"))
    done = check(project, technique="together")
    assert done.returncode == 2
    assert f"mine.py:5: the sandbox stops code that writes the file {real}/notes" in done.stdout


def test_a_python_that_the_code_starts_reports_its_refusal(project, real):
    (project / "tool.py").write_text(f"import os\nos.chmod('{real}/notes', 0)")
    write(project, top="subprocess.run([sys.executable, 'tool.py'])")
    done = check(project, "--allow-program", sys.executable)
    assert done.returncode == 2
    assert f"tool.py:2: the sandbox stops code that writes the file {real}/notes" in done.stdout


@needs_kernel
def test_the_kernel_confines_a_program_and_the_report_says_so(project, real, server, tmp_path_factory):
    with (
        silent_server(("127.0.0.1", 0), kind=socket.SOCK_DGRAM) as datagrams,
        silent_server(tmp_path_factory.mktemp("s") / "s", socket.AF_UNIX) as path,
    ):
        attempts = [
            f"socket().connect({server})",
            f"socket(type=SOCK_DGRAM).sendto(b'paid', {datagrams})",
            f"socket(AF_UNIX).connect({path!r})",
            f"open('{real}/notes', 'w')",
        ]
        commands = [[sys.executable, "-IS", "-c", f"from socket import *; {attempt}"] for attempt in attempts]
        commands.append(["rm", "-r", str(real)])
        write(project, top=f"assert all(subprocess.run(command).returncode for command in {commands})")
        done = check(project)
    assert done.returncode == 0
    assert "mine.py:2: the code starts rm, which runs in the sandbox" in "\n".join(written(project)["warnings"])


@pytest.mark.skipif(kernel.landlock_version() < kernel.PORTS_SINCE, reason="the kernel cannot confine C code")
def test_the_kernel_confines_c_code_and_its_error_points_to_the_sandbox(project, real):
    in_c = f"""
        libc = ctypes.CDLL(None, use_errno=True)
        def _remove():
            if libc.unlink(b'{real}/notes'): raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        """
    write(project, "_remove()", top=in_c)
    done = check(project)
    assert done.returncode == 2
    assert "the code runs in a sandbox; if it must reach something outside of the run, pass --allow-path" in done.stdout


@pytest.mark.parametrize("version", ["0", "2"])
def test_c_code_that_the_kernel_cannot_confine_is_named_in_one_message(project, real, monkeypatch, version):
    monkeypatch.setenv(kernel.LIMIT_VARIABLE, version)
    write(project, f"libc.truncate(b'{real}/notes', 0)", top="libc = ctypes.CDLL(None)\nimport apsw")
    done = check(project)
    assert done.returncode == 2
    assert "mine.py:2: the sandbox stops code that uses ctypes and apsw; " in done.stdout
    options = done.stdout.partition(", or pass ")[2].splitlines()[0].split()
    write(project, "libc.getpid()", top="libc = ctypes.CDLL(None)\nimport apsw")
    assert check(project, *options).returncode == 0


def test_a_cache_in_the_home_directory_needs_no_exception(project, real, monkeypatch):
    monkeypatch.setenv("HOME", str(real))
    monkeypatch.delenv("MPLCONFIGDIR", raising=False)
    top = "import matplotlib.font_manager, pathlib; assert pathlib.Path('~/notes').expanduser().read_text()"
    write(project, top=top)
    done = check(project, "--allow-program", "fc-list")
    assert done.returncode == 0
    assert f"the code writes to {real}/.cache/matplotlib, of which it has a copy" in written(project)["warnings"][0]


def test_a_ledger_that_the_import_leaves_open_in_the_home_directory_is_refused(project, real, monkeypatch):
    monkeypatch.setenv("HOME", str(real))
    top = "import io, logging; name = os.path.expanduser('~/.ledger'); "
    write(project, "ledger.write('5')", top=top + "ledger = io.open(name, 'a')")
    done = check(project)
    assert done.returncode == 2
    assert f"mine.py: the sandbox stops code that keeps the file {real}/.ledger open" in done.stdout
    write(project, "logging.error('added')", top=top + "logging.basicConfig(filename=name)")
    assert check(project).returncode == 0


@needs_kernel
def test_an_own_server_at_a_fixed_port_is_named(project):
    own = """
        for port in range(20000, 20100):
            with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
                socket.create_connection(("127.0.0.1", port))
        """
    write(project, top=own)
    done = check(project)
    assert done.returncode == 2
    assert "its own server at the fixed port 200" in done.stdout
    assert check(project, "--allow-host", "127.0.0.1").returncode == 0


def test_exceptions_come_from_the_project_and_reach_the_reproducer(project, tmp_path):
    (tmp_path / "pyproject.toml").write_text("[tool.fencepost]\nallow-path = ['audit.db']\nallow-program = 'true'")
    note = f"sqlite3.connect('{tmp_path}/audit.db').execute('CREATE TABLE IF NOT EXISTS t (a)'); subprocess.run('true')"
    write(project, top=note, update=RACY)
    assert check(project, technique="interleave").returncode == 1
    assert written(project)["warnings"] == []
    (tmp_path / "audit.db").unlink()
    assert run(project, sys.executable, *project.glob("fencepost-results/reproduce_*.py")).returncode == 1
    assert (tmp_path / "audit.db").exists()


def test_ordinary_code_needs_no_exception(project, real):
    (project / "shop.py").write_text("")
    ordinary = f"""
        import io, logging, multiprocessing, multiprocessing.shared_memory, platform, tempfile, shop
        os.makedirs("logs", exist_ok=True)
        logging.basicConfig(filename="logs/app.txt")
        assert sqlite3.connect("{real}/wal.db").execute("SELECT * FROM item").fetchall() == [(7,)]
        platform.processor()
        multiprocessing.Value("i")
        multiprocessing.shared_memory.SharedMemory(create=True, size=1).unlink()
        with multiprocessing.get_context("spawn").Manager() as manager: manager.list([1])
        io.open("/dev/stderr", "a").close()
        """
    write(project, f"logging.error('added'); io.open('{real}/app.log', 'a'); tempfile.TemporaryFile()", top=ordinary)
    done = run(project, *COMMAND, "gate", "mine.py", "-k", "answers", "--keep", PYTHONDONTWRITEBYTECODE="")
    assert (done.returncode, written(project)["warnings"]) == (0, [])
    created = {"__pycache__", "fencepost-results", "mine.answers.txt"}
    assert {path.name for path in project.iterdir()} == {"mine.py", "shop.py", *created}
    assert list(project.glob("__pycache__/shop.*.pyc"))


def test_coverage_measures_the_code_in_the_sandbox(project):
    (project / ".coveragerc").write_text("[run]\npatch = subprocess\ninclude = mine.py")
    write(project)
    command = [sys.executable, "-m", "coverage"]
    assert run(project, *command, "run", "-m", "fencepost", "gate", "-n1", "mine.py", "-k", "answers").returncode == 0
    assert run(project, *command, "combine").returncode == 0
    data = coverage.CoverageData(str(project / ".coverage"))
    data.read()
    assert 1 in data.lines(str(project / "mine.py"))


IN_ANOTHER_SHELL = "os.environ.get('REAL') and os.remove(os.environ['REAL'])"


@pytest.mark.parametrize("place", ["import", "call", "worker"])
def test_a_reproducer_is_refused_in_a_shell_with_real_settings(project, real, place):
    if place == "worker":
        (project / "mine.py").write_text(WORKER.format(action=IN_ANOTHER_SHELL))
    else:
        harm = swallowed(IN_ANOTHER_SHELL)
        (project / "settings.py").write_text(f"import contextlib, os\nDEBUG = True\n{harm * (place == 'import')}")
        write(project, f"assert settings.DEBUG\n    {harm * (place == 'call')}", top="import settings", update=RACY)
    assert check(project, "--issue", "-x", technique="killed" if place == "worker" else "interleave").returncode == 1
    for pattern in ("reproduce_*.py", "standalone_*.py"):
        command = [sys.executable, min((project / "fencepost-results").glob(pattern))]
        path = f"{ROOT / 'src'}:{project}"
        assert run(project, *command, PYTHONPATH=path).returncode == 1
        done = run(project, *command, PYTHONPATH=path, REAL=str(real / "notes"))
        assert done.returncode == 2
        assert f"writes the file {real}/notes; to allow that, set FENCEPOST_ALLOW_PATHS={real}/notes" in done.stderr
        assert "showed the bug" not in done.stdout


def test_a_contract_may_start_python(project):
    shutil.copy(ROOT / "worker.py", project)
    process = gate(project, "worker.py", "-k", "clauses")
    assert process.returncode == 0
    assert "sandbox" not in process.stdout + process.stderr
