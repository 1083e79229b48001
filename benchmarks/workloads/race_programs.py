"""Four incorrect and three correct programs on psycopg 3, which explorers.py gives to each tool."""

import contextlib
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import psycopg

Connection = psycopg.Connection[Any]

SEED = """
CREATE TABLE IF NOT EXISTS account (id int PRIMARY KEY, balance int);
CREATE TABLE IF NOT EXISTS job (id int PRIMARY KEY, taken int);
INSERT INTO account VALUES (1, 50), (2, 50) ON CONFLICT (id) DO UPDATE SET balance = 50;
INSERT INTO job VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET taken = 0"""
TOTALS = "SELECT ARRAY[(SELECT sum(balance) FROM account), (SELECT sum(taken) FROM job)]"


def execute(connection: Connection, sql: str, *parameters: object) -> Any:
    """Run a statement, and return the first value of its result, if it has one."""
    with connection.cursor() as cursor:
        cursor.execute(sql, parameters)
        row = cursor.fetchone() if cursor.description else None
    return row[0] if row else None


@contextlib.contextmanager
def transaction(connection: Connection) -> Iterator[None]:
    """Use plain SQL, which both tools see. With ``Connection.transaction``, frontrun times out on the deposits."""
    execute(connection, "BEGIN")
    try:
        yield
    except BaseException:
        execute(connection, "ROLLBACK")
        raise
    execute(connection, "COMMIT")


def deposit(connection: Connection, _account: int, lock: str = "") -> None:
    with transaction(connection):
        balance = execute(connection, f"SELECT balance FROM account WHERE id = 1 {lock}")  # noqa: S608
        execute(connection, "UPDATE account SET balance = %s WHERE id = 1", balance + 10)


def deposit_for_update(connection: Connection, account: int) -> None:
    deposit(connection, account, "FOR UPDATE")


def withdraw(connection: Connection, account: int, level: str = "REPEATABLE READ") -> None:
    while True:
        with contextlib.suppress(psycopg.errors.SerializationFailure):
            with transaction(connection):
                execute(connection, f"SET TRANSACTION ISOLATION LEVEL {level}")
                if execute(connection, "SELECT sum(balance) FROM account") >= 60:
                    execute(connection, "UPDATE account SET balance = balance - 60 WHERE id = %s", account)
            return


def withdraw_serializable(connection: Connection, account: int) -> None:
    withdraw(connection, account, "SERIALIZABLE")


def claim(connection: Connection, _account: int, lock: str = "") -> None:
    free_job = f"SELECT id FROM job WHERE taken = 0 ORDER BY id LIMIT 1 {lock}"  # noqa: S608
    execute(connection, f"UPDATE job SET taken = taken + 1 WHERE id = ({free_job})")  # noqa: S608


def claim_in_transaction(connection: Connection, account: int) -> None:
    with transaction(connection):
        claim(connection, account)


def claim_skip_locked(connection: Connection, account: int) -> None:
    claim(connection, account, "FOR UPDATE SKIP LOCKED")


class Program(NamedTuple):
    function: Callable[[Connection, int], None]
    totals: list[int]
    """What ``TOTALS`` must return after two concurrent calls, for the accounts 1 and 2."""
    is_correct: bool


PROGRAMS = {
    "read, add, write": Program(deposit, [120, 0], is_correct=False),
    "the same with FOR UPDATE": Program(deposit_for_update, [120, 0], is_correct=True),
    "write skew in repeatable read": Program(withdraw, [40, 0], is_correct=False),
    "the same in serializable, with retry": Program(withdraw_serializable, [40, 0], is_correct=True),
    "claim by subquery, in a transaction": Program(claim_in_transaction, [100, 1], is_correct=False),
    "the same in autocommit": Program(claim, [100, 1], is_correct=False),
    "the same with SKIP LOCKED": Program(claim_skip_locked, [100, 1], is_correct=True),
}
