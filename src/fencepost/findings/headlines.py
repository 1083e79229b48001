"""The row that stands for a finding in an HTML report, and the index of these rows by file."""

from collections.abc import Sequence
from dataclasses import dataclass

from fencepost.base.text import one_line
from fencepost.findings.diagnostics import Location
from fencepost.findings.paths import short_path


@dataclass(frozen=True)
class Headline:
    level: str
    """Such as ``error``. It selects the color."""
    message: str
    tag: str = ""
    """The kind or the symptom, if the finding has one."""
    location: Location | None = None
    evidence: str = ""
    """What the run has observed, for a second line."""
    classes: Sequence[str] = ()
    """The classes of its element, by which a page can hide it."""

    @property
    def label(self) -> str:
        return f"{self.level}[{self.tag}]" if self.tag else self.level


def index_by_file(headlines: Sequence[Headline]) -> dict[str, dict[int, Headline]]:
    """Return the headlines of each file by their numbers, which start at 1. Files are in alphabetical order."""
    files: dict[str, dict[int, Headline]] = {}
    for number, headline in enumerate(headlines, start=1):
        if headline.location:
            files.setdefault(one_line(short_path(headline.location.path)), {})[number] = headline
    return dict(sorted(files.items()))
