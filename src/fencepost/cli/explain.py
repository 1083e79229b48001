"""``fencepost explain [KIND]``: explains a kind of bug, or lists all kinds."""

import sys

from rich.text import Text

from fencepost.cli.options import ExplainOptions
from fencepost.findings.display import Display
from fencepost.findings.explain.catalog import load_explanation
from fencepost.findings.explain.document import explanation_blocks
from fencepost.findings.explain.highlight import highlighted_lines
from fencepost.findings.kinds import Kind


def run(options: ExplainOptions) -> int:
    if options.kind is None:
        lines = _list_of_kinds()
    else:
        lines = highlighted_lines(explanation_blocks(load_explanation(options.kind), options.storage))
    Display(sys.stdout).write(*lines)
    return 0


def _list_of_kinds() -> list[Text]:
    width = max(len(kind) for kind in Kind)
    return [Text.assemble((kind.ljust(width), "bold"), "  ", load_explanation(kind).summary) for kind in Kind]
