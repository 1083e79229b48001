import pytest


@pytest.fixture
def post(client, db):
    def post(url, **data):
        assert client.post(url, data).status_code == 200

    return post
