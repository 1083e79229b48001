"""The ids differ from those in the other file, as they do on PostgreSQL."""

from django.contrib.auth.models import User
from market.models import Crate, Order, Permit, Shelf, Sign, Stand, Till


def test_paying(client, post):
    customer = User.objects.create_user("ada", password="secret", id=1)
    client.force_login(customer)
    post(f"/pay/{Order.objects.create(customer=customer).pk}")


def test_opening(post):
    Permit.objects.create(id=1, stand=Stand.objects.create(id=2))
    post("/open_stand/2")


def test_removing(post):
    Shelf.objects.create(id=1)
    post("/remove_shelf/1")


def test_the_title(post):
    Sign.objects.create(id=1)
    post("/edit_sign/1", title="Jam")


def test_selling(post):
    Crate.objects.create(id=1)
    post("/sell/1")


def test_transfers(post):
    Till.objects.bulk_create([Till(id=1), Till(id=2)])
    post("/transfer/1/2")
    post("/transfer/2/1")
