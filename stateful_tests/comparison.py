"""Runs each call on a model and on a real program, and compares the results and the rows."""

import sqlite3
import traceback
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path
from types import ModuleType

import pytest

from chaos.process import Failure, kill_at
from chaos.targets import Target
from model.calls import REOPEN, Call, RealCall, literal, predict
from model.tables import State
from stateful_tests.network import answers_to
from stateful_tests.scenarios import run_sql, write_rows
from stateful_tests.support import Returning, assert_same, result_of, temporary_directory
from stateful_tests.transcript import Step, Transcript
from stateful_tests.watchdog import Hang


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
                self._connect()
                cleanup.callback(self._disconnect)
                if state != target.model.State():
                    write_rows(self.path, state)
            self._cleanup = cleanup.pop_all()

    def close(self) -> None:
        self._cleanup.close()

    def check(self, call: Call) -> Step:
        """Make a call in the model and in the program. Compare the results, and then the rows."""
        call = call.as_it_happens(self.state)
        self.state, expected = predict(self.state, call)
        step = Step(call, source_of(call, self.target, self.module), expected)
        self.steps.append(step)
        with self._comparing():
            result = result_of(partial(self._perform, call), self.target.model.Error)
            assert_same(result, expected, f"{step.function}()")
            assert not self.con.in_transaction, "a transaction is left open"
            assert_same(self.target.read(self._reader), self.state, "rows")
        return step

    def _perform(self, call: Call) -> object:
        """Do to the program what a call of the model stands for."""
        match call.operation, call.arguments:
            case _ if call.killed_at:
                return self._kill(call.real(), call.killed_at)
            case REOPEN.operation, ():
                return self._reopen()
            case "edit", (change,):
                return run_sql(self.path, _update_statement(*change))
            case "receive", (sent,):
                return answers_to(self.module, self.path, sent.splitlines(keepends=True))
        real = _real_call(call, self.module)
        return getattr(self.module, real.function)(self.con, *real.arguments, **real.keywords)

    def _connect(self) -> None:
        self.con = self.target.open(self.module, self.path)
        self._reader = sqlite3.connect(self.path, timeout=0)  # sees only what is committed

    def _disconnect(self) -> None:
        self._reader.close()
        self.con.close()

    def _reopen(self) -> None:
        self._disconnect()
        self._connect()

    def _kill(self, call: RealCall, hook: str) -> None:
        self._disconnect()
        kill_at(hook, self.target.of(self.module), self.path, call)
        self._connect()

    @contextmanager
    def _comparing(self) -> Iterator[None]:
        """Turn a failed assertion, or an exception that the model does not know, into a ``Mismatch``."""
        try:
            yield
        except Hang as hang:
            raise hang from self._mismatch(str(hang), rows=None)
        except Exception as error:
            try:
                rows = self.target.read_committed(self.path)
            except sqlite3.Error:
                rows = None
            raise self._mismatch(describe(error), rows) from error

    def _mismatch(self, problem: str, rows: State | None) -> "Mismatch":
        return Mismatch(Transcript(self.target, self.initial_state, self.steps, problem, self.state, rows))


def source_of(call: Call, target: type[Target], module: ModuleType) -> str:
    """Return the code that a comparison runs for a call of the model."""
    match call.operation, call.arguments:
        case REOPEN.operation, ():
            return f"{target.opener}(path)"
        case "edit", (change,):
            return f'run_sql(path, "{_update_statement(*change)}")'
        case "receive", (sent,):
            return f"answers_to(client, path, {literal(sent.splitlines(keepends=True))})"
    return str(_real_call(call, module))


def _update_statement(job_id: str, column: str, value: int) -> str:
    return f"UPDATE jobs SET {column} = {value} WHERE id = '{job_id}'"  # noqa: S608 - our own values


def _real_call(call: Call, module: ModuleType) -> RealCall:
    """The model of ``run_once`` takes what the two callbacks return, and the program takes the callbacks."""
    if call.operation != "run_once":
        return call.real()
    named = call.by_name()
    errors = {"Retryable": module.Retryable, "Permanent": module.Permanent, "KeyError": KeyError}
    clock = Returning(named.pop("claim_ms"), named.pop("finish_ms"))
    response = named.pop("response")
    return RealCall(
        "run_once", named.pop("owner"), clock=clock, send=Returning(errors.get(response, response)), **named
    )


def compare(target: type[Target], module: ModuleType, state: State, calls: Sequence[Call]) -> None:
    """Make these calls, starting with these rows. Raise ``Mismatch`` at the first difference from the model."""
    with closing(Comparison(target, module, state)) as comparison:
        for call in calls:
            comparison.check(call)


class Mismatch(AssertionError):
    """A program has behaved differently from its model."""

    def __init__(self, transcript: Transcript) -> None:
        super().__init__(str(transcript))
        self.transcript = transcript
        self.target = transcript.target
        self.calls = [step.call for step in transcript.steps]


def describe(error: BaseException) -> str:
    """Return the message of a failed check, or else the exception and its origin."""
    if isinstance(error, AssertionError | Failure | pytest.fail.Exception) and str(error):
        return str(error)
    origin = traceback.extract_tb(error.__traceback__)[-1]
    return f"{type(error).__name__} at {Path(origin.filename).name}:{origin.lineno}" + (
        f": {error}" if str(error) else ""
    )
