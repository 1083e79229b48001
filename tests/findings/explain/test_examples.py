"""Each example fails with the kind that it illustrates, and its fixed version passes."""

import shlex
from dataclasses import replace

import pytest

from fencepost.findings.explain.texts import EXAMPLE_FILE, load_explanation
from fencepost.findings.kinds import Kind
from fencepost.gate.runner import Runner, Status
from tests.cli.helpers import fencepost, written

CALL_TIMEOUT_FOR_HANG_S = 2
KINDS_WITH_OPTIONS = (Kind.CHANGED_RESULT, Kind.CONTRACT_VIOLATION)
"""Their examples need command-line options, so they are tested through the command."""

EXAMPLES = [
    pytest.param(kind, section.example, id=f"{kind}-{section.storage or 'example'}")
    for kind in Kind
    for section in load_explanation(kind).sections
    if section.example and kind not in KINDS_WITH_OPTIONS
]


def run_check(directory, source, name, **limits):
    path = directory / EXAMPLE_FILE
    path.write_text(source)
    with Runner(path) as runner:
        checks = {check.name: check for check in [*runner.checks, *runner.ready.extra_checks]}
        return runner.run(replace(checks[name], seed=1, **limits))


def run_command(directory, source, example, *options):
    """Do what the explanation tells the reader to do. Return the exit status and the kinds of the failures."""
    (directory / EXAMPLE_FILE).write_text(source)
    _program, *arguments = shlex.split(example.command)
    process = fencepost(directory, *arguments, *options)
    return process.returncode, [failure["kind"] for failure in written(directory)["failures"]]


def first_example(kind):
    return load_explanation(kind).sections[0].example


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "example"), EXAMPLES)
def test_the_wrong_example_fails_with_its_kind(tmp_path, kind, example):
    limits = {"patience_s": CALL_TIMEOUT_FOR_HANG_S} if kind is Kind.HANG else {}
    result = run_check(tmp_path, example.wrong, example.check, **limits)
    assert result.status is (Status.WARNING if kind in (Kind.LEFTOVER_DATA, Kind.CLOCK_CHANGE) else Status.FAILED), (
        result.message
    )
    assert result.finding.diagnostic.kind is kind, result.message


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "example"), EXAMPLES)
def test_the_fixed_example_passes(tmp_path, kind, example):
    result = run_check(tmp_path, example.fixed, example.check)
    assert result.status is Status.PASSED, f"{kind}: {result.message}"


@pytest.mark.slow
@pytest.mark.parametrize("kind", [Kind.LOST_UPDATE, Kind.CONTRACT_VIOLATION])
def test_the_printed_command_shows_the_bug_until_it_is_fixed(tmp_path, kind):
    example = first_example(kind)
    assert run_command(tmp_path, example.wrong, example) == (1, [kind])
    assert run_command(tmp_path, example.fixed, example) == (0, [])


@pytest.mark.slow
def test_the_example_of_a_changed_result_differs_from_the_baseline_of_its_fixed_version(tmp_path):
    example = first_example(Kind.CHANGED_RESULT)
    assert run_command(tmp_path, example.fixed, example, "--keep") == (0, [])
    assert run_command(tmp_path, example.wrong, example) == (1, [Kind.CHANGED_RESULT])
    assert run_command(tmp_path, example.fixed, example) == (0, [])


def test_the_fix_for_a_partial_write_keeps_the_mode_and_leaves_no_temporary_file(tmp_path):
    namespace = {}
    exec(first_example(Kind.PARTIAL_WRITE).fixed, namespace)  # noqa: S102 - our own example
    file = tmp_path / "notes"
    file.touch()
    file.chmod(0o640)
    namespace["save"](file, "new")
    with pytest.raises(TypeError):
        namespace["save"](file, b"not text")
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("new", 0o640)
    assert list(tmp_path.iterdir()) == [file]
