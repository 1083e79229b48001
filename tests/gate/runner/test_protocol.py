"""Every message arrives as it was sent."""

from dataclasses import replace

import pytest

from fencepost.gate.results import Check, Citation, Finding, Reproduction, Result, StateRow, Status
from fencepost.gate.runner.protocol import LoadFailure, Ready, TechniqueInfo, decode, encode
from fencepost.gate.settings import RunSettings
from fencepost.gate.stats import SCENARIOS, Stat, Stats
from tests.gate.report.samples import LOST_UPDATE

FINDING = Finding(
    diagnostic=replace(LOST_UPDATE, notes=["the file is not locked"]),
    reproduction=Reproduction.NOT_SHOWN,
    clauses=[Citation("A write is kept.", "the README")],
    state=[StateRow("1", "2")],
    files={"queue.db": b"\x00\xff\n"},
)


@pytest.mark.parametrize(
    "message",
    [
        RunSettings(exercise="worker", database="redis://127.0.0.1", keep=True),
        Ready([Check("kill", "short")], [Check("stopped", "1")], {"kill": TechniqueInfo("Kills.", in_chaos=True)}),
        Check("replay", "1-of-1", seed=3, variants=("LeaseQueue(jobs=1)",)),
        Result(Status.PASSED),
        Result(Status.FAILED, LOST_UPDATE.message, ["put(2)", "get()"], FINDING),
        LoadFailure("two\nlines", ["# why"]),
    ],
)
def test_a_message_is_one_line_that_decodes_to_an_equal_message(message):
    line = encode(message)
    assert line.splitlines() == [line.removesuffix("\n")]
    assert decode(line) == message


def test_stats_keep_their_order_and_their_zeros():
    counts = [(Stat("processes killed", singular="process killed"), 0), (SCENARIOS, 2)]
    result = Result(Status.PASSED, stats=Stats(dict(counts)))
    assert list(decode(encode(result)).stats.items()) == counts
