"""Coupons that may be used a limited number of times."""

# ruff: noqa: DJ008 - nobody displays these

from django.db import models, transaction


class Coupon(models.Model):
    uses = models.IntegerField()


class Redemption(models.Model):
    coupon = models.ForeignKey(Coupon, models.CASCADE)
    who = models.TextField()
    at = models.DateTimeField(auto_now_add=True)


def redeem(who: str) -> bool:
    """Two calls can both take the last use."""
    return _take(Coupon.objects.get(), who)


@transaction.atomic
def redeem_with_lock(who: str) -> bool:
    return _take(Coupon.objects.select_for_update().get(), who)


def _take(coupon: Coupon, who: str) -> bool:
    if coupon.uses == 0:
        return False
    coupon.uses -= 1
    coupon.save()
    Redemption.objects.create(coupon=coupon, who=who)
    return True
