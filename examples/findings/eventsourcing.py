"""eventsourcing 9.5: the SQLite application recorder, which rejects a second event with the same version."""

from collections.abc import Iterator
from itertools import combinations
from uuid import UUID

from eventsourcing.persistence import StoredEvent
from eventsourcing.sqlite import SQLiteApplicationRecorder, SQLiteDatastore

from fencepost import Call, Model, Raised

Events = tuple[tuple[int, int], ...]  # (aggregate number, version) pairs


class Recorder(Model):
    empty: Events = ()
    probes = (Call("select_notifications", (1,)), Call("select_events", (1,)), Call("select_events", (2,)))

    def actions(self, _state: Events) -> Iterator[Call]:
        yield from self.probes
        for count in (1, 2):
            for events in combinations(((1, 1), (1, 2), (2, 1), (2, 2)), count):
                yield Call("insert_events", (events,))

    def insert_events(self, state: Events, events: Events) -> tuple[Events, object]:
        if set(events) & set(state):
            return state, Raised("IntegrityError")
        return state + events, tuple(range(len(state) + 1, len(state + events) + 1))

    def select_events(self, state: Events, aggregate: int) -> tuple[Events, object]:
        return state, tuple(sorted(version for number, version in state if number == aggregate))

    def select_notifications(self, state: Events, start: int) -> tuple[Events, object]:
        return state, tuple((id_, version) for id_, (_, version) in enumerate(state, 1) if id_ >= start)


MODEL = Recorder()


def open(path: str) -> SQLiteApplicationRecorder:
    recorder = SQLiteApplicationRecorder(SQLiteDatastore(path, lock_timeout=1))
    recorder.create_table()
    return recorder


def close(recorder: SQLiteApplicationRecorder) -> None:
    recorder.datastore.close()


def insert_events(recorder: SQLiteApplicationRecorder, events: Events) -> object:
    ids = recorder.insert_events([StoredEvent(UUID(int=number), version, "", b"") for number, version in events])
    return tuple(ids or ())


def select_events(recorder: SQLiteApplicationRecorder, aggregate: int) -> object:
    return tuple(event.originator_version for event in recorder.select_events(UUID(int=aggregate)))


def select_notifications(recorder: SQLiteApplicationRecorder, start: int) -> object:
    return tuple((event.id, event.originator_version) for event in recorder.select_notifications(start, limit=10))
