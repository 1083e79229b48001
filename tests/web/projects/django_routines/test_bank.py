import pytest
from bank.views import WRITES
from django.db import connection

SCHEMA = """
CREATE TABLE wallet (id int PRIMARY KEY, balance int);
CREATE FUNCTION spend(amount int) RETURNS void LANGUAGE sql AS 'UPDATE wallet SET balance = balance - amount';
CREATE PROCEDURE pay(amount int) LANGUAGE plpgsql AS 'BEGIN PERFORM spend(amount); END';
CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT sum(balance) FROM wallet';
INSERT INTO wallet VALUES (1, 10)"""


@pytest.mark.parametrize("url", [*WRITES, "callproc", "look", "idle"])
def test_request(client, db, url):
    with connection.cursor() as cursor:
        cursor.execute(SCHEMA)
    assert client.post(f"/{url}").status_code == 200
