"""Reads the explanations.

Each kind has a directory in ``kinds/``. Its ``text.toml`` has a one-line ``summary``, a ``description`` in Markdown,
and a table for each section: ``[example]``, which applies to any storage, or a ``DataLayer``. A section has a
``fix`` in Markdown. If it also names a ``check``, then ``SECTION_wrong.py`` fails that check, and ``SECTION_fixed.py``
passes it; ``options`` are further arguments that ``fencepost gate`` needs for that.

``labels.toml`` has the symptoms and the anomalies, except for those that are also kinds.
"""

import re
import shlex
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Kind

DATA_DIRECTORY = Path(__file__).parent / "kinds"
LABELS_FILE = Path(__file__).with_name("labels.toml")
EXAMPLE_FILE = "example.py"
"""The name under which the reader is asked to save an example."""
ANY_STORAGE = "example"


@dataclass(frozen=True)
class Example:
    """The source of a check file with a bug, and of the same file without it."""

    wrong: str
    fixed: str
    check: str
    """The name of a check that shows the bug, such as ``kill[short]``."""
    options: Sequence[str]

    @property
    def command(self) -> str:
        """The shell command that runs the check."""
        return shlex.join(["fencepost", "gate", *self.options, f"{EXAMPLE_FILE}::{self.check}"])


@dataclass(frozen=True)
class Section:
    """How to fix a kind of bug on one storage, or on any storage if ``storage`` is None."""

    storage: DataLayer | None
    fix: str
    example: Example | None


@dataclass(frozen=True)
class Explanation:
    """Everything that Fencepost has to say about one kind of bug."""

    kind: Kind
    summary: str
    """A short phrase in lower case, without a period."""
    description: str
    sections: Sequence[Section]


@dataclass(frozen=True)
class Label:
    """A symptom or an anomaly. Its fixes are those of its causes."""

    name: str
    summary: str
    description: str
    causes: Sequence[Kind]


def name_of(label: str) -> str:
    """Return the name under which a label is explained, such as ``write-skew`` for ``write skew (G2-item)``."""
    return "-".join(re.sub(r"\(.*\)", "", label).split())


def load_labels() -> dict[str, list[Label]]:
    """Return the ``symptoms`` and the ``anomalies``."""
    groups = tomllib.loads(LABELS_FILE.read_text(encoding="utf-8"))
    return {group: [_load_label(name, table) for name, table in tables.items()] for group, tables in groups.items()}


def _load_label(name: str, table: Mapping[str, Any]) -> Label:
    return Label(name, table["summary"], table["description"].strip(), [Kind(cause) for cause in table["causes"]])


def load_explanation(kind: Kind) -> Explanation:
    directory = DATA_DIRECTORY / kind
    tables = tomllib.loads((directory / "text.toml").read_text(encoding="utf-8"))
    summary = tables.pop("summary")
    description = tables.pop("description").strip()
    sections = [_load_section(directory, name, table) for name, table in tables.items()]
    return Explanation(kind, summary, description, sections)


def _load_section(directory: Path, name: str, table: Mapping[str, Any]) -> Section:
    example = None
    if "check" in table:
        example = Example(
            wrong=(directory / f"{name}_wrong.py").read_text(encoding="utf-8"),
            fixed=(directory / f"{name}_fixed.py").read_text(encoding="utf-8"),
            check=table["check"],
            options=table.get("options", ()),
        )
    storage = None if name == ANY_STORAGE else DataLayer(name)
    return Section(storage, table["fix"].strip(), example)
