"""Reads the options that ``_fencepost_pytest`` declares. Each function raises ``ConfigError`` for an invalid one."""

import math
import re
import shlex
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.host import usable_cpus
from fencepost.base.host.memory import allowed_memory
from fencepost.findings.paths import DEFAULT_RESULTS
from fencepost.web.data.options import Budget, Declarations, EndpointFilter, Options, parse_effects, parse_functions
from fencepost.web.data.production_settings import add_secret_settings, parse_settings, shown_value
from fencepost.web.data.shards import Shard
from fencepost.web.reporting.reach import Effort, Scope
from fencepost.web.reporting.report import ReportOptions, RunnerCommand

COMMAND = pytest.StashKey[RunnerCommand]()
"""The command that has started the session, unless that is pytest."""

_FLAGS_FOR_RERUN = ("--nomigrations", "--no-migrations", "--migrations")
_OPTIONS_FOR_RERUN = ("--ds", "--dc", "-c", "--config-file", "--rootdir", "--fencepost-budget")
_BYTES_PER_UNIT = {"M": 2**20, "G": 2**30}
_FILTERS = ("keyword", "markexpr", "deselect", "lf", "stepwise")


def options_of(config: pytest.Config) -> Options:
    settings = parse_settings([*config.getini("fencepost_settings"), *config.getoption("fencepost_settings")])
    add_secret_settings(settings)
    return Options(
        processes=_positive(config, "--fencepost-processes") or usable_cpus(),
        budget=Budget.of(_budget(config)),
        max_pairs=_max_pairs(config),
        max_time_s=_max_time(config),
        max_memory_bytes=_max_memory(config),
        endpoints=EndpointFilter(
            only=config.getoption("fencepost_only"),
            excluded=[*config.getini("fencepost_exclude"), *config.getoption("fencepost_exclude")],
        ),
        shard=_shard(config),
        settings=settings,
        effects=parse_effects(config.getini("fencepost_effects")),
        functions=parse_functions(config.getini("fencepost_functions")),
        tries_fixes=config.getoption("fencepost_try_fixes"),
        has_one_pass=config.getoption("fencepost_one_pass"),
        declarations=Declarations(
            logs=config.getini("fencepost_logs"),
            statistics=config.getini("fencepost_statistics"),
            users=config.getini("fencepost_users"),
            exclusive=config.getini("fencepost_exclusive"),
            errors=config.getini("fencepost_errors"),
            notes=config.getini("fencepost_notes"),
        ),
    )


def results_directory_of(config: pytest.Config) -> Path:
    return Path(config.invocation_params.dir, config.getoption("fencepost_results") or DEFAULT_RESULTS)


def report_options_of(config: pytest.Config, options: Options) -> ReportOptions:
    directory = results_directory_of(config)
    if directory.exists() and not directory.is_dir():
        raise ConfigError(f"{directory} is not a directory; give another one with --fencepost-results")
    return ReportOptions(
        directory=directory,
        accepted_path=config.rootpath / config.getini("fencepost_accepted"),
        accept=config.getoption("fencepost_accept"),
        strict=config.getoption("fencepost_strict"),
        tries_fixes=options.tries_fixes,
        is_sqlite_only=_is_sqlite_only(config),
        verbose=config.getoption("verbose", default=0) > 0,
        settings={name: shown_value(name, value) for name, value in options.settings.items()},
        endpoints=options.endpoints,
        effort=Effort(
            budget=_budget(config),
            shard=options.shard,
            has_pairs=options.max_pairs != 0,
            has_all_endpoints=not (options.endpoints.only or config.getoption("fencepost_exclude")),
        ),
        functions=options.functions,
        users=options.declarations.users,
        max_memory_bytes=options.max_memory_bytes,
        revision=config.getoption("fencepost_changed"),
        command=config.stash.get(COMMAND, RunnerCommand()),
        arguments=list(_arguments_for_rerun(config)),
    )


def command_for(config: pytest.Config, test: str) -> str:
    """Return the command line that examines one test."""
    command = config.stash.get(COMMAND, RunnerCommand())
    return shlex.join(command.for_tests([test], config.rootpath, list(_arguments_for_rerun(config))))


def scope_of(config: pytest.Config) -> Scope:
    """Return what is known before any test has run."""
    is_filtered = any(config.getoption(name, default=None) for name in _FILTERS)
    has_root = any(config.invocation_params.dir / argument == config.rootpath for argument in config.args)
    is_ignoring = any(str(argument).startswith("--ignore") for argument in config.invocation_params.args)
    return Scope(
        root=config.rootpath,
        has_all_files=(has_root or config.args_source is config.ArgsSource.TESTPATHS) and not is_ignoring,
        has_whole_files=not is_filtered and not any("::" in argument for argument in config.args),
        is_finished=False,
    )


def _is_sqlite_only(config: pytest.Config) -> bool:
    try:
        return bool(config.getini("fencepost_sqlite_only"))
    except TypeError, ValueError:
        raise ConfigError("fencepost_sqlite_only must be true or false") from None


def _positive(config: pytest.Config, option: str) -> int | None:
    value: int | None = config.getoption(option)
    if value is not None and value < 1:
        raise ConfigError(f"{option} must be at least 1")
    return value


def _budget(config: pytest.Config) -> int:
    return _positive(config, "--fencepost-budget") or 0


def _max_pairs(config: pytest.Config) -> int | None:
    count: int | None = config.getoption("fencepost_pairs")
    if count is not None and count < 0:
        raise ConfigError("--fencepost-pairs must not be negative")
    return count


def _shard(config: pytest.Config) -> Shard:
    text: str | None = config.getoption("fencepost_shard")
    shard = Shard() if text is None else Shard.parse(text)
    if config.getoption("fencepost_try_fixes") and not shard.is_whole:
        raise ConfigError("--fencepost-try-fixes tries each fix on all endpoints; run it without --fencepost-shard")
    return shard


def _max_time(config: pytest.Config) -> float:
    seconds: float | None = config.getoption("fencepost_max_time")
    if seconds is not None and not seconds > 0:
        raise ConfigError("--fencepost-max-time must be a positive number of seconds")
    return seconds or math.inf


def _max_memory(config: pytest.Config) -> float:
    size: str | None = config.getoption("fencepost_max_memory")
    if size is None:
        return allowed_memory() / 2  # the other half is for the tests, the examiners and PostgreSQL
    match = re.fullmatch(r"(\d*\.?\d+) ?([MG])(?:I?B?)", size.strip().upper())
    if not match or not float(match[1]):
        raise ConfigError(f"invalid --fencepost-max-memory {size!r}; expected a positive size such as 800M or 1.5G")
    return float(match[1]) * _BYTES_PER_UNIT[match[2]]


def _arguments_for_rerun(config: pytest.Config) -> Iterator[str]:
    for argument, following in pairwise([*map(str, config.invocation_params.args), ""]):
        if argument in _OPTIONS_FOR_RERUN:
            yield from (argument, following)
        elif argument in _FLAGS_FOR_RERUN or argument.partition("=")[0] in _OPTIONS_FOR_RERUN:
            yield argument
    for name, value in parse_settings(config.getoption("fencepost_settings")).items():
        yield f"--fencepost-setting={name}={shown_value(name, value)}"
