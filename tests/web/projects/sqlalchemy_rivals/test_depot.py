import pytest
from depot import Base, Bin, Session, empty, fastapi_app, flask_app
from fastapi.testclient import TestClient
from sqlalchemy import StaticPool, create_engine

NAMES = ["left", "right"]


@pytest.fixture(autouse=True)
def bins():
    engine = create_engine("sqlite://", connect_args={"check_same_thread": False}, poolclass=StaticPool)
    Base.metadata.create_all(engine)
    Session.configure(bind=engine)
    with Session.begin() as session:
        session.add_all([Bin(name=name) for name in NAMES])


def test_a_key_in_the_path():
    assert flask_app.test_client().put("/flask/deliveries/d-17").status_code == 200


def test_a_list_in_a_form():
    assert flask_app.test_client().post("/flask/fill", data={"name": NAMES}).status_code == 200


def test_a_key_in_a_header():
    assert TestClient(fastapi_app).post("/fastapi/deliveries", headers={"Reference": "d-17"}).status_code == 200


def test_a_list_in_json():
    assert TestClient(fastapi_app).post("/fastapi/fill", json=NAMES).status_code == 200


def test_a_list_as_an_argument():
    empty(NAMES)
