import pytest
from studio.models import Album, Track
from studio.views import VIEWS


@pytest.mark.django_db
@pytest.mark.parametrize("route", VIEWS)
def test_it_responds(client, route):
    Album.objects.create()
    Track.objects.bulk_create(Track(pk=slot, slot=slot) for slot in (1, 2, 3))
    assert client.post(f"/{route}").status_code in (200, 302)
