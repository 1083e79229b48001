import requests
from celery import Celery

app = Celery(broker="memory://")
app.conf.task_always_eager = True


@app.task
def ship(order: int) -> None:
    """In production, a worker does this."""


def post_to_bank(url: str) -> None:
    requests.post(url, timeout=5)


def settle(order: int, idempotency_key: str | None = None) -> dict[str, str]:
    """Only ``fencepost_effects`` says that this has an effect."""
    return {"id": f"{order} {idempotency_key}"}


def send_text_message(order: int) -> None:
    raise NotImplementedError(order)  # the tests mock it
