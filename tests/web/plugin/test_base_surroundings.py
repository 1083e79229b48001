"""What the base revision may reach, and the edits after which it cannot stand for itself."""

import contextlib
import os
import socket
import sqlite3
import subprocess
import sys
import tempfile
from dataclasses import replace
from types import ModuleType

import psycopg
import pytest

from fencepost.base.errors import ConfigError
from fencepost.sandbox.endpoints import Endpoint
from fencepost.storage.postgres.server import choose_server
from fencepost.web.plugin.base_revision import surroundings
from fencepost.web.plugin.base_revision.contacts import ContactRecorder, Contacts
from fencepost.web.plugin.base_revision.process import permit_for
from fencepost.web.recording.edits.git import working_tree
from fencepost.web.recording.edits.impact import impact_of
from tests.web.repositories import commit_all


@pytest.fixture
def edit(tmp_path):
    """A function that commits one version of a file, writes another, and returns the working tree."""

    def edit_file(name, old, new):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "settings.py").write_text("locks = os.environ.get('LOCKS')")
        if old is not None:
            (tmp_path / name).write_text(old)
        commit_all(tmp_path)
        (tmp_path / name).write_text(new)
        return working_tree("HEAD", tmp_path)

    return edit_file


# Packages


def test_a_changed_requirement_stops_the_base(edit):
    with pytest.raises(ConfigError, match="other packages"):
        surroundings.require_same_packages(edit("requirements.txt", "flask==3.0\n", "flask==3.1\n"))


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("requirements.txt", "flask\n", "flask\nRow_Locks[fast]==2.0  # for flask\n"),
        ("constraints.txt", None, "row.locks<2\n"),
        (
            "pyproject.toml",
            '[project]\ndependencies = [\n"flask",\n]',
            '[project]\ndependencies = [\n"flask",\n"row-locks",\n]',
        ),
    ],
)
def test_an_added_requirement_is_named_to_the_base(edit, name, old, new):
    tree = edit(name, old, new)
    surroundings.require_same_packages(tree)
    added = surroundings.added_requirements(tree)
    assert (added["row-locks"], "flask" in added) == (name, False)


def test_compiled_code_counts_only_if_the_project_has_an_extension(edit, tmp_path, monkeypatch):
    tree = edit("tools/main.rs", "one", "two")
    surroundings.require_same_packages(tree)

    module = ModuleType("speedups")
    module.__file__ = str(tmp_path / "speedups.abi3.so")
    monkeypatch.setitem(sys.modules, "speedups", module)
    with pytest.raises(ConfigError, match="compiled extension"):
        surroundings.require_same_packages(tree)


# Variables


@pytest.mark.parametrize(
    ("name", "old", "new", "environment"),
    [
        (".env", "NAME=shop\n", "NAME=shop\nLOCKS=off\n", {"LOCKS": "off"}),
        (".github/workflows/ci.yml", "env:\n  LOCKS: on\n", "env:\n  LOCKS: off\n", {"LOCKS": "off"}),
        ("Makefile", "test:\n\tLOCKS=on pytest\n", "test:\n\tpytest\n", {}),
        ("Dockerfile", None, "ENV LOCKS=off\n", {"LOCKS": "off"}),
    ],
)
def test_a_variable_that_a_changed_file_may_have_set_or_unset_stops_the_base(edit, name, old, new, environment):
    with pytest.raises(ConfigError, match="has changed the variable LOCKS"):
        surroundings.require_same_variables(edit(name, old, new), environment)


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        (".env", "NAME=shop\n", "NAME=shop\nDEBUG=1\n"),
        (".env", "NAME=shop\n", "NAME=shop\n# LOCKS=off\n"),
        ("notes.md", "", "LOCKS=off\n"),
        ("rates.yml", "USD: 5\n", "EUR: 4\n"),
        ("dump", "\0\nLOCKS=on", "\0\nLOCKS=off"),
    ],
)
def test_other_variables_do_not(edit, name, old, new):
    assert surroundings.require_same_variables(edit(name, old, new), {"NAME": "shop", "LOCKS": "on"}) is None


# Schemas

MODULE = """
from django.db import models

IS_UNIQUE = True
checks = Table("checks", metadata, Column("id", primary_key=True))

class Member(models.Model):
    name = models.CharField(unique=IS_UNIQUE)

    def save(self):
        return "saved"

def prepare(connection):
    connection.execute("create unique index one_name ON member (name)")

def join(request):
    return Member.objects.create(name="ann")
"""


@pytest.mark.parametrize(
    ("old", "new", "may_change_schema", "alters_models"),
    [
        ("unique=IS_UNIQUE", "", True, True),
        ("IS_UNIQUE = True", "IS_UNIQUE = False", True, True),
        ("    name =", "    age = models.IntegerField()\n    name =", True, False),
        ("primary_key=True", "", True, False),
        ("unique index", "index", True, False),
        ('"saved"', '"stored"', False, True),
        ('"ann"', '"bob"', False, False),
    ],
)
def test_which_edits_concern_the_tables(edit, old, new, may_change_schema, alters_models):
    impact = impact_of(edit("club.py", MODULE, MODULE.replace(old, new)), ["test_*.py"])
    assert (bool(impact.schema_edit), impact.alters_models) == (may_change_schema, alters_models)


@pytest.mark.parametrize(
    ("name", "new"),
    [
        ("schema.sql", "CREATE TABLE member (name)"),
        ("db/migrations/2.xml", "<dropUniqueConstraint/>"),
        ("alembic/versions/2.py", "from alembic import op\nrevision = '2'\ndef upgrade():\n    op.drop_index('name')"),
    ],
)
def test_files_of_sql_and_migrations_may_change_the_schema(edit, name, new):
    assert impact_of(edit(name, None, new), ["test_*.py"]).schema_edit.startswith(name)


@contextlib.contextmanager
def recording(config):
    """Yield contacts, which are filled in at the end."""
    recorder = ContactRecorder(config)
    contacts = Contacts()
    with recorder.watching():
        yield contacts
    contacts.add(recorder.contacts)
    contacts.temporary_paths.discard(str(config._tmp_path_factory.getbasetemp()))  # it stands for the whole disk


@pytest.mark.parametrize(("place", "is_kept"), [("outside", True), ("checkout", False), (None, False)])
def test_an_sqlite_file_is_kept_if_the_base_would_find_it(pytestconfig, tmp_path, place, is_kept):
    with recording(pytestconfig) as contacts:
        directory = tmp_path / place if place else tempfile.mkdtemp(dir=tmp_path)
        os.makedirs(directory, exist_ok=True)
        with contextlib.closing(sqlite3.connect(f"{directory}/test.db")) as database:
            database.execute("CREATE TABLE member (name)")
    with pytest.raises(ConfigError, match=r"test\.db is kept") if is_kept else contextlib.nullcontext():
        surroundings.require_no_kept_tables("models.py", contacts, tmp_path.resolve() / "checkout")


@pytest.mark.slow
def test_a_database_on_a_server_is_kept_as_long_as_it_has_tables(pytestconfig, tmp_path):
    server = choose_server(None)
    name = f"{server.run_name}_kept"
    with recording(pytestconfig) as contacts, psycopg.connect(server.url.text, autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
        with psycopg.connect(replace(server.url, database=name).text, autocommit=True) as database:
            database.execute("CREATE TABLE member (name text)")
    with psycopg.connect(server.url.text, autocommit=True) as admin:
        try:
            with pytest.raises(ConfigError, match=f"{name} is kept"):
                surroundings.require_no_kept_tables("models.py", contacts, tmp_path)
        finally:
            admin.execute(f"DROP DATABASE {name} WITH (FORCE)")
    surroundings.require_no_kept_tables("models.py", contacts, tmp_path)


# The permit


def test_the_base_may_reach_what_the_first_run_has_except_the_checkout(pytestconfig, tmp_path, listener):
    tmp_path = tmp_path.resolve()
    for name in ("checkout", "existing"):
        (tmp_path / name).mkdir()
    with recording(pytestconfig) as contacts:
        (tmp_path / "checkout/test.db").touch()
        (tmp_path / "existing").mkdir(exist_ok=True)
        (tmp_path / "existing/notes").touch()
        (tmp_path / "media").mkdir()
        (tmp_path / "media/picture").touch()
        os.close(tempfile.mkstemp(dir=tmp_path)[0])
        socket.create_connection(listener.getsockname()).close()
        subprocess.run(["true"], check=True)  # noqa: S607
    permit = permit_for(contacts, tmp_path / "checkout")
    assert permit.paths == (f"{tmp_path}/existing/notes", f"{tmp_path}/media")
    assert permit.allows(Endpoint(*listener.getsockname()))
    assert (permit.postgres_databases, permit.redis_databases) == ((), ())
    assert permit.policy.allows_program("true")


def test_a_program_could_reach_any_database_of_a_server(tmp_path):
    policy = permit_for(Contacts(programs={"redis-cli"}, redis_databases={15}), tmp_path).policy
    assert [policy.allows_program(each) for each in ("redis-cli", "git", sys.executable)] == [False, True, True]
