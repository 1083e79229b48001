import pytest
from club.models import Export, Member

pytestmark = [pytest.mark.django_db, pytest.mark.urls("club.tab")]


def test_settling(client):
    Member.objects.create()
    assert client.post("/add").status_code == 200
    assert client.post("/settle").status_code == 200


def test_printing(client):
    Member.objects.create()
    Export.objects.create()
    assert client.post("/print_page").status_code == 200
