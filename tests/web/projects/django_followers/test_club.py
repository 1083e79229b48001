import pytest
from club.models import BookingLog, Court, LightLog, SweepLog, Tab, Team
from django.contrib.auth.models import User

pytestmark = pytest.mark.django_db


def log_in(client, **details):
    user = User.objects.create(**details)
    client.force_login(user)
    return user


def test_earlier_reader(client):
    user = log_in(client, pk=7, username="bea", password="other")
    Court.objects.create(pk=1)
    BookingLog.objects.create(court=Court.objects.create(pk=8, is_booked=True), user=user)
    assert client.get("/show_booking/9").status_code == 404
    assert client.get("/show_booking/8").status_code == 200


@pytest.mark.parametrize("view", ["book", "light", "sweep", "join", "enroll"])
def test_writing(client, view):
    log_in(client, username="ann", password="secret")
    Court.objects.create(pk=1)
    Team.objects.create(pk=1)
    assert client.post(f"/{view}/1").status_code == 200


def test_later_readers(client):
    log_in(client, username="boss", is_staff=True)
    court = Court.objects.create(pk=5)
    LightLog.objects.create(court=court)
    SweepLog.objects.create(court=court)
    for view in ("show_bill", "list_sweeps", "print_sweeps"):
        assert client.get(f"/{view}/5").status_code == 200


def test_tea(client):
    Tab.objects.create(pk=1)
    client.post("/order_tea/1")
    assert client.get("/show_tab/1").json() == {"total": 3}


def test_juice(client):
    Tab.objects.create(pk=1)
    for view in ("order_juice", "tip", "clear_tab"):
        assert client.post(f"/{view}/1").status_code == 200
