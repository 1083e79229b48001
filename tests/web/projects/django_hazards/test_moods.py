import pytest
from django.test import Client

pytestmark = [pytest.mark.django_db, pytest.mark.urls("visits.moods")]


def test_wavering(client: Client) -> None:
    assert client.post("/waver").status_code == 200
