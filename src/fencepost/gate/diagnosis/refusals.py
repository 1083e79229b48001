"""Recognizes a call that may have given up on purpose, and says how to declare that."""

import re

from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.evidence import TrialEvidence
from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import TimeoutIgnored
from fencepost.model.base import Raised
from fencepost.model.comparison import same_result

_BUSY_WORDS = re.compile(
    r"busy|lock|time.?out|timed out|conflict|contention|serializ|again|retry|in use", re.IGNORECASE
)
_QUOTED = re.compile(r"'.*")  # the path in an OSError may well be that of a lock file; its end may be cut off
_CONTENTION = {Trigger.CONCURRENCY, Trigger.LOCK_TIMEOUT, Trigger.SERVER_FULL}
_HALF_DONE = (Kind.PARTIAL_WRITE, Kind.INCONSISTENT_READ)


def note_on_refusal(
    evidence: TrialEvidence, kind: Kind, counterfactuals: Counterfactuals, target: Target
) -> str | None:
    """Return the declaration that would excuse the violation, if one would and it is plausible."""
    if not target.traits.may_have_mistakes or _CONTENTION.isdisjoint(evidence.triggers):
        return None
    if isinstance(evidence.problem, TimeoutIgnored):  # its own note says this
        return None
    if kind in _HALF_DONE:  # the call was misled by what it read, and did not give up
        return None
    refusals = [call for call in evidence.calls if _may_have_refused(call, evidence)]
    for call in reversed(refusals):
        result = call.operation.result
        alike = [other for other in refusals if other.name == call.name and same_result(other.operation.result, result)]
        if not counterfactuals.model_excuses(call) and counterfactuals.explained_without(alike):
            return _note(call, target)
    return None


def _may_have_refused(call: TracedCall, evidence: TrialEvidence) -> bool:
    """Return whether a call met another client, and ended as a call does that gives up."""
    result = call.operation.result
    if not evidence.is_contended(call):
        return False
    if isinstance(result, Raised):
        return bool(_BUSY_WORDS.search(f"{result.error} {_QUOTED.sub('', result.message)}"))
    if isinstance(result, str) and _BUSY_WORDS.search(result):
        return True
    if result is False:
        return True
    if call.faults:  # it has met the lock that Fencepost held
        return result in (None, 0, [], (), {}, "")
    return result is None and not call.commits  # many calls that succeed return None, too


def _note(call: TracedCall, target: Target) -> str:
    result = call.operation.result
    text = result.error if isinstance(result, Raised) else repr(result)
    if target.is_inferred:
        declaration = f"decorate {call.name} with @fencepost.busy({text})"
    else:
        declaration = "accept it in the model's method excused()"
    return f'if {text} means "busy, nothing done" to the caller, {declaration}'
