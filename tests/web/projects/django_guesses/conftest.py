import pytest
from bakery.models import Batch, Oven, Shop, Till


@pytest.fixture(autouse=True)
def oven(db):
    Till.objects.create()
    oven = Oven.objects.create(shop=Shop.objects.create())
    Batch.objects.create(oven=oven)
    return oven
