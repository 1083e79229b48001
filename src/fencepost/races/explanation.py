"""Explains a failing execution with a diagnostic, like those of the gate."""

from dataclasses import replace

from fencepost.base.text import shorten
from fencepost.findings import layout, styles
from fencepost.findings.diagnostics import Diagnostic, Location
from fencepost.findings.kinds import Trigger
from fencepost.program.call_sites import raising_stack
from fencepost.races.anomalies import Anomaly, Conclusion, conclude, conclude_retry
from fencepost.races.differences import difference_of
from fencepost.races.observations import Observation
from fencepost.races.oracle import Oracle, Problem, SerialOracle, Verdict, is_failed_assertion
from fencepost.races.pins import format_schedule
from fencepost.races.reports import Failure
from fencepost.races.secrets import Secrets
from fencepost.races.timelines import Timeline
from fencepost.schedules.executions import ACTOR_NAMES
from fencepost.storage.database import Seed
from fencepost.storage.sql.dialects import SQLITE

NOTE_WIDTH = 300

_NAMED_BY_KIND = frozenset({Anomaly.CHECK_THEN_ACT, Anomaly.FAILED_RECOVERY, Anomaly.UNKNOWN})
_SERIAL_TRIGGERS = {Anomaly.SERIAL_FAILURE: Trigger.NONE, Anomaly.FAILED_RECOVERY: Trigger.KILL}
_HELP = {
    Anomaly.LOST_UPDATE: "read the row with SELECT ... FOR UPDATE, or compute the new value in the UPDATE itself",
    Anomaly.STALE_SUBQUERY: "add FOR UPDATE SKIP LOCKED to the subquery, or repeat its condition in the outer WHERE",
    Anomaly.CHECK_THEN_ACT: "read the rows with SELECT ... FOR UPDATE, or move the condition into the write's WHERE",
    Anomaly.WRITE_SKEW: "lock all rows that the decision reads with SELECT ... FOR UPDATE, or retry at SERIALIZABLE",
    Anomaly.PREDICATE_WRITE_SKEW: "add a unique constraint, lock a common parent row first, or retry at SERIALIZABLE",
    Anomaly.READ_SKEW: "run all reads in a single statement, or in one REPEATABLE READ transaction",
    Anomaly.PHANTOM_READ: "run all reads in a single statement, or in one REPEATABLE READ transaction",
    Anomaly.INTERMEDIATE_READ: "make all writes in one transaction",
    Anomaly.PARTIAL_COMMIT: "make all writes in one transaction, and roll it back on any exception",
    Anomaly.SWALLOWED_ERROR: "retry the whole transaction, or let the caller know that it has failed",
    Anomaly.UNHANDLED_REFUSAL: "catch the error and retry the transaction, or take locks first, and in one order",
    Anomaly.DEADLOCK: "take all locks in the same order, also those in memory, and end every transaction",
    Anomaly.FAILED_RECOVERY: "write in one transaction, and cause effects after its commit or with an idempotency key",
    Anomaly.SERIAL_FAILURE: "fix the code, the seed or the check, so that every serial order passes",
    Anomaly.UNKNOWN: "make each actor atomic, with one transaction and a lock, or state what must hold with check=",
}
_BEGIN_IMMEDIATE = "read and write in one transaction that starts with BEGIN IMMEDIATE, or in a single statement"
_HELP_FOR_SQLITE = {
    Anomaly.LOST_UPDATE: _BEGIN_IMMEDIATE,
    Anomaly.STALE_SUBQUERY: _BEGIN_IMMEDIATE,
    Anomaly.CHECK_THEN_ACT: _BEGIN_IMMEDIATE,
    Anomaly.WRITE_SKEW: _BEGIN_IMMEDIATE,
    Anomaly.PREDICATE_WRITE_SKEW: _BEGIN_IMMEDIATE,
    Anomaly.READ_SKEW: "run all reads in one transaction, or in a single statement",
    Anomaly.PHANTOM_READ: "run all reads in one transaction, or in a single statement",
}


def explain(observation: Observation, oracle: Oracle, seed: Seed, *, is_retry: bool = False) -> Failure:
    catalog = seed.catalog
    execution = observation.execution
    verdict = oracle.verdict(observation)
    conclusion = conclude_retry(observation) if is_retry else conclude(observation, verdict, catalog)
    anomaly = conclusion.anomaly
    timeline = Timeline(observation)
    evidence = {time for statement in conclusion.evidence for time in (statement.began, statement.ended)}
    schedule = format_schedule(execution.schedule)

    notes = _notes(observation, verdict)
    difference = None
    if verdict.problem is Problem.NOT_SERIALIZABLE and isinstance(oracle, SerialOracle):
        difference = difference_of(observation, oracle, verdict.refused)
        if _may_differ_only_in_rowids(observation, oracle):
            notes.append("if the results differ only in who got which new id, this is no race: use check= instead")
        if oracle.masked:
            notes.append(f"masked as volatile: {', '.join(oracle.masked)}")

    diagnostic = Diagnostic(
        kind=anomaly.kind,
        trigger=_SERIAL_TRIGGERS.get(anomaly, Trigger.CONCURRENCY),
        message=conclusion.sentence if anomaly in _NAMED_BY_KIND else f"{anomaly}: {conclusion.sentence}",
        location=_location(observation, verdict, conclusion, timeline),
        actors=[f"actor {ACTOR_NAMES[actor]}" for actor in observation.results],
        timeline=timeline.entries(evidence),
        difference=difference,
        notes=notes,
        help=(_HELP | _HELP_FOR_SQLITE if catalog.dialect is SQLITE else _HELP)[anomaly],
    )
    serial = oracle.references(observation.results) if isinstance(oracle, SerialOracle) else []
    diagnostic = Secrets.of(seed, [observation, *serial]).conceal_in(diagnostic)
    if anomaly not in _SERIAL_TRIGGERS:  # only now, since a long schedule looks like a token
        pin = f'to run this schedule first, pass schedule="{schedule}"'
        diagnostic = replace(diagnostic, notes=[*diagnostic.notes, pin])
    remarks = [*(layout.Remark("note", note) for note in diagnostic.notes), layout.help_remark(diagnostic)]
    text = styles.plain(layout.diagnostic_lines(diagnostic, remarks=remarks))
    return Failure(anomaly=anomaly.value, diagnostic=diagnostic.printable(), schedule=schedule, text=text)


def _notes(observation: Observation, verdict: Verdict) -> list[str]:
    if verdict.problem is Problem.DEADLOCK:
        return ["the database cannot detect this, so Fencepost made the waiting statement fail"]
    if verdict.problem is Problem.BROKEN_INVARIANT:
        return [shorten(f"check {observation.broken_invariant}", NOTE_WIDTH)]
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
    observation: Observation, verdict: Verdict, conclusion: Conclusion, timeline: Timeline
) -> Location | None:
    if conclusion.evidence:
        return timeline.locate(conclusion.evidence[0].request.stack)
    error = None if verdict.actor is None else observation.error_of(verdict.actor)
    return timeline.locate(raising_stack(error)) if error else None
