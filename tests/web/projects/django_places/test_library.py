import pytest
from library.models import Reader, Till
from library.views import VIEWS, store


def fake_accounting():
    reader = Reader.objects.get()
    return store(reader, fines=reader.fines + 1)


@pytest.mark.django_db
@pytest.mark.parametrize("route", VIEWS)
def test_it_responds(client, route, monkeypatch):
    monkeypatch.setattr("library.views.ask_accounting", fake_accounting)
    Till.objects.create()
    Reader.objects.create()
    assert client.post(f"/{route}", {"name": "new"}).status_code in (200, 201)
