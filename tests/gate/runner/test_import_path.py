"""Each process of the gate imports the copy of the code that Python itself would."""

import os
import sys
from types import SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.host import IMPORT_ROOT
from fencepost.gate.runner import Check, Status, import_path
from fencepost.gate.target.source import Source
from fencepost.program.versions import package_environment
from tests.cli.helpers import INBOX, run
from tests.gate.workers.check_files import MARKING_WORKER, SQLITE_QUEUE, runner_for


@pytest.mark.parametrize(("first_entry", "added"), [("/bin", []), (str(IMPORT_ROOT), [str(IMPORT_ROOT)])])
def test_the_directory_of_fencepost_comes_first_only_if_it_did_before(first_entry, added, monkeypatch):
    monkeypatch.setattr(sys, "path", [first_entry, *sys.path])
    monkeypatch.setenv("PYTHONPATH", "/mine")
    assert import_path.python_path().split(os.pathsep) == [*added, "/mine"]


def test_another_version_keeps_the_path_of_the_user(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", "/mine")
    assert package_environment("/old") == {"PYTHONPATH": "/old:/mine"}


@pytest.mark.slow
def test_a_relative_path_precedes_the_installed_packages_in_a_worker(tmp_path, monkeypatch):
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib" / "xdist.py").write_text("IS_MINE = True\n")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", "lib", prepend=os.pathsep)
    with runner_for(tmp_path, "from xdist import IS_MINE" + SQLITE_QUEUE + MARKING_WORKER) as runner:
        assert runner.run(Check("together", "1")).status is Status.PASSED


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        ("tally.py", "new = 1", ["error"]),
        ("src/tally.py", "new = 1", ["warning"]),
        ("tally.py", "old = 1", []),
        ("tally.py", "import tally", []),
    ],
)
def test_an_installed_copy_that_hides_another_version_is_reported(file, text, expected, tmp_path, monkeypatch):
    for name, content in {"site-packages/tally.py": "old = 1", "check.py": "", file: text}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(content)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(sys.modules, "tally", SimpleNamespace(__file__=str(tmp_path / "site-packages/tally.py")))
    reported = []
    monkeypatch.setattr(import_path, "post", lambda *_: reported.append("warning"))
    try:
        import_path.report_hidden_modules(Source(tmp_path / "check.py"))
    except ConfigError:
        reported.append("error")
    assert reported == expected


@pytest.mark.slow
def test_the_checks_in_a_suite_follow_the_path_of_pytest(tmp_path):
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib" / "diskcache.py").write_text("IS_MINE = True\n")
    (tmp_path / "check_inbox.py").write_text(f"{INBOX.read_text()}\nfrom diskcache import IS_MINE\n")
    (tmp_path / "test_inbox.py").write_text("import fencepost\ntest_inbox = fencepost.checks('check_inbox.py')\n")
    process = run(tmp_path, sys.executable, "-m", "pytest", "--collect-only", "-o", "pythonpath=lib")
    assert process.returncode == 0, process.stdout
