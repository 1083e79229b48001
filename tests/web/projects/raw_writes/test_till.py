import pytest
from django.db import connection


@pytest.mark.parametrize("view", ["orm", "raw", "direct", "partly", "look"])
def test_request(client, transactional_db, view):
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE IF NOT EXISTS wallet (id int PRIMARY KEY, balance int)")
        cursor.execute("CREATE TABLE IF NOT EXISTS entry (amount int)")
    connection.connection.execute("REPLACE INTO wallet VALUES (1, 10)")  # the test's own writes do not count
    assert client.post(f"/{view}").status_code == 200
