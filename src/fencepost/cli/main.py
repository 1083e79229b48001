"""Parses the command line, runs a command, and turns its outcome into an exit status.

Nothing heavy may be imported here: ``--help`` must be quick, and a platform that cannot import the engine must get as
far as the message that says so.
"""

import argparse
import gc
import importlib
import io
import os
import signal
import sys
from pathlib import Path
from typing import NoReturn

from fencepost.base.collector import without_collections
from fencepost.base.errors import ConfigError
from fencepost.base.host import require_supported_platform
from fencepost.base.notices import Notice
from fencepost.base.text import indented, one_line, printable_lines
from fencepost.base.verdicts import Verdict
from fencepost.cli.config import ProjectConfig
from fencepost.cli.parser import Command, parse_command_line
from fencepost.gate.report.directory import withdraw_green_reports
from fencepost.gate.report.log import NoticeLog

SIGNAL_EXIT_BASE = 128  # a shell reports death by signal N as the status 128 + N


class Terminated(KeyboardInterrupt):
    """Raised on SIGTERM, so that the time limit of a CI job stops a command as cleanly as Ctrl-C does."""


def main() -> int:
    """Run the command in ``sys.argv``. An error never exits with status 1, which is reserved for findings."""
    command, arguments, config = parse_command_line(sys.argv[1:])
    _prepare_process()
    try:
        exit_status = _run_and_report_errors(command, arguments, config)
        if sys.stdout is not None:  # it is None if the command was started with stdout closed
            sys.stdout.flush()
    except OSError:
        # The output cannot be written, because the disk is full or the reader is gone, as with ``| head``.
        # Python flushes stdout at exit, which must not fail again.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return Verdict.UNKNOWN.exit_status
    return exit_status


def _run_and_report_errors(command: Command, arguments: argparse.Namespace, config: ProjectConfig) -> int:
    try:
        return _run(command, arguments, config)
    except BrokenPipeError:
        raise  # there is no one to report it to
    except ConfigError as error:
        _print_error(str(error), *printable_lines(indented(error.program)))
    except OSError as error:  # such as a missing directory
        _print_error(f"{error.filename}: {error.strerror}" if error.filename else str(error))
    except KeyboardInterrupt as interrupt:
        print("interrupted", file=sys.stderr)
        return SIGNAL_EXIT_BASE + (signal.SIGTERM if isinstance(interrupt, Terminated) else signal.SIGINT)
    except Exception as error:  # noqa: BLE001 - a bug in Fencepost
        log = NoticeLog(arguments.results)
        log.add(Notice.internal_error(error, f"in fencepost {command.name}"))
        _print_error(f"{type(error).__name__}: {error}", *log.take_unprinted())
    return Verdict.UNKNOWN.exit_status


def _run(command: Command, arguments: argparse.Namespace, config: ProjectConfig) -> int:
    require_supported_platform()
    if command.replaces_reports:  # before the slow import, during which the run may be canceled
        withdraw_green_reports(Path(arguments.results))
    options = command.make_options(arguments, config)
    with without_collections():
        module = importlib.import_module(command.module)
        gc.freeze()
    exit_status: int = module.run(options)
    return exit_status


def _prepare_process() -> None:
    """Set up the signal handler and the output streams for the rest of the process."""
    signal.signal(signal.SIGTERM, _raise_terminated)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")  # a finding may have characters that the locale lacks


def _raise_terminated(*_: object) -> NoReturn:
    # timeout(1) sends the signal twice, and the second must not interrupt the cleanup. Programs that are started
    # from now on would inherit SIG_IGN, so install a handler that does nothing instead.
    signal.signal(signal.SIGTERM, lambda *_: None)
    raise Terminated


def _print_error(message: str, *details: str) -> None:
    print(one_line(f"error: {message}"), *details, sep="\n")
