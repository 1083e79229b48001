"""Variants of the shipped solution of the worker exercise."""

import textwrap

from tests.cli.helpers import ROOT

WORKER = ROOT / "worker.py"
FIRST_LINE_OF_CLAIM = '    owner = _identifier("owner", owner)\n'


def worker_with_code_in_claim(code: str) -> str:
    """Return the source of a solution that runs this code at the start of ``claim``."""
    inserted = textwrap.indent(code, "    ")
    return WORKER.read_text().replace(FIRST_LINE_OF_CLAIM, f"{inserted}\n{FIRST_LINE_OF_CLAIM}")
