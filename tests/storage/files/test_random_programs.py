"""On random programs, the reduction by paths and locks loses no outcome."""

import fcntl
import itertools
import os
import random
from functools import partial
from pathlib import Path

import pytest

from fencepost.gate.engine.process_host import ProcessHost
from fencepost.schedules.footprints import Space
from tests.storage.brute_force import BrokenIndependence


class Client:
    """Each operation is one step. A client starts with a descriptor of "a", and gets another one by opening a file."""

    def __init__(self, handles):
        self._handles = handles
        self._open("a", 0)

    def _open(self, path, flags):
        self._descriptor = os.open(path, os.O_RDWR | flags)
        self._file = self._handles.enter_context(os.fdopen(self._descriptor, "r+b", buffering=0))

    def _use_descriptor(self, function, *args):
        return None if self._file.closed else function(self._descriptor, *args)

    def execute(self, name, path, other_path, value):
        operations = {
            "open": partial(self._open, path, 0),
            "create": partial(self._open, path, os.O_CREAT),
            "create_new": partial(self._open, path, os.O_CREAT | os.O_EXCL),
            "overwrite": partial(self._open, path, os.O_CREAT | os.O_TRUNC),
            "read": partial(self._use_descriptor, os.pread, 99, 0),
            "write": partial(self._use_descriptor, os.write, str(value).encode()),
            "seek_end": partial(self._use_descriptor, os.lseek, 0, os.SEEK_END),
            "links": partial(self._use_descriptor, lambda descriptor: os.fstat(descriptor).st_nlink),
            "close": self._file.close,
            "flock": partial(self._use_descriptor, fcntl.flock, fcntl.LOCK_EX),
            "flock_shared": partial(self._use_descriptor, fcntl.flock, fcntl.LOCK_SH),
            "try_flock": partial(self._use_descriptor, fcntl.flock, fcntl.LOCK_EX | fcntl.LOCK_NB),
            "unflock": partial(self._use_descriptor, fcntl.flock, fcntl.LOCK_UN),
            "lockf": partial(self._use_descriptor, fcntl.lockf, fcntl.LOCK_EX),
            "try_lockf": partial(self._use_descriptor, fcntl.lockf, fcntl.LOCK_EX | fcntl.LOCK_NB),
            "size": partial(os.path.getsize, path) if path not in DIRECTORIES else partial(os.path.isdir, path),
            "exists": partial(os.path.exists, path),
            "truncate": partial(os.truncate, path, value),
            "unlink": partial(os.unlink, path),
            "rename": partial(os.rename, path, other_path),
            "link": partial(os.link, path, other_path),
            "list": lambda: tuple(os.listdir(os.path.dirname(path) or ".")),
            "mkdir": partial(os.mkdir, path),
            "rmdir": partial(os.rmdir, path),
        }
        try:
            return operations[name]()
        except OSError as error:
            return error.strerror


DIRECTORIES = ("d", "e", "s")
TOPICS = {
    "content": ("read read write write seek_end overwrite open truncate size rename unlink", "a a b h"),
    "hard links": ("read write links link link unlink unlink rename truncate size open", "a b h new"),
    "names": ("create create_new exists unlink rename rename list list write", "a b new other"),
    "trees": ("mkdir rmdir rename rename list create_new exists unlink", "d e d/c d/new e/c s s/c s/new"),
    "flock": ("flock flock_shared try_flock try_flock unflock close close unlink rename create write", "a a h"),
    "lockf": ("lockf try_lockf try_lockf close close open read write", "a"),
}


def random_program(files, topic, seed):
    generator = random.Random(seed)
    names, paths = (words.split() for words in TOPICS[topic])
    lengths = generator.choice([(2, 2), (3, 2), (3, 2), (3, 3), (1, 1, 1), (2, 1, 1)])
    has_hard_link = generator.random() < 0.5
    values = itertools.count(10)
    clients = []

    def prepare():
        os.mkdir("d")
        for path in ("a", "b", "d/c"):
            Path(path).write_text(path)
        os.symlink("d", "s")
        if has_hard_link:
            os.link("a", "h")
        clients[:] = [Client(files.handles) for _ in lengths]

    def act(number, operations):
        return tuple(clients[number].execute(*operation) for operation in operations)

    def operation():
        return generator.choice(names), generator.choice(paths), generator.choice(paths), next(values)

    files.prepare = prepare
    return [partial(act, number, [operation() for _ in range(length)]) for number, length in enumerate(lengths)]


@pytest.mark.slow
@pytest.mark.parametrize("topic", TOPICS)
def test_the_reduction_loses_no_outcome_in_either_order_of_the_actors(files, topic):
    host = ProcessHost if topic == "lockf" else None
    for seed in range(3 if host else 12):
        actors = random_program(files, topic, seed)
        expected = files.brute_force(*actors, host=host).outcomes
        for outcomes in files.explore_in_both_orders(*actors, host=host):
            assert outcomes == expected, seed


def has_part(part, access):
    return access.space is Space.DATA and dict(access.region.where).get("part") == part


@pytest.mark.slow
@pytest.mark.parametrize(
    ("topic", "is_overlooked"),
    [
        pytest.param("content", partial(has_part, "content"), id="content"),
        pytest.param("names", partial(has_part, "name"), id="lookups"),
        pytest.param("trees", partial(has_part, None), id="changes of names"),
        pytest.param("flock", partial(has_part, "locks"), id="locks"),
        pytest.param("hard links", lambda access: "h" in dict(access.region.where).values(), id="hard links"),
    ],
)
def test_the_comparison_catches_a_broken_relation(files, topic, is_overlooked):
    def loses_an_outcome(seed):
        actors = random_program(files, topic, seed)
        broken = files.explore(*actors, independence=BrokenIndependence(is_overlooked))
        return broken.outcomes < files.explore(*actors).outcomes

    assert any(map(loses_an_outcome, range(100)))
