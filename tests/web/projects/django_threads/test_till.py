import pytest
from till import views
from till.models import Till


@pytest.fixture(autouse=True)
def till(transactional_db):
    views.may_run.clear()
    views.has_run.clear()
    Till.objects.create()
    yield
    assert Till.objects.get().total == 1


@pytest.mark.parametrize("name", views.AWAITED)
def test_awaited(client, name):
    views.may_run.set()
    client.post(f"/awaited/{name}")


@pytest.mark.parametrize(
    "route",
    [
        *(f"/detached/{name}" for name in views.DETACHED),
        *(f"/late/{name}" for name in ("executor", "pool", "thread", "queue")),
    ],
)
def test_detached(client, route):
    client.post(route)
    views.may_run.set()
    views.has_run.wait()
