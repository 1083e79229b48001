"""``fencepost replay``: runs the checks that failed last time again, with the same random choices."""

from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.verdicts import Verdict
from fencepost.cli.gate import run_gate
from fencepost.cli.options import ReplayOptions
from fencepost.gate.report import messages
from fencepost.gate.report.directory import VERDICT_FILE, withdraw_green_reports
from fencepost.gate.report.verdict_json import read_previous_run


def run(options: ReplayOptions) -> int:
    previous = read_previous_run(options.previous_results)
    if previous is None:
        raise ConfigError(
            f"{VERDICT_FILE} in {options.previous_results} is missing, unreadable or malformed;"
            " run `fencepost gate` first"
        )
    if not previous.failed:
        if previous.verdict is not Verdict.VALID:
            raise ConfigError(
                f"no check failed in the previous run, but its verdict was `{previous.verdict.value}`;"
                " run `fencepost gate` again"
            )
        print(messages.NOTHING_TO_REPLAY)
        return Verdict.VALID.exit_status
    withdraw_green_reports(Path(options.gate.results))
    gate_options = replace(
        options.gate,
        selections=previous.failed,
        strict=options.gate.strict or previous.strict,
        effort=options.gate.effort or previous.effort,
    )
    return run_gate(gate_options, previous)
