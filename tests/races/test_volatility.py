import pytest

from fencepost.races.volatility import Mask, Place, Sample, Volatility, anonymous


def test_a_clock_that_ticks_within_an_execution_is_still_a_time():
    place = Place("purchase", "epoch")
    now = 1_800_000_000
    volatility = Volatility(range(0))
    volatility.learn([Sample(place, str(now), now)] * 2, [Sample(place, str(now + tick), now) for tick in (0, 1)])
    assert volatility.masks == {place: Mask.PARTS}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("ORD-0700000001", "ORD-0<new>"),
        ("invoice700000001.pdf", "invoice<new>.pdf"),
        ("v1.700000001a", "v1.<new>a"),
        ("2027700000001", "2027<new>"),
        ("700000002700000001", "<new><new>"),
        ("invoice700000003.pdf", "invoice700000003.pdf"),
        ("1700000001", "1700000001"),
    ],
)
def test_an_id_that_was_drawn_is_recognized_within_a_text(text, expected):
    sample = Sample(Place("sale", "code"), text, time=0, drawn_ids={700_000_001, 700_000_002})
    assert Volatility(range(700_000_001, 700_100_000)).masked(sample, anonymous) == expected
