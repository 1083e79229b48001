"""How many random cases a run draws."""

import math
from dataclasses import dataclass

from hypothesis import Phase, settings


@dataclass
class Effort:
    """The value of ``--effort``. ``conftest.py`` sets it before the tests are imported."""

    factor: float = 1

    def scale(self, count: int) -> int:
        return math.ceil(count * self.factor)


EFFORT = Effort()


def examples(count: int) -> settings:
    """Return the settings for a test that draws this many examples at an effort of 1."""
    return settings(
        max_examples=EFFORT.scale(count),
        derandomize=False,  # the default in CI is True, which ignores --hypothesis-seed
        print_blob=True,
        phases=set(settings().phases) - {Phase.explain},  # it takes longer than all other phases together
        report_multiple_bugs=False,
    )
