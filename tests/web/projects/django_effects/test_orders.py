"""Ordinary tests, which know nothing of Fencepost. All of them pass."""

from unittest import mock

import pytest
import responses
from django.test import Client
from orders import views
from orders.models import Order


@pytest.mark.django_db
@pytest.mark.parametrize("url", [f"/{pattern.pattern}" for pattern in views.urlpatterns])
@responses.activate
def test_an_order_is_confirmed(client: Client, url: str) -> None:
    responses.post(views.CHARGES)
    Order.objects.create()
    with mock.patch("orders.services.send_text_message", side_effect=[None]):
        client.post(url)
    assert Order.objects.get().state == "done"
