"""The operations of both programs, each declared once.

The model check, the prefixes, the properties of transactions and arguments, the chaos experiments and the checks of
``fencepost gate`` all derive from these two tables. The guarantees hold each call to its declaration.
"""

import inspect
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum, auto
from functools import cached_property
from typing import Any

from . import arguments as arg
from . import client, worker
from .arguments import Argument, History, Meaning
from .tables import State, renumbered

Choose = Callable[[Sequence[Any]], Any]
"""Returns one of the options. Behind it is Hypothesis, or a random generator."""

# What a crash at a fault hook leaves of the call
ROLLED_BACK = 0
COMMITTED = 1
"""Its transaction. Of a call with several, such as ``run_once``, only the first."""
ALL_COMMITTED = 2

PRESCRIBED_HOOKS = ("after-claim", "after-finish", "after-audit", "after-redrive", "after-total", "after-commit")
"""The contracts say which calls reach these, and what the rows are by then. Any other hook may be anywhere."""


class Caller(Enum):
    """Who calls an operation of the queue."""

    PRODUCER = auto()
    WORKER = auto()
    """It may act on a live lease only with the ticket."""
    OPERATOR = auto()
    """A person or a sweeper. Only an operator may redrive a job, or give it up without a ticket."""


@dataclass(frozen=True)
class Operation:
    """A function of a program, and its model."""

    model: Callable[..., tuple[Any, object]]
    """Takes a state and the arguments. The program's function has the same name."""
    arguments: Sequence[Argument]
    hooks: Mapping[str, int] = field(default_factory=dict)
    """The fault hooks, in order, and what a crash at each leaves of the call."""
    needs: tuple[str, ...] = ()
    """A random call is worth trying only if some job has one of these statuses."""
    is_transaction: bool = True
    """Whether the function takes a connection, and is a single transaction on it."""
    _: KW_ONLY
    first_transaction: Callable[..., Any] | None = None
    """If the function has several, this takes the arguments of the model, and returns the state after the first."""
    # The rest is for the queue.
    caller: Caller | None = None
    writes: tuple[str, ...] = ()
    """The columns that may change in an existing job, and the tables whose rows may come and go. A query has none."""
    duplicate: tuple[Argument, ...] = ()
    """If a producer's id is known, the call is a duplicate if the job has these arguments, and else a conflict."""

    def __post_init__(self) -> None:
        """Refuse a value of the wrong type. Most would not fail later, but switch a check off."""
        values = vars(self)  # as they are, whatever the annotations say
        if not callable(values["model"]):
            raise TypeError(f"an Operation must begin with a function of the model, but has {self.model!r}")
        if mistakes := list(_wrong_types(values)):
            raise TypeError(f"the declaration of {self.name} is wrong: {'; '.join(mistakes)}")

    @property
    def name(self) -> str:
        return self.model.__name__

    @cached_property
    def clock_positions(self) -> list[int]:
        """The positions of the arguments that say what time it is."""
        return [position for position, argument in enumerate(self.arguments) if argument.means is Meaning.CLOCK]

    @cached_property
    def optional(self) -> set[str]:
        """The parameters with a default in the model. A program gets them by name, so they may follow ``fault``."""
        parameters = inspect.signature(self.model).parameters.values()  # noqa: TID251 - a model imports all its types
        return {parameter.name for parameter in parameters if parameter.default is not parameter.empty}

    @cached_property
    def prescribed_hooks(self) -> Mapping[str, int]:
        names = PRESCRIBED_HOOKS if self.is_transaction else ()
        return {name: left for name, left in self.hooks.items() if name in names}

    @property
    def is_query(self) -> bool:
        return self.is_transaction and not self.writes and not self.prescribed_hooks

    def apply(self, state: State, values: Sequence[Any]) -> tuple[State, object]:
        """Run the model. A model that deletes rows need not close the gaps in their numbers."""
        after, result = self.model(state, *values)
        if after is not state and isinstance(after, worker.State):
            after = renumbered(after)
        return after, result

    def can_be_called(self, history: History) -> bool:
        """Return whether each argument has an option. Before the first claim, for example, there is no ticket."""
        return all(argument.options(history) for argument in self.arguments)

    def is_worth_trying(self, history: History) -> bool:
        return bool(not self.needs or history.jobs(*self.needs)) and self.can_be_called(history)

    def pick_arguments(self, history: History, choose: Choose) -> list[Any]:
        values: list[Any] = []
        while len(values) < len(self.arguments):
            values.append(choose(self.next_options(history, values)))
        return values

    def variations(self, history: History, values: Sequence[Any]) -> Iterator[list[Any]]:
        """Yield the lists of arguments that differ from this one in a single place."""
        for position, value in enumerate(values):
            for option in arg.distinct(self.next_options(history, values[:position])):
                if repr(option) != repr(value):
                    yield [*values[:position], option, *values[position + 1 :]]

    def times_in(self, values: Sequence[Any]) -> list[int]:
        """Return the readings of the clock among the first arguments of a call."""
        return [values[position] for position in self.clock_positions if position < len(values)]

    def next_options(self, history: History, values: Sequence[Any]) -> Sequence[Any]:
        """Return the options of the argument that follows these. A duration depends on the time of its own call."""
        return self.arguments[len(values)].options(history.at(*self.times_in(values)))

    def hooks_reached(self, before: State, after: State, result: object) -> Mapping[str, int]:
        """Return the hooks that a call must reach. There are none if it writes nothing, or only quarantines jobs."""
        if result in (None, []) or not has_written(before, after, result):
            return {}
        return self.prescribed_hooks

    def state_at(self, hook: str, state: State, values: Sequence[Any]) -> State:
        """Return what a call has committed when it first reaches a hook."""
        if self.hooks[hook] == ROLLED_BACK:
            return state
        if self.hooks[hook] == COMMITTED and self.first_transaction:
            return self.first_transaction(state, *values)
        return self.apply(state, values)[0]


def _wrong_types(values: Mapping[str, object]) -> Iterator[str]:
    """Describe each field of an ``Operation`` whose value has the wrong type."""
    arguments, hooks = values["arguments"], values["hooks"]
    if isinstance(arguments, Sequence) and _holds_only(Argument, arguments):
        for argument in arguments:
            yield from (f"in the Argument {argument.name}, {mistake}" for mistake in argument.wrong_types())
    else:
        yield "`arguments` must be a list of Arguments, such as [arg.TICKET, arg.NOW]"
    outcomes = (ROLLED_BACK, COMMITTED, ALL_COMMITTED)
    if not (
        isinstance(hooks, Mapping) and _holds_only(str, hooks) and all(each in outcomes for each in hooks.values())
    ):
        yield '`hooks` must map each name to ROLLED_BACK, COMMITTED or ALL_COMMITTED, as in {"after-commit": COMMITTED}'
    if not (values["first_transaction"] is None or callable(values["first_transaction"])):
        yield "`first_transaction` must be a function of the model"
    if not _holds_only(str, values["needs"]):
        yield '`needs` must be a tuple of statuses, such as ("leased",) with its comma'
    if not isinstance(values["is_transaction"], bool):
        yield "`is_transaction` must be True or False"
    if not isinstance(values["caller"], Caller | None):
        yield "`caller` must be Caller.PRODUCER, Caller.WORKER or Caller.OPERATOR"
    if not _holds_only(str, values["writes"]):
        yield '`writes` must be a tuple of columns and tables, such as ("lease_until",) with its comma'
    if not _holds_only(Argument, values["duplicate"]):
        yield "`duplicate` must be a tuple of Arguments, such as (arg.QTY,) with its comma"


def _holds_only(kind: type, items: object) -> bool:
    """Return whether this is a collection of such items. A string is not: it is a tuple that lacks its comma."""
    if isinstance(items, str) or not isinstance(items, Collection):
        return False
    return all(isinstance(item, kind) for item in items)


def has_written(before: State, after: State, result: object) -> bool:
    """Return whether the program runs an INSERT, an UPDATE or a DELETE that matches a row, according to its model.

    The rows alone cannot tell: a heartbeat that is repeated writes the values that are there already. So a model that
    writes nothing returns the very state that it was given. One that writes the same values builds a new state, as for
    any other change, and reports success.
    """
    if after is before:
        return False
    return bool(result) or after != before


QUEUE = (
    Operation(
        worker.enqueue,
        [arg.NEW_ID, arg.QTY, arg.NOW, arg.TTL, arg.MAX_ATTEMPTS],
        caller=Caller.PRODUCER,
        writes=("jobs",),
        duplicate=(arg.QTY,),
    ),
    Operation(
        worker.claim,
        [arg.OWNER, arg.NOW, arg.LEASE],
        caller=Caller.WORKER,
        writes=("status", "attempts", "token", "owner", "lease_until", "reason"),
        hooks={"after-claim": ROLLED_BACK, "after-commit": COMMITTED},
        needs=("pending", "leased"),
    ),
    Operation(
        worker.finish,
        [arg.TICKET, arg.OUTCOME, arg.NOW, arg.DELAY],
        caller=Caller.WORKER,
        writes=("status", "available_at", "owner", "lease_until", "reason"),
        hooks={"after-finish": ROLLED_BACK, "after-commit": COMMITTED},
        needs=("leased",),
    ),
    Operation(
        worker.redrive,
        [arg.DEAD_ID, arg.NOW, arg.TTL, arg.NOTE],
        caller=Caller.OPERATOR,
        writes=("status", "attempts", "available_at", "deadline", "reason", "redrives"),
        hooks={"after-audit": ROLLED_BACK, "after-redrive": ROLLED_BACK, "after-commit": COMMITTED},
        needs=("dead",),
    ),
    Operation(
        worker.run_once,
        [arg.OWNER, arg.CLAIM_TIME, arg.RESPONSE, arg.FINISH_TIME, arg.JITTER, arg.LEASE],
        caller=Caller.WORKER,
        writes=("status", "attempts", "token", "available_at", "owner", "lease_until", "reason"),
        needs=("pending", "leased"),
        is_transaction=False,
        first_transaction=worker.claim_of_a_run,
    ),
    Operation(
        worker.edit,  # plain SQL
        [arg.CHANGE],
        caller=Caller.OPERATOR,
        writes=("deadline", "max_attempts"),
        needs=("pending", "leased"),
        is_transaction=False,
    ),
)

RECEIVER = (
    Operation(client.apply_event, [arg.SEQ, arg.DELTA], hooks={"after-total": ROLLED_BACK, "after-commit": COMMITTED}),
    Operation(client.consume_line, [arg.LINE], hooks={"after-total": ROLLED_BACK, "after-commit": COMMITTED}),
    Operation(
        client.receive,  # a whole session of run_client
        [arg.SENT],
        is_transaction=False,
        first_transaction=client.first_line_of_a_session,
    ),
)

OPERATIONS = {operation.name: operation for operation in (*QUEUE, *RECEIVER)}
