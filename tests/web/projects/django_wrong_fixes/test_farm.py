import pytest
from farm.models import Barn, Plot, Till


@pytest.fixture(autouse=True)
def rows(transactional_db):
    for model in (Barn, Plot, Till):
        model.objects.create(pk=1)


@pytest.mark.parametrize("fix", ["none", "lock", "claim", "unchecked_claim", "relative", "nowait", "skip_locked"])
def test_take(client, fix):
    client.post(f"/take/{fix}")


@pytest.mark.parametrize("fix", ["none", "lock", "sorted"])
def test_move(client, fix):
    Barn.objects.create(pk=2)
    client.post(f"/move/{fix}/1/2")
    client.post(f"/move/{fix}/2/1")


@pytest.mark.parametrize("fix", ["none", "atomic", "on_commit"])
def test_let(client, fix):
    client.post(f"/let/{fix}")


@pytest.mark.parametrize("fix", ["none", "lock"])
def test_sell(client, fix):
    client.post(f"/sell/{fix}")


@pytest.mark.parametrize("fix", ["none", "lock"])
def test_buy(client, fix):
    client.post(f"/buy/{fix}")
    client.post(f"/refund/{fix}")


def test_stock_up():
    Barn.objects.get().stock_up()
