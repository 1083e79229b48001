"""Each view loses an update, unless its name says otherwise."""

import contextlib

import flask
import pytest
from flask_sqlalchemy import SQLAlchemy
from models import Account, Base
from sqlalchemy import Connection, create_engine, select, update
from sqlalchemy.dialects import postgresql, sqlite

db = SQLAlchemy(metadata=Base.metadata)


@pytest.fixture
def app(engine, url):
    app = flask.Flask(__name__)
    app.config["SQLALCHEMY_DATABASE_URI"] = url
    db.init_app(app)
    with app.app_context():
        yield app
        db.session.remove()


def test_commit_is_patched_to_flush(app, connection, monkeypatch):
    @app.post("/patched/<int:number>")
    def withdraw(number):
        account = db.session.get(Account, number)
        account.balance -= 10
        db.session.commit()
        return ""

    monkeypatch.setitem(db.engines, None, connection)
    monkeypatch.setattr(db.session, "commit", db.session.flush)
    db.session.add(Account(id=2, balance=50))  # the request flushes this
    assert app.test_client().post("/patched/2").status_code == 200
    assert db.session.get(Account, 2).balance == 40


@pytest.mark.parametrize("level", ["AUTOCOMMIT", "SERIALIZABLE"])
def test_isolation_level(app, url, level):
    engine = create_engine(url, isolation_level=level)

    @app.post(f"/{level.lower()}")
    def withdraw():
        query = select(Account.balance)
        with engine.begin() as connection:
            balance = connection.scalar(query.with_for_update() if level == "AUTOCOMMIT" else query)
            connection.execute(update(Account).values(balance=balance - 10))
        return ""

    assert app.test_client().post(f"/{level.lower()}").status_code == 200


def test_the_view_asks_for_the_dialect(app):
    @app.post("/correct-upsert")
    def open_account():
        dialect = {"sqlite": sqlite, "postgresql": postgresql}[db.engine.dialect.name]
        statement = dialect.insert(Account).values(id=1, balance=0)
        db.session.execute(statement.on_conflict_do_update(index_elements=["id"], set_={"balance": 0}))
        db.session.commit()
        return ""

    assert app.test_client().post("/correct-upsert").status_code == 200


def test_the_view_hides_that_it_has_missed_the_copy(app, engine):
    @app.post("/bypass")
    def withdraw():
        with contextlib.suppress(Exception), Connection(engine) as connection:
            connection.execute(update(Account).values(balance=0))
            connection.commit()
        db.session.add(Account(balance=0))
        db.session.commit()
        return ""

    assert app.test_client().post("/bypass").status_code == 200
