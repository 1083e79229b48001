"""Views for which the usual advice is wrong, and ordinary ones that are easy to misjudge."""

from django.core.cache import cache
from django.db import transaction
from django.db.models import F
from django.http import HttpResponse
from django.urls import path
from django.utils import timezone

from farm.models import (
    Bed,
    Complaint,
    Crate,
    Delivery,
    Feeding,
    Gauge,
    Goat,
    Helper,
    Hive,
    Letter,
    Load,
    Locker,
    Postbox,
    Scale,
    Silo,
    Tank,
    Tour,
)


@transaction.atomic
def feed(request):
    bed = Bed.objects.get(pk=1)
    last = Feeding.objects.filter(bed=bed).last()
    if last and (timezone.now() - last.given_at).days < bed.pause_days:
        return HttpResponse(status=409)
    Feeding.objects.create(bed=bed)
    return HttpResponse()


@transaction.atomic
def tip_one(load):
    silo = Silo.objects.get(pk=load.silo_id)
    silo.kilograms += 700
    silo.save()
    load.is_tipped = True
    load.save()


def tip(request):
    for load in Load.objects.filter(is_tipped=False):
        tip_one(load)
    return HttpResponse()


def add_hive(request):
    if Hive.objects.filter(label=request.POST["name"]).count():
        return HttpResponse(status=409)
    Hive.objects.create(label=request.POST["name"])
    return HttpResponse()


def add_goat(request):
    """Like ``add_hive``, but two older goats share a name."""
    if Goat.objects.filter(name=request.POST["name"]).exists():
        return HttpResponse(status=409)
    Goat.objects.create(name=request.POST["name"])
    return HttpResponse()


def fill(request):
    Tank.objects.filter(pk=1).update(litres=F("litres") + 10, salt=F("salt") + 5)
    return HttpResponse()


def rename(request):
    tank = Tank.objects.get(pk=1)
    tank.name = request.POST["name"]
    tank.save()
    return HttpResponse()


def salt(request):
    tank = Tank.objects.get(pk=1)
    tank.name = request.POST["name"]
    tank.salt = tank.litres // 2
    tank.save(update_fields=["name", "salt"])
    return HttpResponse()


@transaction.atomic
def book(request):
    tour = Tour.objects.get(pk=1)
    if 0 < tour.limit <= tour.guest_set.count():
        return HttpResponse(status=409)
    tour.guest_set.create()
    return HttpResponse()


@transaction.atomic
def measure(request):
    codes = request.POST.getlist("codes")
    for start in range(0, len(codes), 2):
        for gauge in Gauge.objects.filter(code__in=codes[start : start + 2]).order_by("code").select_for_update():
            gauge.level += 1
            gauge.save()
    return HttpResponse()


def locker_of(helper):
    return Locker.objects.get_or_create(helper=helper, defaults={"litres": 250})[0]


def hire(request):
    helper, is_new = Helper.objects.get_or_create(name=request.POST["name"])
    if is_new:
        locker_of(helper)
    return HttpResponse()


def locker(request):
    return HttpResponse(locker_of(Helper.objects.get()).litres)


def deliver(request):
    cache.get_or_set("gate", "north")
    Delivery.objects.create()
    return HttpResponse()


def complain(request):
    """A second request fails for a reason of its own, which is no refusal."""
    if cache.get("clerk"):
        raise TypeError
    cache.set("clerk", "Ines")
    Complaint.objects.create()
    return HttpResponse()


def weigh(request):
    """Both requests can reset the scale before either reads the crate, unless that is in the transaction, too."""
    Scale.objects.update(grams=0)
    crate = Crate.objects.get(pk=1)
    crate.is_weighed = True
    crate.save()
    Scale.objects.update(grams=F("grams") + 700)
    return HttpResponse()


def collect(request):
    for code in request.POST.getlist("codes"):
        _, is_new = Letter.objects.get_or_create(text=code)
        if is_new:
            Postbox.objects.update(kilograms=F("kilograms") + 2)
    return HttpResponse()


WRITERS = [feed, tip, add_hive, add_goat, fill, rename, salt, book, measure, weigh, hire, deliver, complain, collect]
urlpatterns = [path(view.__name__, view) for view in [*WRITERS, locker]]
