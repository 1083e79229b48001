from depot.models import Crate, Truck


def test_fill(client, db):
    assert client.post(f"/fill/{Crate.objects.create().id}").status_code == 200


def test_park(client, db):
    Truck.objects.create(place="road")
    assert client.post("/park").status_code == 200
