import rq
from django.db.models import F

from depot import bank
from depot.celery_tasks import app
from depot.models import Invoice


def remind():
    Invoice.objects.update(reminders=F("reminders") + 1)


@app.task(name="id_as_key", bind=True, acks_late=True)
def id_as_key(self):
    bank.charge(1, idempotency_key=self.request.id)
    Invoice.objects.update(is_paid=True)


@app.task(name="counted", bind=True, autoretry_for=[Exception])
def counted(self):
    if not self.request.retries:
        remind()
    Invoice.objects.update(is_paid=True)


@app.task(name="new_arguments", bind=True)
def new_arguments(self, *, has_reminded=False):
    if not has_reminded:
        remind()
    try:
        Invoice.objects.update(is_paid=True)
    except Exception as error:
        raise self.retry(kwargs={"has_reminded": True}) from error


@app.task(name="fifth_attempt", bind=True, max_retries=4)
def fifth_attempt(self):
    if self.request.retries < self.max_retries:
        raise self.retry()
    remind()


@app.task(name="lost", retry_on_worker_lost=True)
def lost():
    remind()


def returns_retry():
    remind()
    try:
        Invoice.objects.update(is_paid=True)
    except Exception:  # noqa: BLE001 - as users write it
        return rq.Retry(max=1)
    return None
