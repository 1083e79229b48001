"""The texts are complete, and the docs page has the same text as the command."""

from pathlib import Path

import pytest

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.explain.document import ORMS, Code, docs_page, explanation_blocks, markdown
from fencepost.findings.explain.highlight import highlighted_lines
from fencepost.findings.explain.texts import (
    DATA_DIRECTORY,
    Example,
    Explanation,
    Section,
    load_explanation,
    load_labels,
    name_of,
)
from fencepost.findings.kinds import Anomaly, Kind, Symptom

PAGE = Path(__file__).parents[3] / "docs" / "kinds.md"

STORAGES = [layer for layer in DataLayer if layer not in ORMS]
STORAGE_DEPENDENT_KINDS = [
    Kind.LOST_UPDATE,
    Kind.CHECK_THEN_ACT,
    Kind.INCONSISTENT_READ,
    Kind.PARTIAL_WRITE,
    Kind.ACKNOWLEDGED_WRITE_LOST,
    Kind.DUPLICATE_WRITE,
    Kind.LOCK_NOT_RELEASED,
]


def examples_of(kind):
    return [section.example for section in load_explanation(kind).sections if section.example]


def code_blocks(blocks, language):
    return [f"{block.text}\n" for block in blocks if isinstance(block, Code) and block.language == language]


def test_the_docs_page_is_up_to_date():
    assert PAGE.read_text() == markdown(docs_page()) + "\n", "run: python -m fencepost.findings.explain > docs/kinds.md"


def test_every_kind_has_an_example():
    assert [kind for kind in Kind if not examples_of(kind)] == []


def test_every_example_file_is_used():
    used = [source for kind in Kind for each in examples_of(kind) for source in (each.wrong, each.fixed)]
    assert sorted(used) == sorted(path.read_text() for path in DATA_DIRECTORY.glob("*/*.py"))


@pytest.mark.parametrize("kind", STORAGE_DEPENDENT_KINDS)
def test_a_storage_dependent_kind_has_a_fix_for_every_storage(kind):
    assert [section.storage for section in load_explanation(kind).sections][:4] == STORAGES


def test_the_labels_are_the_symptoms_and_anomalies_that_are_not_kinds():
    names = {group: [label.name for label in labels] for group, labels in load_labels().items()}
    assert names["symptoms"] == [symptom for symptom in Symptom if symptom not in list(Kind)]
    assert names["anomalies"] == [name for name in map(name_of, Anomaly) if name not in list(Kind)]


def test_each_cause_of_a_symptom_has_a_fix_for_both_orms():
    for kind in {kind for label in load_labels()["symptoms"] for kind in label.causes}:
        assert {section.storage for section in load_explanation(kind).sections} >= set(ORMS), kind


def test_only_the_first_example_is_shown_in_full():
    blocks = list(explanation_blocks(load_explanation(Kind.LOST_UPDATE)))
    assert code_blocks(blocks, "python") == [examples_of(Kind.LOST_UPDATE)[0].wrong]
    assert len(code_blocks(blocks, "diff")) == len(DataLayer)


def test_a_diff_shows_the_changed_definitions_in_full_and_no_others():
    wrong = "import a\n\n\ndef same():\n    pass\n\n\ndef changed():\n    one()\n\n    two()\n    three()\n"
    fixed = wrong.replace("import a", "import b").replace("three", "four")
    section = Section(None, "The fix.", Example(wrong, fixed, "kill[short]", options=()))
    blocks = explanation_blocks(Explanation(Kind.HANG, "summary", "Description.", [section]))
    assert code_blocks(blocks, "diff") == [
        "-import a\n+import b\n\n def changed():\n     one()\n\n     two()\n-    three()\n+    four()\n"
    ]


def test_highlighting_changes_no_character():
    assert [line.plain for line in highlighted_lines(docs_page())] == markdown(docs_page()).splitlines()
