"""TRANSITIONAL: the ``--database`` URL from the environment, for the old engine."""

import os

from fencepost.guard.addresses import ServerKind, ServerURL, parse_option


def given(kind: ServerKind) -> ServerURL | None:
    text = os.environ.get("FENCEPOST_DATABASE", "")
    if not text:
        return None
    url = parse_option("--database", text, ServerKind.POSTGRES, ServerKind.REDIS)
    return url if url.kind is kind else None
