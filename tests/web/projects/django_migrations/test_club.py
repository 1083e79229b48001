from unittest import mock

import pytest
from club.models import Member
from django.db import connections
from django.test import TestCase, TransactionTestCase, override_settings


class NoMigrations:
    def allow_migrate(self, *arguments, **hints):
        return False


class Visits(TestCase):
    @override_settings(MIGRATION_MODULES={"club": None}, DATABASE_ROUTERS=[NoMigrations()])
    @mock.patch("club.models.founder", side_effect=RuntimeError)
    def test_a_join_with_overrides_that_would_spoil_the_migrations(self, founder):
        assert self.client.post("/join").status_code == 200

    async def test_async_visit(self):
        await Member.objects.acreate(name="cy")
        assert (await self.async_client.post("/visit")).status_code == 200

    def test_atomic_visit(self):
        Member.objects.create(name="cy")
        assert self.client.post("/atomic_visit").status_code == 200

    def test_a_view_that_has_kept_a_connection(self):
        assert self.client.post("/bypass", connection=connections["default"]).status_code == 200


class Replica(TransactionTestCase):
    databases = frozenset({"default", "replica"})

    def test_rename(self):
        Member.objects.create(name="cy")
        assert self.client.post("/rename").status_code == 200


@pytest.mark.django_db(databases=["default", "archive"])
@pytest.mark.parametrize("url", ["/archive", "/move", "/mix"])
def test_unsupported(client, url):
    assert client.post(url).status_code == 200
