"""``fencepost chaos --cluster``: two machines, each a network namespace of its own, do the work; one of them dies."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

WORKER = Path(__file__).parents[2] / "worker.py"
PORT = 18786
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("ip"), reason="needs root, and the command ip")


def ip(*words: object) -> None:
    subprocess.run(["ip", *map(str, words)], check=True)  # noqa: S603, S607 - our own command


@pytest.fixture
def machines(tmp_path: Path) -> Iterator[list[subprocess.Popen[str]]]:
    """A scheduler here, and a worker on each of two machines; the workers."""
    with ExitStack() as stack:

        def start(kind: str, *words: object, inside: str = "") -> subprocess.Popen[str]:
            command = [sys.executable, "-m", f"distributed.cli.dask_{kind}", *map(str, words)]
            where = ["ip", "netns", "exec", inside] if inside else []
            started = subprocess.Popen([*where, *command], stderr=subprocess.PIPE, text=True, cwd=tmp_path)  # noqa: S603
            process = stack.enter_context(started)
            stack.callback(process.terminate)
            assert process.stderr
            ready = "Scheduler at" if kind == "scheduler" else "Registered to"
            assert any(ready in line for line in process.stderr), kind
            return process

        start("scheduler", "--port", PORT, "--no-dashboard")
        workers = []
        for number in (1, 2):
            name, net = f"fencepost{number}", f"10.213.{number}"
            ip("netns", "add", name)
            stack.callback(ip, "netns", "delete", name)
            ip("link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
            ip("address", "add", f"{net}.1/24", "dev", name)
            ip("link", "set", name, "up")
            for words in (
                ("address", "add", f"{net}.2/24", "dev", "eth0"),
                ("link", "set", "eth0", "up"),
                ("link", "set", "lo", "up"),
            ):
                ip("-n", name, *words)
            options = ("--nthreads", 1, "--no-nanny", "--no-dashboard", "--host", f"{net}.2")
            workers.append(start("worker", f"tcp://{net}.1:{PORT}", *options, inside=name))
        yield workers


def test_a_machine_that_dies_costs_nothing_but_time(machines: list[subprocess.Popen[str]], tmp_path: Path) -> None:
    command = [sys.executable, "-m", "fencepost", "chaos", str(WORKER), "--technique", "kill", "--minutes", "0.08"]
    command += ["--cluster", f"tcp://127.0.0.1:{PORT}", "--results", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as campaign:  # noqa: S603
        assert campaign.stdout
        assert campaign.stdout.readline().endswith("2 at a time\n")
        machines[0].kill()
        said = campaign.stdout.read()
    assert campaign.returncode == 0, said
    assert "processes killed" in said
    assert said.endswith("verdict: valid\n")
