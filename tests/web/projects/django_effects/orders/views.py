"""Each view under ``wrong/`` has one bug in how it causes an effect. Those under ``right/`` have none."""

import requests
from django.core.mail import send_mail
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path

from orders import services
from orders.models import Order

CHARGES = "https://bank.invalid/charges"


def confirm() -> HttpResponse:
    return HttpResponse(status=200 if Order.objects.filter(state="new").update(state="done") else 409)


def wrong_task_twice(request: HttpRequest) -> HttpResponse:
    if Order.objects.get().state == "new":
        Order.objects.update(state="done")
        services.ship.delay(1)
    return HttpResponse()


@transaction.atomic
def wrong_task_before_commit(request: HttpRequest) -> HttpResponse:
    response = confirm()
    if response.status_code == 200:
        services.ship.delay(1)
    return response


@transaction.atomic
def right_task_and_mail(request: HttpRequest) -> HttpResponse:
    response = confirm()
    if response.status_code == 200:
        transaction.on_commit(lambda: services.ship.delay(1))
        transaction.on_commit(lambda: send_mail("Confirmed", "", None, ["ada@example.com"]))
    return response


@transaction.atomic
def wrong_charge(request: HttpRequest) -> HttpResponse:
    if Order.objects.select_for_update().get().state == "new":
        services.post_to_bank(CHARGES)
    return confirm()


@transaction.atomic
def right_charge(request: HttpRequest) -> HttpResponse:
    if Order.objects.get().state == "new":
        requests.post(CHARGES, headers={"Idempotency-Key": "order-1"}, timeout=5)
    return confirm()


@transaction.atomic
def wrong_settle(request: HttpRequest) -> HttpResponse:
    if Order.objects.select_for_update().get().state == "new":
        services.settle(1)["id"]
    return confirm()


@transaction.atomic
def right_settle(request: HttpRequest) -> HttpResponse:
    if Order.objects.get().state == "new":
        services.settle(1, idempotency_key="order-1")["id"]
    return confirm()


@transaction.atomic
def wrong_text_before_commit(request: HttpRequest) -> HttpResponse:
    response = confirm()
    if response.status_code == 200:
        services.send_text_message(1)
    return response


urlpatterns = [
    path(name.replace("_", "/", 1), view)
    for name, view in dict(globals()).items()
    if name.startswith(("wrong_", "right_"))
]
