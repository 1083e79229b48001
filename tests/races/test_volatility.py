import pytest

from fencepost.races.volatility import Mask, Place, Sample, Volatility

pytestmark = pytest.mark.unit


def test_a_clock_that_ticks_within_an_execution_is_still_a_time():
    place = Place("purchase", "epoch")
    now = 1_800_000_000
    volatility = Volatility(range(0))
    volatility.learn([Sample(place, str(now), now)] * 2, [Sample(place, str(now + tick), now) for tick in (0, 1)])
    assert volatility.masks == {place: Mask.PARTS}
