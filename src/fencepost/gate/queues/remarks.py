"""What a survey shows about the check file itself: roles that never work, and options that are wrong or needless."""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.base.notices import Topic
from fencepost.gate.queues.survey import Survey
from fencepost.gate.queues.table import broken_in, discrepancies_in, what_is_missing, why_impossible
from fencepost.model.queues.guarantees import STALE_ACK
from fencepost.model.queues.options import guarantees_named, names_in


class Remark(NamedTuple):
    topic: Topic
    name: str
    """What it is about in the check file: a role, or ``MODEL``."""
    text: str


def remarks_on(survey: Survey) -> list[Remark]:
    return [*_on_roles(survey), *_on_measurements(survey), *_on_requirements(survey), *_on_waivers(survey)]


def _on_roles(survey: Survey) -> Iterator[Remark]:
    for name, symptom in survey.terms.behavior.idle_roles:
        if all(name in other.terms.behavior.idle_names for other in survey.others):
            yield Remark(Topic.GAP, name, f"{name}() {symptom}, even when it has work to do; fix it, or remove it")


def _on_measurements(survey: Survey) -> Iterator[Remark]:
    for discrepancy in discrepancies_in(survey):
        is_reported_as_finding = discrepancy.demonstration or discrepancy.guarantee.name in broken_in(survey)
        if not is_reported_as_finding:
            remedy = f'correct the queue or the check file, or write waive="{discrepancy.guarantee.name}"'
            yield Remark(Topic.GAP, "MODEL", f"{discrepancy.text}; {remedy}")


def _on_requirements(survey: Survey) -> Iterator[Remark]:
    for name in names_in(survey.terms.options.require):
        reasons = [why_impossible(guarantee, survey) for guarantee in guarantees_named(name)]
        if all(reasons):
            yield Remark(Topic.GAP, "MODEL", f'require="{name}" has no effect, since {reasons[0]}; remove it')
        elif name != STALE_ACK.name:
            yield Remark(Topic.ADVICE, "MODEL", f'require="{name}" is needless, since that is checked by default')


def _on_waivers(survey: Survey) -> Iterator[Remark]:
    """A waiver asks for no check, so a needless one leaves no gap."""
    surveys = (survey, *survey.others)
    for name in names_in(survey.terms.options.waive):
        reasons = [what_is_missing(guarantee, each.terms) for guarantee in guarantees_named(name) for each in surveys]
        if reasons and all(reasons):
            yield Remark(Topic.ADVICE, "MODEL", f'waive="{name}" is needless, since {reasons[0]}')
        elif name == STALE_ACK.name:
            yield Remark(Topic.ADVICE, "MODEL", f'waive="{name}" is needless, since a late ack is allowed by default')
