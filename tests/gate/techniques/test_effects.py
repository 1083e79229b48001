"""The calls of ``EFFECTS`` are part of the outcome. The examples of ``fencepost explain`` cover the basic cases."""

from random import Random

import pytest

from fencepost import Call, Model
from fencepost.base.errors import ConfigError
from fencepost.findings.kinds import Kind
from fencepost.gate.engine.effect_oracle import UNCOMPARED
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check
from fencepost.gate.techniques.interleave.races import Races
from fencepost.model.explore import Scenario
from tests.check_files import run_check, run_checks, write_check_file
from tests.gate.techniques.support import assert_passed, check_source, run_reproducer

MEMBERS = """
import os, sqlite3, threading, time, uuid, fencepost
def _send(to, **details): raise SystemExit("the real function has run")
def _undo(to): raise SystemExit("the real function has run")
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS members (name PRIMARY KEY)")
    return con
def members(con): return con.execute("SELECT name FROM members ORDER BY name").fetchall()
def _insert(con, name): return con.execute("INSERT OR IGNORE INTO members VALUES (?)", (name,)).rowcount
EFFECTS = [_send]
"""


IN_TRANSACTION = """
def join(con, name="ann"):
    with con:
        con.execute("BEGIN IMMEDIATE")
        if _insert(con, name):
            _send(name, nonce=uuid.uuid4(), code=bytes(97 + byte % 26 for byte in os.urandom(12)))
"""

COMPENSATING = """
def join(con, name="ann"):
    _send(name)
    try:
        _insert(con, name)
    except sqlite3.Error:
        _undo(name)
        raise
"""

ONE_ORDER_AT_MOST = """
import fencepost.gate.engine.effect_oracle
fencepost.gate.engine.effect_oracle.MAX_DISTINCT_ORDERS = 1
"""


def assert_found(result, kind):
    assert result.finding, result.message
    assert result.finding.diagnostic.kind is kind, result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail


@pytest.mark.slow
@pytest.mark.essential
def test_a_compensation_that_would_really_run_is_refused(tmp_path):
    path = write_check_file(tmp_path, f"{MEMBERS}{COMPENSATING}EFFECTS = [fencepost.compensated(_send, by=_undo)]")
    with pytest.raises(ConfigError, match="_undo compensates an effect, but would really run"):
        run_checks(path)


@pytest.mark.slow
def test_a_standalone_reproducer_shows_the_effects_without_the_declarations(tmp_path):
    source = f"{MEMBERS}{IN_TRANSACTION}EFFECTS = [_send, fencepost.unchecked(_undo)]"
    result = check_source(tmp_path, source, Check("kill", "join"))
    assert_found(result, Kind.ORPHANED_EFFECT)
    assert "unchecked" not in "\n".join(result.reproducer)
    output = run_reproducer(tmp_path, result).stdout
    count = output.count("effect: _send(to='ann'")
    assert output.splitlines()[-2:] == [
        f"expected: {count - 1} call{'s' * (count != 2)} of _send(...)",
        f"actual:   {count}",
    ]


class Names(Model):
    empty = frozenset()

    def actions(self, _state):
        return [Call("join", (name,)) for name in ("ann", "bob")]

    def join(self, state, name):
        return state | {name}, None


@pytest.mark.parametrize("has_effects", [False, True])
def test_with_effects_a_call_races_with_itself_although_the_two_commute(has_effects):
    call = Call("join", ("ann",))
    scenario = Scenario((), frozenset(), call, frozenset({"ann"}), None)
    pairs = Races(Names(), scenario, Random(0), has_effects=has_effects).pairs()
    assert (((call,),) in [race.rivals for race in pairs]) is has_effects


@pytest.mark.slow
def test_an_effect_in_open_is_left_unchecked_with_a_warning(tmp_path, capfd):
    source = MEMBERS.replace("    return con", "    _send('hello')\n    return con") + IN_TRANSACTION
    assert_passed(check_source(tmp_path, source, Check("kill", "join")))
    assert "the calls of _send() are not checked" in capfd.readouterr().err


@pytest.mark.slow
def test_trials_with_too_many_orders_are_counted(tmp_path):
    source = """
def join(con, name=("ann", "bob")):
    if _insert(con, name):
        _send(name)
"""
    path = write_check_file(tmp_path, MEMBERS + source)
    with_few_orders = run_check(path, Check("kill", "join", effort=0.1))
    assert UNCOMPARED not in with_few_orders.stats

    path = write_check_file(tmp_path, f"{MEMBERS}{source}{ONE_ORDER_AT_MOST}")
    result = run_check(path, Check("interleave", "join", effort=0.1))
    assert_passed(result)
    assert result.stats[UNCOMPARED]
