"""Runs the cases of one library: ``python harness.py LIBRARY worker|adapter``. Start it again if it gets killed.

Each attempt appends a line to the log of its case. The cases run one after the other, so a kill affects only one.
"""

import contextlib
import importlib
import os
import pickle
import signal
import sys
from pathlib import Path

from fencepost.web.data.units import Production, Retry

LIBRARY, MODE = sys.argv[1:]
PORT = int(os.environ["VALKEY_PORT"])
URL = f"redis://127.0.0.1:{PORT}"


def log(case, message_id, state):
    """Return whether this is the first attempt."""
    with Path(f"{case}.log").open("a") as file:
        is_first = file.tell() == 0
        print(message_id, state, file=file)
    return is_first


def remaining(cases):
    return [case for case in cases if not Path(f"{case}.log").exists()]


def kill_process():
    os.kill(os.getpid(), signal.SIGKILL)


def kill_worker():
    os.killpg(0, signal.SIGKILL)


def finish():
    Path("finished").touch()
    kill_worker()


class FileBroker:
    def __init__(self, case):
        self.path = Path(f"{case}.messages")

    def take(self):
        return pickle.loads(self.path.read_bytes()) if self.path.exists() else ()  # noqa: S301 - our own file

    def keep(self, messages, **_):
        self.path.write_bytes(pickle.dumps(messages))

    wait_for_retry = keep


def replay(cases, case):
    """Replay in a fork at the moment of recording, and after a kill again if the adapter says so."""
    pid = os.getpid()

    def is_killed(call):
        if os.fork() == 0:
            os.setsid()
            with contextlib.suppress(Exception):
                call.replay(Production({}, None, FileBroker(case)))
            os._exit(0)
        return os.WIFSIGNALED(os.wait()[1])

    def record(call):
        if os.getpid() != pid:
            return contextlib.nullcontext()
        if is_killed(call) and call.delivery.retry is Retry.AFTER_KILL:
            is_killed(call)
        os._exit(0)

    adapter = importlib.import_module(f"fencepost.web.adapters.tasks.{LIBRARY}")
    with adapter.hook(record, importlib.import_module(adapter.MODULES[0])):
        cases.run_in_test(case)
    os._exit(1)


def main():
    os.setsid()  # so that `kill_worker` reaches nothing else
    cases = importlib.import_module(f"{LIBRARY}_cases")
    if MODE == "worker":
        cases.work()
    else:
        for case in cases.CASES:
            if os.fork() == 0:
                replay(cases, case)
            os.wait()
    finish()


if __name__ == "__main__":
    main()
