"""``fencepost try MODULE[:CLASS]``: writes a first check file, runs it once, and says what is left to fill in.

With ``--queue``, it only writes the template for a lease queue, which is also the way out of a draft that fails.
"""

import contextlib
import importlib
import inspect
import pkgutil
import re
import sys
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial
from itertools import islice
from pathlib import Path
from types import ModuleType
from typing import TypeVar

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox
from fencepost.base.text import one_line, printable_lines
from fencepost.cli.drafts.classes import drafts_for_class
from fencepost.cli.drafts.draft import Draft
from fencepost.cli.drafts.lease_queues import NoQueueFound, QueueDraft, UnfinishedQueue, write_queue_draft
from fencepost.cli.drafts.modules import drafts_for_module
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.progress import print_progress
from fencepost.cli.drafts.repair import write_working_draft
from fencepost.cli.drafts.roles import QUEUE_NAME
from fencepost.cli.drafts.template import template
from fencepost.cli.drafts.time_limit import time_limit
from fencepost.cli.drafts.unfinished import UnfinishedDraft, unfinished_worker
from fencepost.cli.drafts.workers import is_example, library_worker, runs_jobs, workers_for_class
from fencepost.cli.in_process import guarded
from fencepost.cli.options import DraftOptions
from fencepost.gate.report.draft import draft_lines, unfinished_line, worker_lines
from fencepost.gate.runner import Runner, RunnerContext
from fencepost.gate.target.source import import_error
from fencepost.storage.guard.policy import Policy

NAME = re.compile(r"\w+(\.\w+)*(:\w+(\.\w+)*)?")
EXPECTED_NAME = "expected MODULE or MODULE:CLASS as in an import, such as shop.orders or diskcache:Cache"
MAX_DRAFTS = 6  # each one that fails costs seconds
SECOND_CHOICE_LIMIT_S = 60  # for an ordinary draft of a queue, whose methods often wait for a job or for a worker

T = TypeVar("T")


def run(options: DraftOptions) -> int:
    name = options.name
    is_valid = NAME.fullmatch(name) and not name.partition(":")[0].endswith(".py")
    if not is_valid and (name or not options.queue):
        raise ConfigError(f"invalid name {name!r}; {EXPECTED_NAME}")
    if options.queue:
        _write_template(name)
        return 0
    sys.path.insert(0, "")  # the module may be in the current directory; the draft has to import it, too
    sys.dont_write_bytecode = True
    with guarded(replace(options.policy, is_sandboxed=True)) as inbox:
        _draft(name, options.policy, inbox)
    return 0


def _draft(name: str, policy: Policy, inbox: Inbox) -> None:
    """Write a draft and print the report. If that fails, offer the best start that there is, and raise the error."""
    package = Package(name.partition(":")[0])
    try:
        subject, workers = _examine(name, package)
    except Exception as error:
        _fall_back(name, package, error)
        raise
    path = _path_for(subject.__name__ if isinstance(subject, type) else name.partition(":")[0])
    _require_new(path)
    try:
        lines = _write(name, subject, workers, path, package, policy, inbox)
    except UnfinishedDraft as unfinished:
        path.write_text(unfinished.source(path), encoding="utf-8")
        print(unfinished_line(path))
        if not isinstance(unfinished, UnfinishedQueue):
            print(_template_hint(name, in_place_of=path))
        raise unfinished.error(path) from None
    except Exception as error:  # even after a bug of ours
        _fall_back(name, package, error)
        raise
    print(*lines, sep="\n")


def _write(
    name: str,
    subject: type | ModuleType | None,
    workers: list[str],
    path: Path,
    package: Package,
    policy: Policy,
    inbox: Inbox,
) -> list[str]:
    """Write the first kind of file that works, and return the report."""
    is_named_queue = QUEUE_NAME.search(name) is not None
    has_candidates = False
    reason = "the calls of a known queue library are not guessed"
    if subject and not library_worker(package):
        try:
            return _queue_lines(write_queue_draft(subject, path, package, inbox), path)
        except NoQueueFound as failure:
            has_candidates = failure.has_candidates
            reason = str(failure)
    if workers:
        return _first_working(workers, lambda source: _write_worker(source, path, policy))
    if not (is_named_queue or has_candidates):
        return _write_check_file(subject, path, package, inbox)
    print_progress(f"found no lease queue ({reason}); trying an ordinary draft")
    if is_named_queue:
        lines = _write_in_place_of_queue(partial(_write_check_file, subject, path, package, inbox), path, reason)
    else:
        lines = _write_check_file(subject, path, package, inbox)
    remark = one_line(f"this draft does not check the guarantees of a lease queue: {reason}")
    return [*lines, "", remark, _template_hint(name, in_place_of=path)]


def _write_in_place_of_queue(write: Callable[[], list[str]], path: Path, reason: str) -> list[str]:
    """Write an ordinary draft, or raise ``ConfigError``. A queue's author prefers the template to an unfinished one."""
    try:
        with time_limit(SECOND_CHOICE_LIMIT_S):
            return write()
    except UnfinishedDraft as unfinished:
        error = unfinished.error(path)
    except ConfigError as failure:
        error = failure
    message = f"found no lease queue ({reason}), and an ordinary draft does not work either: {error}"
    raise ConfigError(message, error.program)


def _fall_back(name: str, package: Package, error: Exception) -> None:
    """Write the template if the name suggests a queue, and otherwise say how to get it."""
    # Without a package, the name is probably misspelled, and a file would be in the way of the next attempt.
    if QUEUE_NAME.search(name) and package.location and not _path_for(name).exists():
        print("the draft has failed; falling back to the template")
        _write_template(name, str(error) if isinstance(error, ConfigError) else f"{type(error).__name__}: {error}")
    else:
        print(f"the draft has failed; {_template_hint(name)}")


def _write_template(name: str, problem: str = "") -> None:
    path = _path_for(name or "queue")
    _require_new(path)
    path.write_text(template(name, problem), encoding="utf-8")
    print(f"wrote {path}, the template for a lease queue; resolve each TODO in it, then run: fencepost gate {path}")


def _template_hint(name: str, in_place_of: Path | None = None) -> str:
    steps = f"delete {in_place_of} and run" if in_place_of else "run"
    return f"to start from the template for a lease queue, {steps}: fencepost try --queue {name}"


def _path_for(name: str) -> Path:
    """Return the file for a module or a class, which is named after the last part of that name."""
    return Path(f"check_{re.split('[.:]', name)[-1].lower()}.py")


def _require_new(path: Path) -> None:
    if path.exists():
        raise ConfigError(f"{path} already exists; delete or rename it to generate a new one")


def _examine(name: str, package: Package) -> tuple[type | ModuleType | None, list[str]]:
    """Return the class or the module, and the sources of workers if it is a job queue."""
    worker = library_worker(package)
    if worker and (name == package.name or package.imports("django.db")):  # Django needs settings for an import
        return None, [worker]
    print_progress(f"importing {name}")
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
