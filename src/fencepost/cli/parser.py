"""Defines the command line, and parses it."""

import argparse
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from importlib import metadata
from pathlib import Path
from typing import Any, NoReturn

from fencepost.cli.config import ProjectConfig, load_config
from fencepost.cli.options import (
    BenchOptions,
    ChaosOptions,
    DraftOptions,
    ExploreOptions,
    GateOptions,
    JudgeOptions,
    ReplayOptions,
)
from fencepost.errors import ConfigError
from fencepost.host import usable_cpus
from fencepost.report import messages
from fencepost.text import one_line

DEFAULT_RESULTS = "fencepost-results"
USAGE_ERROR = 2  # the exit status of argparse
TYPO_SIMILARITY = 0.8  # the default of difflib, 0.6, would take valid options of pytest for typos of ours

GATE_EPILOG = """\
examples:
  fencepost gate my_queue.py            try everything
  fencepost gate my_queue.py -x         end at the first bug
  fencepost gate my_queue.py -k kill    only the checks with "kill" in their names
  fencepost gate                        the files that pyproject.toml names

Exit status: 0 valid, 1 invalid, 2 unknown. Options of pytest work too.
The files are imported and run, thousands of times. Connections to your own
database servers are refused, but this is not a sandbox."""


class Parser(argparse.ArgumentParser):
    """Reports a mistake in one line without the usage, and remembers its arguments, which argparse keeps private."""

    def __init__(self, **keywords: Any) -> None:
        self.arguments: dict[str, argparse.Action] = {}
        super().__init__(**keywords)
        self.arguments.clear()  # forget --help, which is not a setting

    def add_argument(self, *names: str, **keywords: Any) -> argparse.Action:
        action = super().add_argument(*names, **keywords)
        self.arguments[names[0]] = action
        return action

    def error(self, message: str) -> NoReturn:
        self.exit(USAGE_ERROR, f"{self.prog}: {one_line(message)}\n")


@dataclass(frozen=True, kw_only=True)
class Command:
    """A subcommand of ``fencepost``."""

    name: str
    module: str
    """The module whose ``run(options)`` returns the exit status. It is imported only if the command is run."""
    add_arguments: Callable[[Parser], None]
    make_options: Callable[[argparse.Namespace, ProjectConfig], object]
    help: str
    description: str | None = None
    epilog: str
    needs_linux: bool = True
    takes_pytest_options: bool = False


# argparse quotes the names of these two functions, as in "invalid number value: 'x'".
def number(text: str) -> float:
    """Parse a finite number above zero."""
    value = float(text)
    if not 0 < value < math.inf:
        raise argparse.ArgumentTypeError("must be above 0")
    return value


def jobs(text: str) -> int:
    """Parse the value of ``-n``, which accepts the same words as in pytest-xdist."""
    return usable_cpus() if text in ("auto", "logical") else int(text)


def _add_gate_arguments(parser: Parser) -> None:
    add = parser.add_argument
    add("files", nargs="*", metavar="FILE", help="your model and the functions that do it; also FILE::CHECK")
    add("--worker", metavar="PATH", help="a solution of the exercise with the lease queue")
    add("--client", metavar="PATH", help="a solution of the exercise with the event stream")
    add(
        "--keep", action="store_true", help="of a file without a model: write what it answers beside it, to be compared"
    )
    _add_run_options(parser)


def _add_replay_arguments(parser: Parser) -> None:
    add = parser.add_argument
    add("folder", nargs="?", default=DEFAULT_RESULTS, metavar="DIR", help="the report of the run that failed")
    _add_run_options(parser)
    parser.set_defaults(files=[], worker=None, client=None, keep=False)  # the rest of ``GateOptions``


def _add_run_options(parser: Parser) -> None:
    """Add the options that ``gate`` and ``replay`` share."""
    add = parser.add_argument
    add("-k", dest="keyword", metavar="WORDS", help='only checks with these in their names: "kill or claim"')
    add("-x", dest="exit_first", action="store_true", help="end at the first failure")
    add(
        "-n",
        dest="jobs",
        type=jobs,
        default="auto",
        metavar="N",
        help="so many checks at a time; by default one for each core",
    )
    add("--seed", type=int, help="decides every random choice; by default a new one")
    add("--effort", type=number, metavar="N", help="try N times as much of what is chosen at random")
    add("--strict", action="store_true", help="count advice as a broken promise")
    add(
        "--known",
        action="append",
        default=[],
        metavar="NAME",
        help="FILE::TECHNIQUE finds a bug that is no news, until it is gone",
    )
    add("--pin", action="store_true", help="print what was found as known bugs, for pyproject.toml")
    add("--examples", metavar="PLACE", help="where Hypothesis keeps failing programs: a folder or redis://HOST")
    add(
        "--database",
        metavar="URL",
        help="a server of PostgreSQL or Redis, for what needs one; by default a new one is started",
    )
    add("--issue", action="store_true", help="print each failure as an issue for the library's authors")
    _add_results_option(parser)


def _add_draft_arguments(parser: Parser) -> None:
    parser.add_argument("name", metavar="MODULE:CLASS", help="such as diskcache:Cache")


def _add_file_argument(parser: Parser) -> None:
    parser.add_argument("file", type=Path, metavar="FILE", help="what to judge, as for `fencepost gate`")


def _add_chaos_arguments(parser: Parser) -> None:
    add = parser.add_argument
    _add_file_argument(parser)
    add("--minutes", type=number, default=1, metavar="M", help="how long; 1 if nothing is said")
    add("--seed", type=int, help="the first seed; each batch takes the next one")
    add("--technique", action="append", help="only this one; may be given several times")
    add("--cluster", metavar="URL", help="the scheduler of a dask cluster that does the work, as tcp://HOST:8786")
    _add_results_option(parser)


def _add_bench_arguments(parser: Parser) -> None:
    add = parser.add_argument
    add("files", nargs="+", type=Path, metavar="FILE", help="what to measure, as for `fencepost gate`")
    add("--seconds", type=number, default=5, metavar="S", help="how long for each file; 5 if not given")
    add("--folder", default=".", metavar="DIR", help="on which disk; by default that of this folder")
    add(
        "--durable",
        action="store_true",
        help="with SQLite settings that keep what has returned, also after a power cut; "
        "a file with POWER_CUT = 'durable' keeps its own settings",
    )


def _add_judge_arguments(parser: Parser) -> None:
    add = parser.add_argument
    add("history", type=Path, help="events in JSON or EDN, or a Jepsen log")
    add("--timeout", type=number, default=60, metavar="S", help="give up after S seconds (default: 60)")
    add(
        "--model",
        default="register",
        metavar="NAME",
        help="register, store, or a file that defines MODEL; register if nothing is said",
    )


def _add_results_option(parser: Parser) -> None:
    parser.add_argument("--results", default=DEFAULT_RESULTS, metavar="DIR", help="where the report is written")


def _add_network_options(parser: Parser) -> None:
    parser.add_argument(
        "--allow-host",
        action="append",
        default=[],
        metavar="HOST[:PORT]",
        help="let the code under test connect there, even if it is a database; may be given several times",
    )
    parser.add_argument(
        "--block-network",
        action="store_true",
        help="refuse every other outgoing connection, instead of warning",
    )


GATE = Command(
    name="gate",
    module="fencepost.cli.gate",
    add_arguments=_add_gate_arguments,
    make_options=GateOptions.from_arguments,
    help="look for bugs, and say valid, invalid or unknown",
    epilog=GATE_EPILOG,
    takes_pytest_options=True,
)
COMMANDS = (
    GATE,
    Command(
        name="replay",
        module="fencepost.cli.replay",
        add_arguments=_add_replay_arguments,
        make_options=ReplayOptions.from_arguments,
        help="run again what failed, with the same random choices",
        description="Run again each check that failed, with its seed; also what has failed in CI.",
        epilog="Exit status: 0 all are right now, 1 some still fail.",
        takes_pytest_options=True,
    ),
    Command(
        name="try",
        module="fencepost.cli.draft",
        add_arguments=_add_draft_arguments,
        make_options=DraftOptions.from_arguments,
        help="write a first file for a class, and see what it answers",
        description="Write a draft of the file that `fencepost gate` needs, and show what the class answers.",
        epilog="Nothing is judged. Exit status: 0 there is a draft, 2 there is none.",
    ),
    Command(
        name="explore",
        module="fencepost.cli.explore",
        add_arguments=_add_file_argument,
        make_options=ExploreOptions.from_arguments,
        help="see what a model promises, and which options it should have",
        description="See what a model promises; and with which options of LeaseQueue a file keeps that.",
        epilog="Exit status: 0 every invariant holds, 1 one is broken, 2 the file has no model.",
    ),
    Command(
        name="chaos",
        module="fencepost.cli.chaos",
        add_arguments=_add_chaos_arguments,
        make_options=ChaosOptions.from_arguments,
        help="kill, stall and race real processes for minutes or hours",
        description="Kill, stall and race real processes, again and again with new random choices, on every core.",
        epilog="Exit status: 0 nothing found, 1 a broken promise, 2 no answer, 130 interrupted.",
    ),
    Command(
        name="bench",
        module="fencepost.cli.bench",
        add_arguments=_add_bench_arguments,
        make_options=BenchOptions.from_arguments,
        help="measure how long each operation takes, several files side by side",
        description="Measure how long calls take that change something. The files take turns, with the same programs.",
        epilog="The others are compared with the first. Exit status: 0, or 2 if a file cannot be measured.",
        needs_linux=False,
    ),
    Command(
        name="judge",
        module="fencepost.cli.judge",
        add_arguments=_add_judge_arguments,
        make_options=JudgeOptions.from_arguments,
        help="judge a history that was recorded elsewhere, as by Jepsen",
        description="Say whether an order of the calls in a history explains all replies: if it is linearizable.",
        epilog="Exit status: 0 there is one, 1 there is none, 2 the history cannot be read or the search timed out.",
        needs_linux=False,
    ),
)


def parse_command_line(words: Sequence[str]) -> tuple[Command, argparse.Namespace, ProjectConfig]:
    """Parse the words that follow ``fencepost``. Exit on a mistake, and after ``--help`` or ``--version``.

    The attribute ``unrecognized`` of the namespace holds the words that are left for pytest.
    """
    parser, subparsers = _build_parsers()
    if not words or not words[0]:
        parser.exit(USAGE_ERROR, parser.format_help())
    commands = {command.name: command for command in COMMANDS}
    if words[0] not in commands:
        _exit_without_command(parser, words)

    command = commands[words[0]]
    subparser = subparsers[command.name]
    config = _config_for(command, subparsers[GATE.name])
    subparser.set_defaults(**config.defaults)
    arguments, unrecognized = parser.parse_known_args(words)
    _reject_unknown_options(command, subparser, unrecognized)
    arguments.unrecognized = unrecognized
    return command, arguments, config


def _build_parsers() -> tuple[Parser, dict[str, Parser]]:
    """Return the top-level parser, and the parser of each command by name."""
    parser = Parser(
        prog="fencepost",
        description="Find what crashes, races, interrupts and edge times break in code that uses a database.",
    )
    parser.set_defaults(results=DEFAULT_RESULTS)  # a command without --results still logs its internal errors
    group = parser.add_subparsers(title="commands", required=True, metavar="COMMAND")
    subparsers = {}
    for command in COMMANDS:
        is_preformatted = "\n" in command.epilog
        subparser = group.add_parser(
            command.name,
            help=command.help,
            description=command.description,
            epilog=command.epilog,
            formatter_class=argparse.RawDescriptionHelpFormatter if is_preformatted else argparse.HelpFormatter,
        )
        command.add_arguments(subparser)
        _add_network_options(subparser)
        subparsers[command.name] = subparser
    return parser, subparsers


def _exit_without_command(parser: Parser, words: Sequence[str]) -> NoReturn:
    """Handle a first word that is not a command: ``--help``, ``--version``, or a mistake."""
    # Added only here, because looking up the version would slow down every command.
    parser.add_argument("--version", action="version", version=f"%(prog)s {metadata.version('fencepost')}")
    parser.parse_known_args(words)
    parser.error(messages.unknown_option(words[0]))  # argparse found a command later in the line


def _config_for(command: Command, gate_parser: Parser) -> ProjectConfig:
    try:
        config = load_config(gate_parser.arguments)
    except ConfigError as error:
        gate_parser.error(str(error))
    return config if command is GATE else config.shared()


def _reject_unknown_options(command: Command, parser: Parser, unrecognized: Sequence[str]) -> None:
    """Exit if there is an option that the command does not have, unless it may well be one of pytest's."""
    for word in unrecognized:
        if not word.startswith("-"):
            continue
        option = word.partition("=")[0]
        if similar := get_close_matches(option, _suggestions(parser), n=1, cutoff=TYPO_SIMILARITY):
            parser.error(messages.unknown_option(option, suggestion=similar[0]))
        if not command.takes_pytest_options:
            parser.error(messages.unknown_option(option))


def _suggestions(parser: Parser) -> set[str]:
    """Return the names to suggest for a typo: this command's arguments, and the options of ``gate`` and ``replay``."""
    run_parser = Parser()
    _add_run_options(run_parser)
    return {*parser.arguments, *run_parser.arguments}
