"""Races one real call against a rival. The rival is the model itself, and writes its rows with plain SQL.

The rival makes all of its calls just before one statement of the real call, unless the file is locked then. Afterwards,
the results and the rows must be those of some order: the real call comes before the rival's, after or between them.
"""

import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from model.calls import Call, literal, predict
from model.comparison import different_rows
from model.tables import State
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.database import Program, write_rows
from stateful_tests.execution.sequences import check_calls


class Outcome(NamedTuple):
    """What the real call and the rival's calls have returned, and the rows afterwards."""

    result: object
    rival_results: list[object]
    rows: State


@dataclass(frozen=True)
class Race:
    """A real call and the calls of its rival, in a database that starts with the rows of ``state``."""

    state: State
    call: Call
    rival: tuple[Call, ...]
    earlier: tuple[Call, ...] = ()
    """The calls that the same connection makes first. A program might remember something from them."""

    def check(self, program: Program) -> None:
        """Try each statement before which the rival can write, and raise ``AssertionError`` at a wrong outcome."""
        allowed = [self._in_order(position) for position in range(len(self.rival) + 1)]
        start = 0
        while run := self._run(program, start):
            statement, outcome = run
            if outcome not in allowed:
                self._check_without_a_race(program)
                self._run(program, statement)  # for the call log
                raise AssertionError(self._report(outcome, call_first=allowed[0], rival_first=allowed[-1]))
            start = statement + 1

    def _check_without_a_race(self, program: Program) -> None:
        """A call that is wrong even when it runs alone has no race condition, and gets the plainer report."""
        start, _ = _predict_all(self.state, self.earlier)
        for state in (start, _predict_all(start, self.rival)[0]):
            check_calls(type(program.target), program.module, [self.call], state)

    def _in_order(self, position: int) -> Outcome:
        """Return the outcome if the call comes after this many calls of the rival."""
        start, _ = _predict_all(self.state, self.earlier)
        rows, results = _predict_all(start, [*self.rival[:position], self.call, *self.rival[position:]])
        return Outcome(results.pop(position), results, rows)

    def _run(self, program: Program, start: int) -> tuple[int, Outcome] | None:
        """Run the rival before the first statement, from number ``start`` on, at which the file is not locked.

        Return the number of that statement and the outcome, or None if the file was locked at all of them.
        """
        statements: list[str] = []
        entries: list[tuple[int, list[object]]] = []
        with program.database(self.state) as database:

            def before_statement(sql: str) -> None:
                if len(statements) >= start and not entries:
                    with suppress(sqlite3.OperationalError):  # the file is locked
                        after, results = _predict_all(database.committed(), self.rival)
                        write_rows(database.path, after)
                        entries.append((len(statements), results))
                        self._log_rival(sql, results)
                statements.append(sql)

            for call in self.earlier:
                database.check_call(call)
            database.con.set_trace_callback(before_statement)
            result = database.run(self.call)
            if not entries:
                return None
            ((statement, rival_results),) = entries
            return statement, Outcome(result, rival_results, database.committed())

    def _log_rival(self, sql: str, results: list[object]) -> None:
        verb, *_ = sql.split()
        for call, result in zip(self.rival, results, strict=True):
            CALL_LOG.comment(f"because a rival has run {call} before the {verb}: {literal(result)}")

    def _report(self, outcome: Outcome, *, call_first: Outcome, rival_first: Outcome) -> str:
        def results(each: Outcome) -> str:
            return f"{literal(each.result)} and {', '.join(map(literal, each.rival_results))}"

        lines = [
            f"{self.call.operation}() has a race condition: no order of the calls has this outcome",
            f"if the call came first, the two would give {results(call_first)}",
            f"if its rival came first, they would give {results(rival_first)}",
            *different_rows({"with the rival first": rival_first.rows, "SQLite has": outcome.rows}),
        ]
        return "\n".join(lines)


def _predict_all(state: State, calls: Sequence[Call]) -> tuple[State, list[object]]:
    results = []
    for call in calls:
        state, result = predict(state, call)
        results.append(result)
    return state, results
