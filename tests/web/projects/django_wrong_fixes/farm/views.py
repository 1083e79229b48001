"""Each view has a bug if its ``fix`` is "none". The other values are attempts to fix it."""

from functools import partial

from django.core.mail import send_mail
from django.db import transaction
from django.db.models import F
from django.http import HttpResponse
from django.urls import path

from .models import Barn, Lease, Plot, Till


def barns(fix):
    options = {"lock": {}, "sorted": {}, "nowait": {"nowait": True}, "skip_locked": {"skip_locked": True}}
    return Barn.objects.select_for_update(**options[fix]) if fix in options else Barn.objects


@transaction.atomic
def take(request, fix):
    barn = barns(fix).get()
    if barn.bales < 1:
        return HttpResponse(status=409)
    if fix in ("claim", "unchecked_claim"):
        is_claimed = Barn.objects.filter(bales__gte=1).update(bales=F("bales") - 1)
        return HttpResponse(status=409 if fix == "claim" and not is_claimed else 200)
    barn.bales = (F("bales") if fix == "relative" else barn.bales) - 1
    barn.save()
    return HttpResponse()


@transaction.atomic
def move(request, fix, source, target):
    keys = sorted([source, target]) if fix == "sorted" else [source, target]
    found = {pk: barns(fix).get(pk=pk) for pk in keys}
    found[source].bales -= 5
    found[target].bales += 5
    for pk in sorted(found):
        found[pk].save()
    return HttpResponse()


def let(request, fix):
    return sign(fix) if fix == "none" else transaction.atomic(sign)(fix)


def sign(fix):
    if not Plot.objects.filter(is_let=False).update(is_let=True):
        return HttpResponse(status=409)
    mail = partial(send_mail, "The plot is yours", "", None, ["tenant@example.com"])
    if fix == "on_commit":
        transaction.on_commit(mail)
    else:
        mail()
    Lease.objects.create(plot_id=1, rent=60)
    return HttpResponse()


def sell(request, fix):
    """It has further bugs, which no attempt fixes."""
    with transaction.atomic():
        barn = barns(fix).get()
        barn.bales -= 1
        barn.save()
    return ring_up()


def ring_up():
    till = Till.objects.get()
    till.balance += 7
    till.save()
    return HttpResponse()


@transaction.atomic
def buy(request, fix):
    barn = barns(fix).get()
    Till.objects.update(balance=F("balance") - 5)
    barn.bales += 1
    barn.save()
    return HttpResponse()


@transaction.atomic
def refund(request, fix):
    Till.objects.update(balance=F("balance") + 5)
    Barn.objects.update(bales=F("bales") - 1)
    return HttpResponse()


urlpatterns = [
    path("move/<fix>/<int:source>/<int:target>", move),
    *(path(f"{view.__name__}/<fix>", view) for view in (take, let, sell, buy, refund)),
]
