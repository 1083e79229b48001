"""Each view has a bug for which the obvious remedy is not enough."""

import time

from django.core.mail import send_mail
from django.db import transaction
from django.db.models import F, Max
from django.http import HttpResponse
from django.shortcuts import get_object_or_404
from django.urls import path

from farm.models import (
    Archer,
    Bill,
    Breed,
    Card,
    Club,
    Debt,
    Gate,
    Guest,
    Horse,
    Lease,
    Member,
    Plot,
    Pond,
    Song,
    Stable,
    Trough,
    Well,
)


@transaction.atomic
def score(request, pk):
    archer = Archer.objects.select_related("club").get(pk=pk)
    archer.points += 10
    archer.last_shot = f"tick {time.time() // 5 % 1000:.0f}"  # two runs in a row tend to agree on this
    archer.save()
    return HttpResponse(archer.last_shot)


def like(request, pk):
    """The number is wrong, but the check is about a row that does not exist."""
    song = Song.objects.get(pk=pk)
    if not song.fans.exists():
        song.fans.add(Club.objects.get())
        Song.objects.update(likes=F("likes") + 1)
    return HttpResponse()


@transaction.atomic
def move_carp(request, source, target):
    ponds = {pk: Pond.objects.get(pk=pk) for pk in (source, target)}
    ponds[source].carp -= 5
    ponds[target].carp += 5
    for pk in sorted(ponds):
        ponds[pk].save()
    return HttpResponse()


def let_plot(request, pk):
    if not Plot.objects.filter(pk=pk, is_let=False).update(is_let=True):
        return HttpResponse(status=409)
    send_mail("The plot is yours", "Bring a spade.", "office@example.com", ["tenant@example.com"])
    Lease.objects.create(plot_id=pk, rent=60)
    return HttpResponse()


def board(request, pk):
    stable = get_object_or_404(Stable, pk=pk)
    if stable.horse_set.count() >= 3:
        return HttpResponse(status=409)
    Horse.objects.create(stable=stable)
    return HttpResponse()


def add_breed(request):
    if Breed.objects.filter(name=request.POST["name"]).exists():
        return HttpResponse(status=409)
    Breed.objects.create(name=request.POST["name"])
    return HttpResponse()


@transaction.atomic
def water(request, pk):
    """A lock on the well would come before that on the trough, unlike in `drain`."""
    well = Well.objects.get(pk=pk)
    Trough.objects.update(liters=F("liters") + 5)
    well.liters -= 5
    well.save()
    return HttpResponse()


@transaction.atomic
def drain(request):
    Trough.objects.update(liters=F("liters") - 1)
    Well.objects.select_for_update().first()
    return HttpResponse()


def enter(request, pk):
    """A transaction would take back the fee of a guest who is turned away."""
    gate = Gate.objects.get(pk=pk)
    gate.fees += 2
    gate.save()
    get_object_or_404(Guest)
    return HttpResponse()


def pay(request, pk):
    """With `Card.objects`, a blocked card could pay."""
    card = get_object_or_404(Card, pk=pk)
    card.cents -= 10
    card.save()
    return HttpResponse()


def join(request):
    """Any number of former members may have the same address."""
    if Member.objects.filter(email__iexact=request.POST["email"], status="active").exists():
        return HttpResponse(status=409)
    Member.objects.create(email=request.POST["email"])
    return HttpResponse()


def remind(request):
    """In one transaction, an error at the last debt would have all mails sent again."""
    for debt in Debt.objects.filter(is_reminded=False):
        debt.is_reminded = True
        debt.save()
        send_mail("Please pay", "", "office@example.com", ["tenant@example.com"])
    return HttpResponse()


@transaction.atomic
def issue(request, pk):
    """A lock on the bill does not keep another bill from getting the same number."""
    bill = Bill.objects.get(pk=pk)
    if bill.number:
        return HttpResponse(status=409)
    last = Bill.objects.filter(dairy=bill.dairy).aggregate(last=Max("number"))["last"] or 0
    bill.number = last + 1
    bill.save()
    return HttpResponse()


urlpatterns = [
    path("score/<int:pk>", score),
    path("move/<int:source>/<int:target>", move_carp),
    path("let/<int:pk>", let_plot),
    path("board/<int:pk>", board),
    path("breeds", add_breed),
    path("water/<int:pk>", water),
    path("like/<int:pk>", like),
    path("drain", drain),
    path("enter/<int:pk>", enter),
    path("pay/<int:pk>", pay),
    path("join", join),
    path("remind", remind),
    path("issue/<int:pk>", issue),
    path("v2/issue/<int:pk>", issue),
]
