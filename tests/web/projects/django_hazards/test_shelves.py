import pytest
from django.test import Client
from visits.models import Item, Shelf

pytestmark = [pytest.mark.django_db, pytest.mark.urls("visits.shelves")]


@pytest.mark.parametrize("view", ["lock_outside", "lock_join", "catch_error", "read_join", "lose_two", "poll"])
def test_it_responds(client: Client, view: str) -> None:
    Shelf.objects.create(item=Item.objects.create(name="pen", stock=10))
    assert client.post(f"/{view}").status_code == 200
