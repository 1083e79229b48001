"""Names the files of the regression tests."""

from collections.abc import Iterable
from pathlib import Path

from fencepost.base.text import printable_lines
from fencepost.findings.reproducer_files import ReproducerFile, free_path
from fencepost.web.reporting.causes import Cause

PREFIX = "regression_"  # the next run of pytest must not collect these
MAX_NAME_LENGTH = 60


def regression_files(causes: Iterable[Cause], directory: Path) -> dict[Cause, ReproducerFile]:
    files: dict[Cause, ReproducerFile] = {}
    for cause in causes:
        finding = cause.worst
        if finding.regression_test:
            location = finding.diagnostic.location
            name = location.function if location else finding.endpoints[0]
            path = free_path(directory, f"{PREFIX}{name[:MAX_NAME_LENGTH]}_{finding.symptom}".lower(), files.values())
            files[cause] = ReproducerFile(path, printable_lines([finding.regression_test.rstrip()]))
    return files
