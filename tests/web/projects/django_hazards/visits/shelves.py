"""The first three views work only on SQLite."""

import time

from django.core.cache import cache
from django.db import DatabaseError, connection, transaction
from django.db.models import F
from django.http import HttpRequest, HttpResponse
from django.urls import path

from visits.models import Item, Shelf


def lock_outside(request: HttpRequest) -> HttpResponse:
    Item.objects.update(stock=Item.objects.select_for_update().get().stock + 1)
    return HttpResponse()


@transaction.atomic
def lock_join(request: HttpRequest) -> HttpResponse:
    Shelf.objects.update(load=Shelf.objects.select_related("item").select_for_update().get().load + 1)
    return HttpResponse()


def catch_error(request: HttpRequest) -> HttpResponse:
    try:
        connection.cursor().execute("UPDATE visits_item SET stock = ifnull(stock, 0) + 1")
    except DatabaseError:
        return HttpResponse(status=400)
    return HttpResponse()


@transaction.atomic
def read_join(request: HttpRequest) -> HttpResponse:
    shelf = Shelf.objects.select_related("item").get()
    Shelf.objects.update(load=shelf.load + 1)
    return HttpResponse()


def lose_two(request: HttpRequest) -> HttpResponse:
    Item.objects.update(stock=Item.objects.get().stock + 2)
    Item.objects.update(sold=F("sold") + 3)
    return HttpResponse()


def poll(request: HttpRequest) -> HttpResponse:
    while not cache.add("lock", True, timeout=60):
        time.sleep(0.01)
    Item.objects.update(stock=Item.objects.get().stock + 1)
    cache.delete("lock")
    return HttpResponse()


urlpatterns = [path(view.__name__, view) for view in (lock_outside, lock_join, catch_error, read_join, lose_two, poll)]
