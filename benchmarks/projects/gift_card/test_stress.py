import pytest
from django.db import connection
from django.test import Client
from shop.models import GiftCard, Wallet
from stress import BugFound, stress


def reset():
    Wallet.objects.update_or_create(id=1, defaults={"balance": 0})
    GiftCard.objects.update_or_create(code="XMAS", defaults={"amount": 50, "is_used": False})


def redeem():
    try:
        Client().post("/cards/XMAS/redeem")
    finally:
        connection.close()  # as a server does after each request


@pytest.mark.xfail(raises=BugFound, strict=True)
@pytest.mark.django_db(transaction=True)
def test_a_card_is_redeemed_once():
    stress(reset, [redeem, redeem], lambda _: Wallet.objects.get().balance == 50)
