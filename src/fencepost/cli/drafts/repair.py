"""Runs a draft without faults, and repairs or drops its operations until it works."""

import re
import sys
from pathlib import Path
from typing import cast

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox, Topic
from fencepost.base.text import counted
from fencepost.cli.drafts.draft import Draft
from fencepost.cli.drafts.linking import Linker, Steps
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.progress import print_progress
from fencepost.cli.drafts.unfinished import unfinished_check_file
from fencepost.gate.engine.draft_sandbox import post_stop, take_stops
from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.inference.inferred import InferredModel
from fencepost.gate.inference.lock_recognition import find_lock
from fencepost.gate.report.answers import answer_table, distinct_answers
from fencepost.gate.runner.loading import loaded_target
from fencepost.model.base import Raised

REFUSED_BY_KERNEL = re.compile(r"Permission denied|readonly database|unable to open database file")
"""How C libraries, and SQLite among them, report a file that they may not write."""


def write_working_draft(draft: Draft, path: Path, package: Package, inbox: Inbox) -> list[str]:
    """Write the draft, and return its table of return values. If it fails, remove it and raise ``UnfinishedDraft``."""
    try:
        return _repair_until_it_works(draft, path, package, inbox)
    except BaseException as error:
        path.unlink(missing_ok=True)
        if isinstance(error, ConfigError):
            raise unfinished_check_file(draft, error) from None
        raise


def _repair_until_it_works(draft: Draft, path: Path, package: Package, inbox: Inbox) -> list[str]:
    linker = Linker(draft)
    while draft.operations:
        print_progress(f"calling {counted(len(draft.operations), 'operation')} without faults")
        path.write_text(draft.source, encoding="utf-8")
        forget_modules(package)
        if (return_values := _run_and_repair(draft, path, linker, inbox)) is not None:
            return return_values
    raise ConfigError(f"nothing in {draft.name} can be called automatically")


def forget_modules(package: Package) -> None:
    """Make the draft import the code anew, as the gate will: with the variables that point to its storage."""
    if package.name in sys.stdlib_module_names:
        return
    for name, module in list(sys.modules.items()):
        if package.has_module(name) and str(getattr(module, "__file__", "")).endswith(".py"):
            del sys.modules[name]


def _run_and_repair(draft: Draft, path: Path, linker: Linker, inbox: Inbox) -> list[str] | None:
    """Return the table of return values, or None if the draft has changed and must run again."""
    source = draft.source
    return_values, problems = _run(path, linker)
    stops = take_stops(inbox)
    if refused_connections := inbox.texts(Topic.REFUSED):  # even if the code has caught the error
        raise ConfigError(refused_connections[0])
    for function, action in stops.items():
        reason = f"was stopped, because it {action}"
        if function not in draft.operations:
            raise ConfigError(f"{function}() {reason}")
        draft.skip(function, reason, is_repairable=False)
    if stops:
        return None
    for problem in problems:
        if problem.function is None or problem.function not in draft.operations:
            raise problem
        if not linker.try_next(problem.function):
            draft.skip(problem.function, problem.reason, is_repairable=True)
    return return_values if draft.source == source else None


def _run(path: Path, linker: Linker) -> tuple[list[str], list[ConfigError]]:
    """Load the file, and call its operations without faults. Return the table of their return values, and any problems.

    The linker may change the draft.
    """
    try:
        with loaded_target(path) as target:
            target.module_state.restores_all = True
            lines = answer_table(distinct_answers(Exploration(target)))
            model = cast(InferredModel, target.model)
            steps = model.machine.steps_by_operation(model.operations)
            _report_refusals_of_kernel(steps)
            if linker.revise(steps):
                return lines, []
            problems = model.useless_operations()
            if problems and (lock := find_lock(target, model.baseline)):  # only its holder can release a lock
                return lines, [problem for problem in problems if problem.function != lock.release.function]
            if problems:
                return lines, problems
            model.require_useful_calls()
    except ConfigError as error:
        return [], [error]
    return lines, []


def _report_refusals_of_kernel(steps: Steps) -> None:
    """The kernel does not stop the process. Its refusal is an error, which would pass for a result of the operation."""
    for name, calls in steps.items():
        for call in calls:
            if isinstance(call.result, Raised) and REFUSED_BY_KERNEL.search(call.result.message):
                post_stop(name, f"seems to write outside of the storage ({call.result.message})")
