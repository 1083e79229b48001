"""The call of a function as a unit of work."""

import contextlib
import json
from dataclasses import dataclass

from fencepost.web.adapters.direct.invocations import Invocation
from fencepost.web.adapters.orms.django import request_transaction
from fencepost.web.adapters.tasks.base import RETURNS, outcome_of_error
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.units import Delivery, Ending, FunctionName, Intent, Outcome, Production, UnitKind, Words

_NAMED_RULE = "a function in fencepost_functions is taken to run in any number of processes, and again after a crash"
_NAMED = Delivery(overlap_rule=_NAMED_RULE, retry_rule=_NAMED_RULE)
_DISCOVERED = Delivery(
    overlap_rule="this assumes that two processes call the function at once, and that its caller holds no lock",
    retry_rule="this assumes that the function is called again after a crash, and that its caller has no transaction",
)


@dataclass
class FunctionCall:
    """The call of a function as a ``Unit``."""

    name: str
    invocation: Invocation
    discovered: FunctionName | None = None
    outcome: Outcome | None = None

    kind = UnitKind.FUNCTION
    intent = Intent.WRITE
    url_path = ""

    @property
    def endpoint(self) -> str:
        return f"{self.kind} {self.name}"

    @property
    def typed_words(self) -> Words:
        return self.invocation.typed_words

    @property
    def is_expected_to_write(self) -> bool:
        return self.discovered is None

    @property
    def delivery(self) -> Delivery:
        return _DISCOVERED if self.discovered else _NAMED

    def before_checkpoint(self) -> None:
        self.invocation.note_arguments()

    def amend(self, amendment: Amendment) -> None:
        self.invocation.amend(amendment)

    def note_return(self, _result: object) -> None:
        self.outcome = RETURNS

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext()

    def replay(self, production: Production) -> Outcome:
        """Call the function. A discovered one is most likely called by a view, so ``ATOMIC_REQUESTS`` applies."""
        with request_transaction() if self.discovered else contextlib.nullcontext():
            result = self.invocation.replay(production)
        return Outcome(Ending.ACCEPTED, RETURNS.code, body=as_json(result), is_json=True)

    def failure(self, error: BaseException) -> Outcome:
        return outcome_of_error(error)


def as_json(result: object) -> str:
    """Return a result as text. An object shows only its type, since to ask it for its text might run a query."""
    return json.dumps(result, skipkeys=True, default=lambda value: type(value).__name__)
