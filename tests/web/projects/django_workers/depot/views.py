from functools import partial

from django.db import transaction
from django.http import HttpResponse
from django.urls import path

from depot import celery_tasks, other_tasks
from depot.models import Invoice, Parcel

SENDERS = {
    "celery": lambda pk: celery_tasks.label_parcel.delay(pk),  # noqa: PLW0108 - a test replaces the method
    "rq": partial(other_tasks.queue.enqueue, other_tasks.rq_label),
    "dramatiq": other_tasks.dramatiq_label.send,
    "huey": other_tasks.huey_label,
    "django": other_tasks.django_label.enqueue,
    "patient": celery_tasks.label_patiently.delay,
    "hasty": celery_tasks.label_hastily.delay,
    "delayed": lambda pk: celery_tasks.label_parcel.apply_async([pk], countdown=60),
    "on_commit": lambda pk: transaction.on_commit(partial(celery_tasks.label_parcel.delay, pk)),
}
SENDERS["mocked"] = SENDERS["celery"]


@transaction.atomic
def ship(request, sender):
    parcel = Parcel.objects.create()
    SENDERS[sender](str(parcel.pk))
    return HttpResponse()


@transaction.atomic
def approve(request, pk):
    Invoice.objects.filter(pk=pk).update(is_approved=True)
    celery_tasks.label_invoice.delay(pk)
    return HttpResponse()


urlpatterns = [path("approve/<int:pk>", approve), *(path(f"ship/{name}", ship, {"sender": name}) for name in SENDERS)]
