"""A real power loss: the queue is on an ext4 of its own, whose device is copied while the queue is in use.

The copy is what a power loss leaves on a disk that has kept every block that it was given.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[4]
PROGRAM = """
import contextlib, os, sqlite3, subprocess, sys
from fencepost import worker

def sh(*command):
    subprocess.run(command, check=True, capture_output=True)

if sys.argv[1] == "no sync":
    worker._sync_directory = lambda con: None
sh("mount", "--make-rprivate", "/")
for directory in ("disk", "after"):
    os.mkdir(directory)
with open("device", "wb") as device:
    device.truncate(32 << 20)
sh("mkfs.ext4", "-q", "-F", "device")
sh("mount", "-o", "loop", "device", "disk")
try:
    with contextlib.closing(worker.open_queue("disk/queue.db")) as queue:
        os.sync()
        for number in range(5):
            assert worker.enqueue(queue, {"id": f"job{number}", "qty": 1}, 0, 60_000)
            sh("cp", "--sparse=always", "device", "copy")
            sh("mount", "-o", "loop", "copy", "after")
            try:
                with contextlib.closing(sqlite3.connect("after/queue.db")) as con:
                    print(number + 1 - con.execute("SELECT count(*) FROM jobs").fetchone()[0])
            finally:
                sh("umount", "after")
finally:
    sh("umount", "disk")
"""


def can_mount(directory):
    """Return whether this user can mount a loop device in a new mount namespace."""
    if os.getuid() != 0 or not shutil.which("mkfs.ext4") or not shutil.which("unshare"):
        return False
    (directory / "try").write_bytes(bytes(1 << 20))
    script = "mkfs.ext4 -q -F try && mkdir tried && mount -o loop try tried && umount tried"
    command = ["unshare", "-m", "sh", "-c", script]
    return subprocess.run(command, cwd=directory, capture_output=True, check=False).returncode == 0  # noqa: S603


@pytest.mark.slow
@pytest.mark.parametrize(("sync", "lost"), [("sync", [0] * 5), ("no sync", [1] * 5)])
def test_only_the_directory_sync_makes_acknowledged_jobs_survive_a_power_loss(sync, lost, tmp_path):
    if not can_mount(tmp_path):
        pytest.skip("only root can mount an ext4 of its own, where there are loop devices")
    command = ["unshare", "-m", sys.executable, "-c", PROGRAM, sync]
    environment = os.environ | {"PYTHONPATH": str(ROOT / "src")}
    run = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)  # noqa: S603
    assert run.stderr == ""
    assert [int(line) for line in run.stdout.split()] == lost
