"""Races whose responses or first statements suggest another bug than they have."""

from django.db import transaction
from django.http import HttpResponse
from django.shortcuts import get_object_or_404
from django.urls import path
from django.utils import timezone

from choir.models import Card, Feed, Singer, Song


def join(request):
    if Singer.objects.filter(name=request.POST["name"]).exists():
        return HttpResponse(status=200)
    Singer.objects.create(name=request.POST["name"])
    return HttpResponse(status=201)


def fetch(request):
    """The first request learns that the feed is gone."""
    if not Feed.objects.get().is_active:
        return HttpResponse(status=200)
    Feed.objects.update(is_active=False)
    return HttpResponse(status=410)


def rename(request, title):
    changed = Song.objects.filter(title=title).update(title=request.POST["title"], edited_at=timezone.now())
    return HttpResponse(status=200 if changed else 404)


def discard(request, title):
    get_object_or_404(Song, title=title).delete()
    return HttpResponse(status=204)


def enter(request):
    get_object_or_404(Card)  # no value of this read is used
    check_in(request.POST["room"])
    return HttpResponse()


def check_in(room):
    card = use_visit()
    note_room(card, room)


@transaction.atomic
def use_visit():
    card = Card.objects.select_for_update().get()
    card.visits -= 1
    card.save()
    return card


def note_room(card, room):
    card.last_room = room
    card.save()  # the lock has ended, and this writes `visits` again


urlpatterns = [
    *(path(view.__name__, view) for view in (join, fetch, enter)),
    *(path(f"{view.__name__}/<title>", view) for view in (rename, discard)),
]
