"""The home directory of a run. The "real" one is a directory that each test makes."""

import contextlib
import importlib
import os
import shutil
import sqlite3
import sys
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.host import changed_environment
from fencepost.sandbox import home as run_home
from fencepost.sandbox.c_code import listing_c_code
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy
from tests.sandbox.support import create_real_files, state_of

pytestmark = pytest.mark.essential


@pytest.fixture
def real_home(tmp_path, monkeypatch):
    directory = tmp_path / "real"
    for name in (".cache/models", ".tool/deep", "Documents"):
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        create_real_files(directory / name)
    (directory / ".toolrc").write_text("precious")
    monkeypatch.setenv("HOME", str(directory))
    for variable in run_home.BASE_DIRECTORIES:
        monkeypatch.delenv(variable, raising=False)
    return directory


@pytest.fixture
def untouched(real_home):
    before = state_of(real_home)
    yield
    assert state_of(real_home) == before


@pytest.fixture
def at_home(own, sandboxed, real_home):  # noqa: ARG001 - for its effect
    @contextlib.contextmanager
    def at_home(*allowed, importing=True):
        permit, variables = run_home.create_home(Permit(directory=str(own), policy=Policy.of(paths=allowed)))
        with (
            changed_environment(variables),
            sandboxed(policy=permit.policy, originals=permit.originals),
            listing_c_code() if importing else contextlib.nullcontext(),
        ):
            yield Path.home()

    return at_home


@pytest.mark.usefixtures("untouched")
@pytest.mark.parametrize("name", [".cache/models/notes", ".tool/deep/notes", ".toolrc"])
def test_a_hidden_file_is_read_from_the_real_home_and_changed_in_a_copy(at_home, name):
    with at_home() as home:
        assert (home / name).read_text() == "precious"
        with (home / name).open("a") as file:
            file.write("!")
        assert (home / name).read_text() == "precious!"
        assert (home / ".tool/deep/shop.db").is_file()


def update(database):
    with contextlib.closing(sqlite3.connect(database)) as connection, connection:
        connection.execute("UPDATE item SET price = 8")


CHANGES = {
    "new cache": lambda home: (home / ".cache/fonts/all").mkdir(parents=True),
    "missing parent": lambda home: os.makedirs(home / ".local/share/tool"),
    "resolved": lambda home: (home / ".cache/models").resolve().joinpath("lock").touch(),
    "rename": lambda home: (home / ".tool/deep/notes").replace(home / ".toolrc"),
    "chmod": lambda home: (home / ".tool/deep/notes").chmod(0o400),
    "rmtree": lambda home: shutil.rmtree(home / ".tool"),
    "sqlite": lambda home: update(home / ".tool/deep/wal.db"),
}


@pytest.mark.usefixtures("untouched")
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_library_needs_no_exception(at_home, change):
    with at_home() as home:
        change(home)


@pytest.mark.usefixtures("untouched")
@pytest.mark.parametrize("name", ["Documents/notes", ".tool/../Documents/notes"])
def test_a_document_is_refused(at_home, real_home, name):
    with at_home() as home, pytest.raises(ConfigError, match=f"--allow-path {real_home}/Documents/notes$"):
        (home / name).write_text("")


@pytest.mark.usefixtures("untouched")
@pytest.mark.parametrize(("name", "remedy"), [(".toolrc", ".toolrc"), ("ledger", "ledger"), (".tool/ledger", ".tool")])
def test_a_call_may_change_only_the_cache(at_home, real_home, name, remedy):
    """Nothing would check a ledger in the home directory."""
    with at_home(importing=False) as home:
        (home / ".cache/models/notes").write_text("")
        (home / "app.log").write_text("discarded")
        with contextlib.closing(sqlite3.connect(home / ".tool/deep/shop.db")) as database:
            assert database.execute("SELECT * FROM item").fetchall() == [(7,)]
        with pytest.raises(ConfigError, match=f"file {real_home}/{name}; .* --allow-path {real_home}/{remedy}$"):
            (home / name).write_text("5")


@pytest.mark.usefixtures("untouched")
def test_a_library_that_a_call_imports_may_create_its_settings(at_home, tmp_path, monkeypatch):
    (tmp_path / "late.py").write_text("import pathlib; (pathlib.Path.home() / '.laterc').touch()")
    monkeypatch.syspath_prepend(tmp_path)
    with at_home(importing=False) as home:
        del sys.modules[importlib.import_module("late").__name__]
        assert (home / ".laterc").exists()


@pytest.mark.usefixtures("untouched")
def test_a_link_is_followed_after_it_has_been_moved_out_of_the_home(at_home, own):
    with at_home() as home:
        (home / ".cache/models").rename(own / "old")
        with pytest.raises(ConfigError, match=r"\.cache/models/notes"):
            (own / "old/notes").write_text("")


@pytest.mark.usefixtures("untouched")
def test_a_file_that_is_too_large_to_copy_is_refused(at_home, monkeypatch):
    monkeypatch.setattr(run_home, "MAX_COPIED_BYTES", 1)
    with at_home() as home, pytest.raises(ConfigError, match=r"\.toolrc"):
        (home / ".toolrc").write_text("")


@pytest.mark.parametrize("name", [".cache", ".cache/models", ".config/tool/deep", ".tool/new", "Documents/new", "new"])
def test_an_allowed_path_keeps_its_real_place(at_home, real_home, name):
    with at_home(f"~/{name}", importing=False) as home:
        (home / name / "below").mkdir(parents=True)
        (home / name / "below" / "file").write_text("kept")
    assert (real_home / name / "below" / "file").read_text() == "kept"


def test_a_cache_elsewhere_is_treated_alike(at_home, tmp_path, monkeypatch):
    cache = create_real_files(tmp_path / "cache")
    monkeypatch.setenv("XDG_CACHE_HOME", str(cache))
    with at_home(importing=False):
        notes = Path(os.environ["XDG_CACHE_HOME"], "notes")
        notes.write_text(notes.read_text() + "!")
        assert notes.read_text() == "precious!"
    assert (cache / "notes").read_text() == "precious"


def test_a_user_may_have_no_home(at_home, real_home):
    shutil.rmtree(real_home)
    with at_home() as home:
        (home / ".cache").mkdir()
    assert not real_home.exists()
