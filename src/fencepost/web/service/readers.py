"""Keeps the checkpoints of the readers, and chooses the notes about which they are asked.

A reader may come from any test, so a job with notes waits until all tests and all other jobs have ended. Each reader
and each waiting job keeps a fork of the test process alive, so both are bounded.

Invariants
----------
- Which readers are kept depends only on the order in which they are added.
- Which notes are kept does not depend on any order: they are the least by a total order, so one that has been left out
  would never get back in.
"""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import OpenNote, Review
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.replay.checkpoint import branch_of

MAX_READERS = 16
"""How many readers are kept. In a large suite, each idle fork comes to take about 70 MB."""
MAX_NOTES = 12
"""How many notes may wait for the readers. Each keeps the forks of its job alive."""
READERS_PER_NOTE = 3
"""How many readers are asked about one note. Each costs about as much as two schedules."""


class _Reader(NamedTuple):
    recording: RecordedUnit
    checkpoint: Channel


class Readers:
    """At most one reader for each endpoint, chosen so that they use as many tables as possible."""

    def __init__(self) -> None:
        self.missed: set[str] = set()
        """The endpoints that a review would have asked, if they had not been released."""
        self._kept: dict[str, _Reader] = {}
        self._released: set[str] = set()

    @property
    def idle_forks(self) -> int:
        return len(self._kept.keys() - self._released)

    def release_one(self) -> None:
        endpoint = self._most_redundant(self._kept.keys() - self._released)
        self._released.add(endpoint)
        self._kept[endpoint].checkpoint.close()

    def add(self, recording: RecordedUnit, checkpoint: Channel) -> None:
        """Keep a reader or close its checkpoint. At one endpoint, the one stays that has found most to read."""
        endpoint = recording.endpoint
        if known := self._kept.get(endpoint):
            if _filled_tables(recording) <= _filled_tables(known.recording):
                checkpoint.close()
                return
            known.checkpoint.close()
        self._kept[endpoint] = _Reader(recording, checkpoint)
        self._released.discard(endpoint)
        if len(self._kept) > MAX_READERS:
            self._kept.pop(self._most_redundant(self._kept)).checkpoint.close()

    def review_of(self, notes: Iterable[OpenNote], request: RecordedUnit) -> Review:
        endpoints = {}
        for note in notes:
            best = self._best_for(note, request)
            endpoints[note] = [endpoint for endpoint in best if endpoint not in self._released]
            self.missed |= self._released.intersection(best)
        needed = sorted({endpoint for each in endpoints.values() for endpoint in each})
        return Review([self._kept[endpoint].recording for endpoint in needed], endpoints)

    def branch(self, reader: RecordedUnit) -> Channel:
        return branch_of(self._kept[reader.endpoint].checkpoint)

    def _best_for(self, note: OpenNote, request: RecordedUnit) -> list[str]:
        """Return the endpoints to ask about a note of this request. Those that only read go first."""
        suitable = [
            reader
            for reader, _ in self._kept.values()
            if reader.used_among(note.tables) and reader.endpoint not in note.asked
            if reader.snapshot.schema == request.snapshot.schema
        ]
        tables = note.tables | request.written_tables
        suitable.sort(key=lambda each: (bool(each.written_tables), -len(each.used_among(tables)), each.endpoint))
        return [reader.endpoint for reader in suitable[:READERS_PER_NOTE]]

    def _most_redundant(self, endpoints: Iterable[str]) -> str:
        """Return the endpoint whose rarest table has the most readers. One that writes goes before all others."""
        readers = [self._kept[endpoint].recording for endpoint in endpoints]
        counts = Counter(table for reader in readers for table in reader.used_tables)

        def redundancy(reader: RecordedUnit) -> tuple[bool, int, str]:
            return bool(reader.written_tables), min(counts[table] for table in reader.used_tables), reader.endpoint

        return max(readers, key=redundancy).endpoint


def chosen_notes(notes: Iterable[OpenNote]) -> set[OpenNote]:
    """Return the first note of each of the first ``MAX_NOTES`` causes."""
    firsts: dict[tuple[str, ...], OpenNote] = {}
    for note in sorted(notes):
        firsts.setdefault(note.cause, note)
    return set(list(firsts.values())[:MAX_NOTES])


def _filled_tables(reader: RecordedUnit) -> int:
    return len(reader.used_among(name for name, table in reader.snapshot.tables.items() if table.rows))
