"""``fencepost gate FILE``: runs pytest with the gate's plugin, and with nothing of the folder it is called in."""

import argparse
import json
import os
import random
from pathlib import Path
from typing import Any

import pytest

from fencepost.cli.plugin import Gate
from fencepost.errors import ConfigError
from fencepost.guard import environment
from fencepost.guard.addresses import ServerKind, parse_option
from fencepost.report.files import VERDICT
from fencepost.report.verdict import STATUS, UNJUDGED, Settings
from fencepost.text import redact

PACKAGE = Path(__file__).parents[1]


def _last(folder: str) -> dict[str, Any]:
    """What the run that wrote this folder has found; nothing if there was none."""
    try:
        return dict(json.loads(Path(folder, VERDICT).read_text(encoding="utf-8")))
    except (OSError, ValueError):
        return {}


def replay(options: argparse.Namespace, more: list[str]) -> int:
    """Run the gate with the checks that failed, as they were run."""
    last = _last(options.folder)
    if "failed" not in last:
        raise ConfigError(f"{options.folder} holds no report of a run")
    options.files = last["failed"]
    if not options.files:
        print("nothing had failed")
        return STATUS["valid"]
    options.strict |= last["strict"]
    options.effort = options.effort or last["effort"]
    return run(options, more, last)


def run(options: argparse.Namespace, more: list[str], last: dict[str, Any] | None = None) -> int:
    """The exit status of the verdict. ``last``: what an earlier run has found."""
    last = last or _last(options.results)
    exercises = {os.path.abspath(path): name for name in ("worker", "client") if (path := getattr(options, name, None))}
    named = {os.path.abspath(file.partition("::")[0]) for file in options.files}
    files = [*options.files, *(path for path in exercises if path not in named)] or getattr(options, "usual", [])
    if not files:
        raise ConfigError("no file to judge: name one, or write files = [...] under [tool.fencepost] in pyproject.toml")
    if missing := [file for file in files if not Path(file.partition("::")[0]).is_file()]:
        raise ConfigError(f"no such file: {', '.join(missing)}")
    if other := [file for file in files if Path(file.partition("::")[0]).suffix != ".py"]:
        raise ConfigError(f"{other[0]} is no Python file")
    _check_urls(options)
    failed, results = last.get("failed", []), os.path.abspath(options.results)
    os.makedirs(results, exist_ok=True)  # now: at the end, it would be too late to say that nobody may
    settings = Settings(
        seed=options.seed if options.seed is not None else last["seed"] if failed else random.randrange(10**6),
        results=results,
        effort=options.effort or 1,
        jobs=max(1, options.n),
        whole=not (options.x or options.k or any("::" in file for file in files)),
        exercises=exercises,
        failed=failed,
        policy=options.policy,
        project=getattr(options, "project", "."),
        arguments=_arguments_to_repeat(options),
        **{name: getattr(options, name) for name in ("strict", "issue", "known", "pin")},
    )
    os.environ["HYPOTHESIS_STORAGE_DIRECTORY"] = os.path.join(results, "hypothesis")
    os.environ["FENCEPOST_EXAMPLES"] = options.examples or os.path.join(results, "examples")
    if getattr(options, "keep", False):
        os.environ["FENCEPOST_KEEP"] = "1"
    if options.database:
        os.environ["FENCEPOST_DATABASE"] = options.database
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(PACKAGE.parent), os.environ.get("PYTHONPATH")]))
    for name in ("PYTEST_ADDOPTS", "PYTEST_PLUGINS"):  # meant for the tests of whoever calls
        os.environ.pop(name, None)
    own = ["-c", str(Path(__file__).with_name("gate.ini")), "--rootdir", os.getcwd()]
    own += ["--junitxml", os.path.join(results, "junit.xml")]
    own += ["-k", f"{UNJUDGED} or ({options.k})"] if options.k else []
    own += ["-x"] if options.x else []
    status = pytest.main([*own, *more], plugins=[Gate(files, settings)])
    return min(int(status), STATUS["unknown"])  # it is more if an option is wrong


def _check_urls(options: argparse.Namespace) -> None:
    """Refuse a bad URL at once, whether or not a file turns out to need it."""
    environment.add_secrets()
    if url := options.database or os.environ.get("FENCEPOST_DATABASE"):
        parse_option("--database", url, ServerKind.POSTGRES, ServerKind.REDIS)
    if "://" in (options.examples or ""):
        parse_option("--examples", options.examples, ServerKind.REDIS)


def _arguments_to_repeat(options: argparse.Namespace) -> list[str]:
    arguments = ["--strict"] if options.strict else []
    for name in ("database", "examples"):
        value = getattr(options, name)
        if value and value != options.configured.get(name):  # without its password, it must not override that
            arguments += [f"--{name}", redact(value)]
    return [*arguments, *options.policy.arguments]
