import pytest
from studio.models import Album, Track
from studio.views import VIEWS


@pytest.mark.django_db
@pytest.mark.parametrize("route", VIEWS)
def test_it_responds(client, route):
    Album.objects.create()
    Track.objects.bulk_create(Track(pk=slot, slot=slot) for slot in (1, 2, 3))
    payload = {"words": "Süß & loud"} if "typed" in route else {}
    assert client.post(f"/{route}", payload).status_code in (200, 302)


@pytest.mark.django_db
@pytest.mark.parametrize("route", ["type_blurb", "withdraw", "add_royalties"])
def test_a_save_follows(client, route):
    Album.objects.create()
    client.post(f"/{route}", {"words": "Süß & loud", "cents": 5})
    Album.objects.update(blurb=None, royalties=0)
    client.post("/save_all", {"stage": 7})
