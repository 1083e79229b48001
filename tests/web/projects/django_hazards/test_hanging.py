import pytest
from django.test import Client


@pytest.mark.django_db
def test_a_view_that_hangs_in_replays(client: Client) -> None:
    assert client.post("/hang").status_code == 200
