from dataclasses import dataclass
from functools import partial

from django.db.models import F

from mill.models import Farmer, Sack


@dataclass(slots=True)
class Counter:
    farmers: list

    def __getattr__(self, name):
        def hand_out(kilos):
            if self.farmers[0].flour < kilos:
                raise ValueError("not enough flour")
            Farmer.objects.update(flour=F("flour") - kilos)

        return partial(hand_out, {"small_bag": 5}[name])


async def weigh(sack):
    sack.kilos += 1
    await sack.asave()


def lend_under_lock():
    farmer = Farmer.objects.select_for_update().get()
    Farmer.objects.update(debt=farmer.debt + 1)


def add_fee():
    Farmer.objects.update(debt=Farmer.objects.get().debt + 2)


def add_opening_balance():
    Farmer.objects.update(debt=Farmer.objects.get().debt + 3)


def first_sack(farmer):
    return Sack.objects.filter(farmer=farmer).first() or Sack.objects.create(farmer=farmer)


def waive(*, is_due):
    if is_due:
        Farmer.objects.update(debt=0)
