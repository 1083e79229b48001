"""A member's tab at the bar. Its races are real, but easy to describe incorrectly."""

from django.db import transaction
from django.db.models import F
from django.http import HttpResponse
from django.urls import path

from club.models import Export, Invoice, Member


def add(request):
    Member.objects.update(balance=F("balance") + 1)
    return HttpResponse()


@transaction.atomic
def settle(request):
    """A second request is refused unless something is added in between, with or without a race."""
    balance = Member.objects.get().balance
    if not balance:
        return HttpResponse(status=409)
    Invoice.objects.create(number=balance)
    Member.objects.update(balance=0)
    return HttpResponse()


@transaction.atomic
def print_page(request):
    """It reads and then writes two tables, but can lose an update of only one."""
    balance = Member.objects.get().balance
    if Export.objects.exists():
        Export.objects.update(pages=F("pages") + 1)
        Member.objects.update(balance=balance + 1)
    return HttpResponse()


urlpatterns = [path(view.__name__, view) for view in (add, settle, print_page)]
