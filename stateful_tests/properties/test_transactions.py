"""Each call of both programs is one transaction: in any state, it begins once, and commits its whole change."""

import re

import pytest

from stateful_tests.cases.coverage import each_change
from stateful_tests.execution.sequences import check_calls

pytestmark = pytest.mark.slow  # `tox run -e gate` runs these for every commit, so `tox run` need not


def test_a_call_matches_the_model(operation):
    def check(scenario):
        check_calls(type(operation.program.target), operation.program.module, [scenario.call], scenario.state)

    operation.check(check, random_scenarios=80)


def test_a_change_begins_with_the_write_lock_and_is_committed_at_once(operation):
    def check(scenario):
        statements = []
        committed = set()
        with operation.program.database(scenario.state) as database:

            def before_statement(sql):
                statements.append(" ".join(sql.upper().split()))
                if not database.con.in_transaction:  # within one, the program may hold the exclusive lock
                    committed.add(database.committed())

            database.con.set_trace_callback(before_statement)
            database.run(scenario.call)

        name = operation.name
        assert committed <= {scenario.state, scenario.prediction.after}, f"{name}() commits a part of its change first"
        if scenario.prediction.changes_state:
            assert any("BEGIN IMMEDIATE" in each for each in statements), f"{name}() writes without BEGIN IMMEDIATE"

    operation.check(check, random_scenarios=15)


def test_the_rows_are_selected_and_changed_within_one_begin_immediate(operation):
    """Both exercises prescribe this, and it leaves no room for a race. A query may read as it likes."""
    if not operation.program.target.is_shipped:
        pytest.skip("another implementation may look before it locks; the rivals judge whether that is harmless")
    is_writer = bool(each_change(type(operation.program.target), operation.name))
    tables = re.compile(rf"\b({'|'.join(operation.program.target.model.State._fields)})\b", re.IGNORECASE)

    def touches_a_table(sql):
        return not sql.upper().lstrip().startswith("PRAGMA") and tables.search(re.sub(r"'[^']*'", "", sql))

    def check(scenario):
        begins = []
        outside = []
        with operation.program.database(scenario.state) as database:

            def before_statement(sql):
                verb, *_ = sql.upper().split()
                if verb == "BEGIN":
                    begins.append(" ".join(sql.upper().split()))
                elif is_writer and not database.con.in_transaction and touches_a_table(sql):
                    outside.append(" ".join(sql.split()))

            database.con.set_trace_callback(before_statement)
            database.run(scenario.call)

        assert not outside, f"{operation.name}() runs a statement outside its transaction\n{outside[0]}"
        assert len(begins) <= 1, f"{operation.name}() begins {len(begins)} transactions, expected one"
        if is_writer and begins:
            (begin,) = begins
            assert begin.startswith("BEGIN IMMEDIATE"), f"{operation.name}() runs {begin}, expected BEGIN IMMEDIATE"

    operation.check(check, random_scenarios=5)


@pytest.mark.should
def test_a_call_refuses_the_open_transaction_of_its_caller_and_leaves_it_alone(operation):
    for scenario in each_change(type(operation.program.target), operation.name)[:1]:
        with operation.program.database(scenario.state) as database:
            database.con.execute("BEGIN")
            database.con.execute("CREATE TABLE of_the_caller (x)")
            with pytest.raises(Exception):  # noqa: B017, PT011 - the exercises specify no error
                database.run(scenario.call)
            database.con.execute("DROP TABLE of_the_caller")
            database.con.execute("COMMIT")
            database.check_rows(scenario.state)
