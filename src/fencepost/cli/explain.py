"""``fencepost explain [LABEL]``: explains a label of a finding, or lists all labels."""

import sys
import textwrap
from collections.abc import Collection, Iterator
from difflib import get_close_matches

from rich.text import Text

from fencepost.cli.options import ExplainOptions
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.display import Display
from fencepost.findings.explain.document import Block, Heading, explanation_blocks, label_blocks
from fencepost.findings.explain.highlight import highlighted_lines
from fencepost.findings.explain.texts import load_explanation, load_labels, name_of
from fencepost.findings.kinds import Kind
from fencepost.web.data.rules import Evidence, Rank, Rule

PROSE_WIDTH = 80
USAGE_ERROR = 2  # as in argparse

_RANKS = {
    Rank.ERROR: "The outcome is then an error, which fails the run.",
    Rank.NOTE: "The outcome is then a note, which `-v` explains. It fails the run only with `--fencepost-strict`.",
    Rank.DISMISSED: "The outcome is then only counted.",
}


def run(options: ExplainOptions) -> int:
    if options.label is None:
        Display(sys.stdout).write(*_index())
        return 0
    pages = _pages(options.storage)
    if name_of(options.label) not in pages:
        print(f"error: unknown label {options.label!r}; {_hint(options.label, pages)}", file=sys.stderr)
        return USAGE_ERROR
    Display(sys.stdout).write(*highlighted_lines(pages[name_of(options.label)]))
    return 0


def _pages(storage: DataLayer | None) -> dict[str, Iterator[Block]]:
    kinds = {str(kind): explanation_blocks(load_explanation(kind), storage) for kind in Kind}
    others = {each.name: label_blocks(each, storage) for labels in load_labels().values() for each in labels}
    evidence = {each.code: _evidence_blocks(each) for each in Evidence}
    return kinds | others | evidence | {rule.code: _rule_blocks(rule) for rule in Rule}


def _hint(label: str, known: Collection[str]) -> str:
    name = label.lower()
    similar = [each for each in known if name in each] or get_close_matches(name, known, n=1)
    if name and similar:
        return f"did you mean {' or '.join(similar)}?"
    return "run 'fencepost explain' to list all labels"


def _evidence_blocks(evidence: Evidence) -> Iterator[Block]:
    yield Heading(evidence.code, level=1)
    text = f"Evidence of `pytest --fencepost`. A run has shown that {evidence.value}. {_RANKS[Rank.ERROR]}"
    yield textwrap.fill(text, PROSE_WIDTH, break_on_hyphens=False)


def _rule_blocks(rule: Rule) -> Iterator[Block]:
    yield Heading(rule.code, level=1)
    text = f"A rule of `pytest --fencepost`. It applies if {rule.description}. {_RANKS[rule.rank]}"
    yield textwrap.fill(text, PROSE_WIDTH, break_on_hyphens=False)


def _index() -> list[Text]:
    groups = {"kinds": {str(kind): load_explanation(kind).summary for kind in Kind}}
    groups |= {group: {each.name: each.summary for each in labels} for group, labels in load_labels().items()}
    lines = []
    for group, summaries in groups.items():
        width = max(map(len, summaries))
        lines.append(Text(f"{group.capitalize()}:"))
        lines += [Text.assemble((name.ljust(width), "bold"), "  ", summary) for name, summary in summaries.items()]
        lines.append(Text())
    codes = [each.code for each in Evidence] + [rule.code for rule in Rule]
    rules = textwrap.wrap(", ".join(codes), PROSE_WIDTH, break_on_hyphens=False)
    return [*lines, Text("Evidence and rules of the plugin:"), *map(Text, rules)]
