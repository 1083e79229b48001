"""A check file for ``app.act``. The test appends its ``STORAGE`` and its ``EFFECTS``."""

import app
import storage

import fencepost


@fencepost.setup
def seed(address):
    storage.seed(storage.connect(address))


def open(address):  # noqa: A001
    return storage.connect(address)


def act(engine):
    app.act(engine)


def count(engine):
    with engine.connect() as connection:
        return connection.exec_driver_sql("SELECT n FROM counter").scalar()
