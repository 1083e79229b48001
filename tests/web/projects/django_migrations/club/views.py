import contextlib

import sqlalchemy
from django.db import transaction
from django.http import HttpResponse
from django.urls import path

from club.models import Member


def join(request):
    """Correct only because of the unique index."""
    Member.objects.get_or_create(name="bob")
    return HttpResponse()


async def visit(request):
    member = await Member.objects.aget(name="cy")
    member.credit += 1
    await member.asave()
    return HttpResponse()


def atomic_visit(request):
    """Correct only at a higher isolation level."""
    with transaction.atomic():
        member = Member.objects.get(name="cy")
        member.credit += 1
        member.save()
    return HttpResponse()


def rename(request):
    name = Member.objects.using("replica").earliest("id").name
    Member.objects.filter(name=name).update(name="dee")
    return HttpResponse()


def bypass(request):
    with contextlib.suppress(Exception), request.META["connection"].cursor() as cursor:
        cursor.execute("UPDATE club_member SET credit = 1")
    Member.objects.create(name="eve")
    return HttpResponse()


def archive(request):
    Member.objects.using("archive").create(name="eve")
    return HttpResponse()


def move(request):
    Member.objects.create(name="eve")
    return archive(request)


def mix(request):
    Member.objects.create(name="eve")
    with sqlalchemy.create_engine("sqlite://").connect() as connection:
        connection.exec_driver_sql("SELECT * FROM sqlite_master")
    return HttpResponse()


urlpatterns = [path(view.__name__, view) for view in (join, visit, atomic_visit, rename, bypass, archive, move, mix)]
