"""Shows what each operation of a file without a model returns, and compares that with what ``--keep`` saved."""

import difflib
import re
from collections.abc import Callable, Sequence
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.text import redact
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.report.answers import answer_table, distinct_answers, earlier_answer_tables
from fencepost.gate.results import Priority
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.violations.problems import BaselineChanged
from fencepost.gate.violations.violation import Clause, Force, Listing, Violation
from fencepost.sandbox import entry
from fencepost.sandbox.outbox import Outbox

PART = "all"
SAVED_SUFFIX = ".answers.txt"
UNCHANGED = Clause(
    name="answers",
    force=Force.ADVICE,
    sentence="The results should match the saved baseline.",
    source="`fencepost gate --keep` saves the baseline.",
)

ANSWERS = Stat("answers", plural="distinct results", singular="distinct result")

_ERROR_MESSAGE = re.compile(r"^  raises \w+: (.*?) +after ")
_ID_OR_TIME = re.compile(r"(?=[\w.:-]*\d)[\w.:-]{6,}")


class Answers(Technique):
    name = "answers"
    summary = "Lists what each operation returns without faults, and compares that with the saved baseline."
    profile = Profile(injects_faults=False, priorities={PART: Priority.CHEAP})

    def parts(self, target: Target) -> Sequence[str]:
        return [PART] if target.is_inferred else []  # a written model already states the results

    def run(self, context: CheckContext) -> None:
        answers = distinct_answers(context.exploration)
        context.output = answer_table(answers)
        context.stats[ANSWERS] = sum(map(len, answers.values()))
        compare_or_keep(context, lambda: earlier_answer_tables(context.exploration))


def compare_or_keep(context: CheckContext, earlier_forms: Callable[[], list[list[str]]]) -> None:
    """Compare the output of the check with the saved one or, with ``--keep``, save it."""
    context.output = list(map(redact, context.output))  # an argument may be a secret, too
    saved = Path(context.target.module.__file__ or "").with_suffix(SAVED_SUFFIX)
    if context.settings.keep:
        Outbox(entry.enter().permit.directory).send(str(saved), ("\n".join(context.output) + "\n").encode())
    elif saved.is_file():
        _compare(saved, context.output, earlier_forms())


def _compare(saved: Path, lines: list[str], earlier_forms: list[list[str]]) -> None:
    saved_lines = _read_lines(saved)
    if _without_ids(saved_lines) not in map(_without_ids, (lines, *earlier_forms)):
        changes = tuple(line for line in difflib.ndiff(saved_lines, lines) if line.startswith(("+", "-")))
        listing = Listing(tuple(f"# {line}" for line in changes))
        raise Violation(BaselineChanged(saved.name, changes), layout=listing, clauses=[UNCHANGED])


def _read_lines(saved: Path) -> list[str]:
    try:
        return saved.read_text(encoding="utf-8-sig").splitlines()  # some editors on Windows write a BOM
    except OSError as error:
        raise ConfigError(f"cannot read {saved.name}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise ConfigError(f"{saved.name} is not in UTF-8; save it in that encoding, or run with --keep") from None


def _without_ids(lines: list[str]) -> list[str]:
    """Mask what looks generated in the messages of exceptions. In any other result, the model has masked it already."""
    masked = []
    for line in lines:
        if error := _ERROR_MESSAGE.match(line):
            masked.append(line[: error.start(1)] + _ID_OR_TIME.sub("", error[1]) + line[error.end() :])
        else:
            masked.append(line)
    return masked
