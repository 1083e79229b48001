"""The manual says from which level of ``synchronous`` each journal mode of SQLite survives a power loss."""

import re

import pytest

from benchmarks.journal_modes import JOURNAL_MODES, SYNCHRONOUS_LEVELS, main
from tests.gate.techniques.support import ROOT, needs_strace

ROW = re.compile(r"^\| (`[A-Z`, ]+`) \| `([A-Z]+)` \| `([A-Z]+)` \|$", re.MULTILINE)


def is_at_least(level, lowest):
    return SYNCHRONOUS_LEVELS.index(level) >= SYNCHRONOUS_LEVELS.index(lowest)


@needs_strace
@pytest.mark.slow
def test_the_table_in_the_manual_is_what_the_experiment_finds(capsys):
    claimed = {}
    for modes, atomic_from, durable_from in ROW.findall((ROOT / "docs" / "check-file-reference.md").read_text()):
        for mode in re.findall(r"\w+", modes):
            for level in SYNCHRONOUS_LEVELS:
                claimed[mode, level] = (is_at_least(level, atomic_from), is_at_least(level, durable_from))

    main()
    rows = [line.split()[:4] for line in capsys.readouterr().out.splitlines() if line.startswith(JOURNAL_MODES)]
    assert claimed == {(mode, level): (atomic == "yes", durable == "yes") for mode, level, atomic, durable in rows}
    assert len(claimed) == len(JOURNAL_MODES) * len(SYNCHRONOUS_LEVELS)
