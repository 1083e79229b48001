import pytest
from library.models import Reader
from library.views import VIEWS


@pytest.mark.django_db
@pytest.mark.parametrize("route", VIEWS)
def test_it_responds(client, route):
    Reader.objects.create()
    assert client.post(f"/{route}", {"name": "new"}).status_code in (200, 201)
