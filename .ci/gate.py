"""The command of ``tox run -e gate``: the lease queue's harness, and then the engine, with one seed.

The arguments are those of ``fencepost gate``. If the harness passes, the engine prints its report as usual. If not, one
bug has usually failed many checks, so the output shows the clearest failure, and a line for each of the others.
"""

import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn, TextIO

sys.path.insert(0, str(Path(__file__).parents[1]))  # the harness is not installed

from harness import Failure, Harness, Tally

from chaos.targets import Target, selected_targets
from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line, printable_lines
from fencepost.cli.options import GateOptions
from fencepost.cli.parser import parse_command_line
from fencepost.gate.report.files import create_results_directory
from fencepost.gate.results import Verdict, random_seed
from fencepost.gate.target.source import Source
from fencepost.storage.registry import FILES

ENGINE = (sys.executable, "-P", "-m", "fencepost", "gate")
LOG_NAME = "gate.log"
PYTEST_SELECTION = re.compile(r"--co$|--collect-?only|--deselect|-m|[^-].*\.py(::|$)")
"""An argument that the engine passes on to pytest, and that selects checks."""
ENGINE_HEADLINE = re.compile(r"error(\[.*?\])?: ")
EXIT_INTERRUPTED = 128 + signal.SIGINT  # as shells report it

# With these, the whole output has at most about 60 lines.
MAX_DETAILS = 26
MAX_OTHERS = 8  # lines for the other failures of the harness; those of the engine get as many
MAX_WIDTH = 200
NAME_WIDTH = 16


def main(words: list[str]) -> int:
    """Run the gate, and return its exit status."""
    seed, words = take_seed(words)
    words = words or ["--strict"]
    _, arguments, config = parse_command_line(["gate", *words])
    options = GateOptions.from_arguments(arguments, config)
    targets = [] if selects_checks(options) else harness_targets(options)
    if not targets:
        become_engine(words if seed is None else [f"--seed={seed}", *words])

    if seed is None:
        seed = random_seed() if options.seed is None else options.seed
    print(f"seed {seed} (--seed {seed} repeats this run)", flush=True)
    words = [f"--seed={seed}", *words]
    results = Path(options.results)
    create_results_directory(results)
    with (results / LOG_NAME).open("w", buffering=1, encoding="utf-8", errors="backslashreplace") as log:
        run = Run(log)
        try:
            run.run_harness(Harness(targets, seed, options.strict, options.jobs, results))
            if not run.failures:
                become_engine(words)
            status = run.run_engine(words, in_full=wants_engine_output(options))
        finally:  # also after Ctrl-C
            run.print_failures()
    # If the engine cannot judge a file, the status says so, as it would without the harness.
    verdict = Verdict.INVALID if status in (Verdict.VALID.exit_status, Verdict.INVALID.exit_status) else Verdict.UNKNOWN
    print(f"verdict: {verdict.value}")
    return verdict.exit_status


def take_seed(words: list[str]) -> tuple[int | None, list[str]]:
    """Return the seed, under either of its names, and the other arguments."""
    parser = argparse.ArgumentParser(prog="tox run -e gate --", add_help=False, allow_abbrev=False)
    parser.add_argument("--seed", "--hypothesis-seed", type=int)
    known, others = parser.parse_known_args(words)
    return known.seed, others


def selects_checks(options: GateOptions) -> bool:
    return bool(options.selections or options.keyword) or any(map(PYTEST_SELECTION.match, options.pytest_arguments))


def wants_engine_output(options: GateOptions) -> bool:
    is_verbose = any(word.startswith(("-v", "--verbose")) for word in options.pytest_arguments)
    return is_verbose or options.pin or options.issue or options.accept


def harness_targets(options: GateOptions) -> list[Target]:
    """Return the files that the harness applies to. A solution on a server must run only under the engine's guard."""
    if options.policy.block_network:
        print("note: the harness cannot block the network, so only the engine runs", flush=True)
        return []
    targets = []
    for target in selected_targets(options.worker, options.client):
        try:
            storage = Source(target.file).storage
        except ConfigError:
            return []  # the engine fails, and reports that the file is missing or does not compile
        if storage is FILES:
            targets.append(target)
        else:
            print(f"note: {target.file.name} uses a database server, so only the engine checks it", flush=True)
    return targets


def become_engine(words: list[str]) -> NoReturn:
    """Replace this process, so that the engine gets the signal if the job is canceled, and can clean up."""
    os.execv(sys.executable, [*ENGINE, *words])  # noqa: S606 - our own module


class Run:
    """Prints a row for each part of the gate, and collects the failures. All other output goes to a log."""

    def __init__(self, log: TextIO) -> None:
        self._log = log
        self._terminal = sys.stdout
        self._engine_errors: list[str] = []
        self.failures: list[Failure] = []

    def run_harness(self, harness: Harness) -> None:
        with contextlib.redirect_stdout(self._log), contextlib.redirect_stderr(self._log):
            self.failures = harness.untestable_files()
            if not self.failures:
                self._run_part("regressions", harness.run_regressions)
                self._run_part("stateful_tests", harness.run_stateful_tests)
                self._run_part("chaos", harness.run_chaos)

    def _run_part(self, name: str, part: Callable[[Tally], None]) -> None:
        started = time.monotonic()
        tally = Tally(on_progress=lambda tally: self._show_progress(name, str(tally)))
        try:
            part(tally)
        finally:
            self.failures += sorted(tally.failures, key=lambda failure: failure.name)  # xdist reports in any order
        self._print_row(name, str(tally), started)

    def run_engine(self, words: list[str], *, in_full: bool) -> int:
        """Run the engine, which writes its reports, and return its exit status."""
        started = time.monotonic()
        self._show_progress("engine", "running; Ctrl-C shows the failures so far")
        with subprocess.Popen(  # noqa: S603 - our own module
            [*ENGINE, *words, "--color=no"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
            process_group=0,  # or it would get a Ctrl-C twice, and the second would interrupt its cleanup
        ) as engine:
            try:
                output, _ = engine.communicate()
            except KeyboardInterrupt:
                engine.terminate()
                self._log.write(engine.communicate()[0])
                raise
        self._log.write(output)
        lines = output.splitlines()
        self._engine_errors = [f"engine: {line}" for line in lines if ENGINE_HEADLINE.match(line)]
        self._print_row("engine", "failed" if engine.returncode else "passed", started)
        for line in lines:
            if in_full or line.startswith("::"):  # an annotation for GitHub Actions
                print(line)
        return engine.returncode

    def print_failures(self) -> None:
        if not self.failures:
            return
        clearest, *others = sorted(self.failures, key=lambda failure: (failure.evidence, len(failure.details)))
        lines = ["", f"error: {clearest.problem}", f"  --> {clearest.name}", *shorten_details(clearest.details)]
        lines.append(f"reproduce: {clearest.command}")
        if others or self._engine_errors:
            lines += ["", "also failed:"]
            lines += shorten_list([f"{failure.name}: {failure.problem}" for failure in others])
            lines += shorten_list(self._engine_errors)
        print(*printable_lines([*lines, "", f"full output: {self._log.name}"]), sep="\n", flush=True)

    def _show_progress(self, name: str, text: str) -> None:
        if self._terminal.isatty():
            print(f"\r\x1b[K{name:<{NAME_WIDTH}}{text}", end="", file=self._terminal, flush=True)

    def _print_row(self, name: str, text: str, started: float) -> None:
        erase = "\r\x1b[K" if self._terminal.isatty() else ""
        seconds = time.monotonic() - started
        print(f"{erase}{name:<{NAME_WIDTH}}{text} in {seconds:.0f} s", file=self._terminal, flush=True)


def shorten_details(lines: list[str]) -> list[str]:
    """Leave out the middle of a long report. Its end has the last calls, or the error."""
    if len(lines) <= MAX_DETAILS:
        return lines
    head = MAX_DETAILS // 4
    return [*lines[:head], "    ...", *lines[head + 1 - MAX_DETAILS :]]


def shorten_list(items: list[str]) -> list[str]:
    lines = [f"  {item}" if len(item) <= MAX_WIDTH else f"  {item[:MAX_WIDTH]}..." for item in items]
    if len(lines) > MAX_OTHERS:
        lines[MAX_OTHERS - 1 :] = [f"  and {len(lines) - MAX_OTHERS + 1} more"]
    return lines


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:  # as under `nohup`
            signal.signal(number, signal.default_int_handler)  # clean up as on Ctrl-C
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        sys.exit(EXIT_INTERRUPTED)
    except (ConfigError, OSError) as error:
        print(one_line(f"error: {error}"), file=sys.stderr)
        sys.exit(Verdict.UNKNOWN.exit_status)
