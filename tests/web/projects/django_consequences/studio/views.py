"""Each view under ``minor/`` has a counterpart under ``serious/`` that executes nearly the same statements."""

from django.core.mail import send_mail
from django.db import transaction
from django.db.models import F
from django.http import HttpResponse, HttpResponseRedirect
from django.urls import path

from studio.models import Advance, Album, Listener, Milestone, Parcel, Review, Tag, Track


def release(follow_up):
    album = Album.objects.get()
    if album.stage == 1:
        Album.objects.update(stage=2)
        follow_up(album)
    return HttpResponse()


def note_milestone(album):
    Milestone.objects.create(album=album, what="released", new_stage=2)


def minor_trail(request):
    return release(note_milestone)


def minor_trail_that_is_read(request):
    def note_what_follows(album):
        first = Milestone.objects.order_by("pk").first()
        Milestone.objects.create(album=album, what=f"after {first and first.what}"[:5], new_stage=2)

    return release(note_what_follows)


def serious_trail_that_is_checked(request):
    album = Album.objects.get()
    if not Milestone.objects.exists():
        Album.objects.update(stage=2)
        note_milestone(album)
    return HttpResponse()


def close(answer):
    if Album.objects.get().stage != 1:
        return HttpResponse(status=400)
    Album.objects.update(stage=2)
    return answer


def minor_redirect(request):
    return close(HttpResponseRedirect("/albums"))


def serious_admission(request):
    return close(HttpResponse("come in"))


def serious_gain_after_visit(request):
    Listener.objects.create(address="here")
    if Review.objects.exists():
        return HttpResponse(status=400)
    Review.objects.create(album=Album.objects.get(), stars=5)
    return HttpResponse()


@transaction.atomic
def serious_redirect_that_varies(request):
    Album.objects.update(royalties=Album.objects.get().royalties + 5, track_count=F("track_count") + 1)
    return HttpResponseRedirect("/first" if Album.objects.get().track_count == 4 else "/later")


def minor_digits_in_trail(request):
    return release(lambda album: Milestone.objects.create(album=album, what="500", new_stage=2))


def serious_ledger(request):
    return release(lambda album: Advance.objects.create(album=album, what="released", cents=500))


def serious_number_beside_trail(request):
    def pay(album):
        note_milestone(album)
        Album.objects.update(royalties=F("royalties") + 5)

    return release(pay)


def minor_blank(request):
    return release(lambda _: Album.objects.update(blurb=""))


def minor_constant_text(request):
    return release(lambda _: Album.objects.update(blurb="out now"))


def serious_typed_text(request):
    return release(lambda _: Album.objects.update(blurb=request.POST["words"]))


@transaction.atomic
def serious_parcel(request):
    return release(lambda album: Parcel.objects.create(album=album, carrier="post"))


def minor_mail_about_typed_text(request):
    return release(lambda _: send_mail("released", request.POST["words"], None, ["band@example.com"]))


def serious_mail_about_stored_text(request):
    return release(lambda album: send_mail("released", str(album.blurb), None, ["fans@example.com"]))


def add_tag(status_if_known):
    if Tag.objects.filter(name="jazz").exists():
        return HttpResponse(status=status_if_known)
    Tag.objects.create(name="jazz")
    return HttpResponse()


def minor_exception(request):
    return add_tag(status_if_known=409)


def serious_exception(request):
    return add_tag(status_if_known=200)


def minor_singleton(request):
    if not Listener.objects.exists():
        Listener.objects.create(address="here")
    return HttpResponse()


def serious_keyed_row(request):
    if not Listener.objects.filter(address="here").exists():
        Listener.objects.create(address="here")
    return HttpResponse()


def save_all(request):
    album = Album.objects.get()
    album.stage = request.POST["stage"]
    album.save()
    return HttpResponse()


def type_blurb(request):
    Album.objects.update(blurb=request.POST["words"])
    return HttpResponse()


def withdraw(request):
    Album.objects.update(blurb="withdrawn")
    return HttpResponse()


def add_royalties(request):
    Album.objects.update(royalties=F("royalties") + int(request.POST["cents"]))
    return HttpResponse()


def drop_first_track(follow_up):
    deleted, _ = Track.objects.filter(pk=1).delete()
    if deleted:
        follow_up()
    return HttpResponse(status=200 if deleted else 404)


def minor_gap(request):
    return drop_first_track(lambda: Track.objects.update(slot=F("slot") - 1))


def serious_count(request):
    return drop_first_track(lambda: Album.objects.update(track_count=F("track_count") - 1))


def minor_visit(request):
    if listener := Listener.objects.filter(address="here").first():
        listener.save(update_fields=["at"])
    else:
        Listener.objects.create(address="here")
    return HttpResponse()


def serious_upsert(request):
    if not Review.objects.update(stars=5):
        Review.objects.create(album=Album.objects.get(), stars=5)
    return HttpResponse()


@transaction.atomic
def correct_gives_way(request):
    """The loser is told that the album is released, which is true."""
    if Album.objects.get().stage != 1:
        return HttpResponse(status=409)
    if Album.objects.select_for_update().get().stage == 1:
        Album.objects.update(stage=2)
    return HttpResponse()


def serious_ignores_loss(request):
    if Album.objects.get().stage != 1:
        return HttpResponse(status=409)
    Album.objects.filter(stage=1).update(stage=2)
    return HttpResponse()


VIEWS = {
    name.replace("_", "/", 1): view
    for name, view in dict(globals()).items()
    if name.startswith(("minor_", "serious_", "correct_"))
}
urlpatterns = [path(route, view) for route, view in VIEWS.items()]
urlpatterns += [path(view.__name__, view) for view in (save_all, type_blurb, withdraw, add_royalties)]
