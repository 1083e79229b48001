import os

import django
from django.conf import settings
from django.db import connection, models
from psycopg.conninfo import conninfo_to_dict

import fencepost

STORAGE = "postgresql"

options = conninfo_to_dict(os.environ["DATABASE_URL"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}
settings.configure(DATABASES={"default": database})
django.setup()


class Ticket(models.Model):
    is_used = models.BooleanField(default=False)

    class Meta:
        app_label = "shop"


@fencepost.setup
def seed():
    with connection.schema_editor() as editor:
        editor.create_model(Ticket)
    Ticket.objects.create(id=1)


def open(_url):
    return connection


def is_used(_):
    return Ticket.objects.get(id=1).is_used


def admit(_):
    return Ticket.objects.filter(id=1, is_used=False).update(is_used=True) == 1
