"""Turns the calls of a violation into a timeline that is short enough to read.

The calls that matter are shown with their accesses, in the order in which those happened. Any other call gets one line.

A timeline omits some statements of threads or tasks that share a connection.
"""

import math
import re
from collections.abc import Sequence
from itertools import groupby, takewhile

from fencepost.base.text import counted, shorten
from fencepost.findings.diagnostics import Entry, Role
from fencepost.findings.kinds import Trigger
from fencepost.findings.locations import Locator
from fencepost.findings.secrets import Secrets
from fencepost.findings.sql_text import shown
from fencepost.findings.traces import Access, Command, Event, FileAction, FileOperation, Statement
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.evidence import Conclusion, Episode, TrialEvidence
from fencepost.gate.diagnosis.impacts import Boundary
from fencepost.gate.diagnosis.phrases import outcome, without_scratch_path
from fencepost.gate.diagnosis.traced_calls import TracedCall, TracedStep
from fencepost.model.base import WAIT, Raised, Ticket
from fencepost.model.history import INDETERMINATE, Operation

MAX_EPISODES = 5
MAX_EPISODES_OF_QUEUE = 18  # enough to tell how a worker became stale, and what it then did
MAX_DETAILED_IN_SEQUENCE = 2  # without a fault or a race, any of the last calls may be the one with the bug
MAX_STEPS = 10  # of one call
MAX_PROBES = 3
MIN_REPEATS_OF_POLLING = 10
TEXT_WIDTH = 160

_LONG_HASH = re.compile(r"(?P<start>[0-9a-f]{8})[0-9a-f]{16,}")
_INTROSPECTION = re.compile(r"\bpg_catalog\.pg_type\b|\b(current_setting|set_config)\('jit'")
"""A driver such as asyncpg looks up a type when it first meets it, and turns off the compiler meanwhile."""

_Timed = tuple[float, Entry]


def timeline_of(
    evidence: TrialEvidence, conclusion: Conclusion, counterfactuals: Counterfactuals, locator: Locator
) -> list[Entry]:
    builder = _Builder(evidence, conclusion, locator)
    episodes = list(evidence.episodes)
    recent = MAX_EPISODES
    if guarantee := evidence.violation.guarantee:  # a stated one may depend on any call
        recent = len(episodes) + 1 if guarantee.is_stated else MAX_EPISODES_OF_QUEUE
    if builder.shows_opening:
        episodes.insert(0, Episode([evidence.opening]))

    # A power loss ends the calls of one process, and the probes of another follow. Show the last ones of both.
    ends = [len(episodes)]
    if evidence.trigger is Trigger.POWER_LOSS:
        ends += [number + 1 for number, episode in enumerate(episodes) if evidence.faulted in episode.calls]

    entries = []
    left_out = 0
    for number, episode in enumerate(episodes):
        is_recent = any(end - recent <= number < end for end in ends)
        if not is_recent and not any(map(builder.is_detailed, episode.calls)):
            left_out += len(episode.calls)
            continue
        if left_out:
            entries.append(Entry(Role.NOTE, counted(left_out, "other call")))
            left_out = 0
        entries += builder.entries_of(episode)

    # A probe that writes, such as a pop, changes what the next one returns.
    writing_probes = [evidence.printable(probe) for probe in counterfactuals.writing_probes(len(evidence.probes))]
    if writing_probes:
        calls = "; ".join(" ".join([str(probe.call), *outcome(probe)]) for probe in writing_probes[-MAX_PROBES:])
        ellipsis = "...; " if len(writing_probes) > MAX_PROBES else ""
        entries.append(Entry(Role.NOTE, f"earlier probes of the final state: {ellipsis}{calls}"))
    return entries


def access_text(access: Access) -> str:
    match access:
        case Statement(sql):
            return shown(sql, TEXT_WIDTH)
        case Command(words):
            return shown(" ".join(words), TEXT_WIDTH)
        case FileOperation(FileAction.TRY_CREATE as action, name):
            return _with_short_names(f"{action.value} {name}, which exists")
        case FileOperation(action, name, destination):
            text = f"{action.value} {name} to {destination}" if destination else f"{action.value} {name}"
            return _with_short_names(text)


def _with_short_names(text: str) -> str:
    return _LONG_HASH.sub(r"\g<start>...", without_scratch_path(text))


class _Builder:
    def __init__(self, evidence: TrialEvidence, conclusion: Conclusion, locator: Locator) -> None:
        self._locator = locator
        self._key_steps = set(conclusion.steps)
        self._opens_race = evidence.has_scheduled_open or evidence.fails_to_open_concurrently
        self._stack = conclusion.stack
        self._shows_time = evidence.violation.guarantee is not None  # its leases end with time
        self._shows_remarks = evidence.trigger is Trigger.NONE  # otherwise they only repeat what the traces show
        self._arguments = [argument for call in evidence.calls for argument in call.operation.call.arguments]
        self._detailed = {*conclusion.calls, evidence.failing, evidence.stuck}
        if evidence.trigger is not Trigger.POWER_LOSS:  # that one hits the disk rather than the last call
            self._detailed.add(evidence.faulted)
        if evidence.trigger is Trigger.NONE:
            self._detailed.update(evidence.calls[-MAX_DETAILED_IN_SEQUENCE:])
        opening = evidence.opening
        self.shows_opening = (
            bool(opening.faults) or opening in self._detailed or not self._key_steps.isdisjoint(opening.steps)
        )
        self._detailed.add(opening)

    def is_detailed(self, call: TracedCall) -> bool:
        return call in self._detailed

    def entries_of(self, episode: Episode) -> list[Entry]:
        remarks = [Entry(Role.NOTE, remark.rstrip(":")) for remark in episode.remarks if self._shows_remarks]
        timed = [entry for call in episode.calls for entry in self._timed_entries(call)]
        timed += self._delays(episode.calls)
        if all(call.trace.started_ns for call in episode.calls):
            timed.sort(key=lambda pair: pair[0])
        return [*remarks, *(entry for _, entry in timed)]

    def _timed_entries(self, call: TracedCall) -> list[_Timed]:
        operation = call.operation
        if operation.call.function == WAIT:
            return [(call.trace.started_ns, Entry(Role.NOTE, f"{operation.call.arguments[0]:g} s pass"))]
        timed = self._beginnings(call)
        if self.is_detailed(call):
            timed += self._accesses(call)
        timed += self._effects(call)
        timed += self._faults(call)
        if self._shows_time and operation.seconds:
            timed.append((call.ended_ns, Entry(Role.NOTE, f"takes {operation.seconds:g} s", call.actor)))
        if event := call.preemption:
            timed.append((event.time_ns, Entry(Role.NOTE, "suspended", call.actor, self._locator.locate(event.stack))))
        if call.stuck_stack:
            timed.append((math.inf, Entry(Role.RESULT, "hangs", call.actor, self._locator.locate(call.stuck_stack))))
        elif _has_notable_result(operation):
            location = self._locator.locate(call.error_stack) if isinstance(operation.result, Raised) else None
            text = shorten(" ".join(outcome(operation)), TEXT_WIDTH)
            timed.append((call.ended_ns, Entry(Role.RESULT, text, call.actor, location)))
        return sorted(timed, key=lambda pair: pair[0])

    def _beginnings(self, call: TracedCall) -> list[_Timed]:
        """Return the start of a call. If the steps of its ``open`` are shown, that is a call of its own."""
        entry = Entry(Role.CALL, self._call_text(call), call.actor)
        shows_open = self.is_detailed(call) and any(step.in_open for step in self._informative_steps(call))
        if shows_open and call.opened_ns is not None:
            return [(call.trace.started_ns, Entry(Role.CALL, "open()", call.actor)), (call.opened_ns, entry)]
        return [(call.trace.started_ns, entry)]

    def _delays(self, calls: Sequence[TracedCall]) -> list[_Timed]:
        """Return the lock waits, and the automatic commits before which another call has run.

        Without these, each statement would seem to have taken effect when it was sent.
        """
        delays: list[_Timed] = []
        for call in filter(self.is_detailed, calls):
            others = [other for other in calls if other is not call]
            for step in call.own_steps:
                event = step.event
                if event.completed_ns is None:
                    continue
                if _run_between(others, event.time_ns, event.completed_ns):
                    delays.append((event.time_ns, Entry(Role.NOTE, "waits for a lock", call.actor)))
                if event.committed_ns and _run_between(others, event.completed_ns, event.committed_ns):
                    delays.append((event.committed_ns, Entry(Role.ACCESS, "COMMIT -- automatic", call.actor)))
        return delays

    def _call_text(self, traced: TracedCall) -> str:
        """Write a call. If a later one uses the object that it returns, give that object its name."""
        call = traced.operation.call
        if traced.stopped_in_open:
            return "open()"
        is_used = any(isinstance(argument, Ticket) and argument == call.ticket for argument in self._arguments)
        return f"{call.ticket!r} = {call}" if is_used and traced.operation.result is not None else str(call)

    def _effects(self, call: TracedCall) -> list[_Timed]:
        timed: list[_Timed] = []
        for event, effect in call.effects[:MAX_STEPS]:
            text = shorten(f"effect: {Secrets().conceal(without_scratch_path(str(effect)))}", TEXT_WIDTH)
            timed.append((event.time_ns, Entry(Role.ACCESS, text, call.actor, self._locator.locate(event.stack))))
        if left_out := call.effects[MAX_STEPS:]:
            timed.append((left_out[0][0].time_ns, Entry(Role.NOTE, counted(len(left_out), "more effect"), call.actor)))
        return timed

    def _faults(self, call: TracedCall) -> list[_Timed]:
        timed: list[_Timed] = []
        for event, fault in call.faults:
            actor = None if fault.trigger is Trigger.POWER_LOSS else call.actor
            # A connection fault is set up just before its request, but it reads better after it.
            is_about_request = fault.trigger is Trigger.CONNECTION_LOSS
            time_ns = _next_request_ns(call, event) if is_about_request else event.time_ns
            text = _with_short_names(fault.text) if fault.trigger is Trigger.POWER_LOSS else fault.text
            if fault.access:
                text += f": {access_text(fault.access)}"
            timed.append((time_ns, Entry(Role.FAULT, text, actor, self._locator.locate(event.stack))))
        return timed

    def _accesses(self, call: TracedCall) -> list[_Timed]:
        steps = self._informative_steps(call)
        chosen = self._choose_steps(call, steps)
        timed: list[_Timed] = []
        for (is_chosen, _), group in groupby(steps, key=lambda step: (step in chosen, step.in_open)):
            run = list(group)
            if is_chosen or len(run) == 1:  # a note would take as much room as a single step
                timed += [(step.time_ns, self._access_entry(call, step)) for step in run]
            else:
                timed.append((run[0].time_ns, Entry(Role.NOTE, f"{len(run)} more steps", call.actor)))
        return timed

    def _access_entry(self, call: TracedCall, step: TracedStep) -> Entry:
        text = access_text(step.access)
        if _is_polling(step):
            text += " (repeatedly)"
        return Entry(Role.ACCESS, text, call.actor, self._locator.locate(step.event.stack))

    def _informative_steps(self, call: TracedCall) -> list[TracedStep]:
        """Leave out ``open`` unless it matters, a driver's own queries, and a ``stat`` before opening that file."""
        open_matters = self._opens_race or any(step.in_open and step in self._key_steps for step in call.steps)
        steps = call.steps if open_matters else call.own_steps
        informative = []
        for step, following in zip(steps, [*steps[1:], None], strict=False):
            is_redundant = step.is_stat and following is not None and following.impact.reads == step.impact.reads
            if step in self._key_steps or not (is_redundant or _is_introspection(step)):
                informative.append(step)
        return informative

    def _choose_steps(self, call: TracedCall, steps: Sequence[TracedStep]) -> set[TracedStep]:
        """Choose the steps that are evidence, and then those closest to them, to a fault, or to the call's end."""
        anchors = [index for index, step in enumerate(steps) if step in self._key_steps]
        anchors += [index for index, step in enumerate(steps) if step.event.stack == self._stack][:1]
        for event, _ in call.faults:
            anchors.append(sum(step.time_ns < event.time_ns for step in steps))

        def distance(index: int) -> tuple[bool, int]:
            return steps[index] not in self._key_steps, min(abs(index - anchor) for anchor in anchors or [len(steps)])

        return {steps[index] for index in sorted(range(len(steps)), key=distance)[:MAX_STEPS]}


def _run_between(calls: Sequence[TracedCall], start_ns: int, end_ns: int) -> bool:
    """Return whether one of these calls sends a statement or an automatic commit between the two times."""
    times = [time_ns for call in calls for step in call.steps for time_ns in (step.time_ns, step.event.committed_ns)]
    return any(time_ns is not None and start_ns < time_ns < end_ns for time_ns in times)


def _has_notable_result(operation: Operation) -> bool:
    return operation.result is not None and operation.result is not INDETERMINATE


def _next_request_ns(call: TracedCall, event: Event) -> int:
    """Return the time of the last step in the request that follows an event."""
    later = [step for step in call.steps if step.time_ns > event.time_ns]
    request = later[:1]
    if request and request[0].impact.boundary is Boundary.BEGIN:
        same_line = list(takewhile(lambda step: step.event.stack == event.stack, later)) or request
        if isinstance(request[0].access, Command):  # a pipeline, from MULTI to EXEC
            request = [step for step in same_line if step.impact.boundary is Boundary.COMMIT][:1] or same_line
        else:  # perhaps an implicit BEGIN, which is sent with the first statement
            request = same_line[:2]
    return request[-1].time_ns if request else event.time_ns


def _is_introspection(step: TracedStep) -> bool:
    return isinstance(step.access, Statement) and _INTROSPECTION.search(step.access.sql) is not None


def _is_polling(step: TracedStep) -> bool:
    # A few repetitions of a statement say nothing, because SQLite reports it again for each of its triggers.
    return step.event.repeats >= (MIN_REPEATS_OF_POLLING if isinstance(step.access, Statement) else 1)
