import pytest
from club.models import Export, Invoice, Member
from club.views import VIEWS


@pytest.mark.django_db
def test_booking_with_a_voucher(client):
    Member.objects.create(balance=100)
    Invoice.objects.create()
    assert client.post("/harmful/book", {"voucher": "free"}).status_code == 200


@pytest.mark.django_db
@pytest.mark.parametrize("route", VIEWS)
def test_it_responds(client, route):
    Member.objects.create(balance=100)
    Export.objects.create()
    Invoice.objects.create()
    session = client.session
    session["is_expected"] = True
    session.save()
    assert client.post(f"/{route}").status_code == 200
