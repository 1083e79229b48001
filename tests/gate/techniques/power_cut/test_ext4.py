"""The states that the simulation of ext4 allows."""

import stat
from random import Random

import pytest

from fencepost.gate.techniques.power_cut.events import (
    ROOT_DIRECTORY,
    AllSynced,
    FileChanged,
    FileSynced,
    Name,
    NamesChanged,
)
from fencepost.gate.techniques.power_cut.ext4 import BLOCK_BYTES, Ext4Disk, ext4_crash_states
from fencepost.storage.files.directory import Entry

OLD = 2
NEW = 3
BLOCK = b"x" * BLOCK_BYTES


def written(file, content):
    return FileChanged(Entry(stat.S_IFREG, content, 0, file))


def named(**files):
    return NamesChanged({Name(ROOT_DIRECTORY, name): file for name, file in files.items()})


def states_after(events, seed=0):
    """Return the contents by name of each disk that these events can leave, if "a" held "old" before them."""
    disk = Ext4Disk()
    for event in [written(OLD, b"old"), named(a=OLD), AllSynced(), *events]:
        disk.apply(event)
    snapshots = map(disk.after_power_loss, ext4_crash_states(disk, Random(seed), samples=20))
    return [{name: entry.content for name, entry in snapshot.items()} for snapshot in snapshots]


CREATED = [written(NEW, b""), named(new=NEW), written(NEW, b"new")]


@pytest.mark.parametrize(
    ("events", "name", "contents"),
    [
        pytest.param(CREATED, "new", {None, b"", b"new"}, id="new file"),
        pytest.param([*CREATED, FileSynced(NEW)], "new", {b"new"}, id="a sync commits the name"),
        pytest.param([*CREATED, named(new=None, a=NEW)], "a", {b"old", b"new"}, id="rename over a file"),
        pytest.param([*CREATED, named(new=None, b=NEW)], "b", {None, b"", b"new"}, id="rename to a new name"),
        pytest.param([written(OLD, b""), written(OLD, b"new")], "a", {b"old", b"", b"new"}, id="truncation"),
        pytest.param([written(OLD, b"old+")], "a", {b"old", b"old\0", b"old+"}, id="append within a block"),
        pytest.param([*CREATED[:2], written(NEW, 2 * BLOCK)], "new", {None, b"", BLOCK, 2 * BLOCK}, id="long append"),
        pytest.param([named(a=None), *CREATED, FileSynced(NEW)], "a", {None}, id="a sync commits earlier names"),
        pytest.param([*CREATED, FileSynced(OLD)], "new", {None, b"", b"new"}, id="a sync of a clean file"),
    ],
)
def test_a_file_has_only_the_contents_that_ext4_can_leave(events, name, contents):
    assert {state.get(name) for state in states_after(events)} == contents


@pytest.mark.parametrize("seed", range(10))
def test_names_reach_the_disk_in_order(seed):
    names = Random(seed).sample("bcdefgh", 5)
    states = states_after([named(**{name: OLD}) for name in names], seed)
    assert {frozenset(state) for state in states} == {frozenset(["a", *names[:count]]) for count in range(6)}
