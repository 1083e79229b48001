"""The search reaches each edge of a random graph once, by a shortest path."""

from itertools import pairwise

from hypothesis import given
from hypothesis import strategies as st

from model.search import Search

NODES = st.integers(0, 5)


@given(edges=st.sets(st.tuples(NODES, NODES), min_size=4), max_length=st.integers(1, 6))
def test_the_search_agrees_with_brute_force(edges, max_length):
    expected_lengths = {}
    reachable = {0}
    for length in range(1, max_length + 1):
        leaving = [edge for edge in edges if edge[0] in reachable]
        expected_lengths = dict.fromkeys(leaving, length) | expected_lengths
        reachable = {end for _, end in leaving}

    search = Search(0, lambda node: [edge for edge in edges if edge[0] == node], lambda edge: [edge[1]])
    paths = list(search.paths(max_length))
    assert {path[-1]: len(path) for path in paths} == expected_lengths
    assert search.edge_count == len(paths) == len(expected_lengths)
    assert paths == sorted(paths, key=len)
    for path in paths:
        assert all(first[1] == second[0] for first, second in pairwise([(None, 0), *path]))
