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

LOST_UPDATE = {
    ways.race: "lost-update",
    ways.gate: "lost-update",
    ways.gate_on_queue: "broken-guarantee",
    ways.gate_on_worker: "job-duplicated",
    ways.plugin_on_view: "lost-update",
    ways.plugin_on_command: "lost-update",
}
"""The kind that each way reports for a lost update. Queues and whole workers are judged by what happens to a job."""

each_check_file_with_calls = pytest.mark.parametrize("way", [ways.gate, ways.gate_on_queue])


def explores_schedules(way):
    """Return whether the way can be complete. A whole worker meets single faults, so it must never claim that."""
    return way is not ways.gate_on_worker


@pytest.fixture(params=LOST_UPDATE)
def way(request):
    return request.param


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_correct_code_passes_completely(way, project):
    project.write(ATOMIC)
    outcome = way(project)
    assert (outcome.exit_status, outcome.kinds, outcome.is_complete) == (0, set(), explores_schedules(way))


def test_a_hidden_commit_is_a_gap(way, project):
    procedure = "CREATE PROCEDURE add() LANGUAGE plpgsql AS $$ BEGIN UPDATE counter SET n = n + 1; COMMIT; END $$"
    project.write('sql("CALL add()")', f"SCHEMA = [{procedure!r}]", is_postgres=True)
    outcome = way(project)
    status = 2 if explores_schedules(way) else 0
    assert (outcome.exit_status, outcome.kinds, outcome.is_complete) == (status, set(), False)
    assert "all schedules: act||act" not in outcome.output
    if way is ways.gate_on_queue:  # on a server, its effort ends before two puts race, but each race has one put
        assert "all schedules" not in outcome.output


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
    # The retries need a second preemption, which the races of a queue get only from what remains of the budget.
    outcome = way(project, effort=4) if way is ways.gate_on_queue else way(project)
    assert (outcome.exit_status, outcome.kinds, outcome.is_complete) == (0, set(), explores_schedules(way))


SECRETS = {"FIRST": "open sesame", "SECOND": "9944b09199c62bcf9418ad846dd0e4bbdfc6ee4b", "THIRD": "hocus pocus"}
READS_SECRETS = """
    import os
    PHRASE, TOKEN = os.environ["FIRST"], os.environ["SECOND"]
    KEY = os.environ["SHOP_API_KEY"] = os.environ["THIRD"]
"""
"""Only the name of a variable gives the third one away, and the import sets that, as from a ``.env`` file."""


@pytest.mark.essential
def test_a_write_behind_a_comment_is_recognized_and_its_secrets_are_in_no_output(way, project, monkeypatch):
    for name, value in SECRETS.items():
        monkeypatch.setenv(name, value)
    body = """
        n = sql(f"SELECT n FROM counter WHERE passphrase != '{TOKEN}' AND '{KEY}' != ''").scalar()
        sql(f"/* count */ UPDATE counter SET n = {n + 1}, passphrase = '{PHRASE}' WHERE '{KEY}' != ''")
    """
    project.write(body, READS_SECRETS)
    outcome = way(project)
    assert outcome.kinds == {LOST_UPDATE[way]}
    assert "'***'" in outcome.output
    texts = "\n".join([outcome.output, *project.reports()])
    assert [word for secret in SECRETS.values() if (word := secret.split()[-1]) in texts] == []


@pytest.mark.essential
@each_check_file_with_calls
def test_the_gate_shows_no_secret_argument_of_an_effect(way, project, monkeypatch):
    monkeypatch.setenv("KEY", "open sesame")
    body = """
        if not sql("SELECT n FROM counter").scalar():
            sign(private_key=os.environ["KEY"])
        sql("UPDATE counter SET n = n + 1")
    """
    project.write(body, "import os\ndef sign(private_key): pass")
    project.add_to_check_files("EFFECTS = [app.sign]\n")
    output = way(project).output
    assert "sign(private_key='***')" in output
    assert "sesame" not in output


@pytest.mark.essential
def test_a_whole_worker_shows_no_secret_argument_of_an_effect(project, monkeypatch):
    """Its effects are told apart by their job alone, so it shows no argument, and the next rule cannot apply."""
    monkeypatch.setenv("KEY", "open sesame")
    project.write(RACY, "def sign(job, private_key): pass")
    project.add_to_check_files("""
        EFFECTS = [app.sign]
        def complete(job):
            app.sign(job, private_key=os.environ["KEY"])
    """)
    outcome = ways.gate_on_worker(project)
    assert outcome.kinds == {"job-duplicated"}
    assert not [text for text in (outcome.output, *project.reports()) if "sesame" in text]


@pytest.mark.essential
@each_check_file_with_calls
def test_effects_that_differ_only_in_a_hidden_argument_are_told_apart(way, project):
    body = """
        n = sql("SELECT n FROM counter").scalar()
        sql("UPDATE counter SET n = n + 1")
        revoke(session_key=KEYS[n])
    """
    project.write(body, "KEYS = ['sesame ' + letter for letter in 'abcdefghij']\ndef revoke(session_key): pass")
    project.add_to_check_files("EFFECTS = [app.revoke]\n")
    outcome = way(project)
    assert outcome.kinds == {"duplicate-effect"}
    assert "sesame" not in outcome.output


def test_an_installed_project_is_examined_and_a_write_behind_a_with_is_recognized(way, project):
    project.write(RACY.replace("UPDATE", "WITH one AS (SELECT 1) UPDATE"))
    project.install()
    outcome = way(project)
    assert outcome.kinds == {LOST_UPDATE[way]}
    # Other check files only adapt the code under test. That of a whole worker is its code, and precedes installed code.
    blamed_file = "check_worker.py" if way is ways.gate_on_worker else "app.py"
    assert f"{blamed_file}:" in outcome.output
    assert ("command command" in outcome.output) == (way is ways.plugin_on_command)


@pytest.mark.parametrize("start", ["", "/* count */", "WITH one AS (SELECT 1)"])
def test_such_a_write_is_listed_if_the_plugin_cannot_examine_it(project, start):
    project.write(ATOMIC.replace("UPDATE", f"{start} UPDATE"))
    assert re.search(r"not recorded;.*function app.act", ways.plugin(project, "test_indirect_call").output)


def essential_case(*values):
    return pytest.param(*values, marks=pytest.mark.essential)


@pytest.mark.parametrize(
    ("way", "name"),
    [
        *(essential_case(ways.gate, name) for name in ("summary.md", "report.html", "verdict.json", "junit.xml")),
        *(essential_case(ways.plugin_on_view, name) for name in ("web.json", "web.html")),
        # All check files share the code that writes the reports, so one name is enough for these.
        (ways.gate_on_queue, "summary.md"),
        (ways.gate_on_worker, "report.html"),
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


@pytest.mark.essential
@pytest.mark.parametrize("way", [ways.race, ways.gate_on_worker, ways.plugin_on_view])
def test_the_code_is_no_superuser(way, project):
    """For a check file with calls, ``storage/postgres/test_roles.py`` shows that in less time."""
    body = f"""
        assert not sql("SELECT rolsuper FROM pg_roles WHERE rolname = session_user").scalar()
        {ATOMIC}
    """
    project.write(body, is_postgres=True)
    assert way(project).exit_status == 0


@pytest.mark.essential
@pytest.mark.parametrize("way", [ways.gate, ways.plugin_on_view])
def test_a_run_replaces_the_reports_of_an_earlier_pass_even_if_it_is_killed(way, project):
    project.write(ATOMIC)
    assert [way(project).exit_status for _ in range(2)] == [0, 0]
    assert project.reports()
    (project.directory / "app.py").write_text("import os; os._exit(3)")
    (project.directory / "check_app.py").unlink()
    assert way(project).exit_status != 0
    assert not [text for text in project.reports() if re.search("valid|passed|<testsuite", text)]
