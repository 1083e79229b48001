"""``fencepost chaos --cluster``, with network namespaces in place of machines."""

import os
import shutil
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest

from tests.cli.helpers import ROOT, start_interruptible

PORT = 18786
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("ip"), reason="needs root, and the command ip")


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True)  # noqa: S603, S607 - our own command


@contextmanager
def network_namespace(name, *, host_address, address):
    """Create a namespace that is connected to this one by a virtual cable."""
    ip("netns", "add", name)
    try:
        ip("link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
        ip("address", "add", f"{host_address}/24", "dev", name)
        ip("link", "set", name, "up")
        ip("-n", name, "address", "add", f"{address}/24", "dev", "eth0")
        ip("-n", name, "link", "set", "eth0", "up")
        ip("-n", name, "link", "set", "lo", "up")
        yield
    finally:
        ip("netns", "delete", name)


@contextmanager
def daemon(command, directory, *, ready_message):
    """Start a process, and wait until it has logged this message."""
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, cwd=directory) as process:  # noqa: S603
        try:
            assert any(ready_message in line for line in process.stderr), command
            yield process
        finally:
            process.terminate()


@pytest.fixture
def dask_workers(tmp_path):
    """Start a scheduler in this namespace, and yield two workers that have a namespace each."""
    with ExitStack() as stack:
        scheduler = [sys.executable, "-m", "distributed.cli.dask_scheduler", "--port", str(PORT), "--no-dashboard"]
        stack.enter_context(daemon(scheduler, tmp_path, ready_message="Scheduler at"))
        workers = []
        for number in (1, 2):
            name = f"fencepost{number}"
            host_address = f"10.213.{number}.1"
            address = f"10.213.{number}.2"
            stack.enter_context(network_namespace(name, host_address=host_address, address=address))
            worker = ["ip", "netns", "exec", name, sys.executable, "-m", "distributed.cli.dask_worker"]
            worker += [f"tcp://{host_address}:{PORT}", "--host", address]
            worker += ["--nthreads", "1", "--no-nanny", "--no-dashboard"]
            workers.append(stack.enter_context(daemon(worker, tmp_path, ready_message="Registered to")))
        yield workers


@pytest.mark.slow
def test_a_campaign_survives_the_death_of_a_machine(dask_workers, tmp_path):
    options = ["--technique", "kill", "--minutes", 0.08, "--cluster", f"tcp://127.0.0.1:{PORT}"]
    with start_interruptible(tmp_path, "chaos", ROOT / "worker.py", *options) as campaign:
        assert ", 2 at a time, " in campaign.stdout.readline()
        dask_workers[0].kill()
        output = campaign.stdout.read()
    assert campaign.returncode == 0, output
    assert "  kill  passed " in output
    assert output.endswith("verdict: valid\n")
