"""A storage in memory with registers and locks, which shows the scheduler apart from any real backend."""

import contextlib
import itertools
import random
from collections import defaultdict
from contextlib import ExitStack, closing, contextmanager
from functools import partial

from fencepost.schedules.actor import current_actor
from fencepost.schedules.footprints import OPAQUE, Access, Region, Space
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.threads import ThreadHost


class LockTimeout(Exception):
    pass


def data(key, *, writes):
    return Access(Space.DATA, Region.of("register", key=key), writes)


class Memory:
    def __init__(self):
        self.reset()

    def reset(self):
        self.values = defaultdict(int)
        self.locks = set()
        self.rows = []

    @contextmanager
    def step(self, text, *accesses):
        actor = current_actor()
        with actor.step(text):
            actor.touch(accesses)
            yield actor

    def get(self, key):
        with self.step(f"get {key}", data(key, writes=False)):
            return self.values[key]

    def put(self, key, value):
        with self.step(f"put {key}", data(key, writes=True)):
            self.values[key] = value

    def put_if_zero(self, key):
        with self.step(f"put_if_zero {key}", data(key, writes=True)):
            was_zero = not self.values[key]
            self.values[key] = 1
            return was_zero

    def double_all(self):
        with self.step("double_all", OPAQUE):
            for key in self.values:
                self.values[key] *= 2

    def insert(self, row):
        with self.step("insert", data(f"row {row}", writes=True), Access(Space.ORDER, Region("rows"), writes=True)):
            self.rows.append(row)

    def first_row(self):
        everything = Access(Space.DATA, Region("register"), writes=False)
        with self.step("first_row", everything, Access(Space.ORDER, Region("rows"), writes=False)):
            return tuple(self.rows[:1])

    def lock(self, name, *, can_time_out=True):
        region = Region.of("lock", name=name)
        with self.step(f"lock {name}") as actor:
            while name in self.locks:
                actor.touch([Access(Space.LOCK, region, writes=False)])
                if not actor.wait_for_lock(can_time_out=can_time_out):
                    raise LockTimeout
            actor.touch([Access(Space.LOCK, region, writes=True)])
            self.locks.add(name)

    def unlock(self, name):
        with self.step(f"unlock {name}", Access(Space.LOCK, Region.of("lock", name=name), writes=True)):
            self.locks.discard(name)

    @contextmanager
    def locked(self, name, **options):
        self.lock(name, **options)
        try:
            yield
        finally:
            self.unlock(name)

    def sleep(self):
        current_actor().note_sleep()

    @contextmanager
    def running(self, *functions):
        """Yield a ``Run`` of these functions."""
        with ExitStack() as stack:
            hosts = [stack.enter_context(closing(ThreadHost(function))) for function in functions]

            def run(choose):
                self.reset()
                return Scheduler().run(hosts, choose)

            yield run


def increment(memory, key="x"):
    memory.put(key, memory.get(key) + 1)


def random_program(memory, seed):
    generator = random.Random(seed)
    lengths = generator.choice([(2, 2), (3, 2), (3, 3), (1, 1, 1), (2, 1, 1), (2, 2, 1)])
    kinds = generator.choice(
        [("get", "put"), ("get", "put", "lock", "lock", "unlock"), ("insert", "insert", "first_row", "put", "double")]
    )
    unique = itertools.count(1)

    def execute(operations):
        results = [0]
        for kind, key, value, is_conditional in operations:
            if is_conditional and results[-1]:
                continue
            with contextlib.suppress(LockTimeout):
                results.append(
                    {
                        "get": partial(memory.get, key),
                        "put": partial(memory.put, key, value),
                        "lock": partial(memory.lock, key, can_time_out=value % 3 > 0),
                        "unlock": partial(memory.unlock, key),
                        "insert": partial(memory.insert, value),
                        "first_row": memory.first_row,
                        "double": memory.double_all,
                    }[kind]()
                )
        return tuple(results)

    def operation():
        return generator.choice(kinds), generator.choice("xxy"), next(unique), generator.random() < 0.2

    return [partial(execute, [operation() for _ in range(length)]) for length in lengths]
