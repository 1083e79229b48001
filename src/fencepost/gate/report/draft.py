"""The output of ``fencepost try``."""

from collections.abc import Iterable
from pathlib import Path

from fencepost.base.text import counted, printable_lines

WORKER_TASKS = (
    "replace did(job) with your own job, which calls did(job) in place of its irreversible effect",
    "use the settings of your own worker",
    'state the guarantee in PROMISE, unless it is "at least once"',
    "set LEASE_S to the seconds after which the job of a dead worker is available again, unless that is under an hour",
)


def draft_lines(path: Path, source: str, left_out: int, return_values: Iterable[str], remark: str) -> list[str]:
    """Show a new check file, what its operations return, and what is left to do."""
    tasks = ["remove the operations that do not matter, and adjust the example values"]
    if left_out:
        tasks.append(f"add any function that matters; the last comment lists {left_out} without an operation")
    if remark:
        tasks.append(remark)
    lines = [f"wrote {path}:", "", source, "results without faults, by operation:", *return_values, ""]
    return printable_lines([*lines, *_next_steps(path, tasks)])


def worker_lines(path: Path, source: str, check_count: int) -> list[str]:
    """Show the new file of a whole worker, and what is left to do."""
    outcome = f"the worker has run its jobs without faults; the gate has {counted(check_count, 'check')} for it"
    return printable_lines([f"wrote {path}:", "", source, outcome, "", *_next_steps(path, WORKER_TASKS)])


def unfinished_line(path: Path) -> str:
    return f"wrote {path}, which does not work yet; resolve each TODO in it, then run: fencepost gate {path}"


def _next_steps(path: Path, tasks: Iterable[str]) -> list[str]:
    return ["left to do:", *(f"  - {task}" for task in tasks), "", f"then run: fencepost gate {path}"]
