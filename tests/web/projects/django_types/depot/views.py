from django.http import HttpResponse
from django.urls import path

from depot.models import Crate, Truck


def fill(request, key):
    crate = Crate.objects.get(id=key)
    crate.count += 1
    crate.save()
    return HttpResponse()


def park(request):
    Truck.objects.update(place="yard")
    return HttpResponse()


urlpatterns = [path("fill/<uuid:key>", fill), path("park", park)]
