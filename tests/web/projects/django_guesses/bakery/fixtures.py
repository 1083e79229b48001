"""Named like a module of test data, but about the lamps of an oven."""

from bakery.models import Oven


def fit_lamp():
    Oven.objects.update(trays=Oven.objects.get().trays - 1)
