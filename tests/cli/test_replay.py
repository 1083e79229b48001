"""What ``fencepost replay`` makes of a ``verdict.json`` with nothing to replay, or one that was edited."""

import json
import math
from types import SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.cli import replay
from fencepost.gate.report.directory import VERDICT_FILE, claim_results_directory
from fencepost.gate.report.verdict_json import read_previous_run

REPORT = {"verdict": "invalid", "seed": 3, "effort": 1, "strict": False, "failed": ["mine.py::kill[add]"]}


def replay_with(directory, **changes):
    (directory / VERDICT_FILE).write_text(json.dumps(REPORT | changes))
    return replay.run(SimpleNamespace(previous_results=str(directory)))


def test_a_valid_run_has_nothing_to_replay(tmp_path):
    assert replay_with(tmp_path, verdict="valid", failed=[]) == 0


@pytest.mark.parametrize("verdict", ["unknown", "invalid"])
def test_no_other_run_passes_without_a_check_to_replay(tmp_path, verdict):
    with pytest.raises(ConfigError, match=f"no check failed .* was `{verdict}`; run `fencepost gate` again"):
        replay_with(tmp_path, verdict=verdict, failed=[])


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("failed", [1]),
        ("failed", [""]),
        ("failed", "mine.py"),
        ("failed", None),
        ("seed", "3"),
        ("seed", True),
        ("effort", "1"),
        ("effort", 0),
        ("effort", math.nan),
        ("strict", "no"),
        ("verdict", "fine"),
    ],
)
def test_a_wrong_value_is_refused(tmp_path, key, value):
    with pytest.raises(ConfigError, match=r"verdict\.json in .* malformed; run `fencepost gate`"):
        replay_with(tmp_path, **{key: value})


def test_a_report_may_have_a_bom_and_the_line_ends_of_windows(tmp_path):
    file = tmp_path / VERDICT_FILE
    file.write_text(json.dumps(REPORT, indent=1), encoding="utf-8-sig", newline="\r\n")
    assert read_previous_run(str(tmp_path)).failed == REPORT["failed"]
    claim_results_directory(tmp_path)
