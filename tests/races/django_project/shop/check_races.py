"""The tests of a Django project, which test_django.py runs with pytest-django."""

import copy
from functools import partial

import pytest
from django.db import connection
from django.test import AsyncClient, Client

import fencepost
from shop.models import Coupon, Redemption, redeem, redeem_with_lock


def race(function, **options):
    return fencepost.race(partial(function, "ann"), partial(function, "bob"), **options)


@pytest.mark.django_db(transaction=True)
def test_both_verdicts():
    coupon = Coupon.objects.create(uses=1)
    settings = copy.deepcopy(connection.settings_dict)
    with pytest.raises(fencepost.RaceFound, match=r"(?s)check-then-act.*models\.py:"):
        race(redeem)
    assert race(redeem_with_lock, check=lambda: Redemption.objects.count() == 1).complete

    assert connection.settings_dict == settings
    assert (Coupon.objects.get().uses, Redemption.objects.count()) == (1, 0)
    assert Coupon.objects.create(uses=1).id == coupon.id + 1


def test_refusal_without_access():
    with pytest.raises(fencepost.Inconclusive, match="use the fixture transactional_db"):
        race(redeem)


@pytest.mark.django_db
def test_refusal_within_a_transaction():
    Coupon.objects.create(uses=1)
    with pytest.raises(fencepost.Inconclusive, match="the test runs in a transaction"):
        race(redeem)
    assert Coupon.objects.count() == 1


@pytest.mark.django_db(transaction=True)
def test_refusal_of_a_real_database(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setitem(connection.settings_dict, "NAME", "shop")
        with pytest.raises(fencepost.Inconclusive, match="refusing to change the database shop"):
            race(redeem)


@pytest.mark.django_db(transaction=True, databases=["default", "other"])
def test_refusal_of_a_second_database():
    def actor(_who):
        Coupon.objects.count()
        Coupon.objects.using("other").create(uses=1)

    with pytest.raises(fencepost.Inconclusive, match="'other' is used, too"):
        race(actor)
    assert not Coupon.objects.using("other").exists()


@pytest.mark.django_db(transaction=True)
def test_async_actors():
    Coupon.objects.create(uses=1)

    async def actor(_who):
        coupon = await Coupon.objects.aget()
        coupon.uses -= 1
        await coupon.asave()

    with pytest.raises(fencepost.RaceFound, match=r"check_races\.py:"):
        race(actor)


def count():
    return Client().get("/count")


async def count_async():
    return await AsyncClient().get("/count")


def fail():
    with pytest.raises(LookupError):
        Client().get("/fail")


@pytest.mark.django_db(transaction=True)
@pytest.mark.parametrize("actor", [count, count_async])
def test_a_client_hears_only_of_its_own_request(actor):
    counts = set()

    def check(response, _):
        assert response.templates == []
        counts.add(response.content)

    assert fencepost.race(actor, fail, check=check).complete
    assert counts == {b"0", b"1", b"2"}
