"""What a request leaves to another thread is examined, or else the request is listed with the reason."""

import pytest

from fencepost.web.recording.unrecorded import UNRECORDED

LOST = "hands work to a thread that a fork of its test lacks (till.views.consume)"
ENDLESS = "leaves work to a thread that does not finish when it is replayed (till.views.<lambda>.<locals>.<lambda>)"


def obstacles_of(outcome):
    return {name: each["obstacles"] for name, each in outcome.report["endpoints"].items() if each["obstacles"]}


@pytest.mark.slow
def test_the_work_of_a_thread_is_examined_or_listed(project):
    outcome = project("django_threads").run("--fencepost-pairs=0", "-k", "not late")
    racy = {
        *(f"POST /awaited/{name}" for name in ("executor", "pool", "own_pool", "loop", "anyio", "asgiref")),
        *(f"POST /detached/{name}" for name in ("executor", "pool", "thread")),
    }
    assert obstacles_of(outcome) == {
        "POST /awaited/queue": [LOST],
        "POST /awaited/other_loop": [
            LOST.replace("till.views.consume", "asyncio.base_events.BaseEventLoop.run_forever")
        ],
        "POST /detached/queue": [LOST],
        "POST /detached/simple_queue": [LOST],
        "POST /detached/endless": [ENDLESS],
        "function till.views.consume": [str(UNRECORDED)],  # no handoff is followed through a `SimpleQueue`
    }
    assert outcome.examined == {*racy, "POST /awaited/correct"}
    lost_updates = [each for each in outcome.report["findings"] if each["symptom"] == "lost-update"]
    assert {name for each in lost_updates for name in each["endpoints"]} == racy


@pytest.mark.slow
def test_a_request_that_only_writes_after_its_response_is_listed(project):
    outcome = project("django_threads").run("-k", "late")
    reason = "only writes in another thread, after it has ended; let its test run that work at once"
    assert obstacles_of(outcome) == {f"POST /late/{name}": [reason] for name in ("executor", "pool", "thread", "queue")}
