from django.conf import settings
from django.db.models import F
from django.http import HttpResponse
from django.urls import path

from desk.models import Card


def open_card(request):
    Card.objects.create()
    return HttpResponse()


def pay(request):
    assert settings.LAYERS == ["north", "run_suite", "test_runner", "suite", "result"]
    if Card.objects.get().balance >= 10:
        Card.objects.all().update(balance=F("balance") - 10)
    return HttpResponse()


def visit(request):
    Card.objects.update(visits=F("visits") + 1)
    return HttpResponse()


urlpatterns = [path("open", open_card), path("pay", pay), path("visit", visit)]
