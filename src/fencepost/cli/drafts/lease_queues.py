"""Drafts the check file of a lease queue, which has a function for each role of ``QueueGuarantees``.

Names only suggest the calls (``roles``). A call gets its role if it has the right effect on a real job. A claim and a
sweep must let the gate measure the habits of the queue. Those then tell what a call with a ticket does (``effects``).
"""

import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import TypeVar

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox
from fencepost.cli.drafts.claims import READER, ClaimReader, Shape, marking_put, searching_claim
from fencepost.cli.drafts.classes import constructions, draft_with_placeholders
from fencepost.cli.drafts.draft import PLACEHOLDER, Draft, preamble
from fencepost.cli.drafts.effects import verify_claim, verify_effect, verify_put
from fencepost.cli.drafts.experiments import Experiments, OutOfTime, experiments_on
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.progress import print_progress
from fencepost.cli.drafts.repair import forget_modules
from fencepost.cli.drafts.roles import (
    GUESSED_ROLES,
    WORKER_NAME,
    Parts,
    calls_for,
    drafts_with_openers,
    is_surely_lease_queue,
    may_be_lease_queue,
)
from fencepost.cli.drafts.template import MODEL_IMPORT, queue_body, queue_header, role_function, stub
from fencepost.cli.drafts.unfinished import OPEN_TODO, UnfinishedDraft, commented_out, without_line_numbers
from fencepost.gate.engine.session import Session
from fencepost.gate.queues.measurement import measure
from fencepost.gate.runner.loading import loaded_target
from fencepost.model.conventions import Answer
from fencepost.model.queues.habits import Habits
from fencepost.model.queues.roles import ACK, CLAIM, EXTEND, NACK, PUT, ROLES, SWEEP, Role, Takes

SEARCH_LIMIT_S = 60  # one measurement on a server can take ten seconds

T = TypeVar("T")


class NoQueueFound(Exception):
    """The code has no calls that work as a lease queue, and its names leave open whether it is one."""

    def __init__(self, reason: str, *, has_candidates: bool) -> None:
        super().__init__(reason)
        self.has_candidates = has_candidates
        """Whether there is a call with a fitting name for each required role."""


class UnfinishedQueue(UnfinishedDraft):
    """The template, with the roles that work and a guess at the others."""


@dataclass
class QueueDraft:
    """What is known so far. ``base`` is the ordinary draft, which provides ``open``."""

    base: Draft
    functions: dict[Role, str] = field(default_factory=dict)
    """The source of each role that works."""
    problems: dict[Role, ConfigError] = field(default_factory=dict)
    """Why the likeliest call for a role does not work."""
    imports: list[str] = field(default_factory=list)
    parts: Parts = field(default_factory=dict)

    @property
    def tasks(self) -> list[str]:
        """What the user should do with a draft that works."""
        tasks = ["use the arguments of your own worker, and let each function return False if the queue refuses"]
        if WORKER_NAME in self.source:
            tasks.append(f"if only its name identifies a worker, replace {WORKER_NAME} with a new name in each claim")
        if self.problems:
            tasks.append(f"resolve or delete the TODO for {', '.join(f'{role}()' for role in self.problems)}")
        if self.base.argument.remark:
            tasks.append(self.base.argument.remark)
        return tasks

    @property
    def source(self) -> str:
        return f"{queue_header(self.base.name)}\n\n{self._body(is_finished=True)}"

    def unfinished(self, problem: ConfigError) -> UnfinishedQueue:
        return UnfinishedQueue(problem, queue_header(self.base.name), self._body(is_finished=False), skipped={})

    def _body(self, *, is_finished: bool) -> str:
        opening = [self.base.opener if PUT in self.functions else f"{OPEN_TODO}\n{self.base.opener}"]
        if self.base.setup:
            opening.append(self.base.setup if PUT in self.functions else commented_out(self.base.setup))
        guessed = self.problems if is_finished else GUESSED_ROLES
        sections = {role: self._stub_with_guess(role) for role in guessed} | self.functions
        imports = [*self.base.imports, *self.imports, *_tools("\n".join([*opening, *sections.values()])), MODEL_IMPORT]
        return queue_body(preamble(imports, self.base.argument), "\n\n\n".join(opening), sections)

    def _stub_with_guess(self, role: Role) -> str:
        call = next(calls_for(role, self.base, self.parts_for(role)), None)
        if call is None:
            return stub(role)
        guess = Shape(".payload").claim(call) if role is CLAIM else _function(role, call)
        return stub(role, guess, str(self.problems.get(role, "")))

    def parts_for(self, role: Role) -> Parts:
        return (self.parts or {"": ""}) if role.takes is Takes.TICKET else {}


def write_queue_draft(subject: type | ModuleType, path: Path, package: Package, inbox: Inbox) -> QueueDraft:
    """Write the file for a lease queue. Raise ``UnfinishedQueue`` if it surely is one, and else ``NoQueueFound``."""
    failures: list[tuple[QueueDraft, ConfigError]] = []
    deadline = time.monotonic() + SEARCH_LIMIT_S
    for draft in map(QueueDraft, filter(may_be_lease_queue, drafts_with_openers(subject))):
        try:
            _write(draft, path, package, inbox, deadline)
        except BaseException as error:
            path.unlink(missing_ok=True)
            if not isinstance(error, ConfigError):
                raise
            failures.append((draft, error))
        else:
            return draft
        has_right_opener = CLAIM in draft.functions
        if has_right_opener or time.monotonic() > deadline:
            break
    if isinstance(subject, type) and not constructions(subject):
        base, problem = draft_with_placeholders(subject)
        if may_be_lease_queue(base):
            failures.append((QueueDraft(base), problem))
    raise _best_of(failures, path)


def _best_of(failures: list[tuple[QueueDraft, ConfigError]], path: Path) -> UnfinishedQueue | NoQueueFound:
    """Return the outcome of the draft that has come furthest."""
    if not failures:
        return NoQueueFound("no calls were recognized as put, claim and ack", has_candidates=False)
    failures = sorted(failures, key=lambda failure: -len(failure[0].functions))
    for draft, problem in failures:
        if is_surely_lease_queue(draft.base):
            return draft.unfinished(problem)
    return NoQueueFound(without_line_numbers(str(failures[0][1]), path), has_candidates=True)


def _write(draft: QueueDraft, path: Path, package: Package, inbox: Inbox, deadline: float) -> None:
    # The file must load before its roles are known. Each experiment replaces those that it calls.
    idle = {role: role_function(role, "pass") for role in ROLES.values() if role.is_required}
    path.write_text(QueueDraft(draft.base, idle).source, encoding="utf-8")
    print_progress("opening the queue")
    forget_modules(package)
    with experiments_on(path, inbox, deadline) as experiments:
        _Search(draft, experiments).run()
    path.write_text(draft.source, encoding="utf-8")
    forget_modules(package)
    with loaded_target(path):  # this validates the roles
        pass


class _Search:
    """Fills in the roles of a draft, one after the other."""

    def __init__(self, draft: QueueDraft, experiments: Experiments) -> None:
        self._draft = draft
        self._experiments = experiments
        self._put_call = ""
        self._habits = Habits(roles=())
        self._shape = Shape("")

    def run(self) -> None:
        """Raise ``ConfigError`` if a required role stays open."""
        self._run({}, lambda _session: None)  # no role is to blame if open() fails
        self._require(PUT, self._try_put)
        self._require(CLAIM, self._try_claim)
        if self._habits.after_crash is None:
            raise ConfigError("a job that is not acknowledged does not come back; write sweep()")
        self._require(ACK, partial(self._try_on_ticket, ACK))
        self._find(NACK, partial(self._try_on_ticket, NACK))
        self._find(EXTEND, partial(self._try_on_ticket, EXTEND))

    def _require(self, role: Role, attempt: Callable[[str], str]) -> None:
        if not self._find(role, attempt):
            raise self._draft.problems.pop(role)

    def _find(self, role: Role, attempt: Callable[[str], str]) -> bool:
        """Give a role to the first call for which ``attempt`` returns a function. Return whether there is one."""
        draft = self._draft
        for call in calls_for(role, draft.base, draft.parts_for(role)):
            if PLACEHOLDER in call:
                draft.problems.setdefault(role, ConfigError(f"{role}() needs an argument that cannot be guessed"))
                continue
            print_progress(f"trying {call} as {role}()")
            try:
                draft.functions[role] = attempt(call)
            except OutOfTime as error:
                draft.problems[role] = error
                break
            except ConfigError as error:
                draft.problems.setdefault(role, error)
            else:
                draft.problems.pop(role, None)
                return True
        return False

    def _run(self, functions: Mapping[Role, str], experiment: Callable[[Session], T]) -> T:
        """Run an experiment with the roles that work, and these."""
        functions = {**self._draft.functions, **functions}
        source = "\n".join(functions.values())
        source = "\n".join([*self._draft.imports, *_tools(source), source])
        return self._experiments.run(source, functions.keys(), experiment)

    def _try_put(self, call: str) -> str:
        function = _function(PUT, call)
        self._run({PUT: function}, verify_put)
        self._put_call = call
        return function

    def _try_claim(self, call: str) -> str:
        """Also find the sweep, without which a claim may never get a delayed job."""
        self._draft.problems.pop(SWEEP, None)  # that may have been the fault of another claim
        if not self._find(SWEEP, partial(self._try_sweep, call)):
            self._measure(call, {})
        self._draft.parts = self._shape.parts
        self._draft.imports = [self._shape.error_import] if self._shape.error_import else []
        return self._shape.claim(call)

    def _try_sweep(self, claim_call: str, call: str) -> str:
        function = _function(SWEEP, call)
        self._measure(claim_call, {SWEEP: function})
        if self._habits.after_crash is None or self._habits.sweeps_in_open:
            raise ConfigError("sweep() does not bring back a job whose lease has ended")
        return function

    def _measure(self, claim_call: str, sweep: Mapping[Role, str]) -> None:
        functions = {PUT: marking_put(self._put_call), CLAIM: searching_claim(claim_call), **sweep}
        self._habits, self._shape = self._run(functions, _habits_and_shape)

    def _try_on_ticket(self, role: Role, call: str) -> str:
        function = _function(role, call)
        self._run({role: function}, partial(verify_effect, self._habits, role))
        return function


def _habits_and_shape(session: Session) -> tuple[Habits, Shape]:
    reader = vars(session.target.module)[READER] = ClaimReader()
    try:
        habits = measure(session)
    except ConfigError:
        reader.raise_if_unreadable()  # the gate would only say that the claim returns nothing
        raise
    verify_claim(habits, session)
    return habits, reader.shape(habits.empty_error)


def _function(role: Role, call: str) -> str:
    """Return the source of a function that only makes this call."""
    return role_function(role, call if role.answer is Answer.NOTHING else f"return {call}")


def _tools(source: str) -> list[str]:
    """Return the imports that the guessed arguments in this source need."""
    return [f"import {module}" for module in ("datetime", "time") if re.search(rf"\b{module}\.time", source)]
