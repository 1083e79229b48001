"""Ordinary tests, with random data, a login, a mock and a fixture that only their directory has."""

import secrets
from unittest import mock

import pytest
from django.contrib.auth.models import User
from django.test import TestCase


class Buying(TestCase):
    @classmethod
    def setUpTestData(cls):
        cls.user = User.objects.create(username=secrets.token_hex())

    @mock.patch("kiosk.views.is_open", return_value=True)
    def test_needs_a_login(self, is_open):
        assert self.client.post("/buy").status_code == 302
        self.client.force_login(self.user)
        assert self.client.post("/buy").status_code == 200


def test_restock(client):
    assert client.post("/restock").status_code == 200


def test_fails():
    raise ValueError("the original is broken")


@pytest.mark.skip(reason="not today")
def test_is_skipped():
    pass
