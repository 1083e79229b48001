import os

import django
from django.core.management import call_command
from django.db import connection
from django.test import Client

import fencepost

STORAGE = "postgresql"

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
django.setup()

from shop.models import Product


@fencepost.setup
def seed():
    call_command("migrate", run_syncdb=True)
    Product.objects.create(stock=2)


def open(url):
    return Client()


def close(client):
    connection.close()


def buy(client):
    return client.post("/buy/").status_code


def stock(client):
    return client.get("/stock/").json()
