"""Each group of views has the same flaw. Only a later request tells whether it matters."""

import time

from django.db import IntegrityError, transaction
from django.db.models import F
from django.http import JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import path

from club.models import BookingLog, Court, Drink, LightLog, Player, Shirt, SweepLog, Tab


@transaction.atomic
def book(request, pk):
    if not Court.objects.get(pk=pk).is_booked:
        Court.objects.filter(pk=pk).update(is_booked=True)
        BookingLog.objects.create(court_id=pk, user=request.user)
    return JsonResponse({})


def show_booking(request, pk):
    return JsonResponse({"id": get_object_or_404(BookingLog, court_id=pk, user=request.user).pk})


@transaction.atomic
def light(_request, pk):
    if not Court.objects.get(pk=pk).is_lit:
        Court.objects.filter(pk=pk).update(is_lit=True)
        LightLog.objects.create(court_id=pk)
    return JsonResponse({})


def show_bill(request, pk):
    if not request.user.is_staff:
        return JsonResponse({}, status=403)
    return JsonResponse({"due": 5 * LightLog.objects.filter(court_id=pk).count()})


@transaction.atomic
def sweep(_request, pk):
    if not Court.objects.get(pk=pk).is_swept:
        Court.objects.filter(pk=pk).update(is_swept=True)
        SweepLog.objects.create(court_id=pk)
    return JsonResponse({})


def list_sweeps(_request, pk):
    ids = [each.pk for each in SweepLog.objects.filter(court_id=pk)]
    return JsonResponse({"count": len(ids), "results": ids, "latest": max(ids, default=0), "now": time.time()})


def print_sweeps(_request, pk):
    """It cannot be replayed, since only SQLite has this function."""
    return JsonResponse({"count": len(SweepLog.objects.raw("SELECT id, typeof(%s) FROM club_sweeplog", [pk]))})


@transaction.atomic
def order_tea(_request, pk):
    tab = Tab.objects.get(pk=pk)
    Drink.objects.create(tab=tab)
    Tab.objects.filter(pk=pk).update(total=tab.total + 3)
    return JsonResponse({})


def show_tab(_request, pk):
    total = 3 * Drink.objects.filter(tab_id=pk).count()
    if Tab.objects.get(pk=pk).total != total:
        Tab.objects.filter(pk=pk).update(total=total)
    return JsonResponse({"total": total})


@transaction.atomic
def order_juice(_request, pk):
    tab = Tab.objects.get(pk=pk)
    Drink.objects.create(tab=tab)
    Tab.objects.filter(pk=pk).update(total=tab.total + 3)
    return JsonResponse({})


def tip(_request, pk):
    """After a lost update, it happens to leave the correct total of two drinks."""
    Tab.objects.filter(pk=pk).update(total=F("total") + 3)
    return JsonResponse({})


def clear_tab(_request, pk):
    Tab.objects.filter(pk=pk).update(total=0)
    return JsonResponse({})


def join(request, pk):
    """The loser of a race is a player without a shirt, and stays one."""
    player, is_new = Player.objects.get_or_create(user=request.user, team_id=pk)
    return _hand_out_shirt(player) if is_new else JsonResponse({}, status=400)


def enroll(request, pk):
    """The loser gets a shirt by trying again."""
    player, _ = Player.objects.get_or_create(user=request.user, team_id=pk)
    return JsonResponse({}) if hasattr(player, "shirt") else _hand_out_shirt(player)


def _hand_out_shirt(player):
    try:
        Shirt.objects.create(player=player, size="X" * Shirt.objects.count() + "L")
    except IntegrityError:
        return JsonResponse({}, status=409)
    return JsonResponse({})


VIEWS = [book, show_booking, light, show_bill, sweep, list_sweeps, print_sweeps]
VIEWS += [order_tea, show_tab, order_juice, tip, clear_tab, join, enroll]
urlpatterns = [path(f"{view.__name__}/<int:pk>", view) for view in VIEWS]
