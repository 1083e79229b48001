"""A table in ``coverage_*.md`` maps each requirement of an exercise to the clauses and techniques for it.

In that table, the names of ``should`` clauses are in italics, and the names of techniques are in backticks.
"""

import re
from pathlib import Path

import pytest

from fencepost.gate.exercises.client_model import RECEIVER
from fencepost.gate.exercises.contract import TOPICS_MARKER, read_contract
from fencepost.gate.exercises.worker_model import QUEUE
from fencepost.gate.runner import Runner
from fencepost.gate.violations.violation import Force
from tests.cli.helpers import ROOT

CONTRACTS = ROOT / "docs" / "contracts"
MODELS = {"client": RECEIVER, "worker": QUEUE}
TABLE_ROW = re.compile(r"^\| (.+) \| (.*)\|$", re.MULTILINE)


@pytest.fixture(scope="module", params=MODELS)
def exercise(request):
    return request.param


@pytest.fixture(scope="module")
def contract(exercise):
    return read_contract(CONTRACTS / f"{exercise}.md")


@pytest.fixture(scope="module")
def techniques(exercise):
    with Runner(ROOT / f"{exercise}.py") as runner:
        return set(runner.ready.techniques)


@pytest.fixture(scope="module")
def table(exercise):
    """The rows below the header: a requirement, and the names of what checks it."""
    text = Path(__file__).with_name(f"coverage_{exercise}.md").read_text()
    _header, _rule, *rows = TABLE_ROW.findall(text)
    return rows


@pytest.fixture(scope="module")
def names_in_table(table):
    return {name.strip() for _, names in table for name in names.split(",") if name}


def name_in_table(clause):
    return f"*{clause.name}*" if clause.force is Force.ADVICE else clause.name


def test_each_exercise_has_a_contract():
    assert sorted(path.stem for path in CONTRACTS.glob("[a-z]*.md")) == ["client", "worker"]


def test_every_requirement_is_checked_by_something(table):
    unchecked = [requirement for requirement, names in table if not names]
    assert [
        requirement for requirement in unchecked if not requirement.startswith("**")
    ] == []  # bold rows are headings


def test_the_table_names_every_clause(contract, names_in_table):
    assert set(map(name_in_table, contract.clauses)) - names_in_table == set()


@pytest.mark.slow
def test_the_table_names_only_clauses_and_techniques(contract, names_in_table, techniques):
    known = set(map(name_in_table, contract.clauses)) | {f"`{technique}`" for technique in techniques}
    assert names_in_table - known == set()


def test_every_finding_of_a_technique_violates_a_clause(exercise, contract, names_in_table, techniques):
    named = {technique for technique in techniques if f"`{technique}`" in names_in_table}
    without_clause = {technique for technique in named if not contract.clauses_on(technique)}
    assert without_clause <= {"clauses", "replay", "programs"}
    # The last two cite the clauses on the operation that is at fault.
    topics = ["open", "tables made", *MODELS[exercise].large.operations]
    assert [topic for topic in topics if not contract.clauses_on(topic)] == []


def test_the_names_of_clauses_are_unique(contract):
    assert len({clause.name for clause in contract.clauses}) == len(contract.clauses)


def test_every_clause_has_a_source_and_is_checked_by_a_program_or_a_technique(contract):
    for clause in contract.clauses:
        assert clause.source, clause.name
        assert clause.programs or f"{TOPICS_MARKER} `" in clause.source, clause.name
