"""Judges the calls of a trial by the guarantees that the check file states.

Design
------
A guarantee sees only calls that were made one after another, each with its result. A trial has more than that: calls
overlap, and a killed one has no result. So the monitor follows each *account* of the trial, which is one sequential
history that may be what has really happened. A race multiplies the accounts by its orders. A call that was killed, or
has given up, has either not happened, or has had one of the results that it can have. A guarantee is broken once no
account keeps all guarantees.

With a model whose results leave much open, as that of a queue does, an account also has the states to which its
history leads. Later results then rule accounts out. For example, an ack is killed, and its job never comes back. Only
the account in which the ack has happened remains, and so the result of that job must be stored.

Invariants:

- The true account is among those that are followed, or else one stands in for it whose past is unknown. That one keeps
  every guarantee. So a breach is never a guess.
- A predicate may raise in a false account, as for a claim whose put is left out. That counts against the account. It
  is an error of the check file only if no other account is left.

Rejected alternative: to run the model and the guarantees apart. Each would then choose its own account, and in the
example, the guarantees would take the ack not to have happened.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import accumulate, product
from typing import Any, NamedTuple

from fencepost.model.base import RESTART, WAIT, Call, Model, Raised, Ticket
from fencepost.model.generated import generated_places
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.linearizability import final_states
from fencepost.model.queries import conventions_of, steps
from fencepost.model.stated import Event, StatedGuarantee, issuer_of

MAX_ACCOUNTS = 200  # a crowd has more, since no two orders of its calls ever lead to the same past
MAX_WITNESSES = 8  # once no breach can be found, accounts only serve to approve of results
_NOT_HAPPENED = object()
_UNKNOWN = object()


@dataclass(frozen=True, kw_only=True)
class Subject:
    """What a monitor must know about a check file."""

    guarantees: Sequence[StatedGuarantee]
    model: Model
    follows_model: bool
    """Whether accounts have states. Otherwise the model only says which calls may have given up."""
    arguments_of: Callable[[Call], Mapping[str, object]]
    """Returns all arguments by their names, including those that the call leaves to their defaults."""
    results_of: Callable[[Call], Sequence[object]]
    """Without states: returns the results that a killed call may have had."""
    seconds_per_call: float


class Breach(NamedTuple):
    stated: StatedGuarantee
    past: Sequence[Event]
    event: Event
    error: Exception | None = None
    """What the predicate has raised, if it has not returned a false value."""


class _Account(NamedTuple):
    states: frozenset[Any]
    past: tuple[Event, ...] | None = ()
    """None if it is unknown, or no longer matters."""
    breach: Breach | None = None
    applied: frozenset[str] = frozenset()
    """The names of the guarantees that have judged a call."""
    approved: frozenset[int] = frozenset()
    """The positions of those among the latest operations whose real results a guarantee has judged."""


@dataclass(frozen=True)
class Monitor:
    """The accounts after some operations. It is immutable, so a trial can go back to an earlier one."""

    subject: Subject
    accounts: tuple[_Account, ...]
    now: float = 0

    @classmethod
    def at_start(cls, subject: Subject) -> Monitor:
        return cls(subject, (_Account(frozenset([subject.model.empty] if subject.follows_model else [None])),))

    @property
    def breach(self) -> Breach | None:
        """The breach of the account that has held out the longest, if none keeps all guarantees."""
        return max(self.accounts, key=_endurance).breach if self.accounts else None

    @property
    def applied(self) -> set[str]:
        """The guarantees that the calls could have broken. There are none if an unknown past excuses anything."""
        kept = [account for account in self.accounts if not account.breach]
        return set() if any(each.past is None for each in kept) else set().union(*(each.applied for each in kept))

    @property
    def approved(self) -> set[int]:
        """The positions of those among the latest operations whose results some guarantee has found correct."""
        return set().union(*(account.approved for account in self.accounts if not account.breach))

    def without_evidence(self) -> Monitor:
        return replace(self, accounts=tuple(account._replace(applied=frozenset()) for account in self.accounts))

    def within(self, states: Collection[Any]) -> Monitor:
        """Drop the accounts that lead to none of these states."""
        if not self.subject.follows_model:
            return self
        accounts = [account._replace(states=account.states.intersection(states)) for account in self.accounts]
        return replace(self, accounts=tuple(account for account in accounts if account.states))

    def after_any_of(self, histories: Iterable[Sequence[Operation]]) -> Monitor:
        """Return a monitor that approves of a call if it would after one of these sequences, and finds no breach."""
        monitors = [self.after_sequence(history) for history in histories]
        accounts = [account for monitor in monitors for account in monitor.accounts]
        unknown = _Account(_states_of(accounts), past=None)
        return replace(self, accounts=(*accounts, unknown), now=max((each.now for each in monitors), default=0))

    def after_sequence(self, operations: Iterable[Operation]) -> Monitor:
        monitor = self
        for operation in operations:
            monitor = monitor.after([operation])
        return monitor

    def after(self, operations: Sequence[Operation]) -> Monitor:
        """Go on with one operation, or with several whose logical times say how they overlap."""
        subject = self.subject
        now = self.now + subject.seconds_per_call * len(operations)
        waits_s = [each.call.arguments[0] for each in operations if each.call.function == WAIT]
        times = list(accumulate(waits_s, initial=now))
        accounts = _Search(subject, operations, times).accounts_from(self.accounts)
        if subject.follows_model and any(each.contended or each.result is INDETERMINATE for each in operations):
            # The model allows more than whole calls, such as to see one that is half done.
            others = final_states(subject.model, operations, _states_of(self.accounts)) - _states_of(accounts)
            accounts += [_Account(frozenset(others), past=None)] if others else []
        return Monitor(subject, tuple(accounts), times[-1] + max(operation.seconds for operation in operations))

    def deadlines(self, call: Call, results: Iterable[object]) -> list[float]:
        """Return the waits after which a guarantee would judge a call otherwise, if it had one of these results."""
        past = next((account.past for account in self.accounts if account.past is not None), None)
        if past is None:
            return []
        events = filter(None, (_event(self.subject, past, Operation(call, result), self.now) for result in results))
        pairs = product(self.subject.guarantees, events)
        return sorted({seconds for stated, event in pairs for seconds in stated.deadlines(past, event)})


def _states_of(accounts: Iterable[_Account]) -> frozenset[Any]:
    return frozenset().union(*(account.states for account in accounts))


def _thinned(accounts: Sequence[_Account]) -> list[_Account]:
    """Forget the pasts that are too many. Of the accounts without one, keep the best for each set of states."""
    with_past = [account for account in accounts if account.past is not None]
    others = [account for account in accounts if account.past is None]
    unknown = _states_of(account for account in others if not account.breach)
    limit = MAX_WITNESSES if unknown >= _states_of(with_past) else MAX_ACCOUNTS
    others += [account._replace(past=None) for account in with_past[limit:]]
    best = {account.states: account for account in sorted(others, key=_endurance)}
    return [*with_past[:limit], *best.values()]


def _endurance(account: _Account) -> tuple[bool, bool, int]:
    breach = account.breach
    return (False, breach.error is None, len(breach.past)) if breach else (True, True, 0)


@dataclass(frozen=True)
class _Search:
    """Extends accounts by some overlapping operations, in each order."""

    subject: Subject
    operations: Sequence[Operation]
    times: Sequence[float]
    """The time before any wait among the operations, and after each."""
    _known_readings: dict[tuple[int, frozenset[Any]], list[tuple[object, frozenset[Any]]]] = field(default_factory=dict)
    """By the position of an operation, and the states before it. Hundreds of accounts may have the same states."""

    def accounts_from(self, starts: Iterable[_Account]) -> list[_Account]:
        """This is a breadth-first search over the sets of operations that are still to come."""
        layer = {frozenset(range(len(self.operations))): [account._replace(approved=frozenset()) for account in starts]}
        for _ in self.operations:
            following: defaultdict[frozenset[int], list[_Account]] = defaultdict(list)
            for pending, accounts in layer.items():
                deadline = min(self.operations[position].end for position in pending)
                for position in sorted(each for each in pending if self.operations[each].start <= deadline):
                    following[pending - {position}] += [new for old in accounts for new in self._after(old, position)]
            layer = {pending: _thinned(accounts) for pending, accounts in following.items()}
        return layer[frozenset()]

    def _after(self, account: _Account, position: int) -> Iterator[_Account]:
        operation = self.operations[position]
        key = (position, account.states)
        if key not in self._known_readings:
            self._known_readings[key] = list(self._readings(operation, account.states))
        for result, states in self._known_readings[key]:
            after = account._replace(states=states)
            if account.past is None or result is _NOT_HAPPENED:
                yield after
            elif result is _UNKNOWN:
                yield after._replace(past=None)
            else:
                for time in self._times_of(operation):
                    event = _event(self.subject, account.past, replace(operation, result=result), time)
                    if event:  # otherwise it comes before the call that returns its ticket
                        yield self._judged(account, after, event, position if result is operation.result else None)

    def _times_of(self, operation: Operation) -> Sequence[float]:
        """A call that overlaps a wait may have read the clock before or after it, wherever it has taken effect."""
        waits = [each for each in self.operations if each.call.function == WAIT]
        first = sum(each.end < operation.start for each in waits)
        last = sum(each.start <= operation.end for each in waits)
        return [time + operation.seconds for time in self.times[first : last + 1]]

    def _readings(self, operation: Operation, states: frozenset[Any]) -> Iterator[tuple[object, frozenset[Any]]]:
        """Yield each result that the operation may really have had, with the states after it."""
        subject = self.subject
        call = operation.call
        has_answered = not (operation.result is INDETERMINATE or isinstance(operation.result, Raised))
        may_have_given_up = operation.contended and (not has_answered or subject.model.excused(call, operation.result))
        afters = frozenset(final_states(subject.model, [operation], states)) if subject.follows_model else states
        if not afters:
            return
        if call == RESTART or call.function == WAIT:
            yield _NOT_HAPPENED, afters
        elif self._is_ambiguous(afters):
            yield _UNKNOWN, afters
        elif not (may_have_given_up or operation.result is INDETERMINATE):
            yield operation.result, afters
        elif subject.follows_model:
            yield from self._readings_by_model(operation, states, afters)
        else:
            yield _NOT_HAPPENED, afters
            for result in [operation.result] if has_answered else subject.results_of(call):
                yield _UNKNOWN if generated_places([result]) else result, afters

    def _is_ambiguous(self, states: Collection[Any]) -> bool:
        return self.subject.follows_model and any(map(conventions_of(self.subject.model).is_ambiguous, states))

    def _readings_by_model(
        self, operation: Operation, states: frozenset[Any], afters: frozenset[Any]
    ) -> Iterator[tuple[object, frozenset[Any]]]:
        model = self.subject.model
        conventions = conventions_of(model)
        call = operation.call
        befores = {conventions.after_time(state, operation.seconds) for state in states}
        if unfinished := afters & {each for state in befores for each in (state, *model.between(state, call))}:
            yield _NOT_HAPPENED, unfinished
        by_result: dict[object, set[Any]] = {}
        for after, result in (step for state in befores for step in steps(model, state, call)):
            if after in afters and conventions.can_return(call, result):
                by_result.setdefault(result, set()).add(after)
        for result in sorted(by_result, key=repr):
            yield result, frozenset(by_result[result])

    def _judged(self, before: _Account, after: _Account, event: Event, position: int | None) -> _Account:
        """Return the account with one more event. ``position`` is that of its operation, if it has the real result."""
        assert before.past is not None
        conventions = conventions_of(self.subject.model)
        excused = set().union(*map(conventions.known_breaches_in, before.states)) if self.subject.follows_model else ()
        applied = set()
        for stated in self.subject.guarantees:
            if stated.guarantee in excused:
                continue
            try:
                verdict = stated.verdict(before.past, event)
            except Exception as error:  # noqa: BLE001 - the user's code
                # After a known bug of the code, the calls need not make sense.
                return after._replace(past=None, breach=None if excused else Breach(stated, before.past, event, error))
            if verdict is False:
                return after._replace(past=None, breach=Breach(stated, before.past, event))
            if verdict:
                applied.add(stated.guarantee.name)
        approved = {position} if applied and position is not None else set()
        return after._replace(
            past=(*before.past, event), applied=before.applied | applied, approved=before.approved | approved
        )


def _event(subject: Subject, past: Sequence[Event], operation: Operation, time: float) -> Event | None:
    """Return None if the call presents a ticket that no call of this past has returned."""
    call = operation.call
    arguments = dict(subject.arguments_of(call))
    for name, value in arguments.items():
        if isinstance(value, Ticket):
            arguments[name] = issuer_of(value, past)
            if arguments[name] is None:
                return None
    result = operation.result
    error = result.error if isinstance(result, Raised) else None
    returned = None if error else result
    return Event(call.function, arguments, returned, error, time, operation.client, _ticket=call.ticket)
