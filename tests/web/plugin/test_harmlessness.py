"""The plugin changes no test result, and leaves nothing behind however it ends."""

import contextlib
import os
import signal
import threading
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from fencepost.base.host.process_trees import is_alive
from fencepost.storage.postgres.connection import Client
from fencepost.storage.postgres.server import choose_server
from fencepost.storage.sql.dialects import SQLITE
from fencepost.web.data.channel import Channel
from fencepost.web.data.obstacles import Aborted
from fencepost.web.execution import branches, replayer
from fencepost.web.recording import recorder, traces
from fencepost.web.replay import checkpoint
from tests.waiting import eventually
from tests.web.replays import in_replay

pytestmark = pytest.mark.essential


@pytest.mark.slow
def test_sensitive_tests_pass_and_harmful_views_are_not_examined(project):
    outcome = project("django_hazards").run("test_visits.py")
    assert "9 passed" in outcome.output
    assert outcome.examined == {
        "POST /visit",
        "POST /upload",
        "POST /export",
        "POST /claim_with_add",
        "POST /claim_with_get_and_set",
    }
    assert outcome.symptoms() == {"POST /claim_with_get_and_set": {"accepted-twice"}}
    export = outcome.directory / "visits" / "export.csv"
    assert export.read_text() == "once\nunbuffered\n"
    assert outcome.obstacles("POST /export_unbuffered")[0].startswith(f"writes the file {export} (visits/views.py:")
    assert "help: a replay is stopped before it writes a real file" in outcome.output
    assert outcome.obstacles("POST /announce")[0].startswith("uses a connection to 127.0.0.1:")


def processes_in(directory):
    """A checkpoint is not a descendant of pytest."""
    return [process for process in psutil.process_iter(["cwd"]) if process.info["cwd"] == str(directory)]


def marker_of_hanging_replay(directory):
    for process in processes_in(directory):
        with contextlib.suppress(psutil.NoSuchProcess):
            for file in process.open_files():
                if file.path.endswith(".hanging"):
                    return Path(file.path)
    return None


def databases():
    with contextlib.closing(Client(choose_server(None).connect)) as client:
        return {name for (name,) in client.query("SELECT datname::text FROM pg_database")}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("victim", "number"),
    [
        ("pytest", signal.SIGINT),
        pytest.param("pytest", signal.SIGTERM, marks=pytest.mark.slow),
        ("pytest", signal.SIGKILL),
        ("examiner", signal.SIGKILL),
    ],
)
def test_nothing_is_left_of_a_hanging_replay(project, victim, number):
    hazards = project("django_hazards")
    process = hazards.start("--fencepost", "test_hanging.py")
    marker = eventually(lambda: process.poll() is not None or marker_of_hanging_replay(hazards.directory))
    assert marker.stem in databases()
    processes = processes_in(hazards.directory)
    if victim == "pytest":
        process.send_signal(number)
    else:
        next(each for each in processes if "examiner.process" in " ".join(each.cmdline())).send_signal(number)

    output, _ = process.communicate()
    eventually(lambda: not any(map(is_alive, processes)))
    assert process.returncode not in (0, 1), output
    assert not marker.parents[1].exists()
    assert {name for name in databases() if name.startswith(marker.stem.rsplit("_", 2)[0])} == set()


def test_a_fork_that_hangs_in_a_lock_does_not_hang_the_test(monkeypatch):
    monkeypatch.setattr(checkpoint, "DETACH_TIMEOUT_S", 0)

    def record(_link):
        lock = threading.Lock()
        lock.acquire()
        os.register_at_fork(after_in_child=lock.acquire)
        with contextlib.closing(checkpoint.Checkpoint(None, {})) as hanging, pytest.raises(Aborted, match="hangs"):
            hanging.wait_until_detached()
        return psutil.Process().children()

    assert in_replay(record).value == []


@pytest.mark.parametrize("method", ["prepare", "create_tables"])
def test_the_examiner_does_not_wait_for_a_silent_checkpoint(monkeypatch, method):
    monkeypatch.setattr(branches, "SILENCE_TIMEOUT_S", 0)
    ours, theirs = Channel.pair()
    silent = replayer.Replayer(SimpleNamespace(snapshot=None, session=1), ours)
    with contextlib.closing(theirs), contextlib.closing(silent), pytest.raises(Aborted, match="hangs"):
        getattr(silent, method)("a setup")


def test_a_bug_in_the_recorder_is_reported_and_not_raised(monkeypatch):
    monkeypatch.setattr(traces.RequestTrace, "add", lambda *_, **__: 1 / 0)
    watcher = recorder.Recorder()
    unit = {"kind": None, "discovered": None, "before_checkpoint": lambda: None}
    with watcher.record(SimpleNamespace(**unit, endpoint="POST /a", is_expected_to_write=True, outcome=None)):
        watcher.trace(SimpleNamespace(sql="", dialect=SQLITE, is_set_up=False))
    with watcher.record(SimpleNamespace(**unit)):
        pass
    assert "ZeroDivisionError" in str(watcher.results.endpoints["POST /a"].obstacles)
    assert "AttributeError" in str(watcher.results.failures)
