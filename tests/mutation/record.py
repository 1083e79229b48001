"""``found.json``: which check has found each mutant, so that the next run can try that check first."""

import json
from collections.abc import Iterator

from tests.mutation.corpus import DIRECTORY, EXERCISES

RECORD_FILE = DIRECTORY / "found.json"

Findings = dict[str, str | None]
"""For one mutant, by technique: the part that found it, or None if the whole technique ran and missed it."""

Record = dict[str, Findings]
"""The findings of all mutants, by title."""


def load_record() -> Record:
    """Read the record, which is empty if there is no file."""
    if not RECORD_FILE.exists():
        return {}
    return json.loads(RECORD_FILE.read_text())


def save_record(record: Record) -> None:
    """Write the record with one line per mutant, which keeps its diffs readable."""
    lines = [f"{json.dumps(title)}: {json.dumps(record[title], sort_keys=True)}" for title in sorted(record)]
    RECORD_FILE.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def score_table(record: Record) -> Iterator[str]:
    """Yield a line per exercise and technique: how many mutants it finds, and how many no other technique finds."""
    for exercise in EXERCISES:
        mutants = [findings for title, findings in record.items() if title.startswith(f"{exercise}: ")]
        techniques = sorted({technique for findings in mutants for technique in findings})
        # Only mutants that every technique has run against allow a fair comparison.
        finders = [_finders(findings) for findings in mutants if len(findings) == len(techniques)]
        for technique in techniques:
            found = len([names for names in finders if technique in names])
            found_alone = finders.count({technique})
            yield f"{exercise} {technique:<11} finds {found} of {len(finders)} mutants ({found_alone} exclusively)"


def _finders(findings: Findings) -> set[str]:
    return {technique for technique, part in findings.items() if part}
