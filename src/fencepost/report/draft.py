"""The output of ``fencepost try``."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from fencepost.text import one_line, printable_lines


def draft_lines(path: Path, source: str, left_out: Mapping[str, str], return_values: Iterable[str]) -> list[str]:
    """Show a new check file, the methods that it leaves out with their reasons, and what its operations return."""
    lines = [f"{path}:", "", source]
    if left_out:
        lines.append("left out:")
        lines += [one_line(f"  {name}: {reason}") for name, reason in left_out.items()]
        lines.append("")
    lines += ["while nobody disturbs it, it answers:", *printable_lines(return_values), ""]
    lines.append(f"Take out what nobody uses, correct the examples, and run: fencepost gate {path}")
    return lines
