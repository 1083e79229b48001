import pytest
from farm.models import Archer, Club, Gate, Hive, Plot, Pond, Silo, Song, Stable, Trough, Well
from farm.tasks import harvest

pytestmark = pytest.mark.django_db


@pytest.mark.parametrize(("action", "model"), [("score", Archer), ("let", Plot), ("board", Stable), ("water", Well)])
def test_action(client, action, model):
    Trough.objects.create()
    assert client.post(f"/{action}/{model.objects.create().pk}").status_code == 200


def test_move(client):
    upper, lower = Pond.objects.create(), Pond.objects.create()
    client.post(f"/move/{upper.pk}/{lower.pk}")
    client.post(f"/move/{lower.pk}/{upper.pk}")


def test_breed(client):
    client.post("/breeds", {"name": "Shire"})


def test_like(client):
    Club.objects.create()
    client.post(f"/like/{Song.objects.create().pk}")


def test_drain(client):
    Trough.objects.create()
    Well.objects.create()
    client.post("/drain")


def test_enter(client):
    assert client.post(f"/enter/{Gate.objects.create().pk}").status_code == 404


def test_fill():
    Silo.objects.create().fill(2)


def test_harvest():
    Hive.objects.create()
    harvest.delay()
