from unittest import mock

import pytest
from bakery import alarms
from bakery.models import Account, Cake


@pytest.fixture
def cake():
    return Cake.objects.create(name="Torte")


def test_webhook(client):
    Account.objects.create(reference="cus_1")
    client.post("/credit_event", {"account": "cus_1", "event": "evt_1"})


@pytest.mark.parametrize("name", ["take_fee", "take_payment"])
def test_mock(client, name):
    with mock.patch("bakery.outside.charge_fee"), mock.patch("bakery.outside.charge"):
        client.post(f"/{name}")


def test_a_lock_in_the_transaction_of_the_test():
    alarms.next_number()


def test_saving(cake):
    cake.name = "Tart"
    cake.save()


def test_buying(cake):
    alarms.buy_cake()
