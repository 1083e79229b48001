"""A power cut for real: the queue lies on an ext4 of its own, and the device is copied while the queue is at work. What
the copy holds is what a cut leaves on a disk that has lost nothing it was given.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
PROGRAM = """
import contextlib, os, sqlite3, subprocess, sys
import worker

def sh(*command):
    subprocess.run(command, check=True, capture_output=True)

if sys.argv[1] == "no sync":
    worker._sync_folder = lambda con: None
sh("mount", "--make-rprivate", "/")
for folder in ("disk", "after"):
    os.mkdir(folder)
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


def can_mount(folder: Path) -> bool:
    """Whether there are mount namespaces and loop devices, and whether we may use them."""
    if os.getuid() != 0 or not shutil.which("mkfs.ext4") or not shutil.which("unshare"):
        return False
    (folder / "try").write_bytes(bytes(1 << 20))
    command = "mkfs.ext4 -q -F try && mkdir tried && mount -o loop try tried && umount tried"
    return subprocess.run(["unshare", "-m", "sh", "-c", command], cwd=folder, capture_output=True).returncode == 0  # noqa: PLW1510, S603, S607


@pytest.mark.parametrize(("sync", "lost"), [("sync", [0] * 5), ("no sync", [1] * 5)])
def test_what_returned_is_there_after_a_power_cut(sync: str, lost: list[int], tmp_path: Path) -> None:
    if not can_mount(tmp_path):
        pytest.skip("only root can mount an ext4 of its own, where there are loop devices")
    command = ["unshare", "-m", sys.executable, "-c", PROGRAM, sync]
    path = os.environ | {"PYTHONPATH": str(ROOT / "src")}
    done = subprocess.run(command, cwd=tmp_path, env=path, capture_output=True, text=True, check=False)  # noqa: S603
    assert (done.stderr, [int(line) for line in done.stdout.split()]) == ("", lost)
