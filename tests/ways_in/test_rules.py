"""The rules that hold for every way into Fencepost. Each case runs through all of them."""

import re

import pytest

from tests.ways_in import ways
from tests.ways_in.ways import RESULTS, Project

pytestmark = pytest.mark.slow

ATOMIC = 'sql("UPDATE counter SET n = n + 1")'
RACY = """
    n = sql("SELECT n FROM counter").scalar()
    sql(f"UPDATE counter SET n = {n + 1}")
"""


@pytest.fixture(params=[ways.race, ways.gate, ways.plugin_on_view, ways.plugin_on_command])
def way(request):
    return request.param


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_correct_code_passes_completely(way, project):
    project.write(ATOMIC)
    outcome = way(project)
    assert (outcome.exit_status, outcome.kinds, outcome.is_complete) == (0, set(), True)


def test_a_hidden_commit_leaves_the_search_incomplete(way, project):
    procedure = "CREATE PROCEDURE add() LANGUAGE plpgsql AS $$ BEGIN UPDATE counter SET n = n + 1; COMMIT; END $$"
    project.write('sql("CALL add()")', f"SCHEMA = [{procedure!r}]", is_postgres=True)
    outcome = way(project)
    assert (outcome.exit_status, outcome.kinds, outcome.is_complete) == (0, set(), False)
    assert "all schedules: act||act" not in outcome.output


WARMS_CACHE = """
    while True:
        n = sql("SELECT n FROM counter").scalar()
        if sql(f"UPDATE counter SET n = {n + 1} WHERE n = {n}").rowcount:
            break
        if not settings:  # only a race gets here
            settings.append(sql("SELECT id FROM counter").scalar())
"""


def test_a_cache_that_only_a_race_fills_does_not_end_the_search(way, project):
    project.write(WARMS_CACHE, "settings = []")
    outcome = way(project)
    assert (outcome.exit_status, outcome.kinds, outcome.is_complete) == (0, set(), True)


def test_secrets_are_in_no_output(way, project, monkeypatch):
    phrase, token = "open sesame", "9944b09199c62bcf9418ad846dd0e4bbdfc6ee4b"
    monkeypatch.setenv("FIRST", phrase)
    monkeypatch.setenv("SECOND", token)
    body = """
        n = sql(f"SELECT n FROM counter WHERE passphrase != '{TOKEN}'").scalar()
        sql(f"UPDATE counter SET n = {n + 1}, passphrase = '{PHRASE}'")
    """
    project.write(body, "import os\nPHRASE, TOKEN = os.environ['FIRST'], os.environ['SECOND']")
    outcome = way(project)
    assert outcome.kinds == {"lost-update"}
    assert "'***'" in outcome.output
    files = [path.read_text() for path in (project.directory / RESULTS).glob("*.*") if path.is_file()]
    assert not [text for text in (outcome.output, *files) if phrase in text or token in text]


def test_the_gate_shows_no_secret_argument_of_an_effect(project, monkeypatch):
    monkeypatch.setenv("KEY", "open sesame")
    body = """
        if not sql("SELECT n FROM counter").scalar():
            sign(private_key=os.environ["KEY"])
            sql("UPDATE counter SET n = 1")
    """
    project.write(body, "import os\ndef sign(private_key): pass")
    with (project.directory / "check_app.py").open("a") as check_file:
        check_file.write("EFFECTS = [app.sign]\n")
    output = ways.gate(project).output
    assert "sign(private_key='***')" in output
    assert "sesame" not in output


def test_effects_that_differ_only_in_a_hidden_argument_are_told_apart(project):
    body = """
        n = sql("SELECT n FROM counter").scalar()
        sql("UPDATE counter SET n = n + 1")
        revoke(session_key=KEYS[n])
    """
    project.write(body, "KEYS = ['sesame ' + letter for letter in 'abcdefghij']\ndef revoke(session_key): pass")
    with (project.directory / "check_app.py").open("a") as check_file:
        check_file.write("EFFECTS = [app.revoke]\n")
    outcome = ways.gate(project)
    assert outcome.kinds == {"duplicate-effect"}
    assert "sesame" not in outcome.output


def test_an_installed_project_is_examined(way, project):
    project.write(RACY)
    project.install()
    outcome = way(project)
    assert outcome.kinds == {"lost-update"}
    assert "app.py:" in outcome.output
    assert ("command command" in outcome.output) == (way is ways.plugin_on_command)


@pytest.mark.parametrize("start", ["/* count */", "WITH one AS (SELECT 1)"])
def test_a_write_is_recognized_behind_other_text(way, project, start):
    project.write(RACY.replace("UPDATE", f"{start} UPDATE"))
    assert way(project).kinds == {"lost-update"}


@pytest.mark.parametrize("start", ["", "/* count */", "WITH one AS (SELECT 1)"])
def test_such_a_write_is_listed_if_the_plugin_cannot_examine_it(project, start):
    project.write(ATOMIC.replace("UPDATE", f"{start} UPDATE"))
    assert re.search(r"not recorded;.*function app.act", ways.plugin(project, "test_indirect_call").output)


@pytest.mark.parametrize(
    ("way", "name"),
    [
        *((ways.gate, name) for name in ("summary.md", "report.html", "verdict.json", "junit.xml")),
        *((ways.plugin_on_view, name) for name in ("web.json", "web.html")),
    ],
)
def test_a_foreign_report_is_not_replaced(way, project, name):
    project.write(ATOMIC)
    foreign = project.directory / RESULTS / name
    foreign.parent.mkdir()
    foreign.write_text("my own notes\n")
    outcome = way(project)
    assert foreign.read_text() == "my own notes\n"
    assert not foreign.with_name(".gitignore").exists()
    assert outcome.exit_status != 0
    assert f"{RESULTS}/{name} is not a report of Fencepost" in outcome.output

    foreign.unlink()
    assert [way(project).exit_status for _ in range(2)] == [0, 0]  # the second run replaces the reports of the first
