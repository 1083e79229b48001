"""The command of ``tox run -e gate``: first the harness (``python -m stateful_tests``), then the engine, with one seed.

The *engine* is ``fencepost gate``. The arguments are its own, and ``--widen``. ``Plan`` says what they make each of the
two do. A run then ends in one of two ways:

- As a rule, the engine's verdict is that of the gate, so this process becomes the engine.
- If the harness has failed, or the engine checks shipped files along with others, the verdict has a second source. The
  engine then runs as a child, and this process prints the verdict.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn, Self

sys.path.insert(0, str(Path(__file__).parents[1]))  # the harness is not installed

from chaos.targets import PROJECT_ROOT, Target, selected_targets
from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line, printable
from fencepost.base.verdicts import Verdict
from fencepost.cli.options import GateOptions
from fencepost.cli.parser import parse_command_line
from fencepost.gate.report import verdict_json
from fencepost.gate.report.files import claim_results_directory
from fencepost.gate.results import random_seed
from fencepost.gate.target.source import Source
from fencepost.storage.registry import FILES
from stateful_tests import __main__ as harness
from stateful_tests.parts import WIDEN_OPTION, WRONG_MODEL

ENGINE = (sys.executable, "-P", "-m", "fencepost", "gate")
ENGINE_SHARE = 0.2
"""The engine's effort after the harness on the shipped files, as a share of the gate's. The two overlap widely.

With less, an operation gets a single scenario, and that may be a call that is refused before its first statement.
"""
SESSION_RACES = "client.py::interleave[receive]"
"""The slowest check, which runs only at the engine's full effort. Other checks race each call of such a session."""
ON_SQLITE = {(PROJECT_ROOT / name).resolve() for name in ("worker.py", "client.py")}
SHIPPED = {*ON_SQLITE, (PROJECT_ROOT / "worker_postgres.py").resolve()}
README_TOX = ".venv/bin/tox"  # the README does not activate that environment
PYTEST_SELECTION = re.compile(r"--co$|--collect-?only|--deselect|-m|[^-].*\.py(::|$)")
"""An argument that the engine passes on to pytest, and that selects checks."""
ENGINE_HEADLINE = re.compile(r"error(\[.*?\])?: ")


@dataclass(frozen=True)
class Plan:
    """What the arguments ask of the harness and of the engine."""

    words: list[str]
    """The arguments, without the seed and ``--widen``."""
    options: GateOptions
    seed: int | None
    """None leaves the choice to the engine. The harness always has one."""
    widen: int
    targets: list[Target]
    """The files for the harness. There is none if only the engine runs."""

    @classmethod
    def of(cls, all_words: list[str]) -> Self:
        parser = argparse.ArgumentParser(prog="tox run -e gate --", add_help=False, allow_abbrev=False)
        parser.add_argument("--seed", "--hypothesis-seed", type=int)
        parser.add_argument("--widen", **WIDEN_OPTION)
        own, words = parser.parse_known_args(all_words)
        _, arguments, config = parse_command_line(["gate", *words])
        options = GateOptions.from_arguments(arguments, config)
        targets = [] if selects_checks(options) else harness_targets(options)
        if own.widen and not targets:
            raise ConfigError("--widen is for the harness, but these arguments run only the engine")
        seed = own.seed
        if targets and seed is None:
            seed = random_seed() if options.seed is None else options.seed
        return cls(words, options, seed, own.widen, targets)

    @property
    def files(self) -> set[Path]:
        """The files that the engine checks."""
        options = self.options
        selected = [word for word in options.pytest_arguments if word.partition("::")[0].endswith(".py")]
        named = [name for name in (*options.selections, options.worker, options.client) if name]
        return set(map(file_of, [*(named or options.config.files), *selected]))

    @property
    def is_mixed(self) -> bool:
        """Whether a warning must fail some files and not others. The engine's ``--strict`` applies to all."""
        return not self.options.strict and bool(self.files & SHIPPED) and bool(self.files - SHIPPED)

    def harness_arguments(self) -> list[str]:
        options = self.options
        arguments = [f"--seed={self.seed}", f"--results={options.results}", f"-n={options.jobs}"]
        arguments += [f"--widen={self.widen}", f"--effort={options.effort or 1}"]
        arguments += [f"--{target.name}={target.file}" for target in self.targets]
        if options.strict:
            arguments.append("--strict")
        if options.exit_first:
            arguments.append("-x")
        return arguments

    def engine_arguments(self) -> list[str]:
        arguments = [*self.words] if self.seed is None else [f"--seed={self.seed}", *self.words]
        if self.files <= SHIPPED and not self.options.strict:
            arguments.append("--strict")
        if self.files <= SHIPPED and self.targets:
            effort = (self.options.effort or 1) * ENGINE_SHARE
            arguments.append(f"--effort={effort:g}")  # the last one counts
            if effort < 1:
                arguments.append(f"--deselect={SESSION_RACES}")
        return arguments


def main(words: list[str]) -> int:
    """Run the gate, and return its exit status."""
    plan = Plan.of(words)
    if os.environ.get("TOX_ENV_NAME") == "gate" and not plan.files <= ON_SQLITE:
        tox = README_TOX if Path(README_TOX).exists() else "tox"
        command = shlex.join([tox, "run", "-e", "gate-full", "--", *words])
        print(one_line(f"note: if a database driver or a framework is missing, run: {command}"), flush=True)

    report = None
    if plan.targets:
        claim_results_directory(Path(plan.options.results))
        report = harness.run_command(plan.harness_arguments(), printable)
    if report and report.failures:
        verdict = verdict_after_a_failure(plan, report)
    elif plan.is_mixed:
        verdict = verdict_on_mixed_files(plan)
    else:
        become_engine(plan)
    print(f"verdict: {verdict.value}")
    return verdict.exit_status


def file_of(selection: str) -> Path:
    return Path(selection.partition("::")[0]).resolve()


def selects_checks(options: GateOptions) -> bool:
    return bool(options.selections or options.keyword) or any(map(PYTEST_SELECTION.match, options.pytest_arguments))


def harness_targets(options: GateOptions) -> list[Target]:
    """Return the files that the harness applies to. A solution on a server must run only under the engine's guard."""
    if options.block_network:
        print("note: the harness cannot block the network, so only the engine runs", flush=True)
        return []
    targets = []
    for target in selected_targets(options.worker, options.client):
        try:
            storages = Source(target.file).storages
        except ConfigError:
            return []  # the engine fails, and reports that the file is missing or does not compile
        if storages == [FILES]:
            targets.append(target)
        else:
            print(f"note: {target.file.name} uses a database server, so only the engine checks it", flush=True)
    return targets


def become_engine(plan: Plan) -> NoReturn:
    """Replace this process, so that the engine gets the signal if the job is canceled, and can clean up."""
    os.execv(sys.executable, [*ENGINE, *plan.engine_arguments()])  # noqa: S606 - our own module


def verdict_after_a_failure(plan: Plan, report: harness.Report) -> Verdict:
    """Let the engine write its reports. It usually finds the same bug many times, so each error gets only a line."""
    options = plan.options
    if options.exit_first or report.reason_to_stop == WRONG_MODEL:
        # The engine would have replaced this file. Left in place, it could say "valid" about an earlier run.
        Path(options.results, verdict_json.FILE_NAME).unlink(missing_ok=True)
        return Verdict.INVALID

    print("\nthe engine now runs, and writes its reports; -x would have stopped here", flush=True)
    status, lines = run_engine(plan)
    print(f"{'engine':<{harness.NAME_WIDTH}}{'failed' if status else 'passed'}")
    is_verbose = any(word.startswith(("-v", "--verbose")) for word in options.pytest_arguments)
    if not (is_verbose or options.report.pin or options.report.issue or options.accept):
        annotations = [line for line in lines if line.startswith("::")]  # for GitHub Actions
        lines = [*harness.shorten_list(list(filter(ENGINE_HEADLINE.match, lines))), *annotations]
    for line in lines:
        print(line)
    # If the engine cannot judge a file, the verdict says so, as it would without the harness.
    return Verdict.UNKNOWN if verdict_of(status) is Verdict.UNKNOWN else Verdict.INVALID


def verdict_on_mixed_files(plan: Plan) -> Verdict:
    """Run the engine without ``--strict``, and treat a warning about a shipped file as an error."""
    file = Path(plan.options.results, verdict_json.FILE_NAME)
    claim_results_directory(file.parent)
    print("the engine now runs; its report follows when it has ended", flush=True)
    status, lines = run_engine(plan)
    for line in lines:
        if not line.startswith("verdict: "):
            print(line)
    if status != Verdict.VALID.exit_status or not file.exists():
        return verdict_of(status)
    # In verdict.json, a check that ended with a warning is listed under "failures", with the verdict "advice".
    warnings = [each["test"] for each in json.loads(file.read_text())["failures"] if each["verdict"] == "advice"]
    warned = [check for check in warnings if file_of(check) in SHIPPED]
    for check in warned:
        print(printable(f"error: {check} has a warning, and the shipped files are checked strictly"))
    return Verdict.INVALID if warned else Verdict.VALID


def verdict_of(status: int) -> Verdict:
    return next((verdict for verdict in Verdict if verdict.exit_status == status), Verdict.UNKNOWN)


def run_engine(plan: Plan) -> tuple[int, list[str]]:
    """Run the engine as a child, and return its exit status and its output. That output also goes to the log."""
    with subprocess.Popen(  # noqa: S603 - our own module
        [*ENGINE, *plan.engine_arguments(), "--color=no"],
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
            append_to_log(engine.communicate()[0], plan.options)
            raise
    append_to_log(output, plan.options)
    return engine.returncode, output.splitlines()


def append_to_log(text: str, options: GateOptions) -> None:
    with Path(options.results, harness.LOG_NAME).open("a", encoding="utf-8", errors="backslashreplace") as log:
        log.write(text)


if __name__ == "__main__":
    try:
        harness.exit_with(lambda: main(sys.argv[1:]))
    except ConfigError as error:
        print(one_line(f"error: {error}"), file=sys.stderr)
        sys.exit(Verdict.UNKNOWN.exit_status)
