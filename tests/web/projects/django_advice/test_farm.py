import pytest
from farm.models import Bed, Crate, Gauge, Goat, Helper, Load, Postbox, Scale, Silo, Tank, Tour
from farm.views import WRITERS


@pytest.mark.parametrize("name", [view.__name__ for view in WRITERS])
def test_post(client, db, name):
    for model in (Bed, Crate, Postbox, Scale, Silo, Tank, Tour):
        model.objects.create(pk=1)
    Load.objects.create(silo_id=1)
    Goat.objects.bulk_create([Goat(name="Billy"), Goat(name="Billy")])
    Gauge.objects.bulk_create(Gauge(code=code) for code in "abc")
    assert client.post(f"/{name}", {"name": "Clover", "codes": list("abc")}).status_code == 200


def test_a_locker_is_made_on_demand(client, db):
    Helper.objects.create(name="Olaf")
    assert client.get("/locker").content == b"250"
