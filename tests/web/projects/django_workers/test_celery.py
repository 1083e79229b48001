from unittest import mock

import pytest
from depot import celery_tasks


@pytest.mark.parametrize(
    "name",
    [
        *("early_ack", "nightly", "locked_early_ack", "late_ack", "late_ack_with_key", "count_reminder"),
        *("retried", "collides", "collides_and_retries", "file_lock", "pid_lock"),
    ],
)
def test_eager(pk, name):
    getattr(celery_tasks, name).delay(pk).get()


def test_direct(pk):
    celery_tasks.cache_lock(pk)


def test_mocked_lock(pk):
    with mock.patch("depot.locks.billing_lock"):
        celery_tasks.mocked_lock(pk)
