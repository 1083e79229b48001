"""Each test has too few rows to show that the obvious remedy is wrong."""

import pytest
from farm.models import Bill, Card, Dairy, Debt

pytestmark = pytest.mark.django_db


def test_pay(client):
    assert client.post(f"/pay/{Card.objects.create().pk}").status_code == 200


def test_top_up():
    Card.objects.create().top_up(5)


def test_join(client):
    client.post("/join", {"email": "ada@example.com"})


def test_remind(client):
    Debt.objects.create()
    client.post("/remind")


def test_issue(client):
    dairy = Dairy.objects.create()
    first = Bill.objects.create(dairy=dairy)
    second = Bill.objects.create(dairy=dairy)
    client.post(f"/issue/{first.pk}")
    client.post(f"/v2/issue/{second.pk}")
