"""A check file for the function that ``$FUNCTION`` names."""

import os

import shop
from sqlalchemy import create_engine

import fencepost

STORAGE = "postgresql"


@fencepost.setup
def seed(url):
    shop.seed(create_engine(url))


def open(url):  # noqa: A001
    return create_engine(url)


def close(engine):
    engine.dispose()


def act(engine):
    return shop.call(getattr(shop, os.environ["FUNCTION"]), engine)


def state(engine):
    return shop.call(shop.state, engine)
