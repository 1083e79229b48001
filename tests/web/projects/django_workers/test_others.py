import pytest
import rq
from click.testing import CliRunner
from depot import other_tasks
from depot.jobs import Scheduler, renew, settle
from depot.models import Invoice
from django.core.management import call_command

CALLS = {
    "rq": lambda pk: other_tasks.queue.enqueue(other_tasks.rq_collect, pk),
    "rq_retried": lambda pk: other_tasks.queue.enqueue(other_tasks.rq_retried, pk, retry=rq.Retry(max=2)),
    "dramatiq": lambda pk: other_tasks.dramatiq_collect(pk),  # noqa: PLW0108 - like the others
    "huey": other_tasks.huey_collect,
    "huey_locked": lambda pk: other_tasks.huey_locked.call_local(pk),  # noqa: PLW0108 - like the others
    "django": other_tasks.django_collect.enqueue,
    "command": lambda pk: call_command("collect", pk),
    "click": lambda pk: CliRunner().invoke(settle, [str(pk)]),
    "function": renew,
    "method": Scheduler.tick,
}


@pytest.mark.parametrize("name", CALLS)
def test_it_collects(pk, name):
    CALLS[name](pk)
    assert Invoice.objects.get().is_paid
