"""Annotations in GitHub Actions."""

from dataclasses import replace

import pytest

from fencepost.gate.report.annotations import annotations
from fencepost.gate.results import Result, Status
from tests.gate.report.samples import LOST_UPDATE, PROJECT, WRITE, found, outcome_of, run_of


def commands(*outcomes, workspace=PROJECT, **settings):
    return annotations(run_of(*outcomes, **settings), {"GITHUB_ACTIONS": "true", "GITHUB_WORKSPACE": str(workspace)})


def test_there_are_none_outside_github_actions():
    assert annotations(run_of(found()), {"CI": "true"}) == []


def test_a_bug_is_annotated_once_at_its_line():
    (command,) = commands(found(), found(name="threads[1]"))
    assert command.split("%0A") == [
        f"::error file=settings.py,line=17,title=Fencepost%3A lost-update::{LOST_UPDATE.message}",
        "at settings.py:17 in Settings.set",
        "all() returned {'a': 1}; every sequential order gives {'a': 1, 'b': 2}",
        "help: hold a lock from the read to the write",
        "reproduce: fencepost gate 'check_settings.py::interleave[short]' --seed 1",
    ]


@pytest.mark.parametrize(
    ("clones", "linked", "expected"),
    [
        pytest.param([], [], "project/shop/settings.py", id="no repository"),
        pytest.param(["."], [], "project/shop/settings.py", id="repository above the workspace"),
        pytest.param(["work"], [], "project/shop/settings.py", id="workspace"),
        pytest.param(["work/project"], [], "shop/settings.py", id="checkout with a path"),
        pytest.param(["work", "work/project"], [], "shop/settings.py", id="checkout within another"),
        pytest.param([], ["work/project"], "shop/settings.py", id="linked worktree"),
        pytest.param(["work/project"], ["work/project/shop"], "shop/settings.py", id="submodule"),
    ],
)
def test_the_path_is_relative_to_the_repository_or_else_to_the_workspace(clones, linked, expected, tmp_path):
    file = tmp_path / "work/project/shop/settings.py"
    file.parent.mkdir(parents=True)
    for name in clones:
        (tmp_path / name / ".git").mkdir()
    for name in linked:
        (tmp_path / name / ".git").write_text("gitdir: elsewhere\n")
    diagnostic = replace(LOST_UPDATE, location=replace(WRITE, path=str(file)))
    (command,) = commands(found(diagnostic), workspace=tmp_path / "work")
    assert command.startswith(f"::error file={expected},line=17,")


@pytest.mark.parametrize("path", [None, "/usr/lib/python3/shelve.py", f"{PROJECT}/.venv/site-packages/huey/api.py"])
def test_the_check_file_stands_in_for_a_line_outside_the_repository(path):
    (command,) = commands(found(replace(LOST_UPDATE, location=path and replace(WRITE, path=path))))
    assert command.startswith("::error file=check_settings.py,title=")


def test_there_is_no_file_if_the_check_file_is_outside_as_well():
    (command,) = commands(found(), workspace="/elsewhere")
    assert command.startswith("::error title=")


@pytest.mark.parametrize(
    ("status", "strict", "levels"),
    [(Status.WARNING, False, ["::warning"]), (Status.WARNING, True, ["::error"]), (Status.KNOWN, False, [])],
)
def test_the_level_follows_the_status(status, strict, levels):
    assert [command.split()[0] for command in commands(found(status=status), strict=strict)] == levels


def test_errors_are_annotated():
    assert commands(outcome_of("kill[a]", Result(Status.ERROR, "open() raised")), errors=["interrupted"]) == [
        "::error file=check_settings.py,title=Fencepost::open() raised",
        "::error title=Fencepost::interrupted",
    ]


def test_untrusted_text_cannot_add_a_property_or_a_command():
    location = replace(WRITE, path=f"{PROJECT}/a,line=1::b.py")
    (command,) = commands(found(replace(LOST_UPDATE, location=location, message="100%0A\r\n::stop-commands::x ##[a]")))
    assert command.partition("%0Aat ")[0] == (
        "::error file=a%2Cline=1%3A%3Ab.py,line=17,title=Fencepost%3A lost-update::"
        r"100%250A ::stop-commands::x ##\x5ba]"
    )
