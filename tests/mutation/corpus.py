"""The implementations whose verdict is known: the shipped files, the alternative solutions, and the mutants.

The alternative solutions are the files in ``right/``. The mutants are small changes to the shipped files, listed in
``worker.txt`` and ``client.txt``::

    ## a quantity of 0 is accepted
    breaks: a number outside its range is a ValueError, and the bounds are valid
    -    "qty": (1, 1000),
    +    "qty": (0, 1000),

The heading is the mutant's name. Exactly one line gives the expected verdict: ``breaks:`` and the guarantee that is
violated, ``ignores:`` and the recommendation that is not followed, or ``equivalent:`` and why the mutant is correct. An
optional ``seen:`` line cites a published bug of this kind. The rest is a patch: the ``-`` lines of a hunk must occur
exactly once in the shipped file, and its ``+`` lines replace them. A line ``@`` separates hunks.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

DIRECTORY = Path(__file__).parent
PROJECT_ROOT = DIRECTORY.parents[1]
EXERCISES = ("worker", "client")


class Expectation(Enum):
    """The verdict that an implementation must get. The value is the keyword in the lists of mutants."""

    FAILS = "breaks"
    WARNS = "ignores"
    PASSES = "equivalent"


@dataclass(frozen=True)
class Implementation:
    """The source of a ``worker.py`` or ``client.py``, and the verdict that it must get."""

    exercise: str
    name: str
    source: str
    expectation: Expectation = Expectation.PASSES
    reason: str = ""
    is_alternative: bool = False
    """Whether this is an independently written solution, which need not satisfy every ``should`` clause."""

    @property
    def title(self) -> str:
        """The name, made unique across both exercises."""
        return f"{self.exercise}: {self.name}"

    def write_to(self, directory: Path) -> Path:
        """Write the source under the name of the shipped file, and return its path."""
        file = directory / f"{self.exercise}.py"
        file.write_text(self.source)
        return file


def shipped_file(exercise: str) -> Path:
    """Return the path of the project's own solution."""
    return PROJECT_ROOT / f"{exercise}.py"


def implementations(exercise: str) -> Iterator[Implementation]:
    """Yield the shipped file, the alternative solutions and the mutants of an exercise."""
    shipped = shipped_file(exercise).read_text()
    yield Implementation(exercise, "the shipped one", shipped)
    for file in sorted((DIRECTORY / "right" / exercise).glob("*.py")):
        yield Implementation(exercise, file.stem, file.read_text(), is_alternative=True)
    for entry in (DIRECTORY / f"{exercise}.txt").read_text().removeprefix("## ").split("\n## "):
        yield _parse_mutant(exercise, shipped, entry)


def find_implementation(exercise: str, name: str) -> Implementation:
    """Return the implementation with exactly this name."""
    for implementation in implementations(exercise):
        if implementation.name == name:
            return implementation
    raise LookupError(f"no implementation of {exercise}.py is named {name!r}")


def _parse_mutant(exercise: str, shipped: str, entry: str) -> Implementation:
    name, *lines = entry.splitlines()
    verdicts = re.findall(r"^(breaks|ignores|equivalent): (.+)$", entry, re.MULTILINE)
    if len(verdicts) != 1:
        raise ValueError(f"{name}: expected one line that starts with 'breaks:', 'ignores:' or 'equivalent:'")
    keyword, reason = verdicts[0]
    patch = "\n".join(line for line in lines if line.startswith(("-", "+", "@")))
    return Implementation(exercise, name, apply_patch(shipped, patch), Expectation(keyword), reason)


def apply_patch(source: str, patch: str) -> str:
    """Return the source with every hunk applied. Raise ValueError if a hunk does not match exactly once."""
    lines = source.splitlines()
    replacements = []
    for hunk in patch.split("\n@\n"):
        removed = [line[1:] for line in hunk.splitlines() if line.startswith("-")]
        added = [line[1:] for line in hunk.splitlines() if line.startswith("+")]
        replacements.append((_locate(removed, lines), added))
    # From the bottom up, so that one replacement does not move the lines of the next.
    for span, added in sorted(replacements, key=lambda replacement: replacement[0].start, reverse=True):
        lines[span] = added
    return "\n".join(lines) + "\n"


def _locate(wanted: list[str], lines: list[str]) -> slice:
    starts = [start for start in range(len(lines)) if lines[start : start + len(wanted)] == wanted]
    if len(starts) != 1:
        raise ValueError(f"these lines must occur exactly once, but occur {len(starts)} times: {wanted}")
    return slice(starts[0], starts[0] + len(wanted))
