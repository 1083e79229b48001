"""A narrowed run records only in a second pass, which nobody sees. ``test_reruns`` has the choice of its tests."""

import signal
import socket
import xml.etree.ElementTree as ET

import psutil
import pytest

from tests.web.repositories import commit_all

pytestmark = pytest.mark.slow

CONFTEST = """
import os, pathlib, pytest

def note(text):
    with open(pathlib.Path(__file__).with_name("events.log"), "a") as log:
        print(text, file=log)

@pytest.fixture(autouse=True)
def noted(request, tmp_path):
    note(f"run {request.node.name}")
    (tmp_path / f"artifact of {os.getpid()}").touch()
    print("the output of", request.node.name)

def pytest_runtest_logreport(report):
    if report.when == "call":
        note(f"report {report.nodeid.partition('::')[2]}")

def pytest_sessionfinish():
    note("end")
"""
CHANGED = "--fencepost-changed=HEAD"
SAFE_SERVE = ("kitchen.py", "pot.portions -= 1", "pot.portions = Pot.portions - 1")
EDIT_TO_SERVE = ("kitchen.py", "pot.portions = Pot.portions - 1", "pot.portions -= 1")
SERVE = "def test_serve(client):\n"


@pytest.fixture
def kitchen(project):
    kitchen = project("flask_kitchen")
    (kitchen.directory / "conftest.py").write_text(CONFTEST)
    (kitchen.directory / ".gitignore").write_text("__pycache__\n*.xml\ntemporary\n")
    return kitchen


def pull_request(kitchen, edit, *earlier_edits):
    kitchen.edit([SAFE_SERVE, *earlier_edits] if edit == EDIT_TO_SERVE else earlier_edits)
    commit_all(kitchen.directory)
    kitchen.edit([edit])


def old_races(outcome):
    return {each["location"]["function"] for each in outcome.report["findings"] if each["old"]}


def events(kitchen):
    return (kitchen.directory / "events.log").read_text().splitlines()


def test_each_test_runs_once_if_no_affected_request_writes(kitchen):
    pull_request(kitchen, ("kitchen.py", "db.session.get(Pot, key).portions", "db.session.get(Pot, +key).portions"))
    outcome = kitchen.run(CHANGED)
    assert (outcome.exit_status, outcome.examined, outcome.report["requests"]) == (0, set(), 6)
    assert len(events(kitchen)) == len(set(events(kitchen))) == 13


def test_a_new_test_that_prepares_its_rows_like_an_old_one_runs_once(kitchen):
    fill = (
        "kitchen.py",
        "@app.get(",
        "def add_pot():\n    db.session.add(Pot(id=2))\n    db.session.commit()\n@app.get(",
    )
    test = """def test_{}(client):
    with app.app_context():
        add_pot()
    assert client.get("/pots/2").status_code == 200
"""
    imports = ("test_kitchen.py", "app, db", "add_pot, app, db")
    old = ("test_kitchen.py", "def test_dish", test.format("old") + "def test_dish")
    pull_request(kitchen, ("test_kitchen.py", SERVE, test.format("new") + SERVE), fill, imports, old)
    outcome = kitchen.run(CHANGED)
    assert (outcome.exit_status, events(kitchen).count("run test_new")) == (0, 1)
    assert "function kitchen.add_pot" in outcome.report["changed"]["unaffected"]


@pytest.mark.essential
def test_the_second_pass_finds_the_bug_and_leaves_no_trace(kitchen):
    pull_request(kitchen, EDIT_TO_SERVE)
    outcome = kitchen.run(CHANGED, "-s", "--junitxml=tests.xml", "--basetemp=temporary")
    assert (outcome.exit_status, outcome.examined) == (1, {"POST /pots/<int:key>/serve"})
    assert ["POST /pots/<int:key>/serve", "POST /pots/<int:key>/taste"] in outcome.report["pairs"]["raced"]
    assert outcome.report["requests"] == 6
    assert outcome.report["endpoints"]["POST /pots/<int:key>/serve"]["writing_requests"] == 1

    counts = [events(kitchen).count(each) for each in ("run test_serve", "run test_dish", "report test_serve", "end")]
    assert counts == [2, 1, 1, 1]
    assert outcome.output.count("the output of test_serve") == 1
    assert "6 passed" in outcome.output
    assert len(ET.parse(kitchen.directory / "tests.xml").findall(".//testcase")) == 6  # noqa: S314 - pytest wrote it
    assert len(list(kitchen.directory.glob("temporary/*[0-9]/artifact*"))) == 6


def test_all_tests_are_recorded_if_one_needs_its_predecessor(kitchen):
    leaves_mark = ("test_kitchen.py", "def test_dish(client):\n", "def test_dish(client):\n    app.is_warm = True\n")
    needs_mark = ("test_kitchen.py", SERVE, f"{SERVE}    assert app.is_warm\n")
    pull_request(kitchen, EDIT_TO_SERVE, leaves_mark, needs_mark)
    outcome = kitchen.run(CHANGED, "--fencepost-pairs=0")
    assert "running all tests again" in outcome.output
    assert (outcome.symptoms(), outcome.report["errors"]) == ({"POST /pots/<int:key>/serve": {"lost-update"}}, [])
    assert outcome.report["requests"] == 6


@pytest.mark.parametrize(
    ("second_time", "quote"),
    [
        ("pytest.fail('again')", "(test_kitchen.py::test_serve has failed with again)"),
        ("return", "does not repeat its request;"),
        ("__import__('os')._exit(1)", "(a test has ended the process)"),
    ],
)
def test_a_test_that_cannot_run_twice_fails_the_run_until_it_has_one_pass(kitchen, second_time, quote):
    once = f"{SERVE}    if open('events.log').read().count('run test_serve') > 1: {second_time}\n"
    pull_request(kitchen, EDIT_TO_SERVE, ("test_kitchen.py", SERVE, once))
    outcome = kitchen.run(CHANGED, "-k", "serve")
    assert outcome.exit_status == 2
    assert "--fencepost-one-pass" in outcome.report["errors"][0]
    assert quote in outcome.report["errors"][0]

    (kitchen.directory / "events.log").unlink()
    assert kitchen.run(CHANGED, "-k", "serve", "--fencepost-one-pass").exit_status == 1


def test_an_edit_that_turns_out_to_affect_everything_also_affects_the_earlier_tests(kitchen):
    (kitchen.directory / "menu.txt").write_text("old")
    reads_menu = ("kitchen.py", "def show(key):\n", "def show(key):\n    open('menu.txt').close()\n")
    pull_request(kitchen, ("menu.txt", "old", "new"), reads_menu)
    outcome = kitchen.run(CHANGED, "-k", "serve or show")
    assert (outcome.exit_status, old_races(outcome), outcome.report["changed"]["unaffected"]) == (0, {"serve"}, [])


RETRIES = """
from _pytest.runner import runtestprotocol

def pytest_runtest_protocol(item, nextitem):
    reports = runtestprotocol(item, nextitem=nextitem, log=False)
    if any(report.failed for report in reports):
        reports = runtestprotocol(item, nextitem=nextitem, log=False)
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    return True
"""


def test_a_test_that_a_plugin_tries_again_is_judged_by_its_last_attempt(kitchen):
    (kitchen.directory / "conftest.py").write_text(CONFTEST + RETRIES)
    flaky = f"{SERVE}    assert open('events.log').read().count('run test_serve') != 2\n"
    pull_request(kitchen, EDIT_TO_SERVE, ("test_kitchen.py", SERVE, flaky))
    outcome = kitchen.run(CHANGED, "-k", "serve")
    assert (outcome.exit_status, events(kitchen).count("run test_serve")) == (1, 3)


COVERAGE = """
import os

class Coverage:
    running = []

    @classmethod
    def current(cls):
        return cls.running[-1] if cls.running else None

    def start(self):
        self.running.append(self)

    def stop(self):
        self.running.clear()

    def switch_context(self, context):
        assert self.running
        self.save()

    def save(self):
        with open("events.log", "a") as log:
            print("coverage is written", file=log)

    erase = save
"""
MEASURES = """
import coverage, logging

measurement = coverage.Coverage()
measurement.start()
os.environ["COVERAGE_PROCESS_START"] = "setup.cfg"

def pytest_runtest_call():
    measurement.switch_context("call")
    measurement.start()
    logging.warning("a line of the log")
    if coverage.Coverage.current() or "COVERAGE_PROCESS_START" in os.environ:
        note("measured")

def pytest_collectreport(report):
    note(f"collected {report.nodeid}")
"""


@pytest.mark.essential
def test_the_second_pass_adds_nothing_to_the_coverage_or_the_log(kitchen):
    (kitchen.directory / "coverage.py").write_text(COVERAGE)
    (kitchen.directory / "conftest.py").write_text(CONFTEST + MEASURES)
    pull_request(kitchen, EDIT_TO_SERVE)
    outcome = kitchen.run(CHANGED, "-k", "serve", "--log-file=tests.log")
    assert (outcome.exit_status, events(kitchen).count("run test_serve")) == (1, 2)
    once = ["measured", "coverage is written", "collected test_kitchen.py"]
    assert [events(kitchen).count(each) for each in once] == [1, 1, 1]
    assert (kitchen.directory / "tests.log").read_text().count("a line of the log") == 1


def test_with_workers_each_test_runs_once_and_in_a_worker(kitchen):
    needs_worker = f"{SERVE}    __import__('os').environ['PYTEST_XDIST_WORKER']\n"
    pull_request(kitchen, EDIT_TO_SERVE, ("test_kitchen.py", SERVE, needs_worker))
    outcome = kitchen.run(CHANGED, "-n1", "-k", "serve or dish")
    assert (outcome.exit_status, outcome.examined) == (1, {"POST /pots/<int:key>/serve"})
    assert events(kitchen).count("run test_serve") == 1


IN_MAIN_PROCESS = """
def pytest_sessionstart(session):
    if not hasattr(session.config, "workerinput"):
        {}
"""
IN_OTHER_WORKER = """
import time

@pytest.fixture(scope="session", autouse=True)
def schema(worker_id):
    if worker_id == "gw0":  # it gets the first test, which makes no request
        open("schema.sql").close()
        note("loaded")
    while not (os.path.exists("events.log") and "loaded" in open("events.log").read()):
        time.sleep(0.05)
"""


@pytest.mark.parametrize(
    ("set_up", "edited", "workers"),
    [
        (IN_MAIN_PROCESS.format("open('schema.sql').close()"), "schema.sql", "-n1"),
        (IN_MAIN_PROCESS.format("__import__('seed')"), "seed.py", "-n1"),
        (IN_OTHER_WORKER, "schema.sql", "-n2"),
    ],
    ids=["file of the main process", "module of the main process", "fixture of another worker"],
)
def test_an_edit_that_one_process_uses_affects_the_tests_of_the_others(kitchen, set_up, edited, workers):
    (kitchen.directory / "conftest.py").write_text(CONFTEST + set_up)
    (kitchen.directory / edited).write_text("print('old')")
    pull_request(kitchen, (edited, "old", "new"), ("test_kitchen.py", SERVE, f"def test_idle(): ...\n{SERVE}"))
    outcome = kitchen.run(CHANGED, workers, "-k", "idle or serve")
    assert (outcome.exit_status, old_races(outcome), outcome.examined) == (0, {"serve"}, {"POST /pots/<int:key>/serve"})


def test_ctrl_c_tears_down_the_fixtures_of_the_second_pass_and_leaves_no_process(kitchen, listener):
    waits = f"""
@pytest.fixture(scope="session")
def resource():
    yield
    __import__("conftest").note("teardown")

def test_serve(client, resource):
    if open("events.log").read().count("run test_serve") > 1:
        __import__("socket").create_connection({listener.getsockname()!r}).recv(1)
"""
    pull_request(kitchen, EDIT_TO_SERVE, ("test_kitchen.py", SERVE, waits))
    with kitchen.start("--fencepost", CHANGED, "-k", "serve") as process:
        listener.settimeout(120)
        connection: socket.socket = listener.accept()[0]
        descendants = psutil.Process(process.pid).children(recursive=True)
        process.send_signal(signal.SIGINT)
        output, _ = process.communicate()
    connection.close()
    assert (process.returncode, "Traceback" in output) == (pytest.ExitCode.INTERRUPTED, False)
    assert events(kitchen).count("teardown") == 2
    assert psutil.wait_procs(descendants, timeout=30)[1] == []
