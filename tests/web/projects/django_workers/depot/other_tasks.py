import dramatiq
import fakeredis
import rq
from django_tasks import task
from dramatiq.brokers.stub import StubBroker
from huey import MemoryHuey

from depot import billing

dramatiq.set_broker(StubBroker())
huey = MemoryHuey(immediate=True)
queue = rq.Queue(is_async=False, connection=fakeredis.FakeRedis())


def rq_collect(pk):
    billing.collect(pk)


def rq_retried(pk):
    billing.collect(pk)


@dramatiq.actor
def dramatiq_collect(pk):
    billing.collect(pk)


@huey.task()
def huey_collect(pk):
    billing.collect(pk)


@huey.task()
@huey.lock_task("billing")
def huey_locked(pk):
    billing.collect(pk)


@task()
def django_collect(pk):
    billing.collect(pk)


def rq_label(pk):
    billing.label(pk)


@dramatiq.actor(max_retries=0)
def dramatiq_label(pk):
    billing.label(pk)


@huey.task()
def huey_label(pk):
    billing.label(pk)


@task()
def django_label(pk):
    billing.label(pk)
