"""A view whose statements depend on chance."""

import secrets

from django.http import HttpRequest, HttpResponse
from django.urls import path

from visits.models import Item, Shelf, Visit


def waver(request: HttpRequest) -> HttpResponse:
    for _ in range(12):  # two replays hardly ever agree on all of these
        if secrets.randbelow(2):
            Item.objects.filter(name="hunter2").exists()
        else:
            Shelf.objects.filter(load=4711).exists()
    Visit.objects.create()
    return HttpResponse()


urlpatterns = [path("waver", waver)]
