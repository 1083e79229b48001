import pytest
from asgiref.sync import async_to_sync
from django.template import Engine, RequestContext
from rest_framework.test import APIRequestFactory
from shop import views
from shop.models import Wallet


@pytest.fixture
def wallet(db):
    return Wallet.objects.create(balance=50)


def test_top_up(rf, wallet):
    assert views.top_up(rf.post(""), wallet.pk).status_code == 200


def test_close(rf, wallet):
    assert views.Close.as_view()(rf.post(""), pk=wallet.pk).status_code == 200


def test_withdraw(rf, wallet):
    assert views.Withdraw.as_view()(rf.post(""), wallet.pk).status_code == 200


def test_reward(wallet):
    request = APIRequestFactory().post("", {"amount": 5}, format="json")
    assert views.Wallets.as_view({"post": "reward"})(request, pk=wallet.pk).data == {"balance": 55}


def test_a_context_processor_is_no_view(rf, db):
    context = RequestContext(rf.get(""), processors=[views.context_with_wallet])
    assert Engine().from_string("{{ wallet.balance }}").render(context) == "0"


def test_open(rf, db):
    request = rf.post("")
    Wallet.objects.create()
    assert views.open_wallet(request).status_code == 200


def submit(request, view):
    return view(request).status_code


def test_a_view_that_is_named_like_a_test(post_with_wallet):
    assert submit(post_with_wallet, views.test_drive) == 200


def test_async_views(rf, db):
    assert async_to_sync(views.open_later)(rf.post("")).status_code == 200
    assert async_to_sync(views.OpenLater.as_view())(rf.post("")).status_code == 200


@pytest.fixture
def response(rf, db):
    return views.open_wallet(rf.post(""))


def test_a_fixture_calls_the_view(response):
    assert response.status_code == 200
