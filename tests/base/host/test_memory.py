"""The memory that a container allows, and that a session takes."""

import subprocess
import sys

import psutil
import pytest

from fencepost.base.host import usable_cpus
from fencepost.base.host.memory import allowed_memory, memory_by_session


@pytest.mark.parametrize(
    ("membership", "files", "limit"),
    [
        ("0::/", {"memory.max": "300"}, 300),
        ("0::/ci/job", {"ci/job/memory.max": "max", "ci/memory.max": "300", "other/memory.max": "1"}, 300),
        ("0::/ci", {"ci/memory.max": "300", "ci/memory.high": "200"}, 200),
        ("5:cpu:/\n4:memory:/docker/a:b", {"memory/memory.limit_in_bytes": "300"}, 300),
        ("4:memory:/", {"memory/memory.limit_in_bytes": "9223372036854771712"}, None),
        ("", {}, None),
    ],
)
def test_the_lowest_limit_applies(membership, files, limit, tmp_path):
    write_cgroups(membership, files, tmp_path)
    assert allowed_memory(tmp_path) == (limit or psutil.virtual_memory().total)


@pytest.mark.parametrize(
    ("membership", "files", "cpus"),
    [
        ("0::/", {"cpu.max": "150000 100000"}, 2),
        ("0::/ci/job", {"ci/job/cpu.max": "max 100000", "ci/cpu.max": "10000 100000"}, 1),
        ("0::/", {"cpu.max": "9900000 100000"}, 64),
        ("5:cpu,cpuacct:/docker/a", {"cpu/cpu.cfs_quota_us": "300000", "cpu/cpu.cfs_period_us": "100000"}, 3),
        ("5:cpu,cpuacct:/", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, 64),
    ],
)
def test_a_quota_limits_the_cpus(membership, files, cpus, tmp_path, monkeypatch):
    monkeypatch.setattr("os.sched_getaffinity", lambda _pid: range(64), raising=False)
    write_cgroups(membership, files, tmp_path)
    assert usable_cpus(tmp_path) == cpus


def write_cgroups(membership, files, tmp_path):
    texts = {f"sys/fs/cgroup/{name}": f"{text}\n" for name, text in files.items()}
    for name, text in {"proc/self/cgroup": membership, **texts}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)


def test_the_machine_is_the_limit_if_the_cgroups_cannot_be_read(tmp_path):
    (tmp_path / "proc/self/cgroup").mkdir(parents=True)
    assert allowed_memory(tmp_path) == psutil.virtual_memory().total


def test_a_page_that_forks_share_counts_once():
    code = "import os; data = b'x' * 2**27; os.fork(); os.fork(); os.write(1, b'.'); os.read(0, 1)"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", code], start_new_session=True, **pipes) as process:  # noqa: S603 - our own command
        assert process.stdout.read(4) == b"...."
        assert 2**27 <= memory_by_session({process.pid}).total() < 2**28
