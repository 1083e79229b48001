"""The parsed options of each command. ``fencepost.cli.parser`` has their help texts."""

from argparse import Namespace
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from fencepost.cli.config import ProjectConfig
from fencepost.findings.data_layers import DataLayer
from fencepost.gate.settings import DATABASE_VARIABLE, database_from_environment
from fencepost.storage.guard.addresses import ServerKind, parse_option
from fencepost.storage.guard.policy import Policy


@dataclass(frozen=True, kw_only=True)
class GateOptions:
    """The options of ``fencepost gate``."""

    selections: list[str]
    """Each is ``FILE`` or ``FILE::CHECK``."""
    worker: str | None
    client: str | None
    keep: bool
    keyword: str | None
    exit_first: bool
    jobs: int
    seed: int | None
    effort: float | None
    strict: bool
    accept: bool
    known: list[str]
    pin: bool
    examples: str | None
    database: str | None
    issue: bool
    results: str
    policy: Policy
    pytest_arguments: list[str]
    config: ProjectConfig

    @classmethod
    def from_arguments(cls, arguments: Namespace, config: ProjectConfig) -> Self:
        return cls(
            selections=arguments.files,
            worker=arguments.worker,
            client=arguments.client,
            keep=arguments.keep,
            keyword=arguments.keyword,
            exit_first=arguments.exit_first,
            jobs=arguments.jobs,
            seed=arguments.seed,
            effort=arguments.effort,
            strict=arguments.strict,
            accept=arguments.accept,
            known=arguments.known,
            pin=arguments.pin,
            examples=arguments.examples,
            database=arguments.database,
            issue=arguments.issue,
            results=arguments.results,
            policy=_policy(arguments),
            pytest_arguments=arguments.unrecognized,
            config=config,
        )


@dataclass(frozen=True, kw_only=True)
class ReplayOptions:
    """The options of ``fencepost replay``."""

    previous_results: str
    gate: GateOptions
    """The options for the new run, without any selections."""

    @classmethod
    def from_arguments(cls, arguments: Namespace, config: ProjectConfig) -> Self:
        return cls(previous_results=arguments.folder, gate=GateOptions.from_arguments(arguments, config))


@dataclass(frozen=True, kw_only=True)
class ExplainOptions:
    """The options of ``fencepost explain``."""

    label: str | None
    storage: DataLayer | None

    @classmethod
    def from_arguments(cls, arguments: Namespace, _config: ProjectConfig) -> Self:
        return cls(label=arguments.label, storage=DataLayer(arguments.storage) if arguments.storage else None)


@dataclass(frozen=True, kw_only=True)
class DraftOptions:
    """The options of ``fencepost try``."""

    name: str
    """``MODULE`` or ``MODULE:CLASS``"""
    policy: Policy

    @classmethod
    def from_arguments(cls, arguments: Namespace, _config: ProjectConfig) -> Self:
        return cls(name=arguments.name, policy=_policy(arguments))


@dataclass(frozen=True, kw_only=True)
class ExploreOptions:
    """The options of ``fencepost explore``."""

    file: Path
    database: str = field(repr=False)
    policy: Policy

    @classmethod
    def from_arguments(cls, arguments: Namespace, config: ProjectConfig) -> Self:
        return cls(file=arguments.file, database=_database(config), policy=_policy(arguments))


@dataclass(frozen=True, kw_only=True)
class ChaosOptions:
    """The options of ``fencepost chaos``."""

    file: Path
    minutes: float
    seed: int | None
    techniques: list[str] | None
    cluster: str | None
    results: str
    database: str = field(repr=False)
    policy: Policy

    @classmethod
    def from_arguments(cls, arguments: Namespace, config: ProjectConfig) -> Self:
        return cls(
            file=arguments.file,
            minutes=arguments.minutes,
            seed=arguments.seed,
            techniques=arguments.technique,
            cluster=arguments.cluster,
            results=arguments.results,
            database=_database(config),
            policy=_policy(arguments),
        )


@dataclass(frozen=True, kw_only=True)
class BenchOptions:
    """The options of ``fencepost bench``."""

    files: list[Path]
    seconds: float
    directory: str
    durable: bool
    database: str = field(repr=False)
    policy: Policy

    @classmethod
    def from_arguments(cls, arguments: Namespace, config: ProjectConfig) -> Self:
        return cls(
            files=arguments.files,
            seconds=arguments.seconds,
            directory=arguments.folder,
            durable=arguments.durable,
            database=_database(config),
            policy=_policy(arguments),
        )


@dataclass(frozen=True, kw_only=True)
class JudgeOptions:
    """The options of ``fencepost judge``."""

    history: Path
    timeout_s: float
    model: str
    policy: Policy

    @classmethod
    def from_arguments(cls, arguments: Namespace, _config: ProjectConfig) -> Self:
        return cls(
            history=arguments.history,
            timeout_s=arguments.timeout,
            model=arguments.model,
            policy=_policy(arguments),
        )


def _database(config: ProjectConfig) -> str:
    """Return the URL of the user's server for a command without ``--database``; empty to start a temporary server."""
    configured = str(config.defaults.get("database", ""))
    url = configured or database_from_environment()
    if url:
        origin = "'database' in [tool.fencepost]" if configured else DATABASE_VARIABLE
        parse_option(origin, url, ServerKind.POSTGRES, ServerKind.REDIS)
    return url


def _policy(arguments: Namespace) -> Policy:
    return Policy.of(arguments.allow_host, block_network=arguments.block_network)
