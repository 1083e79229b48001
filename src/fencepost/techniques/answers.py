"""What each function answers while nobody disturbs it: to be read, and to be compared with a later version."""

import difflib
import os
from pathlib import Path

from fencepost.engine.context import Explored, Work
from fencepost.errors import Clause, Violation
from fencepost.report.answers import table

KEPT = Clause("answers", "advice", "A new version answers as the last one did.", "fencepost gate --keep keeps it.", ())


def parts(explored: Explored) -> list[str]:
    return ["all"] if explored.system.plain else []  # a model says it better


def answers(work: Work) -> None:
    work.shows = [*table(work.explored)]
    work.did["answers"] = sum(line.startswith(" ") for line in work.shows)
    kept = Path(work.explored.system.subject.__file__).with_suffix(".answers.txt")
    if "FENCEPOST_KEEP" in os.environ:
        kept.write_text("\n".join(work.shows) + "\n", encoding="utf-8")
    elif kept.is_file() and (old := kept.read_text(encoding="utf-8").splitlines()) != work.shows:
        changes = [f"# {line}" for line in difflib.ndiff(old, work.shows) if line[0] in "+-"]
        raise Violation(f"it does not answer as {kept.name} says", changes).having(clauses=[KEPT])
