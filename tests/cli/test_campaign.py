"""``fencepost chaos`` as a user calls it."""

from __future__ import annotations

import signal
import subprocess
import sys
from pathlib import Path

import psutil

INBOX = Path(__file__).parents[2] / "examples" / "inbox.py"
COMMAND = [sys.executable, "-m", "fencepost", "chaos"]


def chaos(*words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*COMMAND, *map(str, words)], capture_output=True, text=True, check=False)  # noqa: S603


def test_a_right_system_stands_it() -> None:
    done = chaos(INBOX, "--minutes", 0.02, "--seed", 1, "--technique", "kill")
    assert (done.returncode, done.stderr) == (0, "")
    assert "processes killed" in done.stdout


def test_a_failure_is_told_with_the_command_that_runs_it_again(tmp_path: Path) -> None:
    wrong = tmp_path / "wrong.py"
    wrong.write_text(INBOX.read_text().replace("return row is not None", "return True"))
    done = chaos(wrong, "--minutes", 0.02, "--technique", "crowd")
    assert done.returncode == 1
    assert "again:  fencepost gate" in done.stdout


def test_a_technique_that_there_is_not_is_told() -> None:
    done = chaos(INBOX, "--technique", "flood")
    assert done.returncode == 2
    assert done.stdout.startswith("fencepost: --technique is one of crowd, kill")


def test_mistakes_are_told_before_it_begins(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    for words, told in ((["--results", tmp_path / "file"], "file"), (["--cluster", "nowhere"], "nowhere")):
        done = chaos(INBOX, "--minutes", 0.01, *words)
        assert (done.returncode, done.stderr) == (2, "")
        assert told in done.stdout
    assert chaos(INBOX, "--minutes", 0).stderr.endswith("must be above 0\n")


def test_an_interrupt_leaves_no_process() -> None:
    with subprocess.Popen(  # noqa: S603 - our own command
        [*COMMAND, str(INBOX), "--minutes", "5"],
        stdout=subprocess.PIPE,
        text=True,
        # What a shell starts with & ignores Ctrl-C, and so would this.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - there are no threads
    ) as running:
        assert running.stdout
        assert running.stdout.readline().startswith("for 5 minutes")
        while not (family := psutil.Process(running.pid).children(recursive=True)):
            pass
        running.send_signal(signal.SIGINT)
        running.wait()
    assert running.returncode == 130
    gone, alive = psutil.wait_procs(family, timeout=30)
    assert gone
    assert not alive
