"""Tells whether ``CALL`` or ``DO`` may end its transaction. Inside of a transaction block, that is an error."""

import re
from collections.abc import Collection, Sequence
from itertools import pairwise

from fencepost.storage.sql.tokens import Token

# This also matches `plpy.commit()`, `spi_commit()` and comments. A procedure that is called in turn may commit, too.
_MAY_COMMIT = re.compile(r"(commit|rollback|\bcall)\b", re.IGNORECASE)


def may_commit(source: str) -> bool:
    """Judge the source of a procedure or of a DO block, in any language."""
    return _MAY_COMMIT.search(source) is not None


def calls_one_of(procedures: Collection[str], tokens: Sequence[Token]) -> bool:
    """Return whether a CALL names one of these procedures, in whichever schema."""
    names = (name.text for name, following in pairwise(tokens) if following.text == "(")
    return next(names, None) in procedures
