"""Explores a program with ``fencepost.race`` or with frontrun. Both get the same actors and the same invariant."""

import importlib
import time
from dataclasses import dataclass
from functools import partial

import psycopg

from benchmarks.errors import BenchmarkError
from benchmarks.workloads.race_programs import SEED, TOTALS, Program, execute

ACCOUNTS = (1, 2)


@dataclass(frozen=True)
class Exploration:
    passed: bool
    seconds: float


def with_fencepost(server: str, program: Program) -> Exploration:
    import fencepost  # noqa: PLC0415 - each process loads only its own tool

    with fencepost.postgres(server) as url:
        _seed(url)
        actors = [partial(_act, url, program, account) for account in ACCOUNTS]
        started = time.perf_counter()
        try:
            report = fencepost.race(*actors, check=lambda: _has_correct_totals(url, program))
        except fencepost.RaceFound:
            return Exploration(passed=False, seconds=time.perf_counter() - started)
        seconds = time.perf_counter() - started
    if not report.complete:
        raise BenchmarkError(f"Fencepost did not explore all schedules: {report}")
    return Exploration(passed=True, seconds=seconds)


def with_frontrun(url: str, program: Program) -> Exploration:
    frontrun = importlib.import_module("frontrun")
    checks = []

    def invariant(_state: None) -> bool:
        checks.append(_has_correct_totals(url, program))
        return checks[-1]

    started = time.perf_counter()
    result = frontrun.explore(
        setup=partial(_seed, url),
        workers=[partial(_act, url, program, account) for account in ACCOUNTS],
        invariant=invariant,
        reproduce_on_failure=1,  # as Fencepost does; the default is 10
    )
    seconds = time.perf_counter() - started
    if not result.property_holds and all(checks):
        reason = result.inconclusive_reason or result.explanation
        raise BenchmarkError(f"frontrun neither passed the program nor saw the invariant fail: {reason}")
    return Exploration(passed=bool(result.property_holds), seconds=seconds)


def _seed(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(SEED)


def _act(url: str, program: Program, account: int, _state: None = None) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        program.function(connection, account)


def _has_correct_totals(url: str, program: Program) -> bool:
    with psycopg.connect(url, autocommit=True) as connection:
        return bool(execute(connection, TOTALS) == program.totals)
