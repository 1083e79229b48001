"""Says where two replays of the same schedule have parted."""

import re

from fencepost.base.text import shorten
from fencepost.findings.sql_text import outline
from fencepost.schedules.executions import Diverged, Request
from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.tokens import without_values
from fencepost.web.data.obstacles import NotExamined

MAX_STATEMENT_WIDTH = 120

_QUERY = re.compile(r"[\s(]*(SELECT|INSERT|UPDATE|DELETE|MERGE|WITH)\s", re.IGNORECASE)


def obstacle_for(error: Diverged) -> NotExamined:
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
