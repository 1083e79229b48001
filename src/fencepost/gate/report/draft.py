"""The output of ``fencepost try``."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from fencepost.base.text import one_line, printable_lines


def draft_lines(path: Path, source: str, skipped: Mapping[str, str], return_values: Iterable[str]) -> list[str]:
    """Show a new check file, the methods that it skips with their reasons, and what its operations return."""
    lines = [f"wrote {path}:", "", source]
    if skipped:
        lines += ["skipped methods:", *(f"  {line}" for line in skipped_lines(skipped)), ""]
    lines += ["results without faults, by operation:", *return_values, ""]
    lines.append(f"next: remove unused operations, adjust the example values, and run: fencepost gate {path}")
    return printable_lines(lines)


def skipped_lines(skipped: Mapping[str, str]) -> list[str]:
    """Explain, in one line each, why these methods have no operation."""
    return [one_line(f"{name}() {reason}") for name, reason in skipped.items()]
