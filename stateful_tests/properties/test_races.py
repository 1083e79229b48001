"""If a rival commits during a call, the results and the rows are those of some order. That also holds for a query."""

import sqlite3
from contextlib import suppress
from itertools import count

import pytest
from hypothesis import given

from chaos.targets import Client, Worker
from model import client as client_model
from model.comparison import assert_same
from model.operations import OPERATIONS
from stateful_tests.cases.coverage import each_pair
from stateful_tests.cases.effort import examples
from stateful_tests.cases.prefixes import prefixes
from stateful_tests.cases.scenarios import scenarios_with_a_rival
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.database import write_rows
from stateful_tests.execution.network import run_session
from stateful_tests.execution.rivals import Race
from stateful_tests.execution.statements import tracing

pytestmark = pytest.mark.slow


def test_a_call_and_its_rival_behave_as_if_one_came_first(operation):
    @examples(20)
    @given(scenarios_with_a_rival(operation.declaration))
    def check(drawn):
        scenario, rival = drawn
        Race(scenario.state, scenario.call, (rival,)).check(operation.program)

    check()


@pytest.mark.parametrize("name", [Worker.name, Client.name])
def test_each_pair_of_transitions_behaves_as_if_one_came_first(programs, request, name):
    program = programs[name]
    pairs = each_pair(type(program.target))
    for step, rival in pairs:
        Race(step.before, step.call, (rival.call,)).check(program)
    summary = f"{program.target.file.name}: {len(pairs):,} races, for each pair of transitions"
    request.node.user_properties.append(("summary", summary))


@pytest.mark.parametrize("name", [Worker.name, Client.name])
def test_a_call_uses_only_what_it_has_read_under_the_lock(programs, name):
    program = programs[name]
    target = type(program.target)
    for race in dict.fromkeys(race for prefix in prefixes(target).values() for race in races_in(prefix, target)):
        race.check(program)


def races_in(prefix, target):
    """Let the last call overlap with itself, with the one before it, and with all calls since any earlier moment.

    A rival with several calls can claim a job and retry it, so that the job is pending as it was before.
    """
    if all(OPERATIONS[call.operation].is_transaction and not call.killed_at for call in prefix):
        empty = target.model.State()
        last = prefix[-1]
        yield Race(empty, last, rival=(last,), earlier=prefix[:-1])
        if len(prefix) > 1:
            yield Race(empty, prefix[-2], rival=(last,), earlier=prefix[:-2])
        for split in range(len(prefix) - 1):
            yield Race(empty, last, rival=prefix[split:-1], earlier=prefix[:split])


def test_a_session_of_the_client_returns_a_checkpoint_that_the_store_has_had(programs, path):
    """A session without events only reads, but on a connection of its own."""
    before, _ = client_model.apply_event(client_model.State(), 0, 7)
    after, _ = client_model.apply_event(before, 1, 5)
    countdown = 0

    def before_statement(sql):
        nonlocal countdown
        countdown -= 1
        if countdown == 0:
            with suppress(sqlite3.OperationalError):  # the file is locked
                CALL_LOG.comment(f"a rival applies event 1 before the {sql.split()[0]}")
                write_rows(path, after)
                expected.append(after)

    async def publish(reader, writer):
        await reader.readline()
        writer.close()

    for position in count(1):
        expected = [before]
        with programs["client"].database(before, path), tracing(programs["client"].target, before_statement) as client:
            countdown = position
            result = run_session(client, path, publish).result
        assert result in [(state.checkpoint[0].last, state.checkpoint[0].total) for state in expected], (
            f"run_client() gives {result!r}, which the checkpoint has never been"
        )
        assert_same(Client.read_committed(path), expected[-1], "rows")
        if countdown > 0:
            break
