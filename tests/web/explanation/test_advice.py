"""The terms of the advice. ``test_wrong_fixes`` has it for whole requests."""

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Anomaly, Kind
from fencepost.findings.remedies import Circumstances, remedy_for
from fencepost.web.explanation.fixes.functions import Function


@pytest.mark.parametrize(
    ("circumstances", "addition"),
    [
        (Circumstances(enclosed_effects=["send mail"]), "call `send mail` only after the commit"),
        (Circumstances(enclosed_calls=["charge"]), "call `charge` with an idempotency key"),
    ],
)
@pytest.mark.parametrize("kind", [Kind.LOST_UPDATE, Kind.CHECK_THEN_ACT, Kind.RACE_CONDITION])
def test_a_lock_comes_with_only_what_it_needs(kind, circumstances, addition):
    assert addition in remedy_for(kind, DataLayer.SQLALCHEMY, circumstances=circumstances)
    assert addition not in remedy_for(kind, DataLayer.SQLALCHEMY)


@pytest.mark.parametrize("layer", [DataLayer.DJANGO, DataLayer.SQLALCHEMY])
def test_a_constraint_comes_with_its_exception(layer):
    assert "catch the IntegrityError" in remedy_for(Kind.CHECK_THEN_ACT, layer, anomaly=Anomaly.PREDICATE_WRITE_SKEW)


@pytest.mark.parametrize(
    ("body", "is_repeated"),
    [
        ("for key in keys: lock(key)", True),
        ("while keys: lock(keys.pop())", True),
        ("{key: lock(key) for key in keys}", True),
        ("[row for key in keys for row in lock(key)]", True),
        ("list(map(lock, keys))", True),
        ("list(map(lambda key: lock(key), keys))", True),
        ("for row in lock(keys): use(row)", False),
        ("[use(row) for row in lock(keys)]", False),
        ("list(map(use, lock(keys)))", False),
    ],
)
def test_the_source_tells_whether_a_lock_is_in_a_loop(tmp_path, body, is_repeated):
    path = tmp_path / "views.py"
    path.write_text(f"def view(keys):\n    {body}\n")
    function = Function.at(CallSite(str(path), 2, "view"))
    (lock,) = [node for node in function.names_at(2) if function.text_of(node) == "lock"]
    assert bool(function.loops_repeating(lock)) == is_repeated
