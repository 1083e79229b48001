"""Of many combinations of arguments, a few are chosen that cover every value."""

import itertools
from random import Random

from fencepost.gate.target.arguments import MAX_COMBINATIONS, combinations, varied_combinations


def test_each_combination_comes_once_and_the_first_few_cover_every_value():
    random = Random(1)
    for _ in range(100):
        domains = [range(random.randint(1, 3)) for _ in range(random.randint(0, 5))]
        varied = list(varied_combinations(domains))
        assert sorted(varied) == list(itertools.product(*domains))
        assert [set(values) for values in zip(*varied[:3], strict=True)] == [set(domain) for domain in domains]


def test_the_number_of_combinations_is_limited():
    assert len(combinations([(1, 2, 3)] * 20)) == MAX_COMBINATIONS
