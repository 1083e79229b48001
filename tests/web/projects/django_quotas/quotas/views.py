"""Views with limits that their tests come nowhere near. Each returns whether it accepts the request."""

import datetime as dt

from django.db import transaction
from django.db.models import F, Sum
from django.http import JsonResponse
from django.urls import path
from django.utils import timezone

from quotas.models import Meter, Team, User

urlpatterns = []


def view(function):
    @transaction.atomic
    def respond(request):
        return JsonResponse({"ok": bool(function(User.objects.get(name=request.headers["User"])))})

    urlpatterns.append(path(function.__name__.replace("_", "/", 1), respond))
    return function


@view
def wrong_plan(_user):
    team = Team.objects.get(pk=1)
    if team.project_set.count() >= team.plan.projects:
        return False
    return team.project_set.create()


@view
def wrong_daily(user):
    """It also miscounts a statistic, which is only a note."""
    now = timezone.now()
    if len(user.upload_set.filter(created_at__range=(now - dt.timedelta(days=1), now))) >= 5:
        return False
    User.objects.filter(pk=user.pk).update(hits=user.hits + 1)
    return user.upload_set.create()


@view
def wrong_storage(user):
    if user.upload_set.aggregate(used=Sum("size", default=0))["used"] + 20 > 50_000:
        return False
    return user.upload_set.create(size=20)


@view
def wrong_join(user):
    team = Team.objects.get(id=1)
    if team.user_set.count() >= 4:
        return False
    return User.objects.filter(pk=user.pk).update(team=team)


@view
def wrong_meter(user):
    meter, _ = Meter.objects.get_or_create(user=user)
    if meter.used >= 100:
        return False
    return Meter.objects.filter(pk=meter.pk).update(used=F("used") + 1)


@view
def wrong_overdraft(user):
    if user.balance - 30 < -200:
        return False
    return User.objects.filter(pk=user.pk).update(balance=F("balance") - 30)


@view
def wrong_call(user):
    """It also loses an update of another column, which takes another fix."""
    if user.calls >= 3:
        return False
    return User.objects.filter(pk=user.pk).update(calls=F("calls") + 1, points=user.points + 2)


@view
def right_guarded(user):
    """The count is only a shortcut. The counter enforces the limit."""
    if user.upload_set.count() >= 3:
        return False
    if not User.objects.filter(pk=user.pk, calls__lt=3).update(calls=F("calls") + 1):
        return False
    return user.upload_set.create()


@view
def right_unlimited(user):
    user.upload_set.count()
    User.objects.filter(pk=user.pk).update(calls=F("calls") + 1)
    return user.upload_set.create()
