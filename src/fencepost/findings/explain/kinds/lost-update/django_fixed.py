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


class Wallet(models.Model):
    balance = models.IntegerField(default=0)

    class Meta:
        app_label = "shop"


@fencepost.setup
def seed():
    with connection.schema_editor() as editor:
        editor.create_model(Wallet)
    Wallet.objects.create(id=1)


def open(_url):
    return connection


def balance(_):
    return Wallet.objects.get(id=1).balance


def deposit(_):
    Wallet.objects.filter(id=1).update(balance=models.F("balance") + 10)
