"""Whatever the seed, the harness races each pair of transitions, and faults a call that changes many rows."""

import sys
from itertools import product

import pytest

from chaos.targets import Worker
from model import checker
from stateful_tests.cases.coverage import each_change, each_pair, each_transition
from tests.harness.project import edit, run, work_in_a_copy

IDLE_POLL = (
    "    def lease() -> dict[str, Any] | None:\n",
    """\
    idle = "SELECT 1 FROM jobs WHERE status = '{}' AND min({}, {}) <= :now_ms"
    if not any(_row(con, idle.format(status, _DUE, _DIES), {"now_ms": now_ms}) for status in ("pending", "leased")):
        return None

    def lease():
""",
)
"""If a retry commits between the two reads, the claim returns None, although a job was due throughout."""
BATCHES = (
    'con.execute(_QUARANTINE, {"now_ms": now_ms})\n',
    """\
batch = f"{_QUARANTINE} AND seq IN (SELECT seq FROM jobs WHERE {_OPEN} AND {_DIES} <= :now_ms LIMIT 1000)"
        while con.execute(batch, {"now_ms": now_ms}).rowcount == 1000:
            con.execute("COMMIT")
            con.execute("BEGIN IMMEDIATE")
""",
)
UNSYNCED_POLL = ("if result is not None or con.total_changes != before else", "if result is not None else")


def arrows_of(step):
    return {(step.call.operation, move) for move in step.jobs.moves()}


@pytest.fixture(scope="module")
def arrows():
    """The arrows of the state diagram, as the model check finds them."""
    steps = (path[-1] for path in checker.one_job().search().paths(5))
    return {arrow for step in steps if step.operation.is_transaction for arrow in arrows_of(step)}


def test_each_arrow_of_the_state_diagram_gets_the_faults(arrows):
    scenarios = [scenario for name in {name for name, _ in arrows} for scenario in each_transition(Worker, name)]
    assert len(arrows) == 12
    assert arrows <= {arrow for scenario in scenarios for arrow in arrows_of(scenario.prediction)}


def test_each_pair_of_arrows_is_raced(arrows):
    raced = {pair for step, rival in each_pair(Worker) for pair in product(arrows_of(step), arrows_of(rival))}
    assert not set(product(arrows, arrows)) - raced


def test_a_claim_changes_many_rows_both_with_and_without_a_lease():
    large = [each.prediction for each in each_change(Worker, "claim") if len(each.prediction.jobs.written) > 1000]
    assert [step.result is None for step in large] == [False, True]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "test", "message"),
    [
        (IDLE_POLL, "each_pair", "claim() has a race condition"),
        (IDLE_POLL, "one_begin", "claim() runs a statement outside its transaction"),
        (BATCHES, "one_begin", "transactions, expected one"),
        (BATCHES, "a_kill_at", "# SIGKILL at after-claim"),
        (BATCHES, "error_of_a_hook", "# the hook after-claim raises"),
        (BATCHES, "whichever_statement", "the rows are wrong if"),
        (UNSYNCED_POLL, "power_loss_once", "after a power loss, rows"),
    ],
    ids=["a rival", "a read outside", "several BEGINs", "a kill", "a hook", "a statement", "a power loss"],
)
def test_a_bug_is_found_without_a_random_scenario(tmp_path, monkeypatch, bug, test, message):
    work_in_a_copy(tmp_path, monkeypatch)
    edit("worker.py", *bug)
    selection = ["-k", f"{test} and worker and not client", "--effort=0.001"]
    process = run(sys.executable, "-m", "pytest", "-n0", "-x", "stateful_tests", *selection)
    assert process.returncode == 1
    assert message in process.stdout
