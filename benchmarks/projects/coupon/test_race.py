import pytest
from coupon import create_coupon, redeem

import fencepost


@pytest.mark.xfail(raises=fencepost.RaceFound, strict=True)
def test_a_coupon_is_redeemed_once(fencepost_postgres):
    url = fencepost_postgres
    create_coupon(url)
    fencepost.race(lambda: redeem(url, "ann"), lambda: redeem(url, "bob"))
