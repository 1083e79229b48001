"""A pull request is red only for what its base lacks. ``reporting/test_base_revision`` has the rules."""

import re
import signal
import xml.etree.ElementTree as ET

import psutil
import pytest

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


def test_ctrl_c_stops_the_base_and_leaves_the_error_standing(kitchen, listener):
    waits = f"""def test_serve(client):
    if "pot.portions -= 1" in open("kitchen.py").read():
        __import__("socket").create_connection({listener.getsockname()!r}).recv(1)
"""
    kitchen.edit([("test_kitchen.py", "def test_serve(client):\n", waits)])
    commit_all(kitchen.directory)
    kitchen.edit([HARMLESS_EDIT])
    with kitchen.start("--fencepost", CHANGED, ALONE) as process:
        listener.settimeout(120)
        connection, _ = listener.accept()
        descendants = psutil.Process(process.pid).children(recursive=True)
        process.send_signal(signal.SIGINT)
        output, _ = process.communicate()
    connection.close()
    assert (process.returncode, "Traceback" in output) == (1, False)
    assert "that run was interrupted" in " ".join(output.split())
    assert psutil.wait_procs(descendants, timeout=30)[1] == []
