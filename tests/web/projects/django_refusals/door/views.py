"""Views whose names and statuses mislead. Only what they do tells how bad their races are."""

import datetime as dt
import secrets

from django.http import HttpResponse, JsonResponse
from django.shortcuts import get_object_or_404, redirect
from django.urls import path
from django.utils import timezone

from door.models import DoorLog, SeatHistory, Ticket, Trail, Usher

urlpatterns = []


def view(function):
    urlpatterns.append(path(function.__name__, function))
    return function


@view
def scan_json(request):
    if Ticket.objects.get().is_used:
        return JsonResponse({"ok": False, "trace": secrets.token_hex()})
    Ticket.objects.update(is_used=True)
    return JsonResponse({"ok": True, "trace": secrets.token_hex()})


@view
def scan_page(request):
    if Ticket.objects.get().is_used:
        return HttpResponse("<p>This ticket is used up.</p>")
    Ticket.objects.update(is_used=True)
    return HttpResponse("<p>This ticket is valid.</p>")


@view
def scan_redirect(request):
    if Ticket.objects.get().is_used:
        return redirect("/door?error=used")
    Ticket.objects.update(is_used=True)
    return redirect("/door")


@view
def scan_correctly(request):
    """The loser of a race gets an answer that no serial run shows."""
    if Ticket.objects.get().is_used:
        return JsonResponse({"ok": False, "reason": "used"})
    if not Ticket.objects.filter(is_used=False).update(is_used=True):
        return JsonResponse({"busy": True})
    return JsonResponse({"ok": True})


@view
def mark_as_used(request):
    """A repeat writes nothing, but says the same."""
    if not Ticket.objects.get().is_used:
        Ticket.objects.update(is_used=True)
    return JsonResponse({"ok": True, "at": timezone.now(), "trace": secrets.token_hex()})


@view
def cool_down(request):
    if Ticket.objects.get().last_seen > timezone.now() - dt.timedelta(hours=1):
        return HttpResponse(status=429)
    Ticket.objects.update(last_seen=timezone.now())
    return HttpResponse()


@view
def set_pin(request):
    if Ticket.objects.get().pin:
        return HttpResponse(status=400)
    Ticket.objects.update(pin=secrets.token_hex())
    return HttpResponse()


@view
def activate(request):
    if Usher.objects.get().is_active:
        return HttpResponse(status=403)
    Usher.objects.update(is_active=True)
    return HttpResponse()


@view
def discard(request):
    get_object_or_404(Ticket).delete()
    return HttpResponse()


@view
def reserve(request):
    if SeatHistory.objects.filter(seat=1).exists():
        return HttpResponse(status=409)
    SeatHistory.objects.create(seat=1)
    return HttpResponse()


@view
def use_visit(request):
    Ticket.objects.update(visits=Ticket.objects.get().visits - 1)
    return HttpResponse()


@view
def count_scan(request):
    Ticket.objects.update(scans=Ticket.objects.get().scans + 1)
    return HttpResponse()


def record(model):
    is_first = not Ticket.objects.get().is_used
    Ticket.objects.update(is_used=True)
    model.objects.create(is_first=is_first)
    return HttpResponse()


@view
def record_in_log(request):
    return record(DoorLog)


@view
def record_in_trail(request):
    return record(Trail)
