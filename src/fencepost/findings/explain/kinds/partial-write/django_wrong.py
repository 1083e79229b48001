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


class Account(models.Model):
    checking = models.IntegerField(default=100)
    savings = models.IntegerField(default=0)

    class Meta:
        app_label = "shop"


@fencepost.setup
def seed():
    with connection.schema_editor() as editor:
        editor.create_model(Account)
    Account.objects.create(id=1)


def open(_url):
    return connection


def balances(_):
    return Account.objects.values_list("checking", "savings").get()


def transfer(_):
    Account.objects.update(checking=models.F("checking") - 10)
    Account.objects.update(savings=models.F("savings") + 10)
