"""The rule for a power loss, and the notes on what it was allowed to undo."""

import linecache
import re
from pathlib import Path

from fencepost.base.text import counted
from fencepost.findings.kinds import Kind
from fencepost.findings.traces import Statement
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.faults import conclude
from fencepost.gate.diagnosis.traced_calls import TracedCall, TracedStep
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import AfterPowerLoss

CACHE_NOTE = 'if this data may be lost, as in a cache, set POWER_CUT = "nothing" in the check file'
EXT4_NOTE = (
    "ext4 with its default options (data=ordered, auto_da_alloc) is likely to hide this bug: no crash state failed"
    " under its ordering rules, but other file systems do not follow them"
)

_UNSAFE_PRAGMA = re.compile(r"PRAGMA\s+(synchronous\W+(OFF|0)|journal_mode\W+(OFF|MEMORY))\b", re.IGNORECASE)
_UNSYNCED_PRAGMA = re.compile(r"PRAGMA\s+synchronous\W+(OFF|0|NORMAL|1)\b", re.IGNORECASE)


def explain_power_loss(evidence: TrialEvidence) -> Conclusion | None:
    """The technique has already compared the disk with every prefix of the calls, so only the line is left to find."""
    loss = evidence.power_loss
    if loss is None:
        return None
    if loss.lost and not loss.erases_data:
        call = evidence.call_of(loss.lost[0]) or evidence.opening
        last_commit = call.commits[-1].step if call.commits else None
        step = _pragma(evidence, _UNSYNCED_PRAGMA) or last_commit
        return conclude(evidence, Kind.ACKNOWLEDGED_WRITE_LOST, call, "returns, but its write is lost", step)

    call = _last_writer(evidence)
    step = _pragma(evidence, _UNSAFE_PRAGMA) or _exposing_commit(call)
    predicate = "erases data that was already on the disk" if loss.erases_data else "leaves a partial write"
    return conclude(evidence, Kind.PARTIAL_WRITE, call, predicate, step)


def notes_on_power_loss(loss: AfterPowerLoss, target: Target) -> list[str]:
    """Say which calls had to survive and which did not, and whether the file system matters."""
    notes = []
    if loss.erases_data:
        notes.append(
            f"the effect of {_lost_calls(loss)} had already reached the disk, through a sync or the kernel's"
            " writeback, but is gone after the restart"
        )
    elif loss.lost:
        notes.append(f"{_lost_calls(loss)} had returned, but the effect is missing after the restart")
    if loss.undoable:
        calls = "call" if loss.undoable == 1 else f"{loss.undoable} calls"
        notes.append(f"losing only the last {calls} before the power loss would not be a bug")
    if loss.is_hidden_by_ext4:
        notes.append(EXT4_NOTE)
    if loss.erases_data and _may_be_cache(target):
        notes.append(CACHE_NOTE)
    return notes


def _may_be_cache(target: Target) -> bool:
    """Only a cache may lose old data, and only its names tell it from a queue or a ledger."""
    if not target.traits.may_have_mistakes:  # the check file is Fencepost's own
        return False
    path = Path(target.module.__file__ or "")
    return any("cache" in text.lower() for text in (path.name, *linecache.getlines(str(path))))


def _lost_calls(loss: AfterPowerLoss) -> str:
    first, *later = loss.lost
    return f"{first.call} and {counted(len(later), 'later call')}" if later else str(first.call)


def _last_writer(evidence: TrialEvidence) -> TracedCall:
    """Return the last call before the power loss that has committed anything, or else simply the last one.

    A trace does not show the writes to a file that was open already.
    """
    last = evidence.faulted
    if last is None or last is evidence.opening:
        return evidence.opening
    calls = evidence.calls
    writers = [call for call in calls[: calls.index(last) + 1] if call.commits]
    return writers[-1] if writers else last


def _pragma(evidence: TrialEvidence, pattern: re.Pattern[str]) -> TracedStep | None:
    for step in evidence.opening.steps:
        if isinstance(step.access, Statement) and pattern.search(step.access.sql):
            return step
    return None


def _exposing_commit(call: TracedCall) -> TracedStep | None:
    """Return the last step that replaces a file, since that destroys its old content, or else the first commit."""
    if not call.commits:
        return None
    overwrites = [commit.step for commit in call.commits if commit.step.impact.overwrites]
    file_overwrites = [step for step in overwrites if not isinstance(step.access, Statement)]
    return file_overwrites[-1] if file_overwrites else call.commits[0].step
