import pytest
from depot.models import Invoice


@pytest.fixture
def pk(db):
    return Invoice.objects.create().pk
