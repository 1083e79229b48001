"""Each contract ends in a table of what its exercise demands: every clause stands there, and no other name."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from fencepost.exercises.contract import read
from fencepost.target.loader import load

ROOT = Path(__file__).parents[2]
EXERCISES = [file.stem for file in sorted((ROOT / "docs" / "contracts").glob("[a-z]*.md"))]
FORMS = {"must": "{}", "advice": "*{}*"}


def contract(exercise: str) -> Path:
    return ROOT / "docs" / "contracts" / f"{exercise}.md"


def held_by(exercise: str) -> set[str]:
    """All that the right column of the table names, as it is written there."""
    _, _, table = contract(exercise).read_text().partition("\n## Every sentence of the exercise\n")
    rows = re.findall(r"^\| (.+) \| (.*)\|$", table, re.MULTILINE)[2:]
    assert all(names or demand.startswith("**") for demand, names in rows), "a sentence is held by nothing"
    return {name.strip() for _, names in rows for name in names.split(",") if name}


def is_technique(name: str) -> bool:
    files = [ROOT / "src/fencepost" / folder / f"{name[1:-1]}.py" for folder in ("techniques", "exercises")]
    return name[0] == "`" and any(file.exists() and f"\ndef {file.stem}(" in file.read_text() for file in files)


def test_there_are_contracts() -> None:
    assert EXERCISES == ["client", "worker"]


@pytest.mark.parametrize("exercise", EXERCISES)
def test_the_table_names_every_clause_and_nothing_else(exercise: str) -> None:
    clauses = {FORMS[clause.force].format(clause.name) for clause in read(contract(exercise)).clauses}
    names = held_by(exercise)
    assert clauses - names == set(), "not in the table"
    assert {name for name in names - clauses if not is_technique(name)} == set(), "neither clause nor technique"


@pytest.mark.parametrize("exercise", EXERCISES)
def test_whatever_a_technique_finds_breaks_a_clause(exercise: str) -> None:
    system = load(ROOT / f"{exercise}.py")
    others = {name for name in held_by(exercise) if is_technique(name) and not system.clauses_on(name.strip("`"))}
    assert others <= {"`clauses`", "`replay`", "`programs`"}
    assert all(map(system.clauses_on, ["open", "tables made", *system.model.large.operations]))  # for the last two


@pytest.mark.parametrize("exercise", EXERCISES)
def test_a_clause_has_a_name_of_its_own_a_source_and_a_program_or_a_technique(exercise: str) -> None:
    clauses = read(contract(exercise)).clauses
    assert len({clause.name for clause in clauses}) == len(clauses)
    shown = [clause for clause in clauses if clause.source and (clause.programs or "Also tried by: `" in clause.source)]
    assert shown == [*clauses]
