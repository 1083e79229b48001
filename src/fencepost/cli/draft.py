"""``fencepost try MODULE[:CLASS]``: writes a first check file, runs it once, and says what is left to fill in."""

import contextlib
import importlib
import inspect
import pkgutil
import re
import sys
from collections.abc import Callable, Iterable
from dataclasses import replace
from itertools import islice
from pathlib import Path
from types import ModuleType
from typing import TypeVar

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox
from fencepost.base.text import printable_lines
from fencepost.cli.drafts.classes import drafts_for_class
from fencepost.cli.drafts.draft import Draft
from fencepost.cli.drafts.lease_queues import QueueDraft, write_queue_draft
from fencepost.cli.drafts.modules import drafts_for_module
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.repair import write_working_draft
from fencepost.cli.drafts.unfinished import UnfinishedDraft, unfinished_worker
from fencepost.cli.drafts.workers import is_example, library_worker, runs_jobs, workers_for_class
from fencepost.cli.in_process import guarded
from fencepost.cli.options import DraftOptions
from fencepost.gate.report.draft import draft_lines, print_progress, unfinished_line, worker_lines
from fencepost.gate.runner import Runner, RunnerContext
from fencepost.gate.target.source import import_error
from fencepost.storage.guard.policy import Policy

NAME = re.compile(r"\w+(\.\w+)*(:\w+(\.\w+)*)?")
EXPECTED_NAME = "expected MODULE or MODULE:CLASS as in an import, such as shop.orders or diskcache:Cache"
MAX_DRAFTS = 6  # each one that fails costs seconds

T = TypeVar("T")


def run(options: DraftOptions) -> int:
    name = options.name
    if not NAME.fullmatch(name) or name.partition(":")[0].endswith(".py"):
        raise ConfigError(f"invalid name {name!r}; {EXPECTED_NAME}")
    sys.path.insert(0, "")  # the module may be in the current directory; the draft has to import it, too
    sys.dont_write_bytecode = True
    with guarded(replace(options.policy, is_sandboxed=True)) as inbox:
        package = Package(name.partition(":")[0])
        subject, workers = _examine(name, package)
        title = subject.__name__ if isinstance(subject, type) else name.partition(":")[0].rpartition(".")[2]
        path = Path(f"check_{title.lower()}.py")
        if path.exists():
            raise ConfigError(f"{path} already exists; delete or rename it to generate a new one")
        try:
            if subject and not library_worker(package) and (queue := write_queue_draft(subject, path, package, inbox)):
                lines = _queue_lines(queue, path)
            elif workers:
                lines = _first_working(workers, lambda source: _write_worker(source, path, options.policy))
            else:
                lines = _write_check_file(subject, path, package, inbox)
        except UnfinishedDraft as unfinished:
            path.write_text(unfinished.source(path), encoding="utf-8")
            print(unfinished_line(path))
            raise unfinished.error(path) from None
        print(*lines, sep="\n")
    return 0


def _examine(name: str, package: Package) -> tuple[type | ModuleType | None, list[str]]:
    """Return the class or the module, and the sources of workers if it is a job queue."""
    worker = library_worker(package)
    if worker and (name == package.name or package.imports("django.db")):  # Django needs settings for an import
        return None, [worker]
    try:
        found = _resolve(name)
    except (Exception, SystemExit) as error:  # noqa: BLE001 - an import can raise anything
        raise import_error(name, error) from None
    if inspect.ismodule(found):
        return found, []
    if inspect.isclass(found):
        return found, [worker] if worker and runs_jobs(found) else list(workers_for_class(found))
    if worker := library_worker(Package(type(found).__module__)):  # such as the user's own Celery application
        return None, [worker]
    raise ConfigError(f"{name} is neither a module nor a class; {EXPECTED_NAME}")


def _resolve(name: str) -> object:
    try:
        return pkgutil.resolve_name(name)
    except AttributeError:
        if ":" not in name:  # this may hide the reason why a submodule cannot be imported
            with contextlib.suppress(ModuleNotFoundError):
                importlib.import_module(name)
        raise


def _write_check_file(subject: type | ModuleType | None, path: Path, package: Package, inbox: Inbox) -> list[str]:
    assert subject is not None, "only a job queue is not imported"
    drafts = list(drafts_for_class(subject) if isinstance(subject, type) else drafts_for_module(subject))
    return _first_working(drafts, lambda draft: _write_draft(draft, path, package, inbox))


def _write_draft(draft: Draft, path: Path, package: Package, inbox: Inbox) -> list[str]:
    return_values = write_working_draft(draft, path, package, inbox)
    left_out = len(draft.skipped) + len(draft.surplus)
    return draft_lines(path, draft.source, left_out, return_values, draft.argument.remark)


def _queue_lines(queue: QueueDraft, path: Path) -> list[str]:
    outcome = "each function has had the effect of its role on a job, without faults"
    tasks = [f"  - {task}" for task in queue.tasks]
    lines = [f"wrote {path}:", "", queue.source, outcome, "", "left to do:", *tasks]
    return printable_lines([*lines, "", f"then run: fencepost gate {path}"])


def _write_worker(source: str, path: Path, policy: Policy) -> list[str]:
    """Write the file, and let its worker run a few jobs without faults."""
    print_progress("starting the worker")
    policy = replace(policy, is_sandboxed=not is_example(source))
    path.write_text(source, encoding="utf-8")
    try:
        with Runner(path, context=RunnerContext(policy=policy, capture_output=True)) as runner:
            return worker_lines(path, source, len(runner.checks))
    except BaseException as error:
        path.unlink()
        if isinstance(error, ConfigError):
            raise unfinished_worker(source, error) from None
        raise


def _first_working(drafts: Iterable[T], write: Callable[[T], list[str]]) -> list[str]:
    """Return the report on the first draft that works, or raise the error of the likeliest one."""
    errors = []
    for draft in islice(drafts, MAX_DRAFTS):
        try:
            return write(draft)
        except UnfinishedDraft as error:
            errors.append(error)
    raise errors[0]
