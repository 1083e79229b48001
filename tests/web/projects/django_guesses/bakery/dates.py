import datetime as dt
import random

from django.db import transaction
from django.db.models import F, Max
from django.db.models.functions import Now
from django.http import HttpResponse
from django.utils import timezone

from bakery.models import Period, Plan

MONTH = dt.timedelta(days=30)


def renew(request):
    Plan.objects.update(paid_until=Plan.objects.get().paid_until + MONTH)
    return HttpResponse()


def renew_from_now(request):
    end = max(Plan.objects.get().paid_until, timezone.now())
    Plan.objects.update(paid_until=end + dt.timedelta(minutes=15))
    return HttpResponse()


@transaction.atomic
def renew_once(request):
    if not Plan.objects.get().is_charged:
        Plan.objects.update(paid_until=F("paid_until") + MONTH, is_charged=True)
    return HttpResponse()


def renew_after_claim(request):
    if Plan.objects.filter(is_charged=False).update(is_charged=True):
        Plan.objects.update(paid_until=F("paid_until") + MONTH)
    return HttpResponse()


def add_period(request):
    Period.objects.create(end=Period.objects.aggregate(end=Max("end"))["end"] + MONTH)
    return HttpResponse()


def rename_plan(request):
    plan = Plan.objects.get()
    plan.title = request.POST["title"]
    plan.save()
    return HttpResponse()


@transaction.atomic
def right_renewal(request):
    end = max(Plan.objects.select_for_update().get().paid_until, timezone.now())
    Plan.objects.update(paid_until=end + dt.timedelta(minutes=15), seen_at=timezone.now())
    return HttpResponse()


def right_expiry(request):
    Plan.objects.get()
    Plan.objects.update(paid_until=timezone.now() + MONTH, seen_at=Now())
    return HttpResponse()


def right_reminder(request):
    Plan.objects.update(remind_at=timezone.now() + MONTH)
    return HttpResponse()


def right_stamp(request):
    Plan.objects.update(stamped_at=timezone.now())
    return HttpResponse()


def right_jitter(request):
    Plan.objects.get()
    Plan.objects.update(paid_until=timezone.now() + dt.timedelta(seconds=random.uniform(0, 1e5)))
    return HttpResponse()
