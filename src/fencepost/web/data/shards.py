"""Divides the endpoints and the pairs of a suite among several machines, which do not talk to each other.

Each shard runs all tests, and makes all choices of a whole run: which request stands in for which, and which pairs are
raced. Those choices depend on what the requests do without a race. So a shard also replays the requests of the others,
but only *rehearses* them: it runs their serial orders, and explores nothing.

Invariants
----------
- Each endpoint and each pair has one owner, which depends only on its name.
- A shard reports only on what it owns, and on its own failures.
- No shard knows that a finding is gone, since another one may reach the same code through another endpoint.
"""

import hashlib
import re
from dataclasses import dataclass
from typing import Self

from fencepost.base.errors import ConfigError


@dataclass(frozen=True)
class Shard:
    """One of ``count`` shares of the examination, numbered from 1. The default is the whole."""

    number: int = 1
    count: int = 1

    @classmethod
    def parse(cls, text: str) -> Self:
        match = re.fullmatch(r"(\d{1,6})/(\d{1,6})", text.strip())
        if not match or not 1 <= int(match[1]) <= int(match[2]):
            raise ConfigError(f"invalid --fencepost-shard {text!r}; expected K/N with K from 1 to N, such as 2/4")
        return cls(int(match[1]), int(match[2]))

    def __str__(self) -> str:
        return f"{self.number}/{self.count}"

    @property
    def is_whole(self) -> bool:
        return self.count == 1

    def owns(self, *endpoints: str) -> bool:
        """Return whether this shard examines an endpoint, or a pair."""
        # The first GET through a middleware stands in for all others, and each machine may see another one first.
        names = sorted({"GET" if name.startswith("GET ") else name for name in endpoints})
        digest = hashlib.sha256(ascii(names).encode()).digest()
        return int.from_bytes(digest) % self.count == self.number - 1
