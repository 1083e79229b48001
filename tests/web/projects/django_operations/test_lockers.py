import io
import json

from asgiref.sync import async_to_sync
from lockers.models import Locker


def test_locker(client, db):
    Locker.objects.create()
    upload = {"operations": json.dumps({"query": "mutation Save { relabel }"}), "0": io.BytesIO(b"photo")}
    assert client.post("/api", {"query": "{ coins }"}, "application/json").json() == {"data": {"coins": 0}}
    assert client.post("/api", upload).status_code == 200
    assert client.post("/api", {"query": "mutation Save { a: insertCoin }"}, "application/json").status_code == 200


def test_refund(async_client, db):
    Locker.objects.create()
    assert async_to_sync(async_client.post)("/api", {"query": "mutation { refund }"}, "application/json").json()
