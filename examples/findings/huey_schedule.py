"""huey 3.5: SqliteHuey's scheduler, which moves due tasks to the queue."""

from collections.abc import Iterator
from datetime import datetime
from threading import Event
from typing import NamedTuple

from huey import SqliteHuey
from huey.consumer import Scheduler

from fencepost import Call, Model


class State(NamedTuple):
    planned: tuple[str, ...] = ()
    queued: tuple[str, ...] = ()


class Schedule(Model):
    empty = State()
    probes = (Call("take"), Call("take"), Call("tick"), Call("take"), Call("take"))

    def actions(self, state: State) -> Iterator[Call]:
        yield from (Call("plan", (name,)) for name in "ab" if name not in (*state.planned, *state.queued))
        yield from (Call("tick"), Call("take"))

    def plan(self, state: State, name: str) -> tuple[State, None]:
        return state._replace(planned=(*state.planned, name)), None

    def tick(self, state: State) -> tuple[State, None]:
        return State((), state.queued + state.planned), None

    def take(self, state: State) -> tuple[State, str | None]:
        return state._replace(queued=state.queued[1:]), next(iter(state.queued), None)


MODEL = Schedule()


def open(path: str) -> SqliteHuey:
    huey = SqliteHuey("queue", filename=path)
    huey.remind = huey.task(name="remind")(str)
    return huey


def close(huey: SqliteHuey) -> None:
    huey.storage.close()


def plan(huey: SqliteHuey, name: str) -> None:
    huey.add_schedule(huey.remind.s(name, delay=60))


def tick(huey: SqliteHuey) -> None:
    stop_flag = Event()
    stop_flag.set()
    Scheduler(huey, stop_flag, interval=1, periodic=False).loop(datetime(2100, 1, 1))  # noqa: DTZ001 - huey uses naive datetimes


def take(huey: SqliteHuey) -> str | None:
    task = huey.dequeue()
    return task and task.args[0]
