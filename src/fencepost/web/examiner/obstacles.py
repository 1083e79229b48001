"""Turns an exception that has ended a scenario into the reason that the user gets to see."""

import re

from fencepost.base.errors import ConfigError
from fencepost.base.text import shorten
from fencepost.findings.sql_text import outline
from fencepost.schedules.executions import Diverged, Inconclusive, Request, Stalled
from fencepost.schedules.participant import STALL_TIMEOUT_S
from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.tokens import without_values
from fencepost.web.data.obstacles import Aborted, InternalFailure, NotExamined

MAX_STATEMENT_WIDTH = 120

_QUERY = re.compile(r"[\s(]*(SELECT|INSERT|UPDATE|DELETE|MERGE|WITH)\s", re.IGNORECASE)


def as_obstacle(error: Exception) -> NotExamined:
    match error:
        case NotExamined():
            return error
        case Diverged():
            return _divergence(error)
        case Stalled():
            return Aborted(f"makes no progress for {STALL_TIMEOUT_S:g} s when it is replayed")
        case Inconclusive() | ConfigError():
            return NotExamined(f"cannot be explored ({error})")
        case _:
            return InternalFailure.of(error)


def _divergence(error: Diverged) -> NotExamined:
    """Say where two replays of the same schedule have parted."""
    obstacle = NotExamined("behaves differently each time that it is replayed")
    if error.requests is not None:
        first, second = map(_describe, error.requests)
        obstacle.detail = f"at {first}" if first == second else f"once {first}, and once {second}"
    return obstacle


def _describe(request: Request | None) -> str:
    """Leave out all values. A secret that a replay has just created could not be told from any other value."""
    if request is None:
        return "nothing"
    if _QUERY.match(request.text):
        return f"`{shorten(outline(without_values(request.text, POSTGRES)), MAX_STATEMENT_WIDTH)}`"
    words = request.text.partition("(")[0].split(maxsplit=1)  # an effect, or a command with its keys
    return f"`{words[0]}`" if words else "nothing"
