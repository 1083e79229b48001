"""Explains a failing execution with a diagnostic, like those of the gate."""

from collections import defaultdict
from dataclasses import replace

from fencepost.base.call_sites import INSTALLED_PACKAGES, CallStack, raising_stack
from fencepost.base.text import shorten
from fencepost.findings import layout, styles
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.diagnostics import Diagnostic, Location
from fencepost.findings.kinds import Anomaly, Trigger
from fencepost.findings.remedies import remedy_for
from fencepost.findings.secrets import Secrets
from fencepost.races.anomalies import Conclusion, conclude, conclude_retry
from fencepost.races.differences import difference_of
from fencepost.races.observations import Observation
from fencepost.races.oracle import ExecutionVerdict, Oracle, Problem, SerialOracle, is_failed_assertion
from fencepost.races.pins import format_schedule
from fencepost.races.reports import Failure
from fencepost.races.secrets import secrets_of
from fencepost.races.timelines import Timeline
from fencepost.schedules.executions import ACTOR_NAMES
from fencepost.storage.database import Seed
from fencepost.storage.sql.dialects import SQLITE

NOTE_WIDTH = 300

_NAMED_BY_KIND = frozenset({Anomaly.CHECK_THEN_ACT, Anomaly.FAILED_RECOVERY, Anomaly.UNKNOWN})
_SERIAL_TRIGGERS = {Anomaly.SERIAL_FAILURE: Trigger.NONE, Anomaly.FAILED_RECOVERY: Trigger.KILL}


def explain(observation: Observation, oracle: Oracle, seed: Seed, *, is_retry: bool = False) -> Failure:
    catalog = seed.catalog
    execution = observation.execution
    verdict = oracle.verdict(observation)
    serial = oracle.references(observation.results)
    conclusion = conclude_retry(observation) if is_retry else conclude(observation, verdict, catalog, serial)
    anomaly = conclusion.anomaly
    secrets = secrets_of(seed, [observation, *serial])
    timeline = Timeline(observation, secrets, _adapter_of_library(observation))
    evidence = {time for statement in conclusion.evidence for time in (statement.began, statement.ended)}
    schedule = format_schedule(execution.schedule)

    notes = _notes(observation, verdict, secrets)
    if anomaly is Anomaly.LOST_UPDATE and conclusion.rests_on_stale_check:
        notes.append(f"the anomaly is a {anomaly}, but computing the value in the UPDATE would not fix it")
    difference = None
    if verdict.problem is Problem.NOT_SERIALIZABLE and isinstance(oracle, SerialOracle):
        difference = difference_of(observation, oracle, verdict.refused)
        if _may_differ_only_in_rowids(observation, oracle):
            notes.append("if the results differ only in who got which new id, this is no race: use check= instead")
        if oracle.masked:
            notes.append(f"masked as volatile: {', '.join(oracle.masked)}")

    layer = DataLayer.SQLITE if catalog.dialect is SQLITE else DataLayer.POSTGRESQL
    stack = conclusion.evidence[0].request.stack if conclusion.evidence else ()
    diagnostic = Diagnostic(
        kind=conclusion.kind,
        trigger=_SERIAL_TRIGGERS.get(anomaly, Trigger.CONCURRENCY),
        message=_message(conclusion),
        location=_location(observation, verdict, conclusion, timeline),
        actors=[f"actor {ACTOR_NAMES[actor]}" for actor in observation.results],
        timeline=timeline.entries(evidence),
        difference=difference,
        notes=notes,
        help=remedy_for(conclusion.kind, layer.with_orm(stack), anomaly=anomaly),
    )
    diagnostic = secrets.conceal_in(diagnostic)
    if anomaly not in _SERIAL_TRIGGERS:  # only now, since a long schedule looks like a token
        pin = f'to run this schedule first, pass schedule="{schedule}"'
        diagnostic = replace(diagnostic, notes=[*diagnostic.notes, pin])
    remarks = [*(layout.Remark("note", note) for note in diagnostic.notes), layout.help_remark(diagnostic)]
    text = styles.plain(layout.diagnostic_lines(diagnostic, remarks=remarks))
    return Failure(anomaly=anomaly.value, diagnostic=diagnostic.printable(), schedule=schedule, text=text)


def _adapter_of_library(observation: Observation) -> str | None:
    """Return the file of the actors if each makes only one call into an installed library, and otherwise None.

    With ``lambda: service.create_session("ann")``, every statement has that same line of the test. So the lines of the
    library say more, as they do for a check file.
    """
    own_stacks_by_actor: defaultdict[int, set[CallStack]] = defaultdict(set)
    for action in observation.execution.actions:
        stack = action.request.stack if action.request else ()
        if not stack:
            continue
        if INSTALLED_PACKAGES not in stack[0].path:
            return None  # the user's own code sends this statement
        own_stacks_by_actor[action.actor].add(tuple(site for site in stack if INSTALLED_PACKAGES not in site.path))

    if any(len(stacks) > 1 for stacks in own_stacks_by_actor.values()):
        return None
    paths = {site.path for (stack,) in own_stacks_by_actor.values() for site in stack}
    return paths.pop() if len(paths) == 1 else None


def _message(conclusion: Conclusion) -> str:
    """Name the anomaly, unless that would only repeat the kind, or distract from it."""
    if conclusion.anomaly in _NAMED_BY_KIND or conclusion.rests_on_stale_check:
        return conclusion.sentence
    return f"{conclusion.anomaly}: {conclusion.sentence}"


def _notes(observation: Observation, verdict: ExecutionVerdict, secrets: Secrets) -> list[str]:
    if verdict.problem is Problem.DEADLOCK:
        return ["the database cannot detect this, so Fencepost made the waiting statement fail"]
    if verdict.problem is Problem.BROKEN_INVARIANT:
        return [shorten(secrets.conceal(f"check {observation.broken_invariant}"), NOTE_WIDTH)]
    if verdict.problem is not Problem.UNEXPECTED_ERROR or verdict.actor is None:
        return []
    error = observation.error_of(verdict.actor)
    name = ACTOR_NAMES[verdict.actor]
    if is_failed_assertion(error):
        return [f"an assertion of {name} failed"]
    error_type = type(error).__name__
    return [f"no serial order raises {error_type}; if that is how {name} reports a conflict, add it to tolerate="]


def _may_differ_only_in_rowids(observation: Observation, oracle: SerialOracle) -> bool:
    normalizer = oracle.normalizer
    serial_rows = [normalizer.state(reference, ()) for reference in oracle.references(observation.results)]
    return normalizer.may_return_rowids(observation) and normalizer.state(observation, ()) in serial_rows


def _location(
    observation: Observation, verdict: ExecutionVerdict, conclusion: Conclusion, timeline: Timeline
) -> Location | None:
    if conclusion.evidence:
        return timeline.locate(conclusion.evidence[0].request.stack)
    error = None if verdict.actor is None else observation.error_of(verdict.actor)
    return timeline.locate(raising_stack(error)) if error else None
