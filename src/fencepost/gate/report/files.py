"""Writes the results directory."""

import contextlib
from collections.abc import Iterator

from fencepost.findings.report_files import create_results_directory
from fencepost.findings.reproducer_files import replace_reproducers
from fencepost.gate.report import page, summary, verdict_json
from fencepost.gate.report.directory import PAGE_FILE, SUMMARY_FILE, VERDICT_FILE
from fencepost.gate.report.reproducers import PREFIX, STANDALONE_PREFIX
from fencepost.gate.report.run import Run


def write_results(run: Run) -> list[str]:
    """Write all reports on a run, its reproducers, and the files that are the evidence for its findings.

    Call ``claim_results_directory`` before the run. Raise ``OSError`` if the verdict cannot be written.
    Return a message for anything else that cannot be written.
    """
    directory = run.directory
    create_results_directory(directory)
    (directory / VERDICT_FILE).write_text(verdict_json.render(run), encoding="utf-8")

    failures: list[str] = []
    for name, report in ((SUMMARY_FILE, summary), (PAGE_FILE, page)):
        with _noting_failure(name, failures):
            (directory / name).write_text(report.render(run), encoding="utf-8")
    with _noting_failure("the reproducers", failures):
        replace_reproducers(directory, run.reproducers.values(), PREFIX, run.kept_reproducers)
        if run.options.issue:
            replace_reproducers(directory, run.attachments.values(), STANDALONE_PREFIX)
    for evidence in run.evidence.values():
        with _noting_failure("the files of a finding", failures):
            evidence.write()
    return failures


@contextlib.contextmanager
def _noting_failure(subject: str, failures: list[str]) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        failures.append(f"cannot write {subject}: {error}")
