"""A pull request is red only for what its base lacks. ``reporting/test_base_revision`` has the rules."""

import contextlib
import re
import signal
import sqlite3
import uuid
import xml.etree.ElementTree as ET
from dataclasses import replace
from pathlib import Path

import psutil
import psycopg
import pytest

from fencepost.storage.postgres.server import choose_server
from tests.web.plugin.django_runner import RUNNER, manage
from tests.web.repositories import commit_all

pytestmark = pytest.mark.slow

CHANGED = "--fencepost-changed=HEAD"
ALONE = "--fencepost-pairs=0"
HARMLESS_EDIT = ("kitchen.py", "pot.portions -= 1", "pot.portions += -1")
UNLOCKED_ORDER = ("kitchen.py", "key, with_for_update=True", "key")
NEW_TEST = """def test_second_helping(client):
    assert client.post("/pots/1/serve").status_code == 200

def test_dish"""


@pytest.fixture
def kitchen(project):
    kitchen = project("flask_kitchen")
    (kitchen.directory / ".gitignore").write_text("__pycache__\nresults\n")
    return kitchen


def ages(outcome):
    """Return whether the errors of each function are old."""
    return {(each["location"]["function"], each["old"]) for each in outcome.report["findings"] if each["harmful"]}


def files_of(directory):
    files = (path for path in directory.rglob("*") if path.is_file())
    return {
        path: path.read_bytes() for path in files if not {"__pycache__", ".pytest_cache", "results"} & {*path.parts}
    }


@pytest.mark.essential
def test_an_old_race_passes_and_a_removed_lock_does_not(kitchen, tmp_path):
    commit_all(kitchen.directory)
    kitchen.edit([HARMLESS_EDIT])
    before = files_of(kitchen.directory)
    harmless = kitchen.run(CHANGED, f"--junitxml={tmp_path}/tests.xml")
    assert (harmless.exit_status, {is_old for _, is_old in ages(harmless)}) == (0, {True})
    assert any(len(each["endpoints"]) == 2 and each["old"] for each in harmless.report["findings"])
    assert files_of(kitchen.directory) == before
    assert len(ET.parse(tmp_path / "tests.xml").findall(".//testcase")) == 6  # noqa: S314 - pytest wrote it

    kitchen.edit([UNLOCKED_ORDER])
    unlocked = kitchen.run(CHANGED, ALONE, "-n2")
    assert (unlocked.exit_status, ages(unlocked)) == (1, {("serve", True), ("order", False)})
    assert "this error is new: the same tests do not show it on HEAD" in unlocked.output


def test_a_new_test_may_expose_an_old_race_but_a_new_view_may_not_copy_it(kitchen):
    kitchen.edit([("test_kitchen.py", "def test_serve", "def skipped_serve")])
    commit_all(kitchen.directory)
    kitchen.edit([("test_kitchen.py", "def test_dish", NEW_TEST)])
    exposed = kitchen.run(CHANGED, ALONE)
    assert (exposed.exit_status, ages(exposed)) == (0, {("serve", True)})

    kitchen.edit([("test_kitchen.py", "/pots/1/serve", "/pots/1/again")])
    kitchen.edit([("kitchen.py", "def serve", '@app.post("/pots/<int:key>/again")\ndef serve')])
    copied = kitchen.run(CHANGED, ALONE)
    assert (copied.exit_status, ages(copied)) == (1, {("serve", False)})
    assert "HEAD could not show whether it has this error" in copied.output

    kitchen.edit([("kitchen.py", "def serve", "def serve_again")])
    kitchen.edit([("test_kitchen.py", "def test_second_helping", "def skipped_helping")])
    kitchen.edit([("test_kitchen.py", '"/pots/1/order"', '"/pots/1/again"')])
    added = kitchen.run(CHANGED, ALONE, "-k", "order")
    assert (added.exit_status, ages(added)) == (1, {("serve_again", False)})
    assert "it has no POST /pots/<int:key>/again" in " ".join(added.output.split())
    assert "to see which errors are old" not in added.output


def test_an_application_within_a_module_of_tests_is_not_taken_to_the_base(kitchen):
    application = (kitchen.directory / "kitchen.py").read_text()
    kitchen.edit([("test_kitchen.py", "from kitchen import Cook, Pot, Spice, app, db", application)])
    commit_all(kitchen.directory)
    kitchen.edit([("test_kitchen.py", *UNLOCKED_ORDER[1:])])
    outcome = kitchen.run(CHANGED, ALONE, "-k", "order")
    assert (outcome.exit_status, ages(outcome)) == (1, {("order", False)})


@pytest.mark.essential
def test_the_base_leaves_the_log_file_alone(kitchen, tmp_path):
    logs = "def test_serve(client):\n    __import__('logging').warning('in %s', __file__)\n"
    kitchen.edit([("test_kitchen.py", "def test_serve(client):\n", logs)])
    commit_all(kitchen.directory)
    kitchen.edit([HARMLESS_EDIT])
    outcome = kitchen.run(CHANGED, ALONE, "-k", "serve", f"--log-file={tmp_path}/tests.log")
    assert (outcome.exit_status, ages(outcome)) == (0, {("serve", True)})
    assert re.findall(r" in (\S+\.py)", (tmp_path / "tests.log").read_text()) == [
        str(kitchen.directory / "test_kitchen.py")
    ]


def test_a_base_that_imports_the_checkout_excuses_nothing(kitchen):
    (kitchen.directory / "conftest.py").write_text(
        f"import sys; sys.path[:0] = [{str(kitchen.directory)!r}]; import kitchen"
    )
    commit_all(kitchen.directory)
    kitchen.edit([UNLOCKED_ORDER])
    outcome = kitchen.run(CHANGED, ALONE)
    assert (outcome.exit_status, ages(outcome)) == (1, {("order", False)})
    assert re.search(r"import\s+\S+kitchen.py,\s+which\s+is\s+the\s+changed\s+code", outcome.output)


def test_the_runner_of_django_asks_the_base_with_its_own_options(project):
    desk = project("django_runner")
    desk.edit([("desk/views.py", 'F("visits") + 1', 'F("visits") + 1, balance=Card.objects.get().balance + 1')])
    commit_all(desk.directory)
    desk.edit([("desk/views.py", "balance + 1", "balance - -1")])
    outcome = manage(desk, f"{RUNNER} --site north {CHANGED} {ALONE}")
    assert (outcome.exit_status, ages(outcome)) == (0, {("visit", True)})


@pytest.mark.essential
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_stops_the_base_and_removes_its_copy(kitchen, listener, number):
    waits = f"""def test_serve(client):
    connection = __import__("socket").create_connection({listener.getsockname()!r})
    if "pot.portions -= 1" in open("kitchen.py").read():
        connection.sendall(__file__.encode() + b"\\n")
        connection.recv(1)
    connection.close()
"""
    kitchen.edit([("test_kitchen.py", "def test_serve(client):\n", waits)])
    commit_all(kitchen.directory)
    kitchen.edit([HARMLESS_EDIT])
    with kitchen.start("--fencepost", CHANGED, ALONE) as process:
        listener.settimeout(120)
        with first_line_to(listener) as line:
            copy = Path(line).parents[2]
            assert copy.exists()
            descendants = psutil.Process(process.pid).children(recursive=True)
            process.send_signal(number)
            output, _ = process.communicate()
    assert "Traceback" not in output
    if number == signal.SIGINT:
        assert process.returncode == 1
        assert "that run was interrupted" in " ".join(output.split())
    else:
        assert process.returncode == -number
    assert not copy.exists()
    assert psutil.wait_procs(descendants, timeout=30)[1] == []


@contextlib.contextmanager
def first_line_to(listener):
    """Yield the first line that any client sends, and keep its connection open."""
    while True:
        connection, _ = listener.accept()
        with connection, connection.makefile() as lines:
            if line := lines.readline():
                yield line.strip()
                return


# What the base may reach, and what it inherits


def with_local_settings(kitchen, committed, local):
    """Commit one URL for the database, and let a file that is neither tracked nor ignored choose another."""
    settings = f"""URL = {committed!r}
with __import__("contextlib").suppress(ImportError):
    from local_settings import URL
app.config["SQLALCHEMY_DATABASE_URI"] = URL"""
    kitchen.edit([("kitchen.py", 'app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"', settings)])
    commit_all(kitchen.directory)
    (kitchen.directory / "local_settings.py").write_text(f"URL = {local!r}")


@pytest.mark.essential
@pytest.mark.usefixtures("default_sandbox")
def test_the_base_does_not_reach_a_file_that_local_settings_keep_the_tests_from(kitchen, tmp_path):
    with contextlib.closing(sqlite3.connect(tmp_path / "real.db")) as real:
        real.executescript("CREATE TABLE pot (id); INSERT INTO pot VALUES (7)")
        with_local_settings(kitchen, f"sqlite:///{tmp_path}/real.db", "sqlite://")
        outcome = kitchen.run(CHANGED, ALONE, "-k", "serve")
        assert real.execute("SELECT * FROM pot").fetchall() == [(7,)]
    assert (outcome.exit_status, ages(outcome)) == (1, {("serve", False)})
    assert "its tests go beyond what this run has reached" in " ".join(outcome.output.split())


@pytest.fixture
def databases():
    """A function that creates a database on the server of the tests, and returns its URL for SQLAlchemy."""
    server = choose_server(None)
    names = []

    def create():
        names.append(f"{server.run_name}_base_{uuid.uuid4().hex}")
        admin.execute(f"CREATE DATABASE {names[-1]}")
        return replace(server.url, database=names[-1]).text

    with psycopg.connect(server.url.text, autocommit=True) as admin:
        yield create
        for name in names:
            admin.execute(f"DROP DATABASE {name} WITH (FORCE)")


@pytest.mark.essential
@pytest.mark.usefixtures("default_sandbox")
def test_the_base_does_not_reach_another_database_on_the_server_of_the_tests(kitchen, databases):
    url = databases()
    with psycopg.connect(url, autocommit=True) as real:
        real.execute("CREATE TABLE pot AS SELECT 7")
        with_local_settings(kitchen, url, databases())
        outcome = kitchen.run(CHANGED, ALONE, "-k", "serve")
        assert real.execute("SELECT * FROM pot").fetchall() == [(7,)]
    assert (outcome.exit_status, ages(outcome)) == (1, {("serve", False)})
    assert "connects to the database" in " ".join(outcome.output.split())


@pytest.mark.usefixtures("default_sandbox")
def test_the_base_shares_a_kept_database_only_if_the_schema_is_the_same(kitchen, databases):
    kitchen.edit([("kitchen.py", '"sqlite://"', repr(databases()))])
    commit_all(kitchen.directory)
    kitchen.edit([HARMLESS_EDIT])
    same = kitchen.run(CHANGED, ALONE, "-k", "serve", "-n2")
    assert (same.exit_status, ages(same)) == (0, {("serve", True)})

    kitchen.edit([("kitchen.py", "    is_ordered =", "    is_hot = db.Column(db.Boolean)\n    is_ordered =")])
    other = kitchen.run(CHANGED, ALONE, "-k", "serve")
    assert (other.exit_status, ages(other)) == (1, {("serve", False)})
    assert "the edit to kitchen.py::Pot.is_hot may change the schema" in " ".join(other.output.split())
    assert "to see which errors are old" not in other.output


def test_the_base_does_not_inherit_a_variable_that_the_new_code_has_set(kitchen):
    lock = "key, with_for_update=__import__('os').environ.get('KITCHEN_LOCKS') != 'off'"
    kitchen.edit([("kitchen.py", "key, with_for_update=True", lock)])
    commit_all(kitchen.directory)
    kitchen.edit([("kitchen.py", "db = ", "__import__('os').environ['KITCHEN_LOCKS'] = 'off'\ndb = ")])
    outcome = kitchen.run(CHANGED, ALONE, "-k", "order")
    assert (outcome.exit_status, ages(outcome)) == (1, {("order", False)})
    assert "this error is new" in outcome.output
