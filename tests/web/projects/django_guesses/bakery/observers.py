import inspect
import logging

from bakery.models import Oven


def fee(cents):
    return cents // 100


def is_only_oven(oven):
    return Oven.objects.exclude(pk=oven.pk).first() is None


def log(stacklevel):
    logging.getLogger("bakery").warning("baked", stacklevel=stacklevel)


async def name_of_caller(depth):
    return inspect.stack()[depth].function
