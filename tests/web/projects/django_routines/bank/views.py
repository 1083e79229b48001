"""Each view checks the balance, and then spends it in another way."""

from django.db import connection
from django.http import HttpResponse
from django.urls import path
from psycopg import sql

WRITES = {
    "call": "CALL pay(10)",
    "do": "DO $$ BEGIN PERFORM spend(10); END $$",
    "function": "SELECT spend(10)",
    "merge": "MERGE INTO wallet USING (SELECT 1) AS one ON true WHEN MATCHED THEN UPDATE SET balance = balance - 10",
    "cte": "WITH spent AS (UPDATE wallet SET balance = balance - 10 RETURNING id) SELECT count(*) FROM spent",
    "only": sql.SQL("UPDATE ONLY {} SET balance = balance - 10").format(sql.Identifier("wallet")),
}


def buy(request, way):
    with connection.cursor() as cursor:
        cursor.execute("SELECT balance FROM wallet")
        if cursor.fetchone()[0] < 10:
            return HttpResponse(status=409)
        if way == "callproc":
            cursor.callproc("spend", [10])
        else:
            cursor.execute(WRITES[way])
    return HttpResponse()


def look(request):
    with connection.cursor() as cursor:
        cursor.execute("SELECT count(*), lower('A'), random(), total() FROM wallet")
    return HttpResponse()


def idle(request):
    with connection.cursor() as cursor:
        cursor.execute("MERGE INTO wallet USING (SELECT 1) AS one ON false WHEN MATCHED THEN DELETE")
    return HttpResponse()


def script(request):
    with connection.cursor() as cursor:
        cursor.execute("DO $$ BEGIN UPDATE wallet SET balance = balance + 1; COMMIT; END $$")
    return HttpResponse()


urlpatterns = [
    *(path(view.__name__, view) for view in (look, idle, script)),
    *(path(way, buy, {"way": way}) for way in (*WRITES, "callproc")),
]
