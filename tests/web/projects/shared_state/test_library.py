import io
import tempfile
from pathlib import Path

import freezegun
import pytest
from fastapi.testclient import TestClient
from library import Base, Book, api, app, engine, fake, fake_async, real
from sqlalchemy.orm import Session


@pytest.fixture(autouse=True)
def book():
    Base.metadata.create_all(engine)
    with Session(engine) as session, session.begin():
        session.add(Book(id=1))
    yield
    Base.metadata.drop_all(engine)


@pytest.mark.parametrize("path", ["/upload", "/upload/staged", "/upload/attach"])
def test_upload(path):
    with tempfile.TemporaryDirectory() as app.config["SCANS"]:
        Path(app.config["SCANS"], "earlier").write_text("text")
        assert app.test_client().post(path, data={"page": (io.BytesIO(b"text"), "page.txt")}).text == "stored"


@pytest.mark.parametrize(
    "path",
    [
        "/cache/add",
        *(f"/redis/{name}" for name in ("cache", "lock", "get-then-set", "no-timeout", "short-lock", "configure")),
    ],
)
def test_lending(path):
    assert app.test_client().post(path).text == "lent"


@freezegun.freeze_time("2020-02-02")
def test_the_last_ticket():
    fake.hset("tickets", "left", 1)
    fake.expire("tickets", 10)
    assert app.test_client().post("/redis/watch").text == "lent"


def test_the_last_voucher_on_a_real_server():
    real.set("vouchers", 1)
    assert app.test_client().post("/redis/voucher").text == "lent"


def test_the_last_code_on_a_real_server():
    real.rpush("codes", "one")
    assert TestClient(api).post("/async/voucher").status_code == 200


@pytest.mark.parametrize("path", ["/async/lock", "/async/counter"])
def test_asynchronous_lending(path):
    with TestClient(api) as client:
        client.portal.call(fake_async.ping)  # the replays inherit this connection
        assert client.post(path).status_code == 200
