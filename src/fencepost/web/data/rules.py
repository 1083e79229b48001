"""The evidence that makes an error of an outcome, and the rules for all other outcomes.

``triage/evidence.py`` looks for the evidence. ``python -m fencepost.web.data.rules`` prints its table for the manual.
"""

from enum import Enum, IntEnum, auto


class Evidence(Enum):
    """A consequence that a run has shown, from the most convincing to the least."""

    STAYS_BROKEN = "an invariant fails, or a later request fails or reports a wrong amount"
    DOUBLE_GAIN = "two requests pass one check, and exceed a limit or both get what only one should, such as a login"
    WRONG_VALUE = "a computed value is wrong, or a state that the application has set is undone"
    REPEATED_EFFECT = "a call, a task or a mail happens too often, or for a transaction that never commits"
    LOST_DATA = "even after a retry, an amount is missing, or a submitted or overwritten value is lost"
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
    """It is only counted. That takes a proof or the word of the user, and never a guess."""


class Rule(Enum):
    """The reason for the rank of an outcome."""

    HARM = Rank.ERROR, "there is evidence of a consequence, or fencepost_errors lists the symptom"
    CHECKED_DUPLICATE = Rank.ERROR, "as for harm, and the symptom is a duplicate row"
    EXCEPTION = Rank.ERROR, "as for harm, and the symptom is an unhandled exception"

    NO_EVIDENCE = Rank.NOTE, "no serial run has this outcome, but no run has shown a consequence"
    LOG = Rank.NOTE, "only new rows are incorrect, in a table that is named like a log and is not read first"
    REPAIRED = Rank.NOTE, "a retry or a later request repairs the outcome"
    MOCKED_LOCK = Rank.NOTE, "the test has mocked a lock, which may prevent the race in production"
    LOWERED = Rank.NOTE, "fencepost_notes lists the symptom"
    UNCONFIRMED = Rank.NOTE, "the schedule does not do the same harm when it is run again"

    MOCKED_EFFECT = (
        Rank.NOTE,
        "a mock is only named like an effect; if it is one, list its Python function in fencepost_effects",
    )
    SHARED_KEY = Rank.NOTE, "each user holds a lock, and the race needs both to send the same new key or event id"
    ARRANGEMENT = Rank.NOTE, "the test seems to call the function only to prepare its rows"
    CALLER = Rank.NOTE, "a caller of the function makes the same writes, and may protect them or is excluded"
    FIRST_USE = Rank.NOTE, "the race is for a row that is created on first use, which may exist in production"

    NO_GAIN = Rank.NOTE, "both are answered as a success, but one has noticed the other and skips its writes"
    SECOND_CLICK = Rank.NOTE, "the second of two identical requests has no effect, and no number or date is wrong"
    REPEATED_DELETE = Rank.NOTE, "two DELETE requests both succeed, and leave the rows of a serial run"
    SHARED_SESSION = Rank.NOTE, "in a serial run, only a value in the user's session stops the second request"
    ATOMIC_CRASH = Rank.NOTE, "a crash leaves all of the rows or none, although the retry then ends differently"
    FAILED_LOGIN = Rank.NOTE, "a login crashes after it has used up something like a one-time code"
    REQUEUED = Rank.NOTE, "a retry queues a task again, or resends a mail, although nothing was rolled back"

    DECLARED = Rank.DISMISSED, "only what fencepost_logs or fencepost_statistics declares is incorrect"
    CLEAN_REFUSAL = Rank.DISMISSED, "a request is told that it was refused, and leaves nothing behind"
    INCIDENTAL = Rank.DISMISSED, "a serial run has the same responses and rows, but for sessions, new ids and the clock"
    SAME_CAUSE = Rank.DISMISSED, "another race of the request has a finding with the same symptom in the same columns"
    SAFE_CALLER = Rank.DISMISSED, "each tested caller of the function makes its writes under a lock or in a transaction"

    def __init__(self, rank: Rank, description: str) -> None:
        self.rank = rank
        self.description = description

    @property
    def code(self) -> str:
        """The name in reports. These are public."""
        return _code_of(self)


EXCUSES = frozenset(
    {
        Rule.NO_GAIN,
        Rule.SECOND_CLICK,
        Rule.REPEATED_DELETE,
        Rule.SHARED_SESSION,
        Rule.ATOMIC_CRASH,
        Rule.FAILED_LOGIN,
        Rule.REQUEUED,
    }
)
"""The rules for outcomes that correct code often has. Their notes rank below all others."""


def _code_of(member: Enum) -> str:
    return member.name.lower().replace("_", "-")


def evidence_table() -> str:
    rows = [f"| `{evidence.code}` | {evidence.value} |" for evidence in Evidence]
    return "\n".join(["| Evidence | A run has shown that |", "|---|---|", *rows])


if __name__ == "__main__":
    print(evidence_table())
