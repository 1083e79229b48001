"""A run names this file, since its test leaves a table behind."""

from django.db import connection


def test_script(client, transactional_db):
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE wallet AS SELECT 10 AS balance")
    assert client.post("/script").status_code == 200
