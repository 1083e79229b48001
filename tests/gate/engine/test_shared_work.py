"""Several processes go through one computation, and each task is done once."""

import os
import signal
from functools import partial

from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.shared_work import SharedWork


def holding(shared, key):
    """Return a process that has begun a task, and gives it the next message as its result."""

    def task(pipe):
        pipe.send("begun")
        return pipe.recv()

    fork = Fork(lambda pipe: shared.result_of_first({key: partial(task, pipe)}))
    assert fork.receive() == "begun"
    return fork


def test_alone_a_process_does_only_the_first_task_and_only_once(tmp_path):
    done = []
    tasks = {key: lambda key=key: done.append(key) or key.upper() for key in "abc"}
    assert [SharedWork(tmp_path).result_of_first(tasks) for _ in range(2)] == ["A", "A"]
    assert done == ["a"]


def test_while_its_task_is_taken_a_process_does_the_later_ones(tmp_path):
    shared = SharedWork(tmp_path)
    with holding(shared, "a") as other:
        tasks = {"a": lambda: "mine", "b": lambda: "early", "c": lambda: other.pipe.send("theirs")}
        assert shared.result_of_first(tasks) == "theirs"
    assert shared.result_of_first({"b": lambda: "late"}) == "early"


def test_the_task_of_a_killed_process_is_done_by_another(tmp_path):
    shared = SharedWork(tmp_path)
    with holding(shared, "a") as other:
        assert shared.result_of_first({"a": lambda: "mine", "b": lambda: os.kill(other.pid, signal.SIGKILL)}) == "mine"
