"""For each rule and filter that has dropped outcomes, a view whose bug it would swallow."""

from django.contrib.auth import login
from django.contrib.auth.models import User
from django.core.cache import cache
from django.db import transaction
from django.db.models import F
from django.http import HttpResponse, JsonResponse
from django.shortcuts import get_object_or_404

from bakery import outside
from bakery.models import Batch, Line, Order, Oven, Recipe, Regular, Till


def beside_a_statistic(request):
    oven = Oven.objects.get()
    Oven.objects.update(glances=oven.glances + 1, loaves=oven.loaves + 1)
    return HttpResponse()


def only_a_statistic(request):
    Oven.objects.update(glances=Oven.objects.get().glances + 1)
    return HttpResponse()


def add_tray(request):
    """The loser gets the 200 of a second request, but its tray is not counted."""
    if Oven.objects.get().is_hot:
        Oven.objects.update(trays=F("trays") + 1)
        return HttpResponse(status=200)
    is_first = Oven.objects.filter(is_hot=False).update(is_hot=True, trays=F("trays") + 1)
    return HttpResponse(status=201 if is_first else 200)


def _add_loaf_or_answer(status):
    loaves = Oven.objects.get().loaves
    return HttpResponse(status=200 if Oven.objects.filter(loaves=loaves).update(loaves=loaves + 1) else status)


def drop_when_busy(request):
    return _add_loaf_or_answer(202)


def refuse_when_busy(request):
    return _add_loaf_or_answer(409)


@transaction.atomic
def hand_out(request):
    """Both callers are told to take the batch."""
    if Batch.objects.get().is_baked:
        return HttpResponse(status=409)
    if not Batch.objects.select_for_update().get().is_baked:
        Batch.objects.update(is_baked=True)
    return HttpResponse()


def append_remark(request):
    Oven.objects.update(remarks=Oven.objects.get().remarks + "burnt; ")
    return HttpResponse()


def take_batch(request):
    batch = get_object_or_404(Batch)
    answer = JsonResponse({"batch": batch.pk})
    batch.delete()
    return answer


def taste_once(request):
    if request.session.pop("has_voucher", False):
        Oven.objects.update(is_hot=True)
        return HttpResponse()
    return HttpResponse(status=403)


def add_to_latest_order(request):
    """Both lines may end up in the same order."""
    Order.objects.create()
    Line.objects.create(order=Order.objects.latest("pk"))
    return HttpResponse()


def count_event_once(request):
    if cache.add("event", 1, timeout=None):
        Till.objects.update(cents=F("cents") + 30)
    return HttpResponse()


def sign_in_with_gift(request):
    if not Batch.objects.filter(is_baked=False).update(is_baked=True):
        return HttpResponse(status=403)
    Till.objects.update(cents=F("cents") + 30)
    login(request, User.objects.get())
    return HttpResponse()


def queue_payout(request):
    outside.publish("pay out")
    Oven.objects.update(is_hot=True)
    return HttpResponse()


@transaction.atomic
def sell_tray(request):
    """The limit holds, but the customer who gets no tray pays for one."""
    if Oven.objects.get().trays > 0:
        Till.objects.update(cents=F("cents") + 30)
        Oven.objects.filter(trays__gt=0).update(trays=F("trays") - 1)
    return HttpResponse()


def two_bugs_in_one_table(request):
    """It loses a loaf, and it sells the last tray twice."""
    with transaction.atomic():
        if Oven.objects.get().trays < 1:
            return HttpResponse(status=409)
        Oven.objects.update(loaves=Oven.objects.get().loaves + 1, trays=F("trays") - 1)
    return HttpResponse()


@transaction.atomic
def lock_on_request(request):
    if "lock" in request.POST:
        Oven.objects.select_for_update().get()
    loaves = Oven.objects.get().loaves
    Oven.objects.update(loaves=loaves + 1)
    return HttpResponse()


@transaction.atomic
def order_as_new_regular(request):
    if not Regular.objects.filter(email="a@example.invalid").exists():
        Regular.objects.create(email="a@example.invalid")
    Order.objects.create()
    return HttpResponse()


@transaction.atomic
def order_with_new_recipe(request):
    if not Recipe.objects.filter(name="rye").exists():
        Recipe.objects.create(name="rye")
    Order.objects.create()
    return HttpResponse()


@transaction.atomic
def return_batch(request):
    """If both read the till early, they store the same sum. Only a switch between the reads pays twice."""
    batch = get_object_or_404(Batch)
    till = Till.objects.get()
    Batch.objects.filter(pk=batch.pk).delete()
    Till.objects.update(cents=till.cents + 30)
    return HttpResponse()
