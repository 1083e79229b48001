"""The same shop for Flask and for FastAPI, on SQLAlchemy."""

import os

from fastapi import FastAPI, Response
from flask import Flask
from sqlalchemy import create_engine, func, select
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

engine = create_engine(os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+psycopg:"))
Session = sessionmaker(engine)
flask_app = Flask(__name__)
fastapi_app = FastAPI()


class Base(DeclarativeBase):
    pass


class Product(Base):
    __tablename__ = "products"
    id: Mapped[int] = mapped_column(primary_key=True)
    stock: Mapped[int]


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)


def _buy(*, locks):
    with Session.begin() as session:
        product = session.get(Product, 1, with_for_update=locks or None)
        if product.stock < 1:
            return 409
        product.stock -= 1
        session.add(Order())
        return 201


@flask_app.post("/<action>/")
def buy_in_flask(action):
    return "", _buy(locks=action == "buy")


@fastapi_app.post("/{action}/")
def buy_in_fastapi(action: str):
    return Response(status_code=_buy(locks=action == "buy"))


@flask_app.get("/stock/")
@fastapi_app.get("/stock/")
def stock():
    with Session() as session:
        sold = select(func.count(Order.id)).scalar_subquery().label("sold")
        return dict(session.execute(select(Product.stock, sold)).mappings().one())
