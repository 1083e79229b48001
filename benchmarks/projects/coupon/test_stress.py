import os

import pytest
from coupon import create_coupon, redeem
from stress import BugFound, stress


@pytest.mark.xfail(raises=BugFound, strict=True)
def test_a_coupon_is_redeemed_once():
    url = os.environ["STRESS_DATABASE"]
    actors = [lambda: redeem(url, "ann"), lambda: redeem(url, "bob")]
    stress(lambda: create_coupon(url), actors, lambda results: results.count(True) == 1)
