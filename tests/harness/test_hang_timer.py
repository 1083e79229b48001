"""A call runs out of time if it sleeps or computes, but not while it waits for a busy machine."""

from types import SimpleNamespace

import psutil
import pytest

from chaos import hang_timer

pytestmark = pytest.mark.skipif(not psutil.LINUX, reason="only Linux tells sleeping from waiting")


@pytest.mark.parametrize(
    ("status", "cpu_s_per_tick", "wall_s_per_tick", "ticks"),
    [
        pytest.param(psutil.STATUS_SLEEPING, 0, 1, 10, id="sleeping"),
        pytest.param(psutil.STATUS_SLEEPING, 0, 3600, 10, id="the machine is suspended"),
        pytest.param(psutil.STATUS_RUNNING, 1, 1, 11, id="computing"),
        pytest.param(psutil.STATUS_RUNNING, 0.125, 1, 81, id="with an eighth of a CPU"),
        pytest.param(psutil.STATUS_RUNNING, 0, 1, None, id="waiting for a CPU"),
        pytest.param(psutil.STATUS_DISK_SLEEP, 0, 1, None, id="waiting for a disk"),
    ],
)
def test_the_ticks_until_a_call_counts_as_hung(monkeypatch, status, cpu_s_per_tick, wall_s_per_tick, ticks):
    now = SimpleNamespace(wall=0, user=0, system=0)
    monkeypatch.setattr(hang_timer, "TICK_S", 1)
    monkeypatch.setattr(hang_timer, "time", SimpleNamespace(monotonic=lambda: now.wall))
    monkeypatch.setattr(psutil, "Process", lambda _pid: SimpleNamespace(cpu_times=lambda: now, status=lambda: status))
    left = hang_timer.HangTimer(10)

    def tick():
        now.wall += wall_s_per_tick
        now.user += cpu_s_per_tick
        return left.has_run_out(1)

    assert next((count for count in range(1, 1000) if tick()), None) == ticks
