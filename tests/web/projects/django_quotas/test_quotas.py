"""Ordinary tests with one request. All of them pass."""

import pytest
from quotas.models import Plan, Team, User
from quotas.views import urlpatterns


@pytest.mark.django_db
@pytest.mark.parametrize("url", [f"/{each.pattern}" for each in urlpatterns])
def test_the_first_request_is_accepted(client, url):
    Team.objects.create(pk=1, plan=Plan.objects.create())
    User.objects.create(name="ada")
    assert client.post(url, headers={"User": "ada"}).json() == {"ok": True}
