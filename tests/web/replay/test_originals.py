"""A mocked function has an effect for certain only if its own code can leave the process."""

import smtplib
from decimal import Decimal

import pytest
import requests
from celery import Celery
from django.core.mail import send_mail
from django.db import transaction

from fencepost.web.replay.effects.originals import may_leave_process

queue = Celery(broker="memory://")


def post(url):
    return requests.post(url, timeout=1)


def through_helper(url):
    return [post(each) for each in url]


def with_late_import():
    import smtplib  # noqa: PLC0415 - that is the case

    return smtplib.SMTP


def through_library():
    queue.send_task("bake")


def through_framework():
    send_mail("", "", "", [])


def placeholder():
    raise NotImplementedError


def subtract(account, amount):
    if amount < 0:
        raise ValueError(amount)
    with transaction.atomic():
        account.owed -= Decimal(amount)


class Gateway:
    def __init__(self):
        self.session = requests.Session()

    def charge(self):
        self.session.post("")


class Berth:
    def pay(self):
        subtract(self, 1)

    def remind(self):
        post("")


@pytest.mark.parametrize(
    "original",
    [
        post,
        through_helper,
        with_late_import,
        through_library,
        through_framework,
        placeholder,
        Gateway.charge,
        smtplib.SMTP,
    ],
)
def test_a_client_or_a_placeholder_may_leave(original):
    assert may_leave_process(original)


@pytest.mark.parametrize("original", [subtract, Berth.pay, Decimal, None])
def test_arithmetic_does_not(original):
    assert not may_leave_process(original)
