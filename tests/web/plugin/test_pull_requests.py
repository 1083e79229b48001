"""A team accepts its findings, and then gates pull requests. The rules have their own tests; this is their wiring."""

import pytest

from tests.web.repositories import commit_all

pytestmark = pytest.mark.slow

FILES = {
    "shop/models.py": """
from django.db import models
class Wallet(models.Model):
    balance = models.IntegerField(default=100)
    points = models.IntegerField(default=0)
class Card(models.Model):
    is_used = models.BooleanField(default=False)
class Ticket(models.Model):
    card = models.ForeignKey(Card, models.CASCADE)
""",
    "shop/views.py": """
from django.db import transaction
from django.http import HttpResponse
from django.urls import path
from shop.models import *

def pay(request, price):
    wallet = Wallet.objects.get()
    wallet.balance -= price
    wallet.points += price // 20
    wallet.save()
    return HttpResponse()

def credit(amount):
    wallet = Wallet.objects.get(pk=1)
    wallet.balance += amount
    wallet.save()

@transaction.atomic
def redeem(request):
    card = Card.objects.select_for_update().get(pk=1)
    if card.is_used:
        return HttpResponse(status=409)
    Wallet.objects.select_for_update().get(pk=1)
    credit(25)
    card.is_used = True
    card.save()
    return HttpResponse()

@transaction.atomic
def book(request, source):
    cards = Card.objects.select_for_update() if source == "web" else Card.objects
    if cards.get(pk=1).ticket_set.exists():
        return HttpResponse(status=409)
    Ticket.objects.create(card_id=1)
    return HttpResponse()

urlpatterns = [path("pay/<int:price>", pay), path("redeem", redeem), path("book/<source>", book)]
""",
    "test_shop.py": """
import pytest
from shop.views import *

@pytest.fixture(autouse=True)
def rows(db):
    Wallet.objects.create(pk=1)
    Card.objects.create(pk=1)

def test_credit():
    credit(10)

@pytest.mark.parametrize("url", ["/pay/10", "/pay/30", "/book/web", "/book/app", "/redeem"])
def test_post(client, url):
    assert client.post(url).status_code == 200
""",
}
ROLLBACK = """
def test_rollback(client, monkeypatch):
    monkeypatch.setattr("shop.views.HttpResponse", None)
    with pytest.raises(TypeError):
        client.post("/redeem")

def test_credit"""


TEXTS = ["street", "town", "country", "phone", "language", "motto", "name"]
ACCOUNTS = {
    "shop/models.py": f"""
from django.db import models
class Account(models.Model):
    balance = models.IntegerField(default=100)
    is_muted = models.BooleanField(default=False)
    {"; ".join(f"{each} = models.TextField()" for each in TEXTS)}
""",
    "shop/views.py": f"""
from django.db.models import F
from django.http import HttpResponse
from django.urls import path
from shop.models import Account

def withdraw(request):
    Account.objects.filter(pk=1).update(balance=F("balance") - 10)
    return HttpResponse()

def set_text(request, column):
    Account.objects.filter(pk=1).update(**{{column: request.POST["text"]}})
    return HttpResponse()

def mute(request):
    account = Account.objects.get(pk=1)
    account.is_muted = True
    account.save(update_fields=["is_muted"])
    return HttpResponse()

urlpatterns = [path("withdraw", withdraw), path("mute", mute)]
urlpatterns += [path(each, set_text, {{"column": each}}) for each in {TEXTS}]
""",
    "test_shop.py": f"""
import pytest
from shop.models import Account

@pytest.mark.parametrize("name", {["withdraw", *TEXTS, "mute"]})
def test_post(client, db, name):
    Account.objects.create(pk=1)
    assert client.post(f"/{{name}}", {{"text": "something"}}).status_code == 200
""",
}


def new_places(outcome):
    findings = outcome.report["findings"]
    return {each["location"]["function"] for each in findings if each["harmful"] and not each["accepted"]}


@pytest.mark.timeout(600)
def test_a_pull_request_is_red_for_a_new_bug_and_for_nothing_else(project):
    shop = project("django_shop")
    for name, source in FILES.items():
        (shop.directory / name).write_text(source)
    survey = shop.run("--fencepost-pairs=0", "--fencepost-accept")
    assert survey.symptoms().keys() == {"POST /pay/<int:price>", "POST /book/<source>"}

    shop.edit([("test_shop.py", '"/pay/10", "/pay/30"', '"/pay/30", "/pay/10"')])
    reordered = shop.run("--fencepost-pairs=0")
    assert any("shop_wallet.points" in each["affects"] for each in reordered.report["findings"])
    assert (reordered.exit_status, reordered.report["stale"]) == (0, [])

    shop.edit([("shop/views.py", "pay/<int:price>", "v2/pay/<int:cents>")])
    views = shop.directory / "shop/views.py"
    views.write_text(views.read_text().replace("price", "cents"))
    shop.edit([("test_shop.py", "post(url)", 'post(url.replace("/pay", "/v2/pay"))')])
    assert shop.run("--fencepost-pairs=0", "-k", "pay").exit_status == 0
    commit_all(shop.directory)

    shop.edit([("test_shop.py", "def test_credit", ROLLBACK)])
    assert shop.run("--fencepost-pairs=0", "--fencepost-changed=HEAD").exit_status == 0

    shop.edit([("shop/views.py", "    Wallet.objects.select_for_update().get(pk=1)\n", "")])
    unlocked = shop.run("--fencepost-pairs=0", "--fencepost-changed=HEAD")
    assert (unlocked.exit_status, new_places(unlocked)) == (1, {"credit"})
    assert unlocked.examined == {"POST /redeem", "function shop.views.credit"}


def test_the_only_pair_goes_to_the_partner_that_computes_a_value_and_the_others_are_listed(project):
    shop = project("django_shop")
    for name, source in ACCOUNTS.items():
        (shop.directory / name).write_text(source)
    commit_all(shop.directory)
    shop.edit([("shop/views.py", 'update_fields=["is_muted"]', "")])
    outcome = shop.run("--fencepost-pairs=1", "--fencepost-changed=HEAD")
    assert (outcome.exit_status, new_places(outcome)) == (1, {"mute"})
    assert len(outcome.report["pairs"]["left_out"]) == len(TEXTS)
