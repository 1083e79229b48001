"""Drafts the check file of a lease queue, which has a function for each role of ``QueueGuarantees``.

Names only suggest the calls (``roles``). A call gets its role if it has the right effect on a real job. A claim returns
what was put. That job comes back when its lease has ended, sooner after a nack, later after an extend, and never after
an ack.
"""

import itertools
import math
import re
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, TypeVar

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox
from fencepost.base.text import shorten
from fencepost.cli.drafts.classes import constructions, draft_with_placeholders, import_of
from fencepost.cli.drafts.draft import PLACEHOLDER, Draft, function_source, preamble
from fencepost.cli.drafts.experiments import CallFailed, Client, Experiments, experiments_on
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.repair import forget_modules
from fencepost.cli.drafts.roles import (
    HANDLE,
    WORKER_NAME,
    Parts,
    calls_for,
    drafts_with_openers,
    is_surely_lease_queue,
    may_be_lease_queue,
)
from fencepost.cli.drafts.unfinished import OPEN_TODO, UnfinishedDraft, comment, commented_out
from fencepost.gate.engine.calling import MESSAGE_WIDTH
from fencepost.gate.report.draft import print_progress
from fencepost.gate.runner.loading import loaded_target
from fencepost.model.conventions import Answer
from fencepost.model.queues.roles import ACK, CLAIM, EXTEND, NACK, PUT, ROLES, SWEEP, Role, Takes

SEARCH_LIMIT_S = 20
JOB = "first-job"
TIMES_S: tuple[float, ...] = (0, *(2**power for power in range(18)))
"""When to look for a job after its claim. The last time is after more than a day."""
NEVER = math.inf
MAX_DEPTH = 3  # of a part of a ticket, as in claimed[0].body['name']

HEADER = '''\
"""A Fencepost check file for the lease queue {name}.

open() returns the queue, and every other function has a role in QueueGuarantees.
"""'''

T = TypeVar("T")


@dataclass
class _Shape:
    """What a claim returns. The first two fields are source code that selects a part of it."""

    payload: str = ""
    condition: str = ""
    """The part that is false if there is no job."""
    parts: dict[str, str] = field(default_factory=dict)
    error: str = ""
    """The class of the exception that is raised instead if there is no job."""
    error_import: str = ""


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
        return f"{HEADER.format(name=self.base.name)}\n\n{self._body(is_finished=True)}"

    def unfinished(self, problem: ConfigError) -> UnfinishedDraft:
        return UnfinishedDraft(problem, HEADER.format(name=self.base.name), self._body(is_finished=False), skipped={})

    def _body(self, *, is_finished: bool) -> str:
        sections = [self.base.opener if PUT in self.functions else f"{OPEN_TODO}\n{self.base.opener}"]
        if self.base.setup:
            sections.append(self.base.setup if PUT in self.functions else commented_out(self.base.setup))
        for role in ROLES.values():
            if role in self.functions:
                sections.append(self.functions[role])
            elif role in self.problems or not is_finished:
                sections.append(self._todo(role))
        text = "\n\n\n".join(sections)
        imports = [*self.base.imports, *self.imports, *_tools(text), "from fencepost import QueueGuarantees"]
        return f"{preamble(imports, self.base.argument)}\n\nMODEL = QueueGuarantees()\n\n\n{text}\n"

    def _todo(self, role: Role) -> str:
        """Return the likeliest function as a comment, since the gate would call it without a sandbox."""
        lines = [comment(f"TODO: {role.contract}")]
        if role in self.problems:
            lines.append(comment(f"This guess does not work: {self.problems[role]}"))
        call = next(calls_for(role, self.base, self.parts_for(role)), PLACEHOLDER)
        function = _claim(call, _Shape(".payload")) if role is CLAIM else _function(role, call)
        return "\n".join([*lines, commented_out(function)])

    def parts_for(self, role: Role) -> Parts:
        return (self.parts or {"": ""}) if role.takes is Takes.TICKET else {}


def write_queue_draft(subject: type | ModuleType, path: Path, package: Package, inbox: Inbox) -> QueueDraft | None:
    """Write the file for a lease queue, or raise ``UnfinishedDraft``. Return None for any other code."""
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
        has_right_opener = CLAIM in draft.functions and not draft.base.setup  # a setup may store nothing
        if has_right_opener or time.monotonic() > deadline:
            break
    if isinstance(subject, type) and not constructions(subject):
        base, problem = draft_with_placeholders(subject)
        failures.append((QueueDraft(base), problem))
    for draft, problem in sorted(failures, key=lambda failure: -len(failure[0].functions)):
        if is_surely_lease_queue(draft.base):
            raise draft.unfinished(problem)
    return None


def _write(draft: QueueDraft, path: Path, package: Package, inbox: Inbox, deadline: float) -> None:
    base = draft.base
    path.write_text("\n".join([preamble(base.imports, base.argument), base.opener, base.setup]), encoding="utf-8")
    print_progress("trying the calls of the queue")
    forget_modules(package)
    with experiments_on(path, inbox, deadline) as experiments:
        _Search(draft, experiments).run()
    path.write_text(draft.source, encoding="utf-8")
    forget_modules(package)
    with loaded_target(path):  # this validates the roles, and that the setup stores something
        pass


class _Search:
    """Fills in the roles of a draft, one after the other."""

    def __init__(self, draft: QueueDraft, experiments: Experiments) -> None:
        self._draft = draft
        self._experiments = experiments
        self._back_at_s = NEVER  # when a job comes back if its worker does nothing
        self._needs_restart = False  # whether only open() takes a job back

    def run(self) -> None:
        """Raise ``ConfigError`` if a required role stays open."""
        self._experiments.run("", lambda _client: None)  # no role is to blame if open() fails
        self._require(PUT, self._try_put)
        self._require(CLAIM, self._try_claim)
        if not self._find(SWEEP, self._try_sweep):
            self._back_at_s = self._run({}, partial(_time_of_return, has_sweep=False))
        if self._back_at_s == NEVER:
            self._needs_restart = True
            if self._run({}, partial(_time_of_return, has_sweep=False, reopens=True)) == NEVER:
                raise ConfigError("a job that is not acknowledged does not come back within a day; write sweep()")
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
            try:
                draft.functions[role] = attempt(call)
            except ConfigError as error:
                draft.problems.setdefault(role, error)
            else:
                draft.problems.pop(role, None)
                return True
        return False

    def _run(self, functions: Mapping[Role, str], experiment: Callable[[Client], T]) -> T:
        source = "\n".join((self._draft.functions | dict(functions)).values())
        return self._experiments.run("\n".join([*self._draft.imports, *_tools(source), source]), experiment)

    def _try_put(self, call: str) -> str:
        function = _function(PUT, call)
        self._run({PUT: function}, lambda client: client.call(PUT.name, JOB))
        return function

    def _try_claim(self, call: str) -> str:
        shape = self._run({CLAIM: _function(CLAIM, call)}, _shape_of_claim)
        self._draft.parts = shape.parts
        self._draft.imports = [shape.error_import] if shape.error_import else []
        return _claim(call, shape)

    def _try_sweep(self, call: str) -> str:
        function = _function(SWEEP, call)
        self._back_at_s = self._run({SWEEP: function}, partial(_time_of_return, has_sweep=True))
        if self._back_at_s == NEVER:
            raise ConfigError("sweep() does not bring back a job whose lease has ended")
        return function

    def _try_on_ticket(self, role: Role, call: str) -> str:
        function = _function(role, call)
        # An extend comes at the last time at which the lease was seen to last, so that it makes a difference.
        at_s = self._back_at_s // 2 if role is EXTEND and not self._needs_restart else 0
        has_sweep = SWEEP in self._draft.functions
        reopens = self._needs_restart and role is ACK  # a restart would hide the effect of a nack
        experiment = partial(_time_of_return, has_sweep=has_sweep, reopens=reopens, role=role, at_s=at_s)
        back_at_s = self._run({role: function}, experiment)
        if back_at_s == self._back_at_s and not reopens:
            raise ConfigError(f"{role}() does not change when the job comes back")
        if (back_at_s == NEVER) != (role is ACK):
            raise ConfigError(f"the job {'never comes' if back_at_s == NEVER else 'comes'} back after {role}()")
        if role is EXTEND and back_at_s < self._back_at_s:
            raise ConfigError("extend() shortens the lease")
        return function


def _shape_of_claim(client: Client) -> _Shape:
    """Put a job, and claim twice: once to find it, and once to see what happens if there is none."""
    client.call(PUT.name, JOB)
    claimed = client.call(CLAIM.name)
    payload = _payload_in(claimed)
    if payload is None:
        raise ConfigError(f"claim() does not return the job that was put, but {shorten(repr(claimed), MESSAGE_WIDTH)}")
    shape = _Shape(payload, parts={accessor: name for accessor, name, _ in _parts(claimed)})
    try:
        nothing = client.call(CLAIM.name)
    except CallFailed as failure:
        error = type(failure.__cause__)
        shape.error = error.__name__
        shape.error_import = "" if error.__module__ == "builtins" else import_of(error)
        return shape
    for accessor, _, value in _parts(nothing):  # it may be (None, None), which is true
        if payload.startswith(accessor) and not value:
            return replace(shape, condition=accessor)
    raise ConfigError(f"claim() returns {shorten(repr(nothing), MESSAGE_WIDTH)} although the only job is taken")


def _payload_in(claimed: object) -> str | None:
    """Return the source that gets the job from the result of a claim, such as ``.body.decode()``."""
    for accessor, _, value in _parts(claimed):
        if isinstance(value, str) and value == JOB:
            return accessor
        if isinstance(value, bytes) and value == JOB.encode():
            return f"{accessor}.decode()"
    return None


def _parts(whole: object) -> Iterator[tuple[str, str, object]]:
    """Yield the source that selects each part of an object, its name and its value, from the outside in."""
    level: list[tuple[str, str, object]] = [("", "", whole)]
    for _ in range(MAX_DEPTH + 1):
        yield from level
        level = [(outer + inner, name, part) for outer, _, value in level for inner, name, part in _members(value)]


def _members(value: Any) -> list[tuple[str, str, object]]:
    if isinstance(value, Mapping | sqlite3.Row):
        return [(f"[{key!r}]", key, part) for key, part in dict(value).items() if isinstance(key, str)]
    if isinstance(value, list | tuple) and not hasattr(value, "_fields"):
        return [(f"[{index}]", "", part) for index, part in enumerate(value)]
    names = [name for source in ("_fields", "__dict__", "__slots__") for name in getattr(value, source, ())]
    public = [name for name in names if name.isidentifier() and not name.startswith("_")]
    return [(f".{name}", name, getattr(value, name, None)) for name in public]


def _time_of_return(
    client: Client, *, has_sweep: bool, reopens: bool = False, role: Role | None = None, at_s: float = 0
) -> float:
    """Put a job and claim it, call ``role`` after ``at_s``, and return when the job can be claimed again."""
    client.call(PUT.name, JOB)
    claimed = client.call(CLAIM.name)
    if not claimed:
        raise ConfigError("claim() does not always find the job that was put")
    for previous_s, time_s in itertools.pairwise((0, *TIMES_S)):
        client.wait(time_s - previous_s)
        if role and time_s == at_s:
            answer = client.call(role.name, claimed[1])
            if answer is not None and not answer:
                raise ConfigError(f"{role}() returns {answer!r} for a job that was just claimed")
        if reopens:
            client.reopen()
        if has_sweep:
            client.call(SWEEP.name)
        if client.call(CLAIM.name):
            return time_s
    return NEVER


def _function(role: Role, call: str) -> str:
    """Return the source of a function that only makes this call."""
    body = call if role.answer is Answer.NOTHING else f"return {call}"
    return function_source(f"{role}({', '.join(role.takes.value)})", body)


def _claim(call: str, shape: _Shape) -> str:
    """Return the source of the function ``claim``. Its ticket is all that the call returns."""
    if shape.error:
        taking = ["try:", f"    ticket = {call}", f"except {shape.error}:", "    return None"]
    else:
        taking = [f"ticket = {call}", f"if not ticket{shape.condition}:", "    return None"]
    return function_source(f"claim({HANDLE})", *taking, f"return ticket{shape.payload}, ticket")


def _tools(source: str) -> list[str]:
    """Return the imports that the guessed arguments in this source need."""
    return [f"import {module}" for module in ("datetime", "time") if re.search(rf"\b{module}\.time", source)]
