"""The terms of the advice. ``test_wrong_fixes`` has it for whole requests."""

import pytest

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Anomaly, Kind
from fencepost.findings.remedies import Circumstances, remedy_for

pytestmark = pytest.mark.unit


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
