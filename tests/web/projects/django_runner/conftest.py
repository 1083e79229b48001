import pytest
from desk.models import Card

import fencepost


@pytest.fixture(autouse=True)
def only_for_pytest():
    raise RuntimeError


def pytest_runtest_setup():
    raise RuntimeError


@fencepost.invariant
def no_card_is_overdrawn():
    assert not Card.objects.filter(balance__lt=0).exists()
