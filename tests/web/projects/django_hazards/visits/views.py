import contextlib
import io
import socket
import tempfile
import threading
from pathlib import Path

from django.core.cache import cache
from django.db import connection
from django.http import HttpRequest, HttpResponse
from django.urls import path

from visits.models import Visit

peers: list[socket.socket] = []
both_have_begun = threading.Barrier(2)


def visit(request: HttpRequest) -> HttpResponse:
    Visit.objects.create()
    return HttpResponse()


def upload(request: HttpRequest) -> HttpResponse:
    size = len(request.FILES["file"].read())
    Visit.objects.create(size=size)
    return HttpResponse(status=200 if size else 400)


def meet(request: HttpRequest) -> HttpResponse:
    both_have_begun.wait()
    return HttpResponse()


def export(request: HttpRequest) -> HttpResponse:
    with contextlib.suppress(Exception), Path("export.csv").open("a") as file:
        file.write("once\n")
    return visit(request)


def export_unbuffered(request: HttpRequest) -> HttpResponse:
    with contextlib.suppress(Exception), io.FileIO("export.csv", "a") as file:
        file.write(b"unbuffered\n")
    return visit(request)


def announce(request: HttpRequest) -> HttpResponse:
    with contextlib.suppress(Exception):
        peers[0].sendall(b"once")
    return visit(request)


def claim_with_get_and_set(request: HttpRequest) -> HttpResponse:
    if cache.get("claimed"):
        return HttpResponse(status=409)
    cache.set("claimed", True)
    return visit(request)


def claim_with_add(request: HttpRequest) -> HttpResponse:
    if not cache.add("claimed", True, timeout=0.001):
        return HttpResponse(status=409)
    return visit(request)


def hang(request: HttpRequest) -> HttpResponse:
    """On the copy, this keeps a file with the name of its database open, and never returns."""
    response = visit(request)
    if connection.vendor == "postgresql":
        with Path(tempfile.gettempdir(), f"{connection.settings_dict['NAME']}.hanging").open("w"):
            threading.Event().wait()
    return response


urlpatterns = [
    path(view.__name__, view)
    for view in (visit, upload, meet, export, export_unbuffered, announce, claim_with_get_and_set, claim_with_add, hang)
]
