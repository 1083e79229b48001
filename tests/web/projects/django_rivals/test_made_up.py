"""Each test makes one request, so its rival must be made up."""

import pytest
from club.models import Application, Club, Invoice, Member, Racket
from django.contrib.auth.models import User


@pytest.fixture
def club(db):
    return Club.objects.create()


def admins_of(club, count):
    return [Member.objects.create(club=club, user=User.objects.create(username=f"admin{n}")) for n in range(count)]


@pytest.mark.parametrize("view", ["demote", "right_demote"])
def test_demote(client, club, view):
    first, *_ = admins_of(club, 3)
    assert client.post(f"/{view}/{first.pk}").status_code == 200


def test_expel(client, club):
    first, second = admins_of(club, 2)
    client.force_login(first.user)
    assert client.post(f"/expel/{second.pk}").status_code == 200


def test_issue(client, club):
    assert client.post(f"/issue/{Invoice.objects.create(club=club).pk}").status_code == 200


def test_approve(client, club):
    assert client.post(f"/approve/{Application.objects.create(club=club).pk}").status_code == 200


@pytest.mark.parametrize(
    "view", ["enter", "right_enter", "right_enter_once", "enter_or_pay", "enter_or_wait", "right_enter_or_wait"]
)
def test_enter(client, club, view):
    assert client.post(f"/{view}/{club.pk}", HTTP_IDEMPOTENCY_KEY="abc").status_code == 200


@pytest.mark.parametrize("view", ["lend", "right_lend"])
def test_lend(client, club, view):
    rackets = [Racket.objects.create().pk for _ in range(2)]
    assert client.post(f"/{view}/1", {"rackets": rackets}, content_type="application/json").status_code == 200
