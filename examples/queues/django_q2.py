"""django-q2 1.11.1: its broker on Django's ORM, with PostgreSQL. A job that fails is left to time out."""

import os

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection

import fencepost
from fencepost import QueueGuarantees

STORAGE = "postgresql"
MODEL = QueueGuarantees()

URL = os.environ["DATABASE_URL"]
DATABASE = {"ENGINE": "django.db.backends.postgresql", "NAME": URL.split("/")[-1], "OPTIONS": {"conninfo": URL}}
settings.configure(
    DATABASES={"default": DATABASE},
    INSTALLED_APPS=["django_q"],
    SECRET_KEY="test",  # noqa: S106
    Q_CLUSTER={"orm": "default", "timeout": 30, "retry": 60},
)
django.setup()

from django_q.brokers import get_broker  # noqa: E402 (it needs the settings)


@fencepost.setup
def migrate():
    call_command("migrate", verbosity=0)


def open(_url):
    return get_broker()


def close(_broker):
    connection.close()


def put(broker, job):
    broker.enqueue(job)


def claim(broker):
    for id, job in broker.dequeue() or []:
        return job, id


def ack(broker, id):
    broker.acknowledge(id)
