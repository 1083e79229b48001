"""What a run removes from the results directory as it begins."""

import json

import pytest

from fencepost.base.verdicts import Verdict
from fencepost.gate.report.directory import claim_results_directory, withdraw_green_reports
from fencepost.gate.report.verdict_json import read_previous_run

pytestmark = pytest.mark.essential


def write_reports(directory, verdict, failed=()):
    document = {"verdict": verdict, "seed": 7, "effort": 1, "strict": False, "failed": list(failed)}
    files = {
        "verdict.json": json.dumps(document),
        "summary.md": f"## Fencepost: {verdict}",
        "report.html": f'<!doctype html><html lang="en"><meta charset="utf-8"><title>Fencepost: {verdict}</title>',
        "junit.xml": "<testsuites/>",
    }
    for name, text in files.items():
        (directory / name).write_text(text)


def names_in(directory):
    return {path.name for path in directory.iterdir()}


@pytest.mark.parametrize(("verdict", "count"), [("valid", 0), ("invalid", 4), ("unknown", 4)])
def test_only_the_reports_of_a_valid_run_are_removed(tmp_path, verdict, count):
    write_reports(tmp_path, verdict)
    withdraw_green_reports(tmp_path)
    assert len(names_in(tmp_path)) == count
    claim_results_directory(tmp_path, with_junit=True)


def test_the_failures_that_a_valid_run_has_not_retried_can_still_be_replayed(tmp_path):
    write_reports(tmp_path, "valid", ["mine.py::kill[add]"])
    withdraw_green_reports(tmp_path)
    previous = read_previous_run(str(tmp_path))
    assert (previous.verdict, previous.failed, previous.seed) == (Verdict.UNKNOWN, ["mine.py::kill[add]"], 7)
    assert names_in(tmp_path) == {"verdict.json"}


def test_the_files_of_the_user_stay(tmp_path):
    for name in ("verdict.json", "summary.md", "report.html", "junit.xml"):
        (tmp_path / name).write_text("<testsuites/> are valid")
    withdraw_green_reports(tmp_path)
    assert len(names_in(tmp_path)) == 4
