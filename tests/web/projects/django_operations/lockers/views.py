"""Stands for a GraphQL server. All mutations share their statements."""

import json
import re

from django.http import JsonResponse
from django.urls import path

from lockers.models import Locker

MUTATIONS = {
    "relabel": lambda _: {"label": "bikes"},
    "insertCoin": lambda locker: {"coins": locker.coins + 1},
}


def api(request):
    # Both read the stream, which is possible only once.
    message = json.loads(request.POST["operations"]) if request.FILES else json.load(request)
    name = re.search(r"(\w+) }", message["query"])[1]
    locker = Locker.objects.get()
    if name not in MUTATIONS:
        return JsonResponse({"data": {name: locker.coins}})
    Locker.objects.update(**MUTATIONS[name](locker))
    return JsonResponse({"data": {name: {"errors": []}}})


urlpatterns = [path("api", api)]
