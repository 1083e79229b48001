"""The command ``fencepost``; also ``python -m fencepost``."""

import argparse
import math
import os
import signal
import sys
import tomllib
from difflib import get_close_matches
from importlib import metadata
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, NoReturn

from fencepost.errors import ConfigError
from fencepost.guard.policy import Policy
from fencepost.host import require_linux, require_posix, usable_cpus
from fencepost.notices import Notice, Topic, format_internal_error
from fencepost.report.log import Log
from fencepost.text import one_line, printable_lines

COMMANDS: dict[str, dict[str, Any]] = tomllib.loads(Path(__file__).with_name("commands.toml").read_text("utf-8"))
NETWORK_OPTIONS = COMMANDS.pop("network")
FOR_ALL_COMMANDS = ("allow_host", "block_network", "database")
"""These keys of [tool.fencepost] say what a file may reach. The others are for ``gate`` alone."""
LISTS = ("allow_host", "files", "known")


class Terminated(KeyboardInterrupt):
    """SIGTERM, as from the time limit of a CI job, ends a command in the same way as Ctrl-C."""


class Parser(argparse.ArgumentParser):
    """Tells a mistake in one line: who wants to see all options has --help."""

    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: {one_line(message)}\n")


def number(text: str) -> float:
    """For argparse, which names this function if the text is no number."""
    if not 0 < (found := float(text)) < math.inf:
        raise argparse.ArgumentTypeError("must be above 0")
    return found


def jobs(text: str) -> int:
    """The same. The words are those of pytest-xdist."""
    return usable_cpus() if text in ("auto", "logical") else int(text)


TYPES = {"int": int, "number": number, "path": Path, "jobs": jobs}


def _add(commands: Any, name: str, run: str, like: str = "", **words: Any) -> argparse.ArgumentParser:
    """Add the command to these of argparse."""
    arguments = words.pop("arguments") | words.pop("options", {}) | COMMANDS.get(like, {}).get("options", {})
    arguments |= NETWORK_OPTIONS
    portable = words.pop("portable", False)
    if "\n" in words["epilog"]:
        words["formatter_class"] = argparse.RawDescriptionHelpFormatter
    parser: argparse.ArgumentParser = commands.add_parser(name, **words)
    parser.set_defaults(run=run, portable=portable, configured={})
    for argument, how in arguments.items():
        parser.add_argument(argument, **how | ({"type": TYPES[how["type"]]} if "type" in how else {}))
    return parser


def _configured(parser: argparse.ArgumentParser) -> dict[str, Any]:
    """What stands under [tool.fencepost] in the project's pyproject.toml: options by their names, and files."""
    here = Path.cwd()
    project = next((folder for folder in (here, *here.parents) if (folder / "pyproject.toml").is_file()), None)
    if not project:
        return {}
    settings = project / "pyproject.toml"
    try:
        tables = tomllib.loads(settings.read_text(encoding="utf-8-sig")).get("tool", {})
    except (tomllib.TOMLDecodeError, UnicodeDecodeError, RecursionError) as error:
        parser.error(f"{settings}: {error}")
    if "fencepost" not in tables and (near := get_close_matches("fencepost", tables, 1)):
        parser.error(f"{settings}: [tool.{near[0]}]: did you mean [tool.fencepost]?")
    table = tables.get("fencepost", {})
    usual = vars(parser.parse_args([])) | {"files": ""}
    given = {}
    for key, value in table.items() if isinstance(table, dict) else [("fencepost", table)]:
        name = key.replace("-", "_")
        if name not in usual or name in ("run", "portable", "configured"):
            parser.error(f"{settings}: [tool.fencepost] knows no {key}")
        try:
            given[name] = _setting(name, value, is_flag=isinstance(usual[name], bool))
        except TypeError as error:
            parser.error(f"{settings}: {key} {error}")
    given["usual"] = [os.path.relpath(project / file) for file in given.pop("files", [])]
    given["known"] = [os.path.relpath(project / name) for name in given.get("known", [])]
    return given | {"project": str(project), "configured": dict(given)}


def _setting(name: str, value: object, *, is_flag: bool) -> Any:
    """A value of [tool.fencepost], in the form that argparse reads as if it were on the command line."""
    if isinstance(value, bool) != is_flag:
        raise TypeError("must be true or false" if is_flag else "must not be true or false")
    if is_flag:
        return value
    if isinstance(value, list | dict):
        if name not in LISTS:
            raise TypeError("must be a single value")
        return [str(each) for each in value]
    return [str(value)] if name in LISTS else str(value)


def main() -> int:
    parser = Parser(
        prog="fencepost",
        description="Find what crashes, races, interrupts and edge times break in code that uses a database.",
    )
    commands = parser.add_subparsers(title="commands", required=True, metavar="COMMAND")
    parsers = {name: _add(commands, name, **words) for name, words in COMMANDS.items()}
    called = sys.argv[1] if len(sys.argv) > 1 else ""
    if not called:
        parser.exit(2, parser.format_help())
    if called == "gate":
        parsers[called].set_defaults(**_configured(parsers["gate"]))
    elif called in COMMANDS:
        configured = {name: value for name, value in _configured(parsers["gate"]).items() if name in FOR_ALL_COMMANDS}
        parsers[called].set_defaults(**configured, configured=configured)
    else:
        parser.add_argument("--version", action="version", version=f"%(prog)s {metadata.version('fencepost')}")
    options, rest = parser.parse_known_args()
    for word in (word.partition("=")[0] for word in rest if word.startswith("-")):
        near = get_close_matches(
            word, COMMANDS[called]["arguments"] | COMMANDS["gate"]["options"] | NETWORK_OPTIONS, 1, 0.8
        )
        if near or called not in ("gate", "replay"):  # these two take options of pytest, too
            parsers[called].error(f"there is no option {word}{f': did you mean {near[0]}?' if near else ''}")
    return _run(options, rest)


def _run(options: argparse.Namespace, rest: list[str]) -> int:
    """Run the command. Whatever goes wrong, the exit status must not be 1, which means that a bug was found."""
    signal.signal(signal.SIGTERM, _terminate)
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):
            stream.reconfigure(errors="backslashreplace")  # the locale may be ASCII
    try:
        if options.portable:
            require_posix()
        else:
            require_linux()
        options.policy = Policy.of(options.allow_host, block_network=options.block_network)
        return int(resolve_name(f"fencepost.{options.run}")(options, rest))
    except BrokenPipeError:  # whoever read what we print has gone
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    except ConfigError as error:
        print(one_line(f"fencepost: {error}"), *printable_lines(f"    {line}" for line in error.program), sep="\n")
    except OSError as error:  # such as a folder that is not there
        print(one_line(f"fencepost: {error.filename}: {error.strerror}" if error.filename else f"fencepost: {error}"))
    except KeyboardInterrupt as interrupt:
        print("interrupted", file=sys.stderr)
        return 128 + (signal.SIGTERM if isinstance(interrupt, Terminated) else signal.SIGINT)
    except Exception as error:  # noqa: BLE001 - a bug in Fencepost
        log = Log(getattr(options, "results", "fencepost-results"))
        log.add(Notice(Topic.INTERNAL_ERROR, format_internal_error(error, f"in fencepost {sys.argv[1]}")))
        print(one_line(f"fencepost: {type(error).__name__}: {error}"), *log.new_lines(), sep="\n")
    return 2


def _terminate(*_: object) -> None:
    signal.signal(signal.SIGTERM, lambda *_: None)  # timeout(1) sends it twice, and the clean-up must run to its end
    raise Terminated


if __name__ == "__main__":
    sys.exit(main())
