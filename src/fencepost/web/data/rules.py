"""The evidence that makes an error of an outcome, and the rules for all other outcomes.

``triage/evidence.py`` looks for the evidence. ``python -m fencepost.web.data.rules`` prints the tables for the manual.
"""

from enum import Enum, IntEnum, auto


class Evidence(Enum):
    """A consequence that a run has shown, from the most convincing to the least."""

    STAYS_BROKEN = "an invariant fails, or a later request fails or reports a wrong amount"
    DOUBLE_GAIN = "two requests pass one check, and gain a second row, secret, login or admission, or exceed a limit"
    WRONG_VALUE = "a computed value is wrong, or a state that the application has set is undone"
    REPEATED_EFFECT = "a call, a task or a mail happens too often, or for a transaction that never commits"
    LOST_DATA = "despite a retry, an amount is missing, or a value that the request has brought or overwritten"
    FAILED_REQUEST = "two requests deadlock, or one raises an exception although both serial orders accept both"

    @property
    def code(self) -> str:
        """The name in reports. These are public."""
        return _code_of(self)

    @property
    def rank(self) -> int:
        """A sort key that puts the most convincing first."""
        return list(Evidence).index(self)


class Rank(IntEnum):
    """What becomes of an outcome, from the most severe to the least."""

    ERROR = auto()
    """It is shown, and fails the run."""
    NOTE = auto()
    """It is explained with ``-v``, and fails the run with ``--fencepost-strict``."""
    DISMISSED = auto()
    """It is only counted."""


class Rule(Enum):
    """The reason for the rank of an outcome."""

    HARM = Rank.ERROR, "there is evidence of a consequence, or fencepost_errors lists the symptom"
    CHECKED_DUPLICATE = Rank.ERROR, "a duplicate row is such an error"
    EXCEPTION = Rank.ERROR, "an unhandled exception is such an error"

    NO_EVIDENCE = Rank.NOTE, "no serial run has this outcome, but no run has shown a consequence"
    LOG = Rank.NOTE, "only new rows of a log are incorrect: of a table that is named like one, and not read beforehand"
    REPAIRED = Rank.NOTE, "a retry or a later request repairs the outcome"
    MOCKED_LOCK = Rank.NOTE, "the test has mocked a lock, which may prevent the race in production"
    LOWERED = Rank.NOTE, "fencepost_notes lists the symptom"

    DECLARED = Rank.DISMISSED, "only what fencepost_logs or fencepost_statistics declares is incorrect"
    CLEAN_REFUSAL = Rank.DISMISSED, "a request is refused because of the other one, and leaves nothing behind"
    NO_GAIN = Rank.DISMISSED, "both are answered as a success, but one has noticed the other and skips its writes"
    SECOND_CLICK = Rank.DISMISSED, "the second of two identical requests has no effect, and no number is miscounted"
    REPEATED_DELETE = Rank.DISMISSED, "two DELETE requests both succeed, and leave the rows of a serial run"
    SHARED_SESSION = Rank.DISMISSED, "only the session that two clicks share would have stopped the second one"
    INCIDENTAL = Rank.DISMISSED, "only sessions, generated ids or the exact values of times differ"
    ATOMIC_CRASH = Rank.DISMISSED, "a crash leaves all of the rows or none, although the retry then ends differently"
    FAILED_LOGIN = Rank.DISMISSED, "a login crashes after it has used up its code, so the user starts over"
    REQUEUED = Rank.DISMISSED, "a retry queues a task again, or resends a mail, although nothing was rolled back"
    LIMIT_HELD = Rank.DISMISSED, "a limit that Fencepost has lowered holds, and only the refused request is miscounted"
    SAME_CAUSE = Rank.DISMISSED, "another race of the same request already has a finding with the same cause"
    SAFE_CALLER = Rank.DISMISSED, "a test calls the function directly, but a caller of it passes the same scenarios"
    UNCONFIRMED = Rank.DISMISSED, "the schedule does not do the same harm when it is run again"

    def __init__(self, rank: Rank, description: str) -> None:
        self.rank = rank
        self.description = description

    @property
    def code(self) -> str:
        """The name in reports. These are public."""
        return _code_of(self)


def _code_of(member: Enum) -> str:
    return member.name.lower().replace("_", "-")


def evidence_table() -> str:
    rows = [f"| `{evidence.code}` | {evidence.value} |" for evidence in Evidence]
    return "\n".join(["| Evidence | A run has shown that |", "|---|---|", *rows])


def markdown_table() -> str:
    rows = [f"| `{rule.code}` | {rule.rank.name.lower()} | {rule.description} |" for rule in Rule]
    return "\n".join(["| Rule | Rank | It applies if |", "|---|---|---|", *rows])


if __name__ == "__main__":
    print(evidence_table(), markdown_table(), sep="\n\n")
