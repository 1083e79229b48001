"""The rules for a lock cope with any history."""

from fencepost.findings.traces import CallTrace
from fencepost.gate.diagnosis.evidence import TrialEvidence
from fencepost.gate.diagnosis.locks import explain_holders
from fencepost.gate.violations.problems import WrongResult
from fencepost.gate.violations.violation import LockHolders, Violation
from fencepost.model.base import Call
from fencepost.model.history import Operation


def test_an_incorrect_result_of_the_very_first_call_is_explained():
    lock = LockHolders("enter", "leave", refused=False)
    first = Operation(Call("enter"), result=False, trace=CallTrace())
    evidence = TrialEvidence(Violation(WrongResult(first, (True,)), steps=[first], layout=lock))
    assert explain_holders(evidence, None, lock).message == "enter() returns a wrong result"
