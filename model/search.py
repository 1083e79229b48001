"""Breadth-first search of a state graph.

The search keeps two invariants. Nodes are expanded in the order of their distance from the start, so the first edge
that has some property ends a shortest path to that property. And each edge of an expanded node is yielded, even if it
leads to a known node or to none, so a caller that checks edges misses none at the bounds.
"""

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Iterator


class Search[Node: Hashable, Edge]:
    """A search from ``start``. ``edges`` returns the edges of a node, and ``ends`` the nodes that follow an edge."""

    def __init__(
        self, start: Node, edges: Callable[[Node], Iterable[Edge]], ends: Callable[[Edge], Iterable[Node]]
    ) -> None:
        self._start = start
        self._edges = edges
        self._ends = ends
        self.nodes = {start}
        self.edge_count = 0

    def paths(self, max_length: int) -> Iterator[tuple[Edge, ...]]:
        """Yield a shortest path that ends in each edge."""
        frontier: deque[tuple[Node, tuple[Edge, ...]]] = deque([(self._start, ())])
        while frontier:
            node, path_to_node = frontier.popleft()
            for edge in self._edges(node):
                self.edge_count += 1
                path = (*path_to_node, edge)
                yield path
                if len(path) == max_length:
                    continue
                for end in self._ends(edge):
                    if end not in self.nodes:
                        self.nodes.add(end)
                        frontier.append((end, path))
