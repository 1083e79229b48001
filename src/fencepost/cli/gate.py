"""``fencepost gate FILE...``: runs pytest with Fencepost's plugin, isolated from the user's own pytest setup."""

import os
from collections.abc import Collection, Sequence
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.host import changed_environment
from fencepost.base.text import redact
from fencepost.base.verdicts import Verdict
from fencepost.cli.options import GateOptions
from fencepost.gate import plugin
from fencepost.gate.plugin.hooks import GatePlugin
from fencepost.gate.plugin.settings import GateSettings
from fencepost.gate.report.acceptance import Acceptance
from fencepost.gate.report.directory import JUNIT_FILE, claim_results_directory
from fencepost.gate.report.outcomes import path_of
from fencepost.gate.report.verdict_json import PreviousRun, read_previous_run
from fencepost.gate.results import random_seed
from fencepost.gate.settings import RunSettings, database_from_environment
from fencepost.storage.guard import environment
from fencepost.storage.guard.addresses import ServerKind, parse_option


def run(options: GateOptions) -> int:
    return run_gate(options, read_previous_run(options.results))


def run_gate(options: GateOptions, previous: PreviousRun | None) -> int:
    """Run the selected checks, starting with those that failed in the previous run, and return the exit status."""
    exercises = _exercises(options)
    selections = _selections(options, exercises)
    _validate_files(selections)
    results = Path(os.path.abspath(options.results))
    run_settings = _run_settings(options, results)
    moves_junit = any(argument.startswith(("--junitxml", "--junit-xml")) for argument in options.pytest_arguments)
    claim_results_directory(results, with_junit=not moves_junit)

    settings = GateSettings(
        seed=_seed(options, previous),
        effort=options.effort or 1,
        jobs=max(1, options.jobs),
        strict=options.strict,
        results=results,
        run_settings=run_settings,
        policy=options.policy,
        exercises=exercises,
        is_filtered=options.exit_first or bool(options.keyword),
        previous_failures=previous.failed if previous else [],
        known=options.known,
        acceptance=Acceptance(),
        accept=options.accept,
        project=options.config.directory,
        report=options.report,
        arguments_to_repeat=_arguments_to_repeat(options),
    )
    with changed_environment(_pytest_environment()):
        status = pytest.main(_pytest_arguments(options, results), plugins=[GatePlugin(selections, settings)])
    return min(int(status), Verdict.UNKNOWN.exit_status)  # pytest has higher statuses, as for a usage error


def _exercises(options: GateOptions) -> dict[str, str]:
    """Return the exercise that each file given with ``--worker`` or ``--client`` solves, by its absolute path."""
    exercises = {}
    if options.worker:
        exercises[os.path.abspath(options.worker)] = "worker"
    if options.client:
        exercises[os.path.abspath(options.client)] = "client"
    return exercises


def _selections(options: GateOptions, solutions: Collection[str]) -> list[str]:
    """Return what to check. The solution of an exercise gets all checks, unless the command line names some."""
    selected_files = {os.path.abspath(path_of(selection)) for selection in options.selections}
    other_solutions = [path for path in solutions if path not in selected_files]
    return [*options.selections, *other_solutions] or options.config.files


def _validate_files(selections: Sequence[str]) -> None:
    if not selections:
        raise ConfigError("no check file given; name one, or set `files` under [tool.fencepost] in pyproject.toml")
    if missing := [selection for selection in selections if not path_of(selection).is_file()]:
        raise ConfigError(f"no such file: {', '.join(missing)}")
    for selection in selections:
        if path_of(selection).suffix != ".py":
            raise ConfigError(f"{path_of(selection)} is not a Python file")


def _run_settings(options: GateOptions, results: Path) -> RunSettings:
    """Return the settings for the runners. A bad URL is refused here, whether or not a file turns out to need it."""
    environment.add_secrets()
    database = options.database or database_from_environment()
    if database:
        parse_option("--database", database, ServerKind.POSTGRES, ServerKind.REDIS)
    if options.examples and "://" in options.examples:
        parse_option("--examples", options.examples, ServerKind.REDIS)
    return RunSettings(
        database=database,
        examples=options.examples or str(results / "examples"),
        hypothesis_directory=str(results / "hypothesis"),
        keep=options.keep,
    )


def _seed(options: GateOptions, previous: PreviousRun | None) -> int:
    """Choose the seed. It stays the same while checks fail, so that a bug does not disappear by luck."""
    if options.seed is not None:
        return options.seed
    if previous and previous.failed:
        return previous.seed
    return random_seed()


def _arguments_to_repeat(options: GateOptions) -> list[str]:
    arguments = ["--strict"] if options.strict else []
    for name, value in (("database", options.database), ("examples", options.examples)):
        # Leave out a value from pyproject.toml: it applies anyway, and a copy here would have its password masked.
        if value and value != options.config.defaults.get(name):
            arguments += [f"--{name}", redact(value)]
    return [*arguments, *options.policy.arguments]


def _pytest_arguments(options: GateOptions, results: Path) -> list[str]:
    arguments = ["-c", str(plugin.INI_FILE), "--rootdir", os.getcwd(), "--junitxml", str(results / JUNIT_FILE)]
    if options.keyword:
        arguments += ["-k", options.keyword]
    if options.exit_first:
        arguments.append("-x")
    return [*arguments, *options.pytest_arguments]


def _pytest_environment() -> dict[str, str | None]:
    return {
        # Installed plugins and pytest's variables are meant for the user's own tests, so turn them off.
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTEST_ADDOPTS": None,
        "PYTEST_PLUGINS": None,
    }
