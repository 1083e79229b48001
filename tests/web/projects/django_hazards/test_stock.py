import pytest
from django.test import Client
from visits.models import Item

pytestmark = [pytest.mark.django_db, pytest.mark.urls("visits.stock")]


@pytest.mark.parametrize("url", ["/take_or_visit", "/take_and_visit", "/sell"])
def test_taking(client: Client, url: str) -> None:
    Item.objects.create(name="pen", stock=10)
    client.post(url)
    assert Item.objects.get().stock == 9
