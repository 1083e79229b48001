import contextlib
import fcntl
import os
from pathlib import Path

from celery import Celery, Task
from django.core.cache import cache
from django.db import transaction
from django.db.models import F

from depot import bank, billing, locks
from depot.models import Invoice, Parcel

app = Celery(broker="memory://")
app.conf.task_always_eager = True


@app.task
def early_ack(pk):
    billing.collect(pk)


@app.task
def nightly(pk):
    billing.collect(pk)


def collect_under_row_lock(pk, key=None):
    with transaction.atomic():
        if not Invoice.objects.select_for_update().get(pk=pk).is_paid:
            bank.charge(pk, idempotency_key=key)
            Invoice.objects.filter(pk=pk).update(is_paid=True)


@app.task
def locked_early_ack(pk):
    collect_under_row_lock(pk)


@app.task(acks_late=True)
def late_ack(pk):
    collect_under_row_lock(pk)


@app.task(acks_late=True)
def late_ack_with_key(pk):
    collect_under_row_lock(pk, key=f"invoice-{pk}")


@app.task(acks_late=True)
def count_reminder(pk):
    Invoice.objects.filter(pk=pk).update(reminders=F("reminders") + 1)


@app.task(autoretry_for=(Exception,))
def retried(pk):
    collect_under_row_lock(pk)


def create_parcel(pk):
    if not Parcel.objects.filter(pk=f"{pk:032}").exists():
        Parcel.objects.create(pk=f"{pk:032}")


@app.task
def collides(pk):
    create_parcel(pk)


@app.task(autoretry_for=(Exception,))
def collides_and_retries(pk):
    create_parcel(pk)


class LockingTask(Task):
    def __call__(self, *args, **kwargs):
        if not cache.add(self.name, 1, timeout=60):
            raise self.retry(countdown=5)
        try:
            return super().__call__(*args, **kwargs)
        finally:
            cache.delete(self.name)


@app.task(base=LockingTask)
def cache_lock(pk):
    billing.collect(pk)


@app.task
def file_lock(pk):
    with open("billing.lock", "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        billing.collect(pk)


@app.task(acks_late=True)
def pid_lock(pk):
    lock = Path("billing.pid")
    with contextlib.suppress(OSError):
        os.kill(int(lock.read_text()), 0)
        return
    lock.write_text(str(os.getpid()))
    billing.collect(pk)
    lock.unlink()


@app.task
def mocked_lock(pk):
    with locks.billing_lock():
        billing.collect(pk)


@app.task
def label_parcel(pk):
    billing.label(pk)


@app.task(autoretry_for=(Parcel.DoesNotExist,), max_retries=1)
def label_patiently(pk):
    billing.label(pk)


@app.task(autoretry_for=(Parcel.DoesNotExist,), max_retries=1, default_retry_delay=0)
def label_hastily(pk):
    billing.label(pk)


@app.task
def label_invoice(pk):
    invoice = Invoice.objects.get(pk=pk)
    invoice.label = "printed"
    invoice.save()
