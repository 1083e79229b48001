"""A process is really killed at each hook of ``worker.py``; and what goes wrong only in such a process is told."""

from __future__ import annotations

from pathlib import Path

import pytest

from fencepost.exercises.worker_model import QUEUE
from fencepost.runner import Check, Runner

ROOT = Path(__file__).parents[2]
HOOKS = [(operation, hook) for operation, hooks in QUEUE.hooks.items() for hook in hooks]
COMMIT = 'con.execute("ROLLBACK" if con.total_changes == before else "COMMIT")'
IN_A_NEW_PROCESS = """
import os
take_it, runner = take, os.getpid()

def take(con, name, quantity):
    if os.getppid() != runner:  # the process of the check is a child of the runner
        {}
    return take_it(con, name, quantity)
"""


@pytest.mark.parametrize(("operation", "hook"), HOOKS)
def test_a_commit_on_the_wrong_side_of_a_hook_is_found(operation: str, hook: str, tmp_path: Path) -> None:
    if hook == "after-commit":
        old, new = COMMIT, f'_reach(fault, "{hook}"); {COMMIT}'
    else:
        old, new = f'_reach(fault, "{hook}")', f'con.execute("COMMIT"); _reach(fault, "{hook}"); con.execute("BEGIN")'
    text = (ROOT / "worker.py").read_text()
    assert text.count(old) == 1
    (tmp_path / "worker.py").write_text(text.replace(old, new))
    with Runner(tmp_path / "worker.py") as runner:
        found = runner.run(Check("kill", operation))
    assert found.verdict == "wrong"
    assert f"# its process is killed at {hook}:" in found.program


@pytest.mark.parametrize(
    ("does", "verdict", "headline"), [("os._exit(0)", "wrong", "ends its process"), ("typo", "unknown", "NameError")]
)
def test_what_goes_wrong_only_in_a_new_process_is_told(does: str, verdict: str, headline: str, tmp_path: Path) -> None:
    inbox = (ROOT / "examples" / "inbox.py").read_text()
    (tmp_path / "wrong.py").write_text(inbox + IN_A_NEW_PROCESS.format(does))
    with Runner(tmp_path / "wrong.py") as runner:
        found = runner.run(Check("kill", "take"))
    assert (found.verdict, headline in found.headline) == (verdict, True)


MOVES = """
import io, os, shutil, tempfile
ALONE = True
def open(path):
    os.makedirs(path, exist_ok=True)
    return path
def put(path): io.open(f"{path}/{os.urandom(8).hex()}", "w").close()
def take(path):
    for name in sorted(os.listdir(path))[:1]:
        io.open(moved := shutil.move(f"{path}/{name}", tempfile.gettempdir())).close()
        os.remove(moved)
def count(path): return len(os.listdir(path))
"""


def test_a_temporary_file_of_a_killed_process_is_not_in_the_way_of_the_next_trial(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(MOVES)
    with Runner(tmp_path / "mine.py") as runner:
        result = runner.run(Check("kill", "take"))
    assert (result.verdict, result.headline) == ("right", "")
