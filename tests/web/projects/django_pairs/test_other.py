from django.contrib.auth.models import User
from market.models import Crate, Order, Permit, Shelf, Sign, Stand


def test_canceling(client, post):
    client.force_login(User.objects.create_user("clerk", password="secret", is_staff=True, id=1))
    order = Order.objects.create(customer=User.objects.create_user("ada", id=2))
    post(f"/cancel/{order.pk}")


def test_stamping(post):
    Permit.objects.create(id=2, stand=Stand.objects.create(id=1))
    post("/stamp_permit/2")


def test_adding(post):
    Shelf.objects.create(id=7)
    post("/add_jar/7")


def test_the_color(post):
    Sign.objects.create(id=7)
    post("/edit_sign/7", color="red")


def test_discarding(post):
    Crate.objects.create(id=7)
    post("/discard/7")
