import pytest
from choir.models import Card, Feed, Song, Verse

pytestmark = pytest.mark.django_db


def test_join(client):
    assert client.post("/join", {"name": "Ann"}).status_code == 201


def test_fetch(client):
    Feed.objects.create()
    assert client.post("/fetch").status_code == 410


def test_rename(client):
    Verse.objects.create(song=Song.objects.create(title="round"))
    assert client.post("/rename/round", {"title": "canon"}).status_code == 200


def test_discard(client):
    Verse.objects.create(song=Song.objects.create(title="round"))
    assert client.post("/discard/round").status_code == 204


def test_enter(client):
    Card.objects.create()
    assert client.post("/enter", {"room": "hall"}).status_code == 200
