"""Each view runs in a transaction. No double submit shows any of these bugs, and the `right_` views have none."""

import json

from django.db.models import F, Max
from django.http import HttpResponse
from django.shortcuts import get_object_or_404
from django.utils import timezone

from club.models import Application, Booking, Club, Entry, Invoice, Member, Order, Racket

FREE_ENTRIES = 7


def demote(request, pk):
    member = Member.objects.get(pk=pk)
    if not Member.objects.filter(club=member.club_id, role="admin").exclude(pk=pk).exists():
        return HttpResponse(status=400)
    member.role = "member"
    member.save()
    return HttpResponse()


def right_demote(request, pk):
    member = Member.objects.get(pk=pk)
    Club.objects.select_for_update().get(pk=member.club_id)
    return demote(request, pk)


def expel(request, pk):
    """An admin can only expel another one, so one is always left."""
    member = get_object_or_404(Member, pk=pk)
    admins = Member.objects.filter(club=member.club_id, role="admin")
    if member.user_id == request.user.pk or request.user.pk not in [each.user_id for each in admins]:
        return HttpResponse(status=403)
    member.delete()
    return HttpResponse()


def move(request, pk):
    booking = Booking.objects.select_for_update().get(pk=pk)
    booking.start = int(request.POST["start"])
    booking.end = booking.start + 2
    if Booking.objects.filter(start__lt=booking.end, end__gt=booking.start).exclude(pk=pk).exists():
        return HttpResponse(status=409)
    booking.save()
    return HttpResponse()


def issue(request, pk):
    invoice = Invoice.objects.select_for_update().get(pk=pk)
    if invoice.number:
        return HttpResponse(status=400)
    invoice.number = 1 + (Invoice.objects.filter(club=invoice.club).aggregate(last=Max("number"))["last"] or 0)
    invoice.save()
    return HttpResponse()


def approve(request, pk):
    application = Application.objects.select_for_update().get(pk=pk)
    if Application.objects.filter(club=application.club, is_approved=True).count() < application.club.places:
        application.is_approved = True
        application.save()
    return HttpResponse()  # a flash message would say which it was


def approve_last(request, pk):
    application = Application.objects.select_for_update().get(pk=pk)
    if not Application.objects.filter(club=application.club_id, is_approved=False).exclude(pk=pk).exists():
        Club.objects.filter(pk=application.club_id).update(all_approved_at=timezone.now())
    application.is_approved = True
    application.save()
    return HttpResponse()


def set_status(request, pk):
    order = Order.objects.get(pk=pk)
    if order.status not in ("paid", request.POST["to"]):
        return HttpResponse(status=400)
    Order.objects.filter(pk=pk).update(status=request.POST["to"])
    return HttpResponse()


def right_set_status(request, pk):
    Order.objects.select_for_update().get(pk=pk)
    return set_status(request, pk)


def right_set_remark(request, pk):
    order = Order.objects.get(pk=pk)
    order.remark = request.POST["to"]
    order.save(update_fields=["remark"])
    return HttpResponse()


def enter(request, pk):
    club = Club.objects.get(pk=pk)
    if Entry.objects.filter(club=club).count() >= club.places:
        return HttpResponse(status=409)
    Entry.objects.get_or_create(key=request.headers["Idempotency-Key"], defaults={"club": club})
    return HttpResponse()


def right_enter(request, pk):
    Club.objects.select_for_update().get(pk=pk)
    return enter(request, pk)


def right_enter_once(request, pk):
    """The key is the application's own, so no client can send another."""
    club = Club.objects.get(pk=pk)
    _, is_new = Entry.objects.get_or_create(key=f"first-of-{pk}", defaults={"club": club})
    if is_new:
        club.places -= 1
        club.save()
    return HttpResponse()


def enter_or_pay(request, pk):
    is_free = Entry.objects.filter(club=pk, terms="free").count() < FREE_ENTRIES
    Entry.objects.create(club_id=pk, terms="free" if is_free else "billed")
    return HttpResponse()


def enter_or_wait(request, pk):
    club = Club.objects.get(pk=pk)
    has_place = Entry.objects.filter(club=club).count() < club.places
    Entry.objects.create(club=club, terms="free" if has_place else "waiting")
    return HttpResponse()


def right_enter_or_wait(request, pk):
    Club.objects.select_for_update().get(pk=pk)
    return enter_or_wait(request, pk)


def lend(request, pk):
    for racket in json.loads(request.body)["rackets"]:
        Racket.objects.filter(pk=racket).update(loans=F("loans") + 1)
    return HttpResponse()


def right_lend(request, pk):
    for racket in sorted(json.loads(request.body)["rackets"]):
        Racket.objects.filter(pk=racket).update(loans=F("loans") + 1)
    return HttpResponse()
