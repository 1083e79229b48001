"""The rival of each request is another one of these."""

import pytest
from club.models import Booking, Order

pytestmark = pytest.mark.django_db


def test_move(client):
    one = Booking.objects.create(start=8, end=10)
    other = Booking.objects.create(start=10, end=12)
    assert client.post(f"/move/{one.pk}", {"start": 14}).status_code == 200
    assert client.post(f"/move/{other.pk}", {"start": 15}).status_code == 409


@pytest.mark.parametrize("view", ["set_status", "right_set_status", "right_set_remark"])
def test_ship(client, view):
    assert client.post(f"/{view}/{Order.objects.create(pk=3).pk}", {"to": "shipped"}).status_code == 200


@pytest.mark.parametrize("view", ["set_status", "right_set_status", "right_set_remark"])
def test_cancel(client, view):
    assert client.post(f"/{view}/{Order.objects.create(pk=4).pk}", {"to": "cancelled"}).status_code == 200


def test_it_is_too_late_to_cancel(client):
    order = Order.objects.create(pk=5, status="shipped")
    assert client.post(f"/set_status/{order.pk}", {"to": "cancelled"}).status_code == 400


def test_it_is_too_late_to_cancel_after_shipping(client):
    order = Order.objects.create(pk=6)
    assert client.post(f"/set_status/{order.pk}", {"to": "shipped"}).status_code == 200
    assert client.post(f"/set_status/{order.pk}", {"to": "cancelled"}).status_code == 400
