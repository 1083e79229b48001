"""Views that use the driver's own connection."""

import sqlite3
from contextlib import closing

from django.db import connection
from django.http import HttpResponse
from django.urls import path

ADD = "UPDATE wallet SET balance = balance + 1"


def orm(request):
    connection.cursor().execute(ADD)
    return HttpResponse()


def raw(request):
    connection.connection.execute(ADD)
    return HttpResponse()


def direct(request):
    with closing(sqlite3.connect(connection.settings_dict["NAME"], uri=True)) as own, own:
        own.execute(ADD)
    return HttpResponse()


def partly(request):
    with connection.cursor() as cursor:
        cursor.execute("SELECT balance FROM wallet")
        cursor.execute("UPDATE wallet SET balance = %s", [cursor.fetchone()[0] + 1])
    connection.connection.cursor().execute("INSERT INTO entry VALUES (1)")
    return HttpResponse()


def look(request):
    return HttpResponse(connection.connection.execute("SELECT count(*) FROM wallet").fetchone())


urlpatterns = [path(view.__name__, view) for view in (orm, raw, direct, partly, look)]
