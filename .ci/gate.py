"""The command of ``tox run -e gate``: first ``python -m stateful_tests``, and then the engine, with one seed.

The arguments are those of ``fencepost gate``, and ``--widen``. If the harness passes, the engine prints its report as
usual. If not, the engine has usually found the same bug many times, so each of its errors gets only a line.
"""

import argparse
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import NoReturn

sys.path.insert(0, str(Path(__file__).parents[1]))  # the harness is not installed

from chaos.targets import Target, selected_targets
from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line, printable
from fencepost.cli.options import GateOptions
from fencepost.cli.parser import parse_command_line
from fencepost.gate.report import verdict_json
from fencepost.gate.report.files import create_results_directory
from fencepost.gate.results import Verdict, random_seed
from fencepost.gate.target.source import Source
from fencepost.storage.registry import FILES
from stateful_tests import __main__ as harness
from stateful_tests.parts import WIDEN_OPTION, WRONG_MODEL

ENGINE = (sys.executable, "-P", "-m", "fencepost", "gate")
README_TOX = ".venv/bin/tox"  # the README does not activate that environment
PYTEST_SELECTION = re.compile(r"--co$|--collect-?only|--deselect|-m|[^-].*\.py(::|$)")
"""An argument that the engine passes on to pytest, and that selects checks."""
ENGINE_HEADLINE = re.compile(r"error(\[.*?\])?: ")


def main(all_words: list[str]) -> int:
    """Run the gate, and return its exit status."""
    seed, widen, words = take_own_options(all_words)
    words = words or ["--strict"]
    _, arguments, config = parse_command_line(["gate", *words])
    options = GateOptions.from_arguments(arguments, config)
    if os.environ.get("TOX_ENV_NAME") == "gate" and checks_other_files(options):
        tox = README_TOX if Path(README_TOX).exists() else "tox"
        command = shlex.join([tox, "run", "-e", "gate-full", "--", *all_words])
        print(one_line(f"note: if a database driver or a framework is missing, run: {command}"), flush=True)
    targets = [] if selects_checks(options) else harness_targets(options)
    if not targets:
        if widen:
            raise ConfigError("--widen is for the harness, but these arguments run only the engine")
        become_engine(words if seed is None else [f"--seed={seed}", *words])

    if seed is None:
        seed = random_seed() if options.seed is None else options.seed
    words = [f"--seed={seed}", *words]
    create_results_directory(Path(options.results))
    report = harness.run_command([*harness_arguments(options, targets, seed), f"--widen={widen}"], printable)
    if not report.failures:
        become_engine(words)

    if options.exit_first or report.reason_to_stop == WRONG_MODEL:
        # The engine would have replaced this file. Left in place, it could say "valid" about an earlier run.
        Path(options.results, verdict_json.FILE_NAME).unlink(missing_ok=True)
        status = Verdict.INVALID.exit_status
    else:
        status = run_engine_briefly(words, options)
    # If the engine cannot judge a file, the status says so, as it would without the harness.
    verdict = Verdict.INVALID if status in (Verdict.VALID.exit_status, Verdict.INVALID.exit_status) else Verdict.UNKNOWN
    print(f"verdict: {verdict.value}")
    return verdict.exit_status


def take_own_options(words: list[str]) -> tuple[int | None, int, list[str]]:
    """Return the seed, under either of its names, the value of ``--widen``, and the other arguments."""
    parser = argparse.ArgumentParser(prog="tox run -e gate --", add_help=False, allow_abbrev=False)
    parser.add_argument("--seed", "--hypothesis-seed", type=int)
    parser.add_argument("--widen", **WIDEN_OPTION)
    known, others = parser.parse_known_args(words)
    return known.seed, known.widen, others


def checks_other_files(options: GateOptions) -> bool:
    """Return whether a file is named that may need more packages than ``worker.py`` and ``client.py`` do."""
    files = [name.partition("::")[0] for name in [*options.selections, options.worker, options.client] if name]
    shipped = {target.file.resolve() for target in selected_targets(None, None)}
    return any(Path(file).resolve() not in shipped for file in files)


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


def harness_arguments(options: GateOptions, targets: list[Target], seed: int) -> list[str]:
    arguments = [f"--seed={seed}", f"--results={options.results}", f"-n={options.jobs}"]
    arguments += [f"--{target.name}={target.file}" for target in targets]
    if options.strict:
        arguments.append("--strict")
    if options.exit_first:
        arguments.append("-x")
    return arguments


def become_engine(words: list[str]) -> NoReturn:
    """Replace this process, so that the engine gets the signal if the job is canceled, and can clean up."""
    os.execv(sys.executable, [*ENGINE, *words])  # noqa: S606 - our own module


def run_engine_briefly(words: list[str], options: GateOptions) -> int:
    """Run the engine, which writes its reports, and return its exit status. Its full output goes to the log."""
    print("\nthe engine now runs, and writes its reports; -x would have stopped here", flush=True)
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
            append_to_log(engine.communicate()[0], options)
            raise
    append_to_log(output, options)
    lines = output.splitlines()
    print(f"{'engine':<{harness.NAME_WIDTH}}{'failed' if engine.returncode else 'passed'}")
    if not wants_engine_output(options):
        annotations = [line for line in lines if line.startswith("::")]  # for GitHub Actions
        lines = [*harness.shorten_list(list(filter(ENGINE_HEADLINE.match, lines))), *annotations]
    for line in lines:
        print(line)
    return engine.returncode


def append_to_log(text: str, options: GateOptions) -> None:
    with Path(options.results, harness.LOG_NAME).open("a", encoding="utf-8", errors="backslashreplace") as log:
        log.write(text)


if __name__ == "__main__":
    try:
        harness.exit_with(lambda: main(sys.argv[1:]))
    except ConfigError as error:
        print(one_line(f"error: {error}"), file=sys.stderr)
        sys.exit(Verdict.UNKNOWN.exit_status)
