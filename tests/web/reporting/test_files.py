"""The results directory and the annotations."""

import json
import re
from pathlib import Path

import pytest

from fencepost.findings.kinds import Symptom
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.results import Results
from fencepost.web.data.rules import Evidence
from fencepost.web.reporting import page
from fencepost.web.reporting.annotations import annotations
from fencepost.web.reporting.files import write_results
from tests.web.reporting.samples import accepting, blocked, crash, race, report_of, results_of, text_of

DIRECTORY = Path("results")
GITHUB = {"GITHUB_ACTIONS": "true"}


def everything():
    """Return a report with a race, two crashes, a note, an accepted finding and a stale entry."""
    old = race("old", line=5)
    findings = [race(regression_test="assert 1 < 2\n"), crash("a", line=1), crash("b", line=2), old]
    results = results_of(*findings, race("tag", Symptom.SERVER_ERROR, line=4))
    return report_of(results, accepting(old, crash("buy")))


def test_the_json_report_has_each_finding_with_its_key():
    write_results(everything())
    document = json.loads((DIRECTORY / "web.json").read_text())
    assert (document["status"], document["complete"]) == ("failed", True)
    assert [(each["endpoints"], each["harmful"], each["accepted"]) for each in document["findings"]] == [
        (["POST /buy"], True, False),
        (["POST /a"], True, False),
        (["POST /b"], True, False),
        (["POST /old"], True, True),
        (["POST /tag"], False, False),
    ]
    first = document["findings"][0]
    assert first["key"] == {"place": "shop/views.py::buy", "subject": "product", "hazard": "race"}
    assert first["location"] == {"file": "shop/views.py", "line": 17, "function": "buy"}
    code = Path(first["regression_test"]).read_text()
    assert "\nassert 1 < 2\n" in code
    assert code.endswith("fencepost_replay.examine()\n")
    assert [entry["key"]["hazard"] for entry in document["stale"]] == ["crash"]


def test_one_fix_is_one_finding_in_each_report_but_keeps_a_regression_test_for_each_key():
    findings = [race(regression_test="assert 1"), crash("buy", regression_test="assert 2")]
    report = write_results(report_of(results_of(*findings)))
    first, second = json.loads((DIRECTORY / "web.json").read_text())["findings"]
    assert first["cause"] == second["cause"] == 1
    assert first["regression_test"] != second["regression_test"]
    (annotation,) = annotations(report, GITHUB)
    page = (DIRECTORY / "web.html").read_text()
    assert page.count("error[") == text_of(report).count("error[") == 1
    for text in (annotation, page, text_of(report)):
        assert "lock the row" in text
        assert "use a transaction" in text


def test_the_page_has_each_part_of_the_report():
    write_results(everything())
    page = (DIRECTORY / "web.html").read_text()
    for text in ["POST /b shows half-done", "assert 1 &lt; 2", "<h2>Notes", "<h2>Accepted", "no longer shows"]:
        assert text in page
    assert page.count('class="timeline"') == 5


def test_each_filter_of_the_page_hides_the_findings_that_lack_its_option():
    findings = [race("buy", evidence=Evidence.WRONG_VALUE), race("sell", evidence=Evidence.DOUBLE_GAIN)]
    text = page.render(report_of(results_of(*findings)))
    assert re.findall(r"<label>(\w+)", text) == ["Evidence", "Endpoint"]
    (option,) = re.findall(r'<option value="([\w-]+)">wrong-value \(1\)', text)
    assert f'option[value="{option}"]:checked) .finding:not(.{option}) {{ display: none; }}' in text
    rows = re.findall(r'<details class="finding (.*?)".*?<span class="evidence">(.*?)<', text, re.DOTALL)
    assert [evidence for classes, evidence in rows if option in classes.split()] == ["wrong-value"]


def test_only_the_regression_tests_of_earlier_runs_are_deleted():
    write_results(everything())
    others = ["verdict.json", "report.html", "regression_mine.py"]
    for name in others:
        (DIRECTORY / name).write_text("not ours")
    write_results(report_of(results_of()))
    assert {path.name for path in DIRECTORY.iterdir()} == {".gitignore", "web.json", "web.html", *others}
    assert {(DIRECTORY / name).read_text() for name in others} == {"not ours"}


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("web.html", b"<!doctype html><title>Fencepost: how we use it</title>"),
        ("web.html", b"\xff\xfe<\x00"),
        ("web.json", b'{"status": "passed", "endpoints": {}}'),
        ("web.json", b"[]"),
        ("web.json", b"// not even JSON"),
    ],
)
def test_a_file_of_the_user_is_not_replaced_by_a_report(name, content):
    write_results(report_of(results_of()))
    (DIRECTORY / name).write_bytes(content)
    report = write_results(report_of(results_of()))
    assert (DIRECTORY / name).read_bytes() == content
    assert report.status.exit_status == 2
    error = f"results/{name} is not a report of Fencepost"
    assert error in text_of(report)
    (other,) = (path for path in DIRECTORY.glob("web.*") if path.name != name)
    assert error in other.read_text()


def test_the_reports_of_release_0_6_are_replaced():
    DIRECTORY.mkdir()
    (DIRECTORY / "web.html").write_text(
        '<!doctype html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        """<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">\n"""
        "<title>Fencepost: failed</title>\n<style>"
    )
    keys = "status complete errors strict settings requests findings stale endpoints not_examined partly_examined"
    (DIRECTORY / "web.json").write_text(json.dumps(dict.fromkeys([*keys.split(), "skipped", "caveats"])))
    assert write_results(report_of(results_of())).errors == ()
    assert json.loads((DIRECTORY / "web.json").read_text())["status"] == "passed"
    assert "<title>Fencepost: passed" in (DIRECTORY / "web.html").read_text()


def test_reports_that_cannot_be_written_are_an_error():
    (DIRECTORY / "web.json").mkdir(parents=True)
    report = write_results(report_of(results_of()))
    assert "error: cannot write the reports" in text_of(report)
    assert "web.html" not in text_of(report)
    assert report.status.exit_status == 2


def test_no_report_shows_a_password_or_obeys_the_application():
    evil = "<script>\x1b[2J postgres://ann:hunter2@db\n::error::x"
    finding = race(endpoints=[evil], subject=evil, test=f"test_shop.py::test[{evil}]")
    results = results_of(
        finding, endpoints={f"PUT {evil}": blocked(NotExamined(evil))}, caveats={evil}, failures=[evil]
    )
    report = write_results(report_of(results, verbose=True))
    page = (DIRECTORY / "web.html").read_text()
    document = (DIRECTORY / "web.json").read_text()
    for text in (text_of(report), page, document, repr(accepting(finding)), *annotations(report, GITHUB)):
        assert not any(part in text for part in ("hunter2", "\x1b", "\n::error"))
    assert "<script>" not in page


def test_annotations_name_files_within_a_repository_below_the_workspace(tmp_path, monkeypatch):
    (tmp_path / "project" / ".git").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "project")
    *_, stale_entry = annotations(everything(), GITHUB | {"GITHUB_WORKSPACE": str(tmp_path)})
    assert stale_entry.startswith("::warning file=accepted.toml,")


def test_annotations_mark_each_new_cause_and_each_stale_entry():
    assert [line.split("::")[1] for line in annotations(everything(), GITHUB)] == [
        "error file=shop/views.py,line=17,title=Fencepost%3A lost-update",
        "error file=shop/views.py,line=1,title=Fencepost%3A half-done",
        "error file=shop/views.py,line=2,title=Fencepost%3A half-done",
        "warning file=accepted.toml,title=Fencepost%3A stale entry",
    ]
    assert annotations(report_of(Results()), GITHUB)[0].startswith("::error title=Fencepost::nothing was examined")
    assert annotations(everything(), {}) == []
