"""The judge of a target, and how a check replaces it."""

from contextlib import AbstractContextManager

from fencepost.base.patching.attributes import patched
from fencepost.gate.target.target import Target
from fencepost.model.queues.judge import QueueJudge


def judge_of(target: Target) -> QueueJudge:
    assert isinstance(target.model, QueueJudge)
    return target.model


def judged_by(target: Target, judge: QueueJudge) -> AbstractContextManager[None]:
    """Return a context whose trials have another judge. This affects only the process of the current check."""
    return patched(target, "model", judge)
