import secrets

import pytest
from kiosk.models import Product


@pytest.fixture(autouse=True)
def product(db):
    Product.objects.create(stock=10 + secrets.randbelow(1000))
