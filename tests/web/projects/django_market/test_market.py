"""Ordinary tests with one user, who logs in in each of the usual ways. All of them pass."""

import pytest
from django.contrib.auth.models import User
from market.models import Booking, Cart, Event, Invitation, Product, Seat, Voucher, Wallet
from rest_framework.authtoken.models import Token
from rest_framework.test import APIClient


@pytest.fixture
def user(db):
    return User.objects.create(username="ada", email="ada@example.com")


@pytest.fixture
def with_session(user):
    client = APIClient()
    client.force_login(user)
    return client


@pytest.fixture
def with_token(user):
    return APIClient(HTTP_AUTHORIZATION=f"Token {Token.objects.create(user=user).key}")


@pytest.fixture
def forced(user):
    client = APIClient()
    client.force_authenticate(user)
    return client


@pytest.mark.parametrize("url", ["/wrong/checkout", "/right/checkout"])
def test_checkout(forced, user, url):
    product = Product.objects.create(created_by=user, stock=1000)
    cart = Cart.objects.create(owner=user)
    cart.line_set.create(product=product, quantity=2)
    forced.post(url, {"cart": cart.pk})
    assert Product.objects.get().stock == 998


@pytest.mark.parametrize("url", ["/wrong/redeem", "/right/redeem"])
def test_redeem(with_token, url):
    Voucher.objects.create(code="WELCOME")
    assert with_token.post(url, {"code": "WELCOME"}).status_code == 200


def test_book(with_session, user):
    event = Event.objects.create(owner=user, capacity=50)
    with_session.post("/wrong/book", {"event": event.pk})
    assert Booking.objects.count() == 1


@pytest.mark.parametrize("url", ["/wrong/seat", "/right/seat"])
def test_seat(with_session, user, url):
    with_session.post(url, {"seat": Seat.objects.create().pk})
    assert Seat.objects.get().taken_by == user


@pytest.mark.parametrize("url", ["/wrong/withdraw", "/right/withdraw"])
def test_withdraw(with_token, user, url):
    Wallet.objects.create(user=user, balance=100)
    with_token.post(url, {"amount": "12.50"})
    assert Wallet.objects.get().balance == 87.5


@pytest.mark.parametrize("url", ["/wrong/restock", "/wrong/sample"])
def test_stock(forced, user, url):
    Product.objects.create(created_by=user, stock=10)
    assert forced.post(url).status_code == 200


def test_join(with_session):
    with_session.post("/wrong/join", {"invitation": Invitation.objects.create().pk})
    assert Invitation.objects.get().accepted_at


def test_remove_product(with_session, user):
    with_session.post("/right/remove_product", {"product": Product.objects.create(created_by=user, stock=1).pk})
    assert not Product.objects.exists()
