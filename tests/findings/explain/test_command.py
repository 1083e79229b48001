"""``fencepost explain``, as a user runs it."""

import os
import pty
import subprocess

import pytest
from rich.text import Text

from fencepost.cli import explain
from fencepost.cli.options import ExplainOptions
from fencepost.findings.explain.document import explanation_blocks, markdown
from fencepost.findings.explain.texts import load_explanation
from fencepost.findings.kinds import Anomaly, Kind, Symptom
from fencepost.web.data.rules import Evidence, Rule
from tests.cli.helpers import COMMAND, environment, fencepost

ESCAPE = "\x1b"


def plain_text(kind):
    return markdown(explanation_blocks(load_explanation(kind))) + "\n"


def headings(text):
    return [line for line in text.splitlines() if line.startswith("#")]


def explain_in_terminal(kind, **variables):
    """Return what the command writes to a terminal. The text must fit into the buffer of the terminal."""
    variables = environment() | {"TERM": "xterm"} | variables
    controller, terminal = pty.openpty()
    with open(controller, "rb", buffering=0) as screen, open(terminal, "wb", buffering=0) as stdout:
        subprocess.run([*COMMAND, "explain", kind], stdout=stdout, env=variables, check=True)  # noqa: S603
        stdout.write(b"\0")  # marks the end, because a terminal has no end of file
        output = b"".join(iter(lambda: screen.read(1), b"\0"))
    return output.decode().replace("\r\n", "\n")


@pytest.mark.slow
def test_without_a_label_it_lists_all_labels(tmp_path):
    process = fencepost(tmp_path, "explain")
    lines = process.stdout.splitlines()
    kinds = [line.split(maxsplit=1) for line in lines[1 : len(Kind) + 1]]
    assert kinds == [[kind, load_explanation(kind).summary] for kind in Kind]
    assert all(symptom in process.stdout for symptom in Symptom)
    assert max(len(line) for line in lines) <= 80
    assert process.returncode == 0


def test_it_knows_every_label_as_it_is_printed(capsys):
    for label in [*Kind, *Symptom, *Anomaly, *(each.code for each in [*Evidence, *Rule])]:
        explain.run(ExplainOptions(label=label, storage=None))
        heading = capsys.readouterr().out.splitlines()[0]
        assert label.replace(" ", "-").startswith(heading.removeprefix("# "))


@pytest.mark.slow
def test_a_symptom_leads_to_its_causes_and_their_fixes_in_each_orm(tmp_path):
    output = fencepost(tmp_path, "explain", "applied-twice").stdout
    orms = ["### Django", "### SQLAlchemy"]
    assert headings(output) == ["# applied-twice", "## Cause: check-then-act", *orms, "## Cause: partial-write", *orms]
    assert "+    with transaction.atomic():" in output


@pytest.mark.slow
def test_a_pipe_gets_plain_text(tmp_path):
    process = fencepost(tmp_path, "explain", "lost-update")
    assert (process.returncode, process.stdout, process.stderr) == (0, plain_text(Kind.LOST_UPDATE), "")


@pytest.mark.slow
def test_a_terminal_gets_the_same_text_in_color():
    output = explain_in_terminal(Kind.PROCESS_EXIT)
    assert ESCAPE in output
    assert Text.from_ansi(output).plain.rstrip() == plain_text(Kind.PROCESS_EXIT).rstrip()


@pytest.mark.slow
def test_no_color_gives_plain_text_in_a_terminal():
    assert explain_in_terminal(Kind.PROCESS_EXIT, NO_COLOR="1") == plain_text(Kind.PROCESS_EXIT)


@pytest.mark.slow
def test_storage_selects_one_example_and_shows_it_in_full(tmp_path):
    output = fencepost(tmp_path, "explain", "lost-update", "--storage", "redis").stdout
    assert headings(output) == ["# lost-update", "## Redis"]
    assert load_explanation(Kind.LOST_UPDATE).sections[3].example.wrong in output


@pytest.mark.slow
def test_storage_keeps_an_example_that_applies_to_any_storage(tmp_path):
    output = fencepost(tmp_path, "explain", "job-lost", "--storage", "redis").stdout
    assert headings(output) == ["# job-lost", "## Example", "## Redis"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "hint"),
    [
        ("lost-updat", "did you mean lost-update?"),
        ("LOST_UPDATE", "did you mean lost-update?"),
        ("error[lost-update]", "did you mean lost-update?"),
        ("job", "did you mean job-lost or job-duplicated or job-delayed?"),
        ("xyz", "run 'fencepost explain' to list all labels"),
        ("", "run 'fencepost explain' to list all labels"),
    ],
)
def test_an_unknown_kind_gets_a_hint(tmp_path, kind, hint):
    process = fencepost(tmp_path, "explain", kind)
    assert process.stderr == f"error: unknown label {kind!r}; {hint}\n"
    assert (process.returncode, process.stdout) == (2, "")


@pytest.mark.slow
def test_it_needs_no_valid_project_and_writes_no_files(tmp_path):
    (tmp_path / "pyproject.toml").write_text("not TOML")
    assert fencepost(tmp_path, "explain", "hang").returncode == 0
    assert os.listdir(tmp_path) == ["pyproject.toml"]
