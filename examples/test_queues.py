"""Check that each queue breaks exactly the guarantees that ``docs/findings/queues.md`` lists."""

import re
from dataclasses import replace
from importlib import metadata
from pathlib import Path

import pytest

from fencepost.gate.runner import Runner

QUEUES = Path(__file__).parent / "queues"
PAGE = QUEUES.parents[1] / "docs" / "findings" / "queues.md"
ROW = re.compile(r"^\| \[(\S+) (\S+)\]\(\.\./\.\./examples/queues/(\w+\.py)\) \|.*?\|(.*?)\|(.*?)\|", re.MULTILINE)
"""The package, its version, the file, and the guarantees that are broken without and with a race or a fault."""
ROWS = ROW.findall(PAGE.read_text())
SHIPPED = ["shipped_postgres.py", "shipped_sqlite.py"]

# This only ends a hang. On a busy machine, procrastinate takes more than 30 minutes.
pytestmark = pytest.mark.timeout(3600)


def broken_guarantees(file):
    """Return the guarantees that sequential calls break, and those that the other checks do."""
    with Runner(QUEUES / file) as runner:
        results = [runner.run(replace(check, seed=1)) for check in runner.checks]
    assert [gap for result in results for gap in result.gaps] == []
    problems = [result for result in results if result.status.is_problem]
    assert [each.message for each in problems if not (each.finding and each.finding.diagnostic.guarantee)] == []
    names = {name for each in problems for name in (each.finding.diagnostic.guarantee, *each.finding.also_broken)}
    sequential = set(runner.guarantees.broken)
    assert sequential <= names
    return sequential, names - sequential


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[0])
def test_a_published_queue_breaks_the_guarantees_in_the_table(row):
    package, version, file, *cells = row
    if (installed := metadata.version(package)) != version:
        pytest.skip(f"{package} {installed} is installed")
    assert list(broken_guarantees(file)) == [set(re.findall(r"`([\w-]+)`", cell)) for cell in cells]


def test_every_queue_is_in_the_table():
    assert sorted(path.name for path in QUEUES.glob("*.py")) == sorted([*SHIPPED, *(row[2] for row in ROWS)])
