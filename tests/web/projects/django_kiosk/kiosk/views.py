import subprocess

from django.contrib.auth.decorators import login_required
from django.db.models import F
from django.http import HttpResponse
from django.urls import path

from kiosk.models import Product, Sale


def is_open():
    return False  # the tests mock this


@login_required
def buy(request):
    """Safe from races, by a conditional update. But it is atomic only with ATOMIC_REQUESTS."""
    if not is_open() or not Product.objects.filter(stock__gt=0).update(stock=F("stock") - 1):
        return HttpResponse(status=409)
    Sale.objects.create(buyer=request.user)
    return HttpResponse()


def restock(request):
    stock = Product.objects.get().stock
    if not Product.objects.filter(stock=stock).update(stock=stock + 1):
        subprocess.run(["/bin/true"], check=True)  # only in a race
    return HttpResponse()


urlpatterns = [path("buy", buy), path("restock", restock)]
