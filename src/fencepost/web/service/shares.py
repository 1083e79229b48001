"""Narrows the results of a shard to its share. ``data/shards.py`` has the design."""

from collections.abc import Iterable
from dataclasses import replace

from fencepost.web.data.obstacles import Aborted, InternalFailure
from fencepost.web.data.results import Results
from fencepost.web.data.shards import Shard


def keep_share(results: Results, shard: Shard, of_pairs: Iterable[Results]) -> None:
    """Move the endpoints of the other shards to ``results.elsewhere``.

    Such an endpoint is still reported with the obstacles that its owner may not meet: those of the pairs that this
    shard has raced, and the failures of this machine.
    """
    in_pairs = {
        (name, str(obstacle))
        for each in of_pairs
        for name, endpoint in each.endpoints.items()
        for obstacle in endpoint.obstacles
    }
    for name in [name for name in results.endpoints if not shard.owns(name)]:
        endpoint = results.elsewhere[name] = results.endpoints.pop(name)
        own_obstacles = [
            obstacle
            for obstacle in endpoint.obstacles
            if isinstance(obstacle, Aborted | InternalFailure) or (name, str(obstacle)) in in_pairs
        ]
        if own_obstacles:
            results.endpoints[name] = replace(endpoint, obstacles=own_obstacles)
    results.pairs.left_out = {pair for pair in results.pairs.left_out if shard.owns(*pair)}
