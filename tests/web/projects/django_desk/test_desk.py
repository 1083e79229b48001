import pytest
from desk.models import Agent, Ticket

pytestmark = pytest.mark.django_db


@pytest.mark.parametrize("looks", [False, True], ids=["blind", "looking"])
def test_closing(client, looks):
    Ticket.objects.create()
    assert client.post("/close").status_code == 200
    assert not looks or client.get("/show_closing").status_code == 200


@pytest.mark.parametrize("looks", [False, True], ids=["blind", "looking"])
def test_adding_a_queue(client, looks):
    assert client.post("/add_queue").status_code == 200
    assert not looks or client.get("/list_queues").status_code == 200


def test_assigning(client):
    Agent.objects.create()
    assert client.post("/assign").status_code == 200
