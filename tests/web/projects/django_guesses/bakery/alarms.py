"""Correct code that a guess would report, and its counterparts with a bug."""

from django.contrib import auth
from django.contrib.auth.models import User
from django.core.mail import send_mail
from django.db import transaction
from django.db.models import F
from django.http import HttpResponse, HttpResponseRedirect

from bakery import outside
from bakery.models import Account, Batch, Cake, Event, Oven, Till


@transaction.atomic
def credit_event(request):
    account = Account.objects.select_for_update().get(reference=request.POST["account"])
    if not Event.objects.filter(key=request.POST["event"]).exists():
        Account.objects.filter(pk=account.pk).update(credits=account.credits + 50)
        Event.objects.create(key=request.POST["event"])
    return HttpResponse()


def _bake_once(act):
    with transaction.atomic():
        if not Batch.objects.select_for_update().get().is_baked:
            act()
            Batch.objects.update(is_baked=True)
    return HttpResponse()


def take_fee(request):
    return _bake_once(lambda: outside.charge_fee(Till.objects.get()))


def take_payment(request):
    return _bake_once(lambda: outside.charge(30))


def next_number():
    till = Till.objects.select_for_update().get()
    Till.objects.update(cents=till.cents + 1)


@transaction.atomic
def buy_cake():
    if Cake.objects.select_for_update().get().stock > 0:
        Cake.objects.update(stock=F("stock") - 1)


def _change_own_account(request, *, is_staff):
    """Set a new password, which replaces the session. One member of the staff must remain."""
    user = request.user = auth.get_user(request)
    if not user.is_authenticated:
        return HttpResponseRedirect("/login")
    if User.objects.filter(is_staff=True).count() < 2 and not is_staff:
        return HttpResponse(status=409)
    user.password = request.POST["password"]
    user.is_staff = is_staff
    user.save(update_fields=["password", "is_staff"])
    auth.update_session_auth_hash(request, user)
    return HttpResponse()


def change_password(request):
    return _change_own_account(request, is_staff=True)


def leave_staff(request):
    return _change_own_account(request, is_staff=False)


def _bake_and_tell(substitute):
    """Mail the baker, and also the substitute if another request is under way."""
    Oven.objects.update(trays=F("trays") - 1)
    is_busy = Oven.objects.get().trays < 4
    Oven.objects.update(trays=F("trays") + 1, loaves=F("loaves") + 1)
    send_mail("Bread", "It is ready.", None, ["baker@example.com"])
    if is_busy:
        send_mail("Bread", "It is ready.", None, [substitute])
    return HttpResponse()


def mail_baker_again(request):
    return _bake_and_tell("baker@example.com")


def mail_apprentice(request):
    return _bake_and_tell("apprentice@example.com")
