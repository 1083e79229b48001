"""Each view has one bug, and all of them write through the same helpers."""

import functools

from django.db import transaction
from django.http import HttpResponse
from django.urls import path
from django.views import View
from rest_framework.generics import CreateAPIView
from rest_framework.serializers import CharField, ModelSerializer
from rest_framework.validators import UniqueValidator

from library.models import Card, Reader, Shelf, Till


def store(instance, **values):
    for name, value in values.items():
        setattr(instance, name, value)
    instance.save()
    return HttpResponse()


def with_reader(view):
    @functools.wraps(view)
    def wrapper(request):
        reader = Reader.objects.get()
        return view(request, reader)

    return wrapper


def through_setter(request):
    reader = Reader.objects.get()
    return store(reader, fines=reader.fines + 1)


@with_reader
def behind_decorator(request, reader):
    return store(reader, fines=reader.fines + 1)


class LoadsReader(View):
    def dispatch(self, request, *args, **kwargs):
        self.reader = Reader.objects.get()
        return super().dispatch(request, *args, **kwargs)


class BehindMixin(LoadsReader):
    def post(self, request):
        return store(self.reader, fines=self.reader.fines + 1)


def update_reader(**values):
    reader = Reader.objects.get()
    return store(reader, **values)


def through_repository(request):
    fines = Reader.objects.get().fines
    return update_reader(fines=fines + 1)


@transaction.atomic
def add_fine():
    reader = Reader.objects.get()
    return store(reader, fines=reader.fines + 1)


def through_service(request):
    return add_fine()


def through_service_after_check(request):
    if not Reader.objects.exists():
        return HttpResponse(status=404)
    return add_fine()


@transaction.atomic
def locks_late(request):
    fines = Reader.objects.get().fines
    return store(Reader.objects.select_for_update().get(), fines=fines + 1)


def unlocks_early(request):
    with transaction.atomic():
        reader = Reader.objects.select_for_update().get()
    return store(reader, fines=reader.fines + 1)


@transaction.atomic
def locks_nothing(request):
    if Shelf.objects.select_for_update().filter(name="new"):
        return HttpResponse(status=409)
    return store(Shelf(name="new"))


def locks_nothing_late(request):
    """`update_or_create` locks the row that it looks for, but there is none."""
    if Shelf.objects.filter(name="late").exists():
        return HttpResponse(status=409)
    Shelf.objects.update_or_create(name="late")
    return HttpResponse()


def issues_card(request):
    if not Reader.objects.filter(name="").update(name="member"):
        return HttpResponse(status=409)
    return store(Card(reader=Reader.objects.get(), name=request.POST["name"]))


class ShelfSerializer(ModelSerializer):
    name = CharField(validators=[UniqueValidator(Shelf.objects.all())])

    class Meta:
        model = Shelf
        fields = ("name",)


class ShelfView(CreateAPIView):
    serializer_class = ShelfSerializer


def through_fake(request):
    return ask_accounting()


def ask_accounting():
    raise NotImplementedError("the tests replace this")


@transaction.atomic
def careful(request):
    """This one is correct, but its lock does not keep out `careless`."""
    till = Till.objects.select_for_update().get()
    return store(till, cents=till.cents + 5)


def careless(request):
    till = Till.objects.get()
    return store(till, cents=till.cents + 7)


VIEWS = {
    "behind_mixin": BehindMixin.as_view(),
    "generic": CreateAPIView.as_view(serializer_class=ShelfSerializer),
    "generic_subclass": ShelfView.as_view(),
    **{
        view.__name__: view
        for view in (
            through_setter,
            behind_decorator,
            through_repository,
            through_service,
            through_service_after_check,
            locks_late,
            unlocks_early,
            locks_nothing,
            locks_nothing_late,
            issues_card,
            through_fake,
            careless,
            careful,
        )
    },
}
urlpatterns = [path(route, view) for route, view in VIEWS.items()]
