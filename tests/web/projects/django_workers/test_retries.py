import pytest
from depot import other_tasks, retried_tasks


@pytest.mark.parametrize("name", ["id_as_key", "counted", "new_arguments", "fifth_attempt", "lost"])
def test_celery(pk, name):
    getattr(retried_tasks, name).apply().get()


def test_rq(pk):
    other_tasks.queue.enqueue(retried_tasks.returns_retry)
