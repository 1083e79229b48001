import pytest


@pytest.mark.parametrize("name", ["mail_baker_again", "mail_apprentice"])
def test_view(client, name):
    assert client.post(f"/{name}").status_code == 200
