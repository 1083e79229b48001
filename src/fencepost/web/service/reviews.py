"""Keeps the checkpoints of the readers, and plans which readers are asked about which notes.

For example, a race adds two bookings, which is a note. Another test has a page that loads the booking with ``get()``.
If that page fails after the race, the note becomes an error.

A reader may come from any test, so a job with notes waits until all tests and all other jobs have ended. Each reader
and each waiting job keeps a fork of the test process alive, so both are bounded. The findings stay with the examiner:
it tells the service the causes of its notes, and gets the readers for each cause in a ``Review``.

Invariants
----------
- Which readers are kept depends only on the order in which they are added.
- Which notes are chosen does not depend on any order: they are the least by a total order, so a note that has been left
  out would never get back in.
- At most ``MAX_READERS`` readers are kept, and at most ``MAX_NOTES`` causes wait for them.
"""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import NoteCause, OpenNote, Review
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import Results
from fencepost.web.replay.checkpoint import branch_of
from fencepost.web.service.backlog import Backlog, OpenJob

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

    @property
    def wanted_forks(self) -> int:
        return len(self._kept)

    def release_one(self) -> None:
        endpoint = self._most_redundant(self._kept.keys() - self._released)
        self._released.add(endpoint)
        self._kept[endpoint].checkpoint.close()

    def add(self, recording: RecordedUnit, checkpoint: Channel) -> None:
        """Keep a reader, or close its checkpoint.

        Of two readers at one endpoint, the one stays whose test had rows in more of its tables. A list of orders that
        was empty in its test has never shown an order, so it may not reach the code that a wrong order breaks.
        """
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
        assert len(self._kept) <= MAX_READERS

    def review_of(self, notes: Iterable[OpenNote], request: RecordedUnit) -> Review:
        """Choose the readers for the notes of a job. ``request`` is the first request of that job."""
        endpoints = {}
        for note in notes:
            best = self._best_for(note, request)
            endpoints[note.cause] = [endpoint for endpoint in best if endpoint not in self._released]
            self.missed |= self._released.intersection(best)
        needed = sorted({endpoint for each in endpoints.values() for endpoint in each})
        return Review([self._kept[endpoint].recording for endpoint in needed], endpoints)

    def branch(self, reader: RecordedUnit) -> Channel:
        return branch_of(self._kept[reader.endpoint].checkpoint)

    def _best_for(self, note: OpenNote, request: RecordedUnit) -> list[str]:
        """Return the endpoints of the best readers for a note of this request.

        A reader must use a table with wrong rows. Readers that write nothing go first, and then the readers that use
        most of the tables that are wrong, or that the request writes.
        """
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
        """Return the reader to give up first: one that writes, if any, and whose rarest table has the most readers.

        If one page shows orders, and another shows orders and refunds, the first page goes.
        """
        readers = [self._kept[endpoint].recording for endpoint in endpoints]
        counts = Counter(table for reader in readers for table in reader.used_tables)

        def redundancy(reader: RecordedUnit) -> tuple[bool, int, str]:
            return bool(reader.written_tables), min(counts[table] for table in reader.used_tables), reader.endpoint

        return max(readers, key=redundancy).endpoint


class ReviewPlanner:
    """Gives a ``Review`` to each job that waits for one, which makes the job active again."""

    def __init__(self, backlog: Backlog) -> None:
        self.readers = Readers()
        self._backlog = backlog
        self._released: dict[OpenNote, str] = {}
        """The chosen notes whose jobs could not wait for lack of memory, each with its endpoint."""

    @property
    def idle_forks(self) -> int:
        return len(self._waiting)

    @property
    def wanted_forks(self) -> int:
        return self.idle_forks + len(self._released)

    def release_one(self) -> None:
        """Let the job with the least promising notes end without readers."""
        open_job = max(self._waiting, key=lambda each: min(each.state.open_notes))
        self._released |= dict.fromkeys(open_job.state.open_notes, open_job.job.endpoint)
        open_job.review = Review()

    def plan(self, *, have_tests_ended: bool) -> None:
        """End the wait of each job whose readers are now certain.

        A job without a chosen note gets an empty review at once, so that its forks end. Any other job waits until no
        test can bring a better reader, and no active job can bring a better note.
        """
        waiting_notes = [note for each in self._waiting for note in each.state.open_notes]
        chosen = _chosen_notes([*self._released, *waiting_notes])  # a released note keeps its place
        self._released = {note: endpoint for note, endpoint in self._released.items() if note in chosen}
        is_choice_final = have_tests_ended and not self._backlog.active
        for open_job in self._waiting:
            notes = [note for note in open_job.state.open_notes if note in chosen]
            if is_choice_final or not notes:
                open_job.review = self.readers.review_of(notes, open_job.job.requests[0])

    def report_to(self, results: Results) -> None:
        results.omissions.update(f"the reader {endpoint}" for endpoint in self.readers.missed)
        results.omissions.update(f"the readers for a note at {endpoint}" for endpoint in self._released.values())

    @property
    def _waiting(self) -> list[OpenJob]:
        return [each for each in self._backlog.open if each.awaits_review]


def _chosen_notes(notes: Iterable[OpenNote]) -> set[OpenNote]:
    """Return the ``MAX_NOTES`` most promising notes, with at most one note for each cause."""
    firsts: dict[NoteCause, OpenNote] = {}
    for note in sorted(notes):
        firsts.setdefault(note.cause, note)
    return set(list(firsts.values())[:MAX_NOTES])


def _filled_tables(reader: RecordedUnit) -> int:
    return len(reader.used_among(name for name, table in reader.snapshot.tables.items() if table.rows))
