"""The rules that decide what becomes of an outcome which no serial order explains.

The package ``triage`` only chooses a rule. Whether that fails the run stands here and nowhere else, and
``python -m fencepost.web.data.rules`` prints the table for the manual.
"""

from enum import Enum, IntEnum, auto


class Rank(IntEnum):
    """What becomes of an outcome, from the most severe to the least."""

    ERROR = auto()
    """It is shown, and fails the run."""
    NOTE = auto()
    """It is shown with ``-v``, and fails the run with ``--fencepost-strict``."""
    DISMISSED = auto()
    """It is only counted."""


class Rule(Enum):
    """The reason for the rank of an outcome.

    A rule that guesses from the name of a table or a column must not dismiss: the guess may be wrong.
    """

    HARM = Rank.ERROR, "the symptom does lasting harm, and no other rule applies"
    CHECKED_DUPLICATE = (
        Rank.ERROR,
        "a row is created twice, although the code checks first and a serial run has one",
    )
    EXCEPTION = Rank.ERROR, "a request ends with an exception that it does not handle, and that no serial order raises"

    NO_LASTING_HARM = Rank.NOTE, "the symptom does no lasting harm"
    LOG = Rank.NOTE, "only new rows of a log are incorrect: of a table that is named like one, and not read beforehand"
    TRAIL = (
        Rank.NOTE,
        "only new rows are incorrect that record when and how another row has changed, and stop no request",
    )
    GAP = Rank.NOTE, "a sort order only has a gap, and its rows are still in the correct order"
    BLANK = Rank.NOTE, "a text is only NULL instead of empty, or the other way round"
    VISIT = Rank.NOTE, "a row is created twice of which a repeat of the request only moves the time"
    STATISTIC = Rank.NOTE, "only a counter is incorrect that is named like a statistic, and to which a request adds 1"
    POSITION = Rank.NOTE, "two new rows only share a value in a column that is named like a position in a list"
    TIME = Rank.NOTE, "only a time is incorrectly set or empty; if its update is lost, it is named like `last_seen`"
    REPETITION = Rank.NOTE, "both are accepted, but only insert or delete the same row, or store a random value"
    ACCOUNT = Rank.NOTE, "both are accepted, but only set the same values in a row with a column named like `password`"
    REDIRECT = Rank.NOTE, "both only set the same values and are redirected, where a serial run does not redirect one"
    UNANSWERED = Rank.NOTE, "two runs of a task or a command both go through, but leave the rows of one"
    MOCKED_LOCK = Rank.NOTE, "the test has mocked a lock, which may prevent the race in production"
    NOT_MODIFIED = Rank.NOTE, "both are accepted and set the same values, where a serial run answers one with 304"
    LOOKUP = (
        Rank.NOTE,
        "a GET only repeats a call or a row, fills a cache differently, or is served despite a crash",
    )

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
    UNCONFIRMED = Rank.DISMISSED, "the schedule does not do the same harm when it is run again"

    def __init__(self, rank: Rank, description: str) -> None:
        self.rank = rank
        self.description = description

    @property
    def code(self) -> str:
        """The name in reports. These are public."""
        return self.name.lower().replace("_", "-")


def markdown_table() -> str:
    rows = [f"| `{rule.code}` | {rule.rank.name.lower()} | {rule.description} |" for rule in Rule]
    return "\n".join(["| Rule | Rank | It applies if |", "|---|---|---|", *rows])


if __name__ == "__main__":
    print(markdown_table())
