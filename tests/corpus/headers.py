"""Reads what the header of a program in the corpus expects.

A program is an ordinary check file, so ``fencepost gate FILE`` runs it. Its header is TOML in a comment::

    # /// expect
    # ["interleave[add]"]
    # kind = "lost-update"
    # at = 'con.execute("UPDATE counter'
    # message = "lose one of the writes"
    #
    # [kill]
    # ///

The keys before the first table are the fields of ``Header``. Each table is an ``Expectation``, and has one of these
names. Checks that no table names do not run.

- That of a check. Without a finding or a ``status``, the check must try something, and pass.
- That of a technique, for those of its checks that have no table of their own. They must find nothing.
- ``"*"``, likewise for all other checks.
"""

import re
import tomllib
from dataclasses import dataclass, field, fields
from pathlib import Path

from fencepost.gate.results import CALL_TIMEOUT_S

ALL_OTHERS = "*"
BLOCK = re.compile(r"^# /// expect\n(.*?)^# ///$", re.MULTILINE | re.DOTALL)

type Phrases = str | list[str]
"""Each must be part of the text."""


@dataclass(frozen=True, kw_only=True)
class Expectation:
    # How the check runs
    seed: int = 0
    effort: float = 1
    patience_s: float = CALL_TIMEOUT_S

    status: str = ""
    """A member of ``Status``, in lower case. For a finding, the default is ``failed``."""
    gap: str = ""
    """For a technique: a part of each gap that its checks leave. Without it, they must leave none."""
    counts: dict[str, int] = field(default_factory=dict)
    """The least values of some statistics, by their keys in ``verdict.json``. With 0, there must be none."""
    disturbed: list[str] = field(default_factory=list)
    """Operations that must have met a fault or a rival."""
    raced: list[str] = field(default_factory=list)
    """Workloads that must have been explored, such as ``add | add, add``."""

    # What it finds, and where
    kind: str = ""
    trigger: str = ""
    guarantee: str = ""
    """With this, the default ``kind`` is ``broken-guarantee``."""
    function: str = ""
    at: str = ""
    """A part of the line that is blamed."""
    reproduction: str = "confirmed"
    """A member of ``Reproduction``, in lower case. It is not compared if the finding depends on timing."""
    inconclusive: bool = False
    """Whether the code behaves correctly in the reproducer, which makes the verdict ``unknown``."""

    # What it says
    message: Phrases = ""
    difference: Phrases = ""
    timeline: Phrases = ""
    """Each entry is a line, such as ``process A: add()``."""
    notes: Phrases = ""
    help: Phrases = ""
    clauses: Phrases = ""
    also_broken: Phrases = ""
    output: Phrases = ""
    reproducer: Phrases = ""
    reproduction_detail: Phrases = ""
    prints: Phrases = ""
    """What the standalone reproducer writes to stdout. Only for this and ``raises`` does it run a second time."""
    raises: Phrases = ""
    """What it writes to stderr. If only ``prints`` is given, that must be nothing."""
    omits: dict[str, str] = field(default_factory=dict)
    """For any of the texts above, a phrase that it must not have."""


TEXT_FIELDS = [each.name for each in fields(Expectation) if each.type is Phrases]


@dataclass(frozen=True, kw_only=True)
class Header:
    expectations: dict[str, Expectation]

    search_effort: float = 1
    """That of a queue's search, which takes most of its time. Use the lowest that finds the bug."""
    measured: str = ""
    """All that is measured about a queue."""
    untried: dict[str, str] = field(default_factory=dict)
    """Guarantees that no sequence can break, with the reasons."""


def header_of(program: Path) -> Header:
    block = BLOCK.search(program.read_text())
    if block is None:
        raise ValueError(f"{program.name} has no header; see {__name__}")
    keys = tomllib.loads(re.sub(r"(?m)^# ?", "", block[1]))
    tables = [name for name, value in keys.items() if isinstance(value, dict) and name != "untried"]
    expectations = {name: Expectation(**keys.pop(name)) for name in tables}
    return Header(expectations=expectations, **keys)
