"""The filters of ``web.html``.

The page runs no script. So each option of a filter is a class of the findings that have it, and a rule of CSS hides
the other findings while that option is selected.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from fencepost.base.text import one_line
from fencepost.findings.paths import short_path
from fencepost.web.reporting.causes import Cause


@dataclass(frozen=True)
class Option:
    text: str
    css_class: str
    causes: Sequence[Cause]


def filters_for(causes: Sequence[Cause]) -> dict[str, list[Option]]:
    """Return the options of each filter, by its label. A filter that would hide nothing is left out."""
    members: dict[str, dict[str, list[Cause]]] = {}
    for cause in causes:
        for label, texts in _properties_of(cause).items():
            for text in set(texts):
                members.setdefault(label, {}).setdefault(one_line(text), []).append(cause)
    return {
        label: [Option(text, f"{label.lower()}-{number}", by_text[text]) for number, text in enumerate(sorted(by_text))]
        for label, by_text in members.items()
        if len(by_text) > 1
    }


def _properties_of(cause: Cause) -> dict[str, Iterable[str]]:
    findings = cause.findings
    locations = [each.diagnostic.location for each in findings if each.diagnostic.location]
    return {
        "Evidence": [each.evidence.code for each in findings if each.evidence] or ["none"],
        "Table": [each.subject for each in findings],
        "Endpoint": cause.endpoints,
        "File": [short_path(each.path) for each in locations],
    }
