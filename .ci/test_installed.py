"""Tests of the installed package. ``tox run -e install`` installs the wheel next to other pytest plugins."""

import importlib.util
import re
import shutil
import subprocess
import sys
from importlib import metadata
from pathlib import Path
from zipfile import ZipFile

import pytest

import fencepost

ROOT = Path(__file__).parents[1]
PACKAGE = Path(fencepost.__file__).parent
RACE = """
from urllib.parse import urlsplit

import fencepost
import pg8000.native

def test_counter(fencepost_postgres):
    url = urlsplit(fencepost_postgres)

    def run(sql):
        with pg8000.native.Connection(url.username, url.hostname, url.path[1:], url.port, url.password) as connection:
            return connection.run(sql)

    def increment():
        [[count]] = run("SELECT count FROM counter")
        run(f"UPDATE counter SET count = {count + 1}")

    run("CREATE TABLE counter AS SELECT 0 AS count")
    fencepost.race(increment, increment)
"""


def run(directory, *command):
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)  # noqa: S603


def run_module(directory, *arguments):
    return run(directory, sys.executable, "-m", *arguments)


def succeed(directory, *command):
    process = run(directory, *command)
    assert process.returncode == 0, process.stdout + process.stderr


def files_in_site_packages():
    return sorted(path for path in PACKAGE.parent.rglob("*") if "__pycache__" not in path.parts)


@pytest.fixture
def source(tmp_path):
    """A copy of the project, without its environments and its repository."""
    copy = tmp_path / "source"
    shutil.copytree(ROOT, copy, symlinks=True, ignore=shutil.ignore_patterns(".?*", "build", "__pycache__"))
    return copy


def assert_builds_the_installed_package(requirement, directory):
    succeed(directory, sys.executable, "-m", "pip", "wheel", "--no-deps", "--no-build-isolation", requirement)
    (wheel,) = directory.glob("*.whl")
    with ZipFile(wheel) as archive:
        built = {name: archive.read(name) for name in archive.namelist() if name.startswith("fencepost/")}
    files = [file for file in metadata.files("fencepost") if file.parts[0] == "fencepost"]
    assert built == {str(file): file.read_binary() for file in files}


def test_the_distribution_has_one_package_and_a_pytest_plugin(tmp_path):
    distribution = metadata.distribution("fencepost")
    names = {file.parts[0] for file in distribution.files}
    metadata_directory = f"fencepost-{distribution.version}.dist-info"
    command_directory = ".."  # the command is in ../bin
    assert names - {"__pycache__"} == {"fencepost", "_fencepost_pytest.py", metadata_directory, command_directory}
    assert {"worker.py", "client.py", "worker_postgres.py"} <= {path.name for path in PACKAGE.iterdir()}
    assert {entry.group for entry in distribution.entry_points} == {"console_scripts", "pytest11"}
    assert "site-packages" in PACKAGE.parts
    assert run_module(tmp_path, "fencepost", "--version").stdout == f"fencepost {distribution.version}\n"


def test_it_can_be_installed_from_a_zip(source, tmp_path):
    """When pip unpacks a ZIP, each link becomes a text file that contains the target."""
    for link in [path for path in source.rglob("*") if path.is_symlink()]:
        target = str(link.readlink())
        link.unlink()
        link.write_text(target)
    assert_builds_the_installed_package(str(source), tmp_path)


def test_it_can_be_installed_from_an_sdist(source, tmp_path):
    succeed(source, sys.executable, "-m", "hatchling", "build", "--target", "sdist")
    (sdist,) = source.glob("dist/*.tar.gz")
    assert_builds_the_installed_package(str(sdist), tmp_path)


def test_it_can_be_installed_from_a_git_url(source, tmp_path):
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    succeed(source, *git, "init")
    succeed(source, *git, "add", "--all")
    succeed(source, *git, "commit", "--message", "Add the project")
    assert_builds_the_installed_package(f"git+{source.as_uri()}", tmp_path)


def test_the_shipped_solutions_are_checked_against_their_contracts(tmp_path):
    shutil.copy(PACKAGE / "worker.py", tmp_path)
    process = run_module(
        tmp_path, "fencepost", "gate", "--worker", "worker.py", "-k", "clauses or replay", "--effort=0.1"
    )
    assert "clauses" in process.stdout
    assert (process.returncode, process.stderr) == (0, ""), process.stdout


def test_the_explanations_are_shipped(tmp_path):
    process = run_module(tmp_path, "fencepost", "explain", "lost-update", "--storage", "sqlite")
    assert (process.returncode, process.stderr) == (0, "")
    assert "BEGIN IMMEDIATE" in process.stdout


def pytest_options(directory, *arguments):
    usage = run_module(directory, "pytest", "--help", *arguments).stdout
    return set(re.findall(r"^  (?:-\w.*?, )?(--[\w-]+)", usage, re.MULTILINE))


def test_the_tests_of_another_project_are_not_affected(tmp_path):
    for name in ("model", "chaos", "stateful_tests"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "__init__.py").write_text("ANSWER = 42\n")
    (tmp_path / "test_mine.py").write_text(
        "from model import ANSWER\nfrom chaos import ANSWER as other\ndef test_it(): assert ANSWER == other == 42\n"
    )
    process = run_module(tmp_path, "pytest", "--profile", "-p", "randomly")
    assert process.returncode == 0, process.stdout + process.stderr
    assert "--randomly-seed" in process.stdout
    assert "= fencepost =" not in process.stdout
    # Every option that Fencepost adds has its name, so none can collide with one of the project.
    own_options = pytest_options(tmp_path) - pytest_options(tmp_path, "-p", "no:fencepost")
    assert "--fencepost" in own_options
    assert all(option.startswith("--fencepost") for option in own_options)


def test_the_plugin_offers_its_fixture_without_importing_the_package(tmp_path):
    (tmp_path / "test_mine.py").write_text("import sys\ndef test_it(): assert 'fencepost' not in sys.modules\n")
    succeed(tmp_path, sys.executable, "-m", "pytest")
    assert "fencepost_postgres" in run_module(tmp_path, "pytest", "--fixtures").stdout


def test_pytest_does_not_warn_if_the_package_was_imported_first(tmp_path):
    (tmp_path / "test_mine.py").write_text("def test_it(): pass\n")
    succeed(tmp_path, sys.executable, "-c", "import fencepost, pytest; exit(pytest.main(['-W', 'error']))")


def test_a_race_needs_only_the_extra_without_psycopg(tmp_path):
    """This environment has the extra ``postgres-server``, and so no driver but pg8000."""
    (tmp_path / "test_mine.py").write_text(RACE)
    process = run_module(tmp_path, "pytest")
    assert "RaceFound" in process.stdout
    assert "lost update" in process.stdout
    assert importlib.util.find_spec("psycopg") is None


@pytest.mark.parametrize(("return_value", "status"), [("row is not None", 0), ("True", 1)])
def test_the_gate_writes_nothing_to_site_packages(return_value, status, tmp_path):
    inbox = (ROOT / "examples" / "inbox.py").read_text()
    (tmp_path / "mine.py").write_text(inbox.replace("    return row is not None\n", f"    return {return_value}\n"))
    before = files_in_site_packages()
    process = run_module(tmp_path, "fencepost", "gate", "mine.py", "--effort", "0.2")
    assert (process.returncode, process.stderr) == (status, "")
    assert ("error[wrong-result]: take() returns a wrong result" in process.stdout) == (status == 1)
    assert "tox" not in process.stdout
    assert files_in_site_packages() == before
    assert sorted(path.name for path in tmp_path.iterdir()) == ["fencepost-results", "mine.py"]
