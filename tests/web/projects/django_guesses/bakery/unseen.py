"""Code that writes in a test, in ways that are easy to overlook."""

import secrets
import subprocess

from django import forms
from django.db.models import F

from bakery.models import Oven, Till


def _add_cents(cents):
    Till.objects.update(cents=Till.objects.get().cents + cents)


def tip(cents):
    _add_cents(cents)


def count_wrong_code():
    _add_cents(1)
    raise PermissionError


def print_receipt():
    subprocess.run(["true"], check=True)  # noqa: S607 - any program will do
    _add_cents(2)


def count_erratically():
    for _ in range(1 + secrets.randbelow(200)):
        Till.objects.get()
    _add_cents(6)


def heat(*, rings_bell):
    Oven.objects.update(is_hot=True)
    if rings_bell:
        print_receipt()


def seldom(*, is_due):
    if is_due:
        Oven.objects.update(loaves=F("loaves") + 1)


class Sale:
    def __init__(self):
        _add_cents(3)


def sales():
    _add_cents(4)
    yield


class TipForm(forms.Form):
    def clean(self):
        _add_cents(5)
