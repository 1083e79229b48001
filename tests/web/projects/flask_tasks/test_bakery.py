"""Celery is set up as Flask's documentation recommends."""

import pytest
from celery import Celery, Task
from flask import Flask
from flask_sqlalchemy import SQLAlchemy

app = Flask(__name__)
app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
db = SQLAlchemy(app)


class FlaskTask(Task):
    def __call__(self, *args, **kwargs):
        with app.app_context():
            return self.run(*args, **kwargs)


celery = Celery(task_cls=FlaskTask)
celery.conf.task_always_eager = True


class Batch(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    loaves = db.Column(db.Integer, default=0)


@celery.task(name="bake")
def bake(number):
    db.session.get(Batch, number).loaves += 1
    db.session.commit()


@celery.task(name="bake_locked")
def bake_locked(number):
    db.session.get(Batch, number, with_for_update=True).loaves += 1
    db.session.commit()


@app.cli.command("sell")
def sell():
    db.session.get(Batch, 1).loaves -= 1
    db.session.commit()


@app.post("/batches")
def add_batch():
    batch = Batch()
    db.session.add(batch)
    db.session.flush()
    bake_locked.delay(batch.id)
    db.session.commit()
    return "", 201


@pytest.fixture(autouse=True)
def tables():
    with app.app_context():
        db.drop_all()
        db.create_all()
        db.session.add(Batch())
        db.session.commit()


def test_baking():
    bake(1)


def test_selling():
    assert app.test_cli_runner().invoke(args=["sell"]).exit_code == 0


def test_adding():
    assert app.test_client().post("/batches").status_code == 201
