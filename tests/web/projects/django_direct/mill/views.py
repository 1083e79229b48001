from django.db import transaction
from django.http import HttpResponse
from django.urls import path

from mill.models import Farmer
from mill.services import add_fee


@transaction.atomic
def fee(request):
    Farmer.objects.select_for_update().get()
    add_fee()
    return HttpResponse()


def tip(request):
    request.user.debt -= 1
    request.user.save()
    return HttpResponse()


urlpatterns = [path("fee", fee)]
