"""No file and no output of a run has a token, a key or a password."""

import pytest

from tests.web.conftest import Project

pytestmark = pytest.mark.essential

SECRETS = {
    "token": "9944b09199c62bcf9418ad846dd0e4bbdfc6ee4b",
    "password": "hunter2",
    "new password": "tr0ub4dor",
    "setting": "the-shop-of-ann",
}
APPLICATION = """
import os

import flask
import pytest
import sqlalchemy as sa

app = flask.Flask(__name__)
engine = sa.create_engine("sqlite://")


@app.post("/use")
def use():
    with engine.begin() as db:
        uses = db.execute(sa.text("SELECT password, uses FROM account")).one().uses
        update = sa.text("UPDATE account SET uses = :uses, password = :new, partner = :partner")
        db.execute(update, {"uses": uses + 1, "new": os.environ["NEW"], "partner": app.config.get("PARTNER_KEY")})
    return ""


@app.post("/fail")
def fail():
    with engine.begin() as db:
        password = db.scalar(sa.text("SELECT password FROM account"))
        db.execute(sa.text("UPDATE account SET uses = :uses"), {"uses": password})  # only SQLite accepts that
    return ""


@pytest.mark.parametrize("url", ["/use", "/fail"])
def test_request(url):
    with engine.begin() as db:
        db.exec_driver_sql("DROP TABLE IF EXISTS account")
        db.exec_driver_sql("CREATE TABLE account (id TEXT PRIMARY KEY, password TEXT, uses INTEGER, partner TEXT)")
        db.exec_driver_sql("INSERT INTO account VALUES (?, ?, 0, '')", (os.environ["ID"], os.environ["OLD"]))
    assert app.test_client().post(url).status_code == 200
"""


@pytest.mark.slow
def test_no_report_has_a_secret(tmp_path, monkeypatch):
    for variable, name in {"ID": "token", "OLD": "password", "NEW": "new password"}.items():
        monkeypatch.setenv(variable, SECRETS[name])
    (tmp_path / "pytest.ini").write_text("[pytest]\n")
    (tmp_path / "test_app.py").write_text(APPLICATION)
    outcome = Project(tmp_path).run("-v", f"--fencepost-setting=PARTNER_KEY={SECRETS['setting']}")
    assert outcome.symptoms() == {"POST /use": {"lost-update"}}
    assert "the row with id=9944... is 1" in outcome.report["findings"][0]["difference"]
    assert "invalid input syntax" in outcome.obstacles("POST /fail")[0]
    texts = [outcome.output, *(path.read_text() for path in (tmp_path / "results").iterdir())]
    assert [name for name, secret in SECRETS.items() if any(secret in text for text in texts)] == []
