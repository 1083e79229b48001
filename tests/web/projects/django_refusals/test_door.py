import datetime as dt

import pytest
from django.utils import timezone
from door.models import Ticket, Usher
from door.views import urlpatterns

pytestmark = pytest.mark.django_db


@pytest.fixture(autouse=True)
def rows():
    Usher.objects.create()
    Ticket.objects.create(last_seen=timezone.now() - dt.timedelta(days=1))


@pytest.mark.parametrize("route", [str(each.pattern) for each in urlpatterns])
def test_post(client, route):
    assert client.post(f"/{route}").status_code < 400


def test_delete(client):
    assert client.delete("/discard").status_code == 200
