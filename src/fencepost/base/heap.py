"""Finds objects that no library keeps a list of."""

import _io
import gc
import posix
from collections.abc import Mapping
from typing import Any


def instances_of(*bases: type) -> list[Any]:
    """This reads the whole heap, but unlike ``gc.get_objects`` writes to none of the pages that a fork shares."""
    classes = list(bases)
    for each in classes:
        classes += type.__subclasses__(each)
    gc.unfreeze()  # frozen objects would not be found
    return [each for each in gc.get_referrers(*classes) if issubclass(type(each), bases)]


def patch_all_modules(replacements: Mapping[Any, object]) -> None:
    """Like ``patched_everywhere``, for the rest of a fork.

    A loop over all globals would count a reference to each, and so copy most pages that the fork shares.
    """
    types = {type(original) for original in replacements}  # other values may not be hashable
    gc.unfreeze()  # as above
    for namespace in gc.get_referrers(*replacements):
        is_of_module = type(namespace) is dict and "__spec__" in namespace
        if not is_of_module or namespace is vars(posix) or namespace is vars(_io):
            continue
        for name, value in list(namespace.items()):
            if type(value) in types and value in replacements:
                namespace[name] = replacements[value]
