"""Functions that lose an update by themselves, each with a caller that may or may not prevent that."""

from django.core.cache import cache
from django.db import transaction
from django.db.models import F
from django.http import HttpResponse

from bakery.models import Batch, Order, Oven, Shop, Till


def _add_loaf(pk):
    Oven.objects.filter(pk=pk).update(loaves=Oven.objects.get(pk=pk).loaves + 1)


def under_own_row(pk):
    _add_loaf(pk)


def under_parent(pk):
    _add_loaf(pk)


def under_child(pk):
    _add_loaf(pk)


def after_claim_of_child(pk):
    _add_loaf(pk)


def under_cache_lock(pk):
    _add_loaf(pk)


def under_excluded_caller(pk):
    _add_loaf(pk)


def under_one_of_two(pk):
    _add_loaf(pk)


@transaction.atomic
def with_other_branch(pk):
    if pk:
        _add_loaf(pk)
    Order.objects.create()


def in_transaction(pk):
    Oven.objects.filter(pk=pk).update(loaves=F("loaves") - 1)
    Till.objects.update(cents=F("cents") + 30)


@transaction.atomic
def lock_oven(request):
    pk = Oven.objects.select_for_update().get().pk
    under_own_row(pk)
    under_one_of_two(pk)
    with_other_branch(None)
    in_transaction(pk)
    return HttpResponse()


@transaction.atomic
def lock_shop(request):
    Shop.objects.select_for_update().get(pk=request.POST["shop"])
    under_parent(request.POST["oven"])
    return HttpResponse()


@transaction.atomic
def lock_batch(request):
    batch = Batch.objects.select_for_update().get()
    if not batch.is_baked:
        under_child(batch.oven_id)
        Batch.objects.update(is_baked=True)
    return HttpResponse()


@transaction.atomic
def claim_batch(request):
    if Batch.objects.filter(is_baked=False).update(is_baked=True):
        after_claim_of_child(request.POST["oven"])
    return HttpResponse()


@transaction.atomic
def lock_only_batch(request):
    under_one_of_two(Batch.objects.select_for_update().get().oven_id)
    return HttpResponse()


def lock_cache(request):
    if not cache.add("oven", 1, timeout=60):
        return HttpResponse(status=409)
    under_cache_lock(request.POST["oven"])
    cache.delete("oven")
    return HttpResponse()


@transaction.atomic
def lock_excluded(request):
    under_excluded_caller(Oven.objects.select_for_update().get().pk)
    return HttpResponse()


def checked_by_request(pk):
    _add_loaf(pk)


def before_request(pk):
    _add_loaf(pk)


def show_oven(request):
    return HttpResponse(Oven.objects.get().loaves)
