"""What strace shows of a process is read alike, whatever its files and directories are called."""

import mmap
import os

import pytest

from fencepost.gate.building_blocks.strace import Message, wait_for_detach, wait_for_strace
from fencepost.gate.engine.fork import Fork
from fencepost.gate.techniques.power_cut.events import FileSynced, RangeSynced
from fencepost.gate.techniques.power_cut.recorder import record
from fencepost.gate.techniques.syscalls.injections import possible_injections, tracing
from tests.gate.techniques.support import needs_strace

NAMES = {
    "plain": "notes",
    "accent": "données",
    "not UTF-8": os.fsdecode(b"donn\xe9es"),
    "quotes": "a \"b\" 'c'",
    "backslashes": r"a\n\x41\\",
    "line breaks": "a\nb\rc\N{LINE SEPARATOR}d",
    "descriptor": "99<a>",
    "failure": "a = -1 b",
    "result": "a) = 7",
    "flags": "O_CREAT|RWF_SYNC",
}

pytestmark = [needs_strace, pytest.mark.slow, pytest.mark.parametrize("name", NAMES.values(), ids=list(NAMES))]


def use(file):
    descriptor = os.open(file, os.O_RDWR | os.O_CREAT | os.O_DSYNC)
    os.write(descriptor, b"abc")
    os.fsync(descriptor)
    mmap.mmap(descriptor, 3).flush()
    os.write(os.open(file, os.O_WRONLY), b"d")


def test_syscalls_finds_each_invocation(tmp_path, name):
    directory = tmp_path / name
    directory.mkdir()

    def run(pipe):
        wait_for_strace(pipe)
        use(directory / name)
        pipe.send(Message.FINISHED)
        wait_for_detach(pipe)

    with Fork(run) as fork, tracing(fork, tmp_path / "trace"):
        fork.receive()
    injections = possible_injections((tmp_path / "trace").read_text(), directory)
    assert [(each.syscall, each.invocation, each.path) for each in injections if each.kills] == [
        ("openat", 1, name),
        ("write", 1, name),
        ("fsync", 1, name),
        ("write", 2, name),
    ]


def test_power_cut_sees_each_sync(tmp_path, name):
    directory = tmp_path / name
    directory.mkdir()

    def run(pipe):
        wait_for_strace(pipe)
        use(directory / name)
        pipe.send(Message.FINISHED)

    with Fork(run) as fork:
        events = record(fork, directory).events
    syncs = [event for event in events if isinstance(event, FileSynced | RangeSynced)]
    file = syncs[0].file
    assert syncs == [RangeSynced(file, 0, 3), FileSynced(file), RangeSynced(file, 0, 3)]
