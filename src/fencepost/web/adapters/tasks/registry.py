"""The adapters for task queues."""

from fencepost.web.adapters.tasks import celery, django_tasks, dramatiq, huey, rq

QUEUES = (celery, django_tasks, dramatiq, huey, rq)
