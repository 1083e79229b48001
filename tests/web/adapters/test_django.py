"""Django's migrations, asynchronous views and databases."""

import pytest

pytestmark = pytest.mark.slow


def test_migrations_async_views_isolation_levels_and_several_databases(project):
    outcome = project("django_migrations").run(
        "--fencepost-setting=isolation_level=SERIALIZABLE", "--fencepost-pairs=0"
    )
    assert "8 passed" in outcome.output
    assert outcome.examined == {"POST /join", "POST /visit", "POST /atomic_visit", "POST /rename"}
    assert outcome.report["caveats"] == []

    finding, refusal = (finding for finding in outcome.report["findings"] if finding["harmful"])
    assert (refusal["endpoints"], refusal["rule"]) == (["POST /atomic_visit"], "exception")
    assert refusal["help"] == "catch the error, and run the whole transaction again"
    assert (finding["endpoints"], finding["symptom"]) == (["POST /visit"], "lost-update")
    assert (finding["location"]["file"], finding["location"]["function"]) == ("club/views.py", "visit")

    assert outcome.obstacles("POST /bypass") == [
        "uses a database connection that Fencepost cannot redirect to PostgreSQL"
    ]
    assert outcome.obstacles("POST /archive") == [
        "uses the database 'archive'; only the default database and its replicas are supported"
    ]
    assert outcome.obstacles("POST /move") == ["uses several databases, which is not supported"]
    assert outcome.obstacles("POST /mix") == ["uses both Django's ORM and SQLAlchemy, which is not supported"]
    assert len(outcome.report["errors"]) == 4
    assert outcome.report["errors"][0].startswith("POST /bypass uses a database connection")


def test_the_index_of_a_migration_is_carried_over_if_that_fails_on_postgres(project, monkeypatch):
    monkeypatch.setenv("MIGRATION", "PRAGMA user_version = 1")
    outcome = project("django_migrations").run("-k", "join")
    assert outcome.examined == {"POST /join"}
    assert outcome.symptoms() == {}
    (caveat,) = outcome.report["caveats"]
    assert "because the migrations fail on PostgreSQL" in caveat


def test_the_migrations_continue_without_an_extension_and_what_needs_it(project, monkeypatch):
    monkeypatch.setenv("EXTENSIONS", "1")
    outcome = project("django_migrations").run("-k", "join")
    assert outcome.examined == {"POST /join"}
    assert outcome.symptoms() == {}
    extension, statement = sorted(outcome.report["caveats"])
    assert "lacks the extension no_such_one; set FENCEPOST_DATABASE" in extension
    assert "function partition_by_time() does not exist" in statement


def test_without_migrations_the_index_is_missing_and_the_output_says_so(project):
    outcome = project("django_migrations").run("-k", "join", "--no-migrations")
    assert outcome.symptoms() == {"POST /join": {"broken-from-then-on"}}
    (caveat,) = outcome.report["caveats"]
    assert "because the tests run without migrations" in caveat


def test_a_blocked_migration_leaves_the_types_of_the_models_and_a_missing_type_is_an_error(project):
    outcome = project("django_types").run()
    assert outcome.symptoms() == {"POST /fill/<uuid:key>": {"lost-update"}}
    assert outcome.obstacles("POST /fill/<uuid:key>") == []
    assert "the migrations fail on PostgreSQL (one of them starts the program" in outcome.output
    (error,) = outcome.report["errors"]
    assert "right types: POST /park may depend on the column depot_truck.place (no_such_type)" in error
    assert f"===\nerror: {error}\n" in outcome.output
    assert outcome.exit_status == 2
