import datetime as dt

import pytest
import time_machine
from bakery.models import Period, Plan
from bakery.urls import VIEWS

PAST = dt.datetime(2020, 1, 1, tzinfo=dt.UTC)
NAMES = [view.__name__ for view in VIEWS if view.__module__ == "bakery.dates"]


@pytest.fixture(autouse=True)
def plan(db):
    Plan.objects.create(paid_until=PAST)
    Period.objects.create(end=PAST)


@pytest.mark.parametrize("name", NAMES)
def test_view(client, name):
    with time_machine.travel(dt.datetime(2024, 5, 5, tzinfo=dt.UTC), tick=name != "right_expiry"):
        assert client.post(f"/{name}", {"title": "gold"}).status_code == 200


def test_pair(client):
    client.post("/right_renewal")
    client.post("/rename_plan", {"title": "gold"})
