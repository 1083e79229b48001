from unittest import mock

import pytest
from depot.views import SENDERS


@pytest.mark.parametrize("sender", sorted(SENDERS.keys() - {"mocked"}))
def test_shipping(client, db, sender):
    assert client.post(f"/ship/{sender}").status_code == 200


def test_shipping_with_a_mock(client, db):
    with mock.patch("depot.celery_tasks.label_parcel.delay"):
        assert client.post("/ship/mocked").status_code == 200


def test_approval(client, pk):
    assert client.post(f"/approve/{pk}").status_code == 200
