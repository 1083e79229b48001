"""A lock in a loop can deadlock, although a test with one item cannot show that."""

import pytest
import sqlalchemy

from fencepost.web.adapters.orms.sqlalchemy import hook
from fencepost.web.recording.traces import RequestTrace

SHELF = sqlalchemy.table("shelf", sqlalchemy.column("places"))


@pytest.mark.parametrize(
    ("statement", "locks"),
    [
        (SHELF.select().with_for_update(), True),
        (SHELF.update().values(places=1), True),
        (SHELF.delete(), True),
        (SHELF.select(), False),
        (SHELF.insert().values(places=1), False),
    ],
    ids=["lock", "update", "delete", "select", "insert"],
)
def test_one_round_of_a_loop_that_locks_stands_in_for_no_request_with_several(statement, locks):
    traces = {rounds: RequestTrace() for rounds in (1, 2, 3)}
    with sqlalchemy.create_engine("sqlite://", poolclass=sqlalchemy.NullPool).connect() as connection:
        connection.exec_driver_sql("CREATE TABLE shelf (places INT)")
        for rounds, trace in traces.items():
            with hook(trace.add, sqlalchemy):
                for _ in range(rounds):
                    connection.execute(statement)
    assert (traces[1].path != traces[2].path) == locks
    assert traces[2].path == traces[3].path


FILES = {
    "shop/models.py": """
from django.db import models
class Shelf(models.Model):
    places = models.IntegerField(default=9)
""",
    "shop/views.py": """
from django.db import transaction
from django.http import HttpResponse
from django.urls import path
from shop.models import Shelf

@transaction.atomic
def load(request):
    shelves = [Shelf.objects.get(pk=key) for key in request.POST.getlist("shelf")]
    for shelf in shelves:
        shelf.places -= 1
    Shelf.objects.bulk_update(shelves, ["places"])
    return HttpResponse()

def free_one(key):
    shelf = Shelf.objects.get(pk=key)
    shelf.places += 1
    shelf.save()

@transaction.atomic
def free(request):
    for key in request.POST.getlist("shelf"):
        free_one(key)
    return HttpResponse()

@transaction.atomic
def widen_one(key):
    shelf = Shelf.objects.get(pk=key)
    shelf.places += 5
    shelf.save()

def widen(request):
    for key in request.POST.getlist("shelf"):
        widen_one(key)
    return HttpResponse()

urlpatterns = [path(view.__name__, view) for view in (load, free, widen)]
""",
    "test_shop.py": """
import pytest
from shop.models import Shelf

@pytest.mark.parametrize("keys", [[1], [1, 2]], ids=["one", "two"])
@pytest.mark.parametrize("url", ["/load", "/free", "/widen"])
def test_post(client, db, url, keys):
    Shelf.objects.bulk_create(Shelf(pk=key) for key in keys)
    assert client.post(url, {"shelf": keys}).status_code == 200
""",
}


@pytest.fixture
def shop(project):
    shop = project("django_shop")
    for name, source in FILES.items():
        (shop.directory / name).write_text(source)
    return shop


@pytest.mark.slow
def test_the_advice_names_the_order_if_the_locks_of_several_rounds_would_add_up(shop):
    findings = shop.run("-k", "one", "--fencepost-pairs=0").report["findings"]
    advice = {each["endpoints"][0]: each["help"] for each in reversed(findings) if each["harmful"]}
    assert all("select_for_update" in text for text in advice.values())
    names_order = {endpoint: "shop_shelf in the order of their keys" in text for endpoint, text in advice.items()}
    assert names_order == {"POST /load": True, "POST /free": True, "POST /widen": False}


@pytest.mark.slow
def test_a_deadlock_is_found_although_an_earlier_test_has_one_item(shop):
    shop.edit([("shop/views.py", "shelf = Shelf.objects.get", "shelf = Shelf.objects.select_for_update().get")])
    (finding,) = shop.run("-k", "free", "--fencepost-pairs=0").report["findings"]
    assert "they deadlock" in finding["message"]
