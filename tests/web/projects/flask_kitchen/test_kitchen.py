import pytest
from kitchen import Cook, Pot, Spice, app, db


@pytest.fixture
def client():
    with app.app_context():
        db.drop_all()
        db.create_all()
        db.session.add_all([Cook(badge="c-17"), Pot(id=1), Spice(name="pepper")])
        db.session.commit()
    return app.test_client()


def test_dish(client):
    assert client.post("/dishes", json={"title": "pilaf", "spice": "cumin"}).status_code == 201


def test_serve(client):
    assert client.post("/pots/1/serve").status_code == 200


def test_taste(client):
    assert client.post("/pots/1/taste", headers={"Badge": "c-17"}).status_code == 200


def test_order(client):
    assert client.post("/pots/1/order").status_code == 200


def test_pour_away(client):
    assert client.delete("/pots/1").status_code == 200


def test_show(client):
    assert client.get("/pots/1").text == "100 portions"
