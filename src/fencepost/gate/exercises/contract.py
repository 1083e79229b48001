"""Reads a contract: a Markdown file with a heading for each clause, and below it programs that check the clause.

A clause looks like this::

    ### lease-end must: A lease has expired when `now_ms` reaches `lease_until`

    Step 5 of the exercise. Also checked by: `finish`, `crowd`.

    ```python
    con = worker.open_queue("queue.db")
    worker.enqueue(con, {"id": "a", "qty": 5}, 0, 50000)  # True
    ```

Violating a ``must`` clause is a failure, and violating a ``should`` clause is a warning. Programs before the first
clause define helpers for the rest. ``contract_program`` describes how a program is run.
"""

import ast
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from types import CodeType

from fencepost.gate.violations.violation import Clause, Force

FORCES = {"must": Force.MUST, "should": Force.ADVICE}
CLAUSE_HEADING = re.compile(rf"### (?P<name>[\w-]+) (?P<force>{'|'.join(FORCES)}): (?P<sentence>.+)")
SECTION_START = re.compile(r"^(?=###? )", re.MULTILINE)
PROGRAM = re.compile(r"^```python\n(.*?)^```$", re.DOTALL | re.MULTILINE)
TOPICS_MARKER = "Also checked by:"


@dataclass(frozen=True)
class Contract:
    """A parsed contract."""

    helpers: Sequence[ast.stmt]
    """The statements before the first clause. They are run before each program."""
    compiled_helpers: CodeType
    clauses: Sequence[Clause]

    @property
    def programs(self) -> dict[str, tuple[Clause, str]]:
        """Each program, with its clause. It is named after that, and numbered if the clause has several."""
        programs = {}
        for clause in self.clauses:
            for number, program in enumerate(clause.programs, 1):
                programs[f"{clause.name}-{number}" if len(clause.programs) > 1 else clause.name] = (clause, program)
        return programs

    def clauses_on(self, topic: str) -> list[Clause]:
        """Return the clauses that list this technique or operation after "Also checked by:"."""
        return [clause for clause in self.clauses if f"`{topic}`" in clause.source.partition(TOPICS_MARKER)[2]]


def read_contract(path: Path) -> Contract:
    """Parse a contract. Raise ``ValueError`` for a malformed heading."""
    preface, *sections = SECTION_START.split(path.read_text(encoding="utf-8"))
    clauses = [_parse_clause(path, section) for section in sections if section.startswith("### ")]
    helpers = ast.parse("\n".join(PROGRAM.findall(preface)))
    return Contract(helpers.body, compile(helpers, "<contract>", "exec"), clauses)


def _parse_clause(path: Path, section: str) -> Clause:
    heading, _, body = section.partition("\n")
    match = CLAUSE_HEADING.fullmatch(heading)
    if match is None:
        raise ValueError(f"{path.name}: malformed heading {heading!r}; expected '### NAME must|should: SENTENCE'")
    return Clause(
        name=match["name"],
        force=FORCES[match["force"]],
        sentence=match["sentence"],
        source=PROGRAM.sub("", body).strip(),
        programs=tuple(PROGRAM.findall(body)),
    )
