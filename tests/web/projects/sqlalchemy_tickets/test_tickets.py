"""Ordinary tests with one user. All of them pass."""

import pytest
from fastapi.testclient import TestClient
from sqlalchemy import StaticPool, create_engine
from tickets import Base, Session, Show, User, current_user, fastapi_app, flask_app


@pytest.fixture
def user():
    engine = create_engine("sqlite://", connect_args={"check_same_thread": False}, poolclass=StaticPool)
    Base.metadata.create_all(engine)
    Session.configure(bind=engine)
    user = User(email="ada@example.com")
    with Session.begin() as session:
        session.add_all([user, Show(id=1, capacity=100)])
    return user


def test_buy_with_a_session(user):
    client = flask_app.test_client()
    with client.session_transaction() as session:
        session["_user_id"] = str(user.id)
    assert client.post("/wrong/buy").status_code == 200


@pytest.mark.parametrize(
    "url", ["/right/buy/{}", "/wrong/rush", "/right/host/{}", "/right/adopt", "/wrong/preview", "/right/preview"]
)
def test_with_a_token(user, url):
    response = flask_app.test_client().post(url.format(user.id), headers={"Authorization": f"Bearer {user.email}"})
    assert response.status_code == 200


@pytest.mark.parametrize("url", ["/wrong/book", "/right/book"])
def test_book(user, url):
    fastapi_app.dependency_overrides[current_user] = lambda: user
    assert TestClient(fastapi_app).post(url, params={"quantity": 3}).status_code == 200
