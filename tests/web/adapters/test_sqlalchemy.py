"""The ways in which test suites set up SQLAlchemy. An incorrect view shows that its replays really reach the copy."""

import pytest
import sqlalchemy
from sqlalchemy import create_engine
from starlette.routing import Route

from fencepost.storage.postgres.server import EMPTY_TEMPLATE, Databases, choose_server
from fencepost.web.adapters.frameworks.starlette import route_template
from fencepost.web.adapters.orms.sqlalchemy import hook
from fencepost.web.data.obstacles import UnsupportedStack
from fencepost.web.recording.traces import RequestTrace
from tests.web.conftest import PROJECTS

ACCOUNT = "POST /v1/accounts/{number}"


@pytest.mark.slow
def test_each_kind_of_fixture_leads_to_the_copy_and_to_the_line_of_the_view(project):
    outcome = project("sqlalchemy_setups").run("--fencepost-budget=1")
    assert "10 passed" in outcome.output
    assert len(outcome.examined) == 9
    assert outcome.obstacles("POST /bypass") == [
        "uses a database connection that Fencepost cannot redirect to PostgreSQL"
    ]
    assert outcome.report["caveats"] == []
    assert outcome.symptoms()["POST /serializable"] == {"server-error"}
    lines = {}
    for finding in outcome.report["findings"]:
        if finding["harmful"] and finding["endpoints"] != ["POST /serializable"]:
            assert finding["symptom"] == "lost-update"
            location = finding["location"]
            source = (PROJECTS / "sqlalchemy_setups" / location["file"]).read_text().splitlines()
            lines[finding["endpoints"][0]] = source[location["line"] - 1].strip()
    assert lines == {
        "POST /autocommit": "connection.execute(update(Account).values(balance=balance - 10))",
        "POST /patched/<int:number>": "account.balance -= 10",
        f"{ACCOUNT}/background": "await db.execute(update(Account).values(balance=balance - 10))",
        f"{ACCOUNT}/injected-account": "account.balance -= 10",
        f"{ACCOUNT}/shared-connection": (
            "db.execute(update(Account).values(balance=db.scalar(select(Account.balance)) - 10))"
        ),
        f"{ACCOUNT}/shared-session": "db.get(Account, number).balance -= 10",
    }


@pytest.mark.slow
def test_tests_that_run_on_postgres_with_a_production_isolation_level(project, monkeypatch):
    server = choose_server(None)
    name = f"{server.run_name}_setups"
    Databases(server).create(name, template=EMPTY_TEMPLATE)
    url = sqlalchemy.make_url(server.url.text).set(drivername="postgresql+psycopg", database=name)
    monkeypatch.setenv("POSTGRES_URL", url.render_as_string(hide_password=False))
    selection = "savepoint or background"
    outcome = project("sqlalchemy_setups").run("-k", selection, "--fencepost-setting=isolation_level=SERIALIZABLE")
    assert "2 passed" in outcome.output
    assert len(outcome.examined) == 2
    # A serialization failure makes the loser respond 500, unless it happens after the response.
    assert outcome.symptoms() == {
        f"{ACCOUNT}/background": {"lost-update"},
        f"{ACCOUNT}/shared-session": {"server-error"},
    }


def trace_of(*engines):
    """Return the trace of a request that writes through each engine."""
    for engine in engines:
        with engine.begin() as connection:
            connection.exec_driver_sql("CREATE TABLE IF NOT EXISTS t (id INT)")
    trace = RequestTrace()
    with hook(trace.add, sqlalchemy):
        for engine in engines:
            with engine.begin() as connection:
                connection.exec_driver_sql("INSERT INTO t VALUES (1)")
            engine.dispose()
    return trace


def test_a_second_engine_for_the_same_database_is_supported(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    trace = trace_of(create_engine("sqlite:///a.db"), create_engine(f"sqlite:///{tmp_path}/a.db"))
    assert trace.obstacle is None
    assert trace.snapshot.tables["t"].rows == []


def test_two_databases_in_memory_are_not_supported():
    obstacle = trace_of(create_engine("sqlite://"), create_engine("sqlite://")).obstacle
    assert isinstance(obstacle, UnsupportedStack)
    assert str(obstacle) == "uses several databases, which is not supported"


def test_mysql_is_not_supported():
    engine = create_engine("sqlite://")
    engine.dialect.name = "mysql"
    obstacle = trace_of(engine).obstacle
    assert isinstance(obstacle, UnsupportedStack)
    assert str(obstacle) == "is tested on MySQL; only SQLite and PostgreSQL are supported"


def test_an_old_version_is_not_supported(monkeypatch):
    monkeypatch.setattr(sqlalchemy, "__version__", "1.3.24")
    obstacle = trace_of(create_engine("sqlite://")).obstacle
    assert isinstance(obstacle, UnsupportedStack)
    assert str(obstacle) == "uses SQLAlchemy 1.3.24; only 1.4 and later are supported"


@pytest.mark.parametrize(
    ("route", "path", "expected"),
    [
        ("/users/{user}/posts/{post}", "/users/1/posts/1", "/users/{user}/posts/{post}"),
        ("/users/{name}", "/users/users", "/users/{name}"),
        ("/files/{name:path}", "/acme/files/files/a/b", "/{shop}/files/{name}"),
        ("/{name:path}", "/acme/a/b", "/{shop}/{name}"),
        ("/2024/{id:int}.json", "/2024/07.json", "/2024/{id}.json"),
    ],
)
def test_an_endpoint_is_named_by_its_route(route, path, expected):
    route = Route(route, lambda _request: None)
    shop, rest = ({"shop": "acme"}, path.removeprefix("/acme")) if path.startswith("/acme") else ({}, path)
    _, scope = route.matches({"type": "http", "method": "GET", "path": rest, "path_params": shop})
    assert route_template(path, {**scope, "route": route}) == expected
