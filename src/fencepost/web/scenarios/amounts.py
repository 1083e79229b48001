"""The amounts that a response reports, such as a total or a balance.

A list merely shows the rows that exist, so neither its length nor the numbers in it are amounts.
"""

import json
import re
from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import NamedTuple

from fencepost.storage.database import GENERATED_IDS
from fencepost.web.data.units import Outcome
from fencepost.web.execution.changes import NUMBER
from fencepost.web.execution.names import is_position

_ID_OR_LATENCY = re.compile(r"(^|_)(id|pk|took|elapsed|latency|ms)$|(Id|ID|Ms)$")


class Amount(NamedTuple):
    """A number in a JSON body. It may be in quotes, as a price often is."""

    value: Decimal
    lists: frozenset[str]
    """The paths of the lists that have so many items."""


Amounts = Mapping[str, Amount]
"""The amounts of a body by their paths, such as ``cart.total``."""


def amounts_in(response: Outcome) -> Amounts:
    try:
        members = dict(_members(json.loads(response.body, parse_float=str), path=""))
    except ValueError:
        return {}
    lengths = {path: len(value) for path, value in members.items() if isinstance(value, list)}
    amounts = {}
    for path, value in members.items():
        if _is_amount(path.rpartition(".")[2], str(value)):
            number = Decimal(str(value))
            amounts[path] = Amount(number, frozenset(name for name, length in lengths.items() if length == number))
    return amounts


def unexplained(amounts: Amounts, correct: Amounts) -> Amounts:
    """Return the amounts that neither have their value in a correct body, nor count the same list in both."""

    def is_explained(amount: Amount, usual: Amount | None) -> bool:
        return usual is not None and (amount.value == usual.value or bool(amount.lists & usual.lists))

    return {path: amount for path, amount in amounts.items() if not is_explained(amount, correct.get(path))}


def _members(value: object, path: str) -> Iterator[tuple[str, object]]:
    if not isinstance(value, dict):
        yield path, value
        return
    for key, member in value.items():
        yield from _members(member, f"{path}.{key}" if path else key)


def _is_amount(name: str, text: str) -> bool:
    if not NUMBER.fullmatch(text) or _ID_OR_LATENCY.search(name) or is_position(name):
        return False
    return int(Decimal(text)) not in GENERATED_IDS
