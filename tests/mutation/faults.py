"""Wrong implementations as data: ``worker.txt`` and ``client.txt`` hold small changes of the shipped files.

Each has a heading that says what it does. Then comes one of three lines: ``breaks:`` and the promise that the contract
demands, ``ignores:`` and the advice that it does not follow, or ``right:`` and why nobody can tell the difference. Then
come blocks of lines: those with ``-`` stand in the shipped file once, and those with ``+`` take
their place. A line ``@`` parts two blocks. ``seen:`` is the address of a published bug of this kind.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).parent
SHIPPED = HERE.parents[1]

VERDICTS = {"breaks": "wrong", "ignores": "advice", "right": "right"}


class Candidate(NamedTuple):
    """A solution of an exercise, what its verdict must be, and why. One that is ``advised`` may ignore advice."""

    exercise: str
    name: str
    text: str
    must_be: str = "right"
    why: str = ""
    advised: bool = False

    @property
    def title(self) -> str:
        return f"{self.exercise}: {self.name}"


def candidates(exercise: str) -> Iterator[Candidate]:
    """The shipped file, the right ones that are written differently, and the changed ones."""
    shipped = (SHIPPED / f"{exercise}.py").read_text()
    yield Candidate(exercise, "the shipped one", shipped)
    for file in sorted((HERE / "right" / exercise).glob("*.py")):
        yield Candidate(exercise, file.stem, file.read_text(), advised=True)
    for entry in (HERE / f"{exercise}.txt").read_text().split("\n## "):
        heading, *lines = entry.removeprefix("## ").splitlines()
        ((word, why),) = re.findall(r"^(breaks|ignores|right): (.+)$", entry, re.MULTILINE)
        changes = "\n".join(line for line in lines if line[:1] in ("-", "+", "@"))
        yield Candidate(exercise, heading, changed(shipped, heading, changes), VERDICTS[word], why)


def changed(text: str, name: str, changes: str) -> str:
    """The text with each block replaced; ValueError if one does not fit."""
    lines, found = text.splitlines(), []
    for block in changes.split("\n@\n"):
        old, new = ([line[1:] for line in block.splitlines() if line[0] == sign] for sign in "-+")
        places = [place for place in range(len(lines)) if lines[place : place + len(old)] == old]
        if len(places) != 1:
            raise ValueError(f"{name}: {old} does not stand in the shipped file once")
        found.append((places[0], len(old), new))
    for place, count, new in sorted(found, reverse=True):
        lines[place : place + count] = new
    return "\n".join(lines) + "\n"
