"""Views that differ from a serial run in some way. Only those under ``harmful/`` hurt anybody."""

import datetime as dt
import secrets
import subprocess

from django.core.cache import cache
from django.db import transaction
from django.db.models import F, Q
from django.http import HttpResponse, JsonResponse
from django.urls import path
from django.utils import timezone

from club.models import AuditLog, Export, Invoice, Member, Receipt, SiteSettings, Slide


def load_settings(get_response):
    def middleware(request):
        SiteSettings.objects.get_or_create()
        return get_response(request)

    return middleware


def harmless_rename(request):
    member = Member.objects.get()
    if member.name == "Ada":
        return HttpResponse(status=304)
    Member.objects.update(name="Ada", seen_at=timezone.now())
    AuditLog.objects.create(text="renamed")
    return HttpResponse()


def harmless_toggle(request):
    member = Member.objects.get()
    Member.objects.update(is_subscribed=not member.is_subscribed)
    return HttpResponse()


def harmless_view(request):
    member = Member.objects.get()
    Member.objects.update(view_count=member.view_count + 1)
    return HttpResponse()


def harmless_append(request):
    Slide.objects.create(position=Slide.objects.count())
    return HttpResponse()


def harmful_number(request):
    Invoice.objects.create(number=Invoice.objects.count())
    return HttpResponse()


def harmless_sign_in(request):
    if not request.session.pop("is_expected", False):
        return HttpResponse(status=400)
    Member.objects.update(name="signed in")
    return JsonResponse({"token": secrets.token_hex()})


def harmful_sign_in(request):
    if not request.session.pop("is_expected", False) or Member.objects.get().name == "code used":
        return HttpResponse(status=400)
    Member.objects.update(name="code used")
    return JsonResponse({"token": secrets.token_hex()})


def harmful_confirm(request):
    """No behavior tells this from a ticket that admits two people."""
    if Member.objects.get().is_subscribed:
        return HttpResponse(status=400)
    Member.objects.update(is_subscribed=True)
    return HttpResponse()


def harmful_admit(request):
    if Member.objects.get().admitted_at:
        return HttpResponse(status=409)
    Member.objects.update(admitted_at=timezone.now())
    return HttpResponse()


@transaction.atomic
def harmful_book(request):
    """The voucher is safe, and stops the second of two requests before it gets to the balance."""
    if "voucher" in request.POST and not Invoice.objects.filter(is_paid=False).update(is_paid=True):
        return HttpResponse(status=409)
    Member.objects.update(balance=Member.objects.get().balance - 10)
    return HttpResponse()


def harmless_export(request):
    now = timezone.now()
    is_free = Q(leased_until=None) | Q(leased_until__lt=now)
    if not Export.objects.filter(is_free).update(leased_until=now + dt.timedelta(minutes=5)):
        return HttpResponse(status=409)
    Export.objects.update(pages=F("pages") + 1, leased_until=None)
    return HttpResponse()


def harmful_export(request):
    if not Export.objects.filter(is_running=False).update(is_running=True):
        return HttpResponse(status=409)
    Slide.objects.create(position=0)
    Export.objects.update(is_running=False)
    return HttpResponse()


def harmful_cache_lock(request):
    if not cache.add("export", 1, timeout=None):
        return HttpResponse(status=409)
    try:
        Export.objects.update(pages=F("pages") + 1)
    finally:
        cache.delete("export")
    return HttpResponse()


@transaction.atomic
def harmful_pay(request):
    if Invoice.objects.get().is_paid:
        return HttpResponse(status=409)
    Member.objects.update(balance=F("balance") - 10)
    Invoice.objects.update(is_paid=True)
    return HttpResponse()


def harmful_pay_with_receipt(request):
    invoice = Invoice.objects.get()
    if Receipt.objects.exists():
        return HttpResponse(status=409)
    Member.objects.update(balance=F("balance") - 10)
    Receipt.objects.create(invoice=invoice)
    return HttpResponse()


def harmful_refund(request):
    if Invoice.objects.get().refunded_at:
        return HttpResponse(status=409)
    Member.objects.update(balance=F("balance") + 10)
    Invoice.objects.update(refunded_at=timezone.now())
    return HttpResponse()


def harmful_pay_and_alert(request):
    """Only a late crash, and only some schedules, reach the program that a replay must not start."""
    if Invoice.objects.get().is_paid:
        return HttpResponse(status=409)
    if Slide.objects.exists():
        subprocess.run(["/bin/alert"], check=True)
    Member.objects.update(balance=F("balance") - 10)
    Slide.objects.create(position=0)
    Invoice.objects.update(is_paid=True)
    return HttpResponse()


VIEWS = {name.replace("_", "/", 1): view for name, view in dict(globals()).items() if name.startswith("harm")}
urlpatterns = [path(route, view) for route, view in VIEWS.items()]
