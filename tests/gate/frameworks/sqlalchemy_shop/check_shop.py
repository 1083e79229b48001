from fastapi.testclient import TestClient
from shop import Base, Product, Session, engine, fastapi_app

import fencepost

STORAGE = "postgresql"


@fencepost.setup
def seed():
    Base.metadata.create_all(engine)
    with Session.begin() as session:
        session.add(Product(id=1, stock=2))


def open(url):
    return TestClient(fastapi_app)


def close(client):
    engine.dispose()


def buy(client):
    return client.post("/buy/").status_code


def stock(client):
    return client.get("/stock/").json()
