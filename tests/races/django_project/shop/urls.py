"""Two views that can overlap, of which only one fails."""

from django.http import HttpRequest, HttpResponse
from django.template import Context, Engine
from django.urls import path

from shop.models import Coupon


def count(_request: HttpRequest) -> HttpResponse:
    return HttpResponse(str(Coupon.objects.count() + Coupon.objects.count()))


def fail(_request: HttpRequest) -> HttpResponse:
    Coupon.objects.create(uses=1)
    Engine().from_string("sorry").render(Context())
    raise LookupError


urlpatterns = [path("count", count), path("fail", fail)]
