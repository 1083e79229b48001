"""Renders ``report.html`` from the template of that name."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from jinja2 import StrictUndefined, Template

from fencepost.report.outcomes import Outcome, Run, group_duplicates
from fencepost.report.table import STATUS_LABELS, caveats, tabulate
from fencepost.reproducer.standalone import standalone
from fencepost.results import Finding

TEMPLATE = Path(__file__).with_name("report.html")


@dataclass(frozen=True)
class Article:
    """The section of the page about one bug. It shows ``outcome``, and lists outcomes with a ``similar`` cause."""

    outcome: Outcome
    similar: list[Outcome]

    @property
    def css_class(self) -> str:
        return STATUS_LABELS[self.outcome.result.status]

    @property
    def finding(self) -> Finding:
        return self.outcome.result.finding or Finding()

    @property
    def standalone_reproducer(self) -> list[str]:
        return self.finding.script or standalone(self.outcome.result.reproducer)

    @property
    def clients(self) -> list[int]:
        """The columns of the timeline."""
        return sorted({row.client for row in self.finding.timeline if row.client is not None})

    @property
    def state_differs(self) -> bool:
        return any(row.actual != row.expected for row in self.finding.state)


def render(run: Run) -> str:
    """Return the page, which needs no other file."""
    template: Template = Template(
        TEMPLATE.read_text(encoding="utf-8"),
        autoescape=True,
        trim_blocks=True,
        lstrip_blocks=True,
        undefined=StrictUndefined,
    )
    rows = tabulate(run.outcomes)
    return template.render(
        run=run,
        caveats=caveats(run.verdict, rows),
        articles=_articles(run.problems),
        rows=rows,
        summaries={outcome.check.technique: outcome.technique_summary for outcome in run.outcomes},
    )


def _articles(problems: Iterable[Outcome]) -> list[Article]:
    """Group the problems, worst first. Findings of one technique that violate the same clauses count as one bug."""
    worst_first = sorted(problems, key=lambda outcome: (-outcome.result.status.value, outcome.result.severity))
    bugs: dict[object, list[Outcome]] = {}
    for duplicates in group_duplicates(worst_first):
        bugs.setdefault(_bug_key(duplicates[0]), []).extend(duplicates)
    return [Article(first, similar) for first, *similar in bugs.values()]


def _bug_key(outcome: Outcome) -> object:
    result = outcome.result
    finding = result.finding or Finding()
    sentences = tuple(clause.sentence for clause in finding.clauses)
    return outcome.file, outcome.check.technique, result.status, result.severity, sentences
