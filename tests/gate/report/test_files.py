"""The results directory: reproducers, ``verdict.json`` and ``summary.md``."""

import io
import json
import tarfile
from dataclasses import replace

import pytest

from fencepost.findings.display import Display
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.building_blocks.example_database import example_database
from fencepost.gate.report import summary, terminal, verdict_json
from fencepost.gate.report.files import write_results
from fencepost.gate.report.presentation import group_notes
from fencepost.gate.results import Result, Status
from fencepost.gate.workers.events import TOGETHER, WorkerEvent
from tests.gate.report.samples import LOST_UPDATE, PARTIAL_WRITE, READ, ended, found, outcome_of, run_of


def reproducers_in(directory):
    return {path.name: path.read_text().splitlines()[-1] for path in directory.glob("*.py")}


def failures_of(*outcomes):
    return json.loads(verdict_json.render(run_of(*outcomes)))["failures"]


def test_each_bug_gets_a_reproducer_with_a_name_of_its_own(tmp_path):
    outcomes = [
        found(name="interleave[a]", reproducer=["first()"]),
        found(name="interleave[b]", reproducer=["same_bug()"]),
        found(replace(LOST_UPDATE, location=READ), "interleave[c]", reproducer=["second()"]),
        found(PARTIAL_WRITE, file="tests/test my-shop.py", reproducer=["short()"], script=["standalone()"]),
        found(replace(LOST_UPDATE, kind=Kind.HANG), reproducer=[]),
        found(replace(LOST_UPDATE, kind=Kind.CHANGED_RESULT), reproducer=["- 1", "+ 2"]),
        outcome_of("kill[a]", Result(Status.ERROR, "open() raised", ["# a hint"])),
    ]
    write_results(run_of(*outcomes, directory=tmp_path))
    assert reproducers_in(tmp_path) == {
        "reproduce_settings_lost_update.py": "first()",
        "reproduce_settings_lost_update_2.py": "second()",
        "reproduce_test_my_shop_partial_write.py": "short()",
    }


def test_a_run_removes_only_the_reproducers_that_fencepost_wrote(tmp_path):
    write_results(run_of(found(), found(PARTIAL_WRITE), directory=tmp_path))
    (tmp_path / "reproduce_settings_partial_write.py").rename(tmp_path / "reproduce_kept.py")
    (tmp_path / "reproduce_mine.py").write_text("mine()")
    write_results(run_of(ended(), directory=tmp_path))
    assert set(reproducers_in(tmp_path)) == {"reproduce_kept.py", "reproduce_mine.py"}


@pytest.mark.parametrize(
    ("outcomes", "expected"),
    [
        pytest.param([ended()], [], id="fixed"),
        pytest.param([found(name="crowd[1]", reproducer=["new()"])], ["new()"], id="same bug"),
        pytest.param([], ["old()"], id="interrupted"),
        pytest.param([ended(effort=0.5)], ["old()"], id="less effort"),
        pytest.param([ended(name="kill[a]")], ["old()"], id="other check"),
        pytest.param([ended(Status.SKIPPED), ended(Status.ERROR)], ["old()"], id="cut short"),
        pytest.param([found(file="a/check_settings.py", reproducer=["new()"])], ["new()", "old()"], id="other file"),
    ],
)
def test_a_reproducer_stays_until_a_run_has_looked_for_its_bug(outcomes, expected, tmp_path):
    write_results(run_of(found(reproducer=["old()"]), directory=tmp_path))
    write_results(run_of(*outcomes, directory=tmp_path))
    assert sorted(reproducers_in(tmp_path).values()) == expected


def test_a_file_of_the_user_with_the_name_of_a_reproducer_is_kept(tmp_path):
    (tmp_path / "reproduce_settings_lost_update.py").write_text("edited()")
    for _ in range(2):
        write_results(run_of(found(reproducer=["new()"]), directory=tmp_path))
    assert reproducers_in(tmp_path) == {
        "reproduce_settings_lost_update.py": "edited()",
        "reproduce_settings_lost_update_2.py": "new()",
    }


def test_a_file_that_cannot_be_written_does_not_hide_the_verdict(tmp_path, monkeypatch):
    def fail(*_):
        raise OSError("the disk is full")

    monkeypatch.setattr("fencepost.gate.report.files.replace_reproducers", fail)
    (tmp_path / "verdict.json").write_text("of the previous run")
    run = run_of(found(), directory=tmp_path)
    output = io.StringIO()
    terminal.report(run, Display(output))
    assert (tmp_path / "verdict.json").read_text() == verdict_json.render(run)
    assert "error: cannot write the reproducers: the disk is full\n" in output.getvalue()
    assert output.getvalue().endswith("verdict: invalid\n")


def test_an_existing_gitignore_is_kept(tmp_path):
    (tmp_path / ".gitignore").write_text("mine\n")
    write_results(run_of(directory=tmp_path))
    assert (tmp_path / ".gitignore").read_text() == "mine\n"


def test_git_ignores_a_new_directory_but_not_one_of_the_user(tmp_path):
    write_results(run_of(directory=tmp_path / "new"))
    write_results(run_of(directory=tmp_path))
    assert list(tmp_path.rglob(".gitignore")) == [tmp_path / "new" / ".gitignore"]


def test_each_bug_gets_its_own_evidence(tmp_path):
    outcomes = [
        found(name="interleave[a]"),
        found(name="power_cut[1]", files={"data": b"first"}),
        found(name="power_cut[2]", files={"data": b"same bug"}),
        found(PARTIAL_WRITE, "power_cut[3]", files={"data": b"second"}),
    ]
    run = run_of(*outcomes, directory=tmp_path)
    write_results(run)
    directories = [tmp_path / "disk-check_settings-power_cut", tmp_path / "disk-check_settings-power_cut-2"]
    assert [(directory / "data").read_text() for directory in directories] == ["first", "second"]
    assert group_notes(run, run.groups[1]) == [f"the damaged files from the `power_cut` check are in {directories[1]}"]


def run_with_evidence(directory, files, **options):
    run = run_of(found(name="power_cut[1]", files=files, **options), directory=directory)
    assert write_results(run) == []
    return run


@pytest.mark.parametrize(
    "name", [*(f"user{character}1" for character in '":<>|*?\r\n\\\udcff'), "12:00/log"], ids=ascii
)
def test_evidence_with_a_name_that_cannot_be_uploaded_is_in_an_archive(name, tmp_path):
    files = {name: b"torn", "logs/.hidden": b""}
    run = run_with_evidence(tmp_path, files)
    path = tmp_path / "disk-check_settings-power_cut.tar"
    assert list(tmp_path.glob("disk-*")) == [path]
    with tarfile.open(path) as archive:
        assert {member.name: archive.extractfile(member).read() for member in archive} == files
    assert group_notes(run, run.groups[0]) == [f"the damaged files from the `power_cut` check are in {path}"]


def test_evidence_replaces_that_of_an_earlier_run_in_either_form(tmp_path):
    for name, suffix in [("data", ""), ("user:1", ".tar"), (".data", "")]:
        run_with_evidence(tmp_path, {name: b""})
        assert [path.name for path in tmp_path.glob("disk-*")] == [f"disk-check_settings-power_cut{suffix}"]


def test_the_name_of_a_check_file_does_not_prevent_an_upload(tmp_path):
    run_with_evidence(tmp_path, {"data": b""}, file="check_why?.py")
    example_database(str(tmp_path / "examples"), "check_why?").save(b"key", b"value")
    assert [path for path in tmp_path.rglob("*") if set(path.name) & set(":?")] == []
    assert (tmp_path / "disk-check_why_-power_cut" / "data").exists()


def test_the_summary_shows_a_bug_once():
    text = summary.render(run_of(found(), found(name="threads[1]"), errors=["interrupted"]))
    assert text.startswith("## Fencepost: invalid\n\n**Error:** interrupted\n\n```text\nerror[lost-update]: ")
    assert text.count("error[") == 1
    assert text.endswith("| check_settings.py | threads | failed | 1 check failed |\n")


def test_verdict_json_lists_every_failed_check_with_its_kind_severity_and_location():
    first, second = failures_of(found(PARTIAL_WRITE, "kill[a]"), found(PARTIAL_WRITE, "kill[b]"))
    assert (first["test"], second["test"]) == ("check_settings.py::kill[a]", "check_settings.py::kill[b]")
    assert (first["verdict"], first["kind"], first["severity"]) == ("wrong", "partial-write", "high")
    assert first["location"] == {"file": "settings.py", "line": 17, "function": "Settings.set"}
    assert first["headline"] == PARTIAL_WRITE.message
    assert first["lanes"][2:4] == [[0, "killed by SIGKILL"], [-1, "the process restarts"]]


def test_an_error_has_the_same_keys_as_a_finding():
    finding, error = failures_of(found(), outcome_of("kill[a]", Result(Status.ERROR, "open() raised")))
    assert list(error) == list(finding)
    assert (error["kind"], error["severity"], error["location"]) == (None, None, None)


@pytest.mark.parametrize("technique", [*WorkerEvent, TOGETHER])
def test_the_findings_about_workers_keep_their_ranks(technique):
    ranks = {
        Kind.JOB_LOST: 0,
        Kind.JOB_DUPLICATED: 1,
        Kind.JOB_DELAYED: 2,
        Kind.SLOW_SHUTDOWN: 2,
        Kind.PROCESS_EXIT: 2,
        Kind.LEFTOVER_DATA: 3,
    }
    failures = failures_of(*(found(replace(PARTIAL_WRITE, kind=kind), f"{technique}[1]") for kind in ranks))
    assert {failure["kind"]: failure["harm"] for failure in failures} == ranks


def test_a_call_that_exits_has_the_top_rank():
    (failure,) = failures_of(found(replace(PARTIAL_WRITE, kind=Kind.PROCESS_EXIT, trigger=Trigger.NONE), "replay[1]"))
    assert failure["harm"] == 0
