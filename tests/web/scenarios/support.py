"""Handwritten members of a pool, and a summary of what a run has found."""

from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

from fencepost.web.data.footprints import Footprint
from fencepost.web.data.results import pair_of
from fencepost.web.service.pool import Member, Pool
from tests.web.conftest import Outcome


def contentions(outcome: Outcome) -> list[tuple[Any, ...]]:
    """Return what each finding and each note is about. A list would show one that is reported twice."""
    found = [
        (finding["endpoints"][0], finding["symptom"], finding["subject"], finding["contest"])
        for finding in outcome.report["findings"]
    ]
    return sorted(found, key=lambda each: each[0])


class Checkpoint:
    is_open = True

    def close(self) -> None:
        self.is_open = False


def member_with(endpoint: str, footprint: Footprint, *, is_partner: bool = False) -> Member:
    recording = SimpleNamespace(
        endpoint=endpoint, test=endpoint, is_partner=is_partner, is_discovered=False, is_refused=False
    )
    return Member(recording, Checkpoint(), is_other_payload=False, footprint=footprint)


def chosen_by(pool: Pool, members: Iterable[Member]) -> list[Any]:
    chosen = []
    for step in [*(pool.add(member) for member in members), pool.drain()]:
        for choice in step:
            assert all(member.checkpoint.is_open for member in choice)
            chosen.append(pair_of(*(member.recording.endpoint for member in choice)))
    return chosen
