import pytest
from django.contrib.auth.models import User


@pytest.mark.parametrize("name", ["change_password", "leave_staff"])
def test_own_account(client, name):
    ann = User.objects.create(username="ann", password="old", is_staff=True)
    for other in ("bob", "cat"):
        User.objects.create(username=other, password="old", is_staff=True)
    client.force_login(ann)
    assert client.post(f"/{name}", {"password": "new"}).status_code == 200
