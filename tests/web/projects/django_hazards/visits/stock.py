"""The first two views find their item only in SQLite, whose LIKE ignores case."""

import subprocess

from django.core.cache import cache
from django.db.models import F
from django.http import HttpRequest, HttpResponse
from django.urls import path

from visits.models import Item, Visit


def take(name: str) -> bool:
    item = Item.objects.filter(name__contains=name).first()
    if item is None or item.stock < 1:
        return False
    Item.objects.filter(pk=item.pk).update(stock=F("stock") - 1, sold=F("sold") + 1)
    return True


def take_or_visit(request: HttpRequest) -> HttpResponse:
    if not take("PEN"):
        Visit.objects.create()
    return HttpResponse()


def take_and_visit(request: HttpRequest) -> HttpResponse:
    take("PEN")
    Visit.objects.create()
    return HttpResponse()


def sell(request: HttpRequest) -> HttpResponse:
    """Only the retry after a crash starts the program."""
    if Item.objects.get().sold > Visit.objects.count() and not cache.get("is_selling"):
        subprocess.run(["/bin/true"], check=True)
    cache.set("is_selling", True, timeout=60)
    if not take("pen"):
        return HttpResponse(status=409)
    Visit.objects.create()
    return HttpResponse()


urlpatterns = [path(view.__name__, view) for view in (take_or_visit, take_and_visit, sell)]
