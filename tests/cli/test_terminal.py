"""What ``fencepost gate`` prints to a real terminal, to a pipe, and in GitHub Actions."""

import contextlib
import os
import pty
import re
import signal
import subprocess
from collections.abc import Iterator

import pytest

from tests.check_files import RACY
from tests.cli.helpers import COMMAND, INBOX, environment, gate, run, written

pytestmark = pytest.mark.slow

GATE = [*COMMAND, "gate", "-n1", "--seed", "1"]
FAILING_CHECK = "racy.py::interleave[short]"
ESCAPE_SEQUENCE = re.compile(r"\x1b\[[\d;]*[mK]")
HEADLINE_THEN_REPORT = re.compile(r"so far: two concurrent calls of add\(\) .* press Ctrl-C\n\nerror\[")


@pytest.fixture(autouse=True)
def racy(tmp_path):
    (tmp_path / "racy.py").write_text(RACY)


@contextlib.contextmanager
def in_terminal(directory, *arguments, **variables):
    """Start the gate on a pseudo-terminal. Yield the process, and an iterator over the pieces of its output."""
    controller, terminal = pty.openpty()
    with subprocess.Popen(  # noqa: S603 - our own command
        [*GATE, *arguments],
        cwd=directory,
        env=environment() | {"TERM": "xterm", "COLUMNS": "100"} | variables,
        stdout=terminal,
        # A process that a shell has started with "&" ignores SIGINT, and its children inherit that.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - there are no threads
    ) as process:
        os.close(terminal)
        try:
            yield process, read_until_closed(controller)
        finally:
            os.close(controller)


def read_until_closed(descriptor) -> Iterator[bytes]:
    with contextlib.suppress(OSError):  # Linux reports the end of a pseudo-terminal as EIO
        while piece := os.read(descriptor, 65536):
            yield piece


def screen(output):
    """Return the text that remains visible, given that each carriage return is followed by erasing the line."""
    return "\n".join(ESCAPE_SEQUENCE.sub("", line.rpartition("\r")[2]) for line in output.split("\r\n"))


def test_a_terminal_gets_color_and_a_progress_bar_that_leaves_no_trace(tmp_path):
    with in_terminal(tmp_path, FAILING_CHECK) as (_, pieces):
        output = b"".join(pieces).decode()
    assert "\x1b[1;31merror[" in output
    assert "1 of 1 checks" in output
    assert HEADLINE_THEN_REPORT.match(screen(output))
    assert screen(output).rstrip().endswith("\nverdict: invalid")


@pytest.mark.parametrize(("options", "variables"), [([], {"NO_COLOR": "1"}), (["--color=no"], {})])
def test_color_can_be_turned_off(tmp_path, options, variables):
    with in_terminal(tmp_path, FAILING_CHECK, *options, **variables) as (_, pieces):
        output = b"".join(pieces).decode()
    assert "verdict: invalid" in output
    assert "\x1b" not in output


def test_color_can_be_forced_in_a_pipe(tmp_path):
    assert "\x1b[1;31merror[" in gate(tmp_path, FAILING_CHECK, "--seed", 1, "--color=yes").stdout


@pytest.mark.parametrize("signal_number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_run_prints_what_it_found(tmp_path, signal_number):
    (tmp_path / "correct.py").write_text(INBOX.read_text())  # keeps the run busy
    with in_terminal(tmp_path, FAILING_CHECK, "correct.py", "--effort", "1000") as (process, pieces):
        output = b""
        while b"found 1 bug" not in output:
            output += next(pieces)
        process.send_signal(signal_number)
        output += b"".join(pieces)
    text = screen(output.decode())
    assert HEADLINE_THEN_REPORT.match(text)
    assert re.search(r"^error: interrupted; \d+ checks? did not finish$", text, re.MULTILINE)
    assert text.rstrip().endswith("\nverdict: invalid")
    assert process.returncode == 1


def run_into_closed_pipe(directory, *command):
    reader, writer = os.pipe()
    os.close(reader)
    variables = environment() | {"PYTHONUNBUFFERED": ""}
    process = subprocess.run(  # noqa: S603 - our own command
        command, cwd=directory, env=variables, stdout=writer, stderr=subprocess.PIPE, check=False
    )
    os.close(writer)
    return process.returncode, process.stderr


def test_the_results_are_written_even_if_the_reader_of_the_pipe_is_gone(tmp_path):
    assert run_into_closed_pipe(tmp_path, *GATE, "racy.py::answers") == (2, b"")
    assert written(tmp_path)["verdict"] == "valid"


def test_output_that_is_still_buffered_causes_no_error_if_its_reader_is_gone(tmp_path):
    assert run_into_closed_pipe(tmp_path, *COMMAND, "judge", "missing.jsonl", "--model", "missing.py") == (2, b"")


@pytest.mark.parametrize("redirection", [">/dev/full", ">&-"])
def test_output_that_cannot_be_written_does_not_look_like_a_finding(tmp_path, redirection):
    command = [*COMMAND, "judge", "missing.jsonl", "--model", "missing.py"]
    process = run(tmp_path, "sh", "-c", f'exec "$@" {redirection}', "sh", *command, PYTHONUNBUFFERED="")
    assert (process.returncode, process.stderr) == (2, "")


def test_github_actions_gets_an_annotation(tmp_path):
    output = run(tmp_path, *GATE, FAILING_CHECK, GITHUB_ACTIONS="true", GITHUB_WORKSPACE=str(tmp_path)).stdout
    (command,) = re.findall(r"^::.*", output, re.MULTILINE)
    assert command.startswith("::error file=racy.py,")
    assert output.rstrip().endswith("\nverdict: invalid")
