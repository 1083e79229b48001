"""Each view is correct as long as it races only itself."""

from django.core.cache import cache
from django.db import transaction
from django.db.models import F
from django.http import HttpResponse
from django.shortcuts import get_object_or_404
from django.urls import path

from market.models import Crate, Jar, Order, Permit, Shelf, Sign, Stand, Till


@transaction.atomic
def pay(request, pk):
    order = get_object_or_404(Order.objects.select_for_update(), pk=pk, customer=request.user)
    if order.state != "open":
        return HttpResponse(status=409)
    Order.objects.filter(pk=pk).update(state="paid")
    return HttpResponse()


def cancel(request, pk):
    if not request.user.is_staff:
        return HttpResponse(status=403)
    if Order.objects.get(pk=pk).state == "paid":
        return HttpResponse(status=409)
    Order.objects.filter(pk=pk).update(state="canceled")
    return HttpResponse()


@transaction.atomic
def open_stand(request, pk):
    Stand.objects.filter(pk=pk).update(is_open=True)
    Permit.objects.filter(stand=pk).update(is_stamped=True)
    return HttpResponse()


@transaction.atomic
def stamp_permit(request, pk):
    permit = Permit.objects.select_for_update().get(pk=pk)
    Stand.objects.filter(pk=permit.stand_id).update(is_open=True)
    return HttpResponse()


def remove_shelf(request, pk):
    Shelf.objects.filter(pk=pk).delete()
    return HttpResponse()


def add_jar(request, pk):
    Jar.objects.create(shelf=get_object_or_404(Shelf, pk=pk))
    return HttpResponse()


def edit_sign(request, pk):
    sign = Sign.objects.get(pk=pk)
    for name, value in request.POST.items():
        setattr(sign, name, value)
    sign.save()
    return HttpResponse()


@transaction.atomic
def transfer(request, source, target):
    for pk, amount in [(source, -5), (target, 5)]:
        Till.objects.filter(pk=pk).update(cash=F("cash") + amount)
    return HttpResponse()


def change_crate(request, pk, state):
    if not cache.add(f"crate {pk}", 1, timeout=60):
        return HttpResponse(status=423)
    try:
        if Crate.objects.get(pk=pk).state != "full":
            return HttpResponse(status=409)
        Crate.objects.filter(pk=pk).update(state=state)
        return HttpResponse()
    finally:
        cache.delete(f"crate {pk}")


urlpatterns = [
    path("pay/<uuid:pk>", pay),
    path("cancel/<uuid:pk>", cancel),
    *(path(f"{view.__name__}/<int:pk>", view) for view in (open_stand, stamp_permit, remove_shelf, add_jar, edit_sign)),
    path("transfer/<int:source>/<int:target>", transfer),
    path("sell/<int:pk>", change_crate, {"state": "sold"}),
    path("discard/<int:pk>", change_crate, {"state": "discarded"}),
]
