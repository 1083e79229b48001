"""Runs each call on a model and on a real program, and compares the results and the rows."""

import sqlite3
import traceback
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path
from types import ModuleType

from chaos.process import Failure, kill_at
from chaos.targets import REOPEN, Call, RealCall, State, Target, literal
from stateful_tests.network import answers_to
from stateful_tests.scenarios import run_sql, write_rows
from stateful_tests.support import Returning, assert_same, result_of, temporary_directory
from stateful_tests.transcript import Step, Transcript


class Comparison:
    """A new database with these rows, next to its model. If the two disagree, a method raises ``Mismatch``."""

    def __init__(self, target: type[Target], module: ModuleType, state: State) -> None:
        self.target = target
        self.module = module
        self.initial_state = state
        self.state = state
        self.steps: list[Step] = []
        with ExitStack() as cleanup:
            self.path = Path(cleanup.enter_context(temporary_directory()), "data.db")
            with self._comparing():
                self.con = target.open(module, self.path)
                cleanup.callback(self._disconnect)
                if state != target.model.State():
                    write_rows(self.path, state)
            self._cleanup = cleanup.pop_all()

    def close(self) -> None:
        self._cleanup.close()

    def check(self, call: Call) -> Step:
        """Make a call in the model and in the program. Compare the results, and then the rows."""
        call = call.as_it_happens(self.state)
        self.state, expected = self.target.predict(self.state, call)
        source, perform = self._prepare(call)
        step = Step(call, source, expected)
        self.steps.append(step)
        with self._comparing():
            assert_same(result_of(perform, self.target.model.Error), expected, f"{step.function}()")
            assert not self.con.in_transaction, "a transaction is left open"
            assert_same(self.target.read_committed(self.path), self.state, "rows")
        return step

    def _prepare(self, call: Call) -> tuple[str, Callable[[], object]]:
        """Return the source of the real call for a call of the model, and a function that makes it."""
        match call.operation, call.arguments:
            case _ if call.killed_at:
                return str(call.real()), partial(self._kill, call.real(), call.killed_at)
            case REOPEN.operation, ():
                return f"{self.target.opener}(path)", self._reopen
            case "edit", ((job_id, column, value),):
                sql = f"UPDATE jobs SET {column} = {value} WHERE id = '{job_id}'"  # noqa: S608 - our own values
                return f'run_sql(path, "{sql}")', partial(run_sql, self.path, sql)
            case "receive", (sent,):
                lines = sent.splitlines(keepends=True)
                return f"answers_to(client, path, {literal(lines)})", partial(answers_to, self.module, self.path, lines)
            case "run_once", (owner, claim_ms, response, finish_ms, jitter, lease_ms):
                errors = {"Retryable": self.module.Retryable, "Permanent": self.module.Permanent, "KeyError": KeyError}
                clock = Returning(claim_ms, finish_ms)
                send = Returning(errors.get(response, response))
                real = RealCall("run_once", owner, clock=clock, send=send, jitter=jitter, lease_ms=lease_ms)
            case _:
                real = call.real()
        return str(real), lambda: getattr(self.module, real.function)(self.con, *real.arguments, **real.keywords)

    def _disconnect(self) -> None:
        self.con.close()

    def _reopen(self) -> None:
        self._disconnect()
        self.con = self.target.open(self.module, self.path)

    def _kill(self, call: RealCall, hook: str) -> None:
        self._disconnect()
        kill_at(hook, self.target.of(self.module), self.path, call)
        self.con = self.target.open(self.module, self.path)

    @contextmanager
    def _comparing(self) -> Iterator[None]:
        """Turn a failed assertion, or an exception that the model does not know, into a ``Mismatch``."""
        try:
            yield
        except Exception as error:
            try:
                actual = self.target.read_committed(self.path)
            except (sqlite3.Error, TypeError):  # TypeError: a table has the wrong number of columns
                actual = None
            transcript = Transcript(self.target, self.initial_state, self.steps, _describe(error), self.state, actual)
            raise Mismatch(transcript, self.module) from error


def compare(target: type[Target], module: ModuleType, state: State, calls: Sequence[Call]) -> None:
    """Make these calls, starting with these rows. Raise ``Mismatch`` at the first difference from the model."""
    with closing(Comparison(target, module, state)) as comparison:
        for call in calls:
            comparison.check(call)


class Mismatch(AssertionError):
    """A program has behaved differently from its model."""

    def __init__(self, transcript: Transcript, module: ModuleType) -> None:
        super().__init__(str(transcript))
        self.transcript = transcript
        self.module = module


def _describe(error: Exception) -> str:
    if isinstance(error, AssertionError | Failure) and str(error):
        return str(error)
    origin = traceback.extract_tb(error.__traceback__)[-1]
    return f"{error!r} at {Path(origin.filename).name}:{origin.lineno}"
