from unittest import mock

import pytest
from bakery.urls import VIEWS
from django.contrib.auth.models import User

NAMES = [view.__name__ for view in VIEWS if view.__module__ == "bakery.dismissals"]


def test_the_branch_with_a_lock(client):
    assert client.post("/lock_on_request", {"lock": "yes"}).status_code == 200


@pytest.mark.parametrize("name", NAMES)
def test_view(client, name):
    User.objects.create()
    session = client.session
    session["has_voucher"] = True
    session.save()
    send = client.delete if name == "take_batch" else client.post
    with mock.patch("bakery.outside.publish"):
        assert send(f"/{name}").status_code < 300
