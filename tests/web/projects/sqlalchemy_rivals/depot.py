"""A depot behind Flask and FastAPI. Each bug takes a second request with another key, or another order of its list."""

from typing import Annotated

import fastapi
import flask
from sqlalchemy import update
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

Session = sessionmaker(expire_on_commit=False)


class Base(DeclarativeBase):
    pass


class Bin(Base):
    __tablename__ = "bins"
    name: Mapped[str] = mapped_column(primary_key=True)
    items: Mapped[int] = mapped_column(default=0)


class Delivery(Base):
    __tablename__ = "deliveries"
    reference: Mapped[str] = mapped_column(primary_key=True)


def deliver(reference):
    with Session.begin() as session:
        if session.get(Delivery, reference) is None:
            session.add(Delivery(reference=reference))
            session.flush()
            session.get(Bin, "left").items += 1


def fill(names):
    with Session.begin() as session:
        for name in names:
            session.execute(update(Bin).where(Bin.name == name).values(items=Bin.items + 1))


def empty(names):
    with Session.begin() as session:
        for name in names:
            session.execute(update(Bin).where(Bin.name == name).values(items=Bin.items - 1))


flask_app = flask.Flask(__name__)
fastapi_app = fastapi.FastAPI()


@flask_app.put("/flask/deliveries/<reference>")
def put_delivery(reference):
    deliver(reference)
    return {}


@flask_app.post("/flask/fill")
def post_form():
    fill(flask.request.form.getlist("name"))
    return {}


@fastapi_app.post("/fastapi/deliveries")
def post_delivery(reference: Annotated[str, fastapi.Header()]):
    deliver(reference)


@fastapi_app.post("/fastapi/fill")
def post_json(names: list[str]):
    fill(names)
