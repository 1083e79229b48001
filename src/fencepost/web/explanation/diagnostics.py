"""Puts a harmful race or crash into words."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.base.call_sites import CallStack
from fencepost.base.text import one_line
from fencepost.findings.diagnostics import Diagnostic, Location
from fencepost.findings.kinds import Anomaly, Kind, Symptom, Trigger
from fencepost.findings.locations import location_of
from fencepost.findings.secrets import Secrets
from fencepost.races.anomalies import Conclusion, conclude
from fencepost.races.oracle import ExecutionVerdict, Problem
from fencepost.races.statements import Statement
from fencepost.web.data.findings import Consequence, Finding, FormerIdentity, Scenario, Trail
from fencepost.web.data.recordings import SESSION_TABLES, RecordedUnit
from fencepost.web.data.units import Delivery, Retry
from fencepost.web.data.writes import DirectCall, Use
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.call_sites import application_sites
from fencepost.web.execution.changes import ChangeType
from fencepost.web.execution.replayer import Replayer
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.advice import (
    advice_for_crash,
    advice_for_early_start,
    advice_for_race,
)
from fencepost.web.explanation.discrepancies import discrepancy, discrepancy_of_race
from fencepost.web.explanation.fixes.trials import LockTrials
from fencepost.web.explanation.headlines import (
    actors_of_race,
    headline_of_crash,
    headline_of_early_start,
    headline_of_race,
)
from fencepost.web.explanation.places import (
    FixSite,
    ReadWindow,
    find_window,
    former_places,
    place_of_crash,
    place_of_deadlock,
    place_of_early_start,
    place_of_race,
    steps_around,
)
from fencepost.web.explanation.timelines import RequestTimeline, crash_evidence, race_evidence
from fencepost.web.explanation.trails import trail_of
from fencepost.web.explanation.write_backs import is_unprotected_write_back
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.early_starts import EarlyTask, unseen_writes
from fencepost.web.scenarios.protection import writes_in
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.scenarios.rivals.contentions import Contention
from fencepost.web.triage.failures import failure_of
from fencepost.web.triage.harm import Harm, tables_of
from fencepost.web.triage.values import is_typed

# A request that fails has told its client, so it has not swallowed the error.
_UNHELPFUL = frozenset({Anomaly.UNKNOWN, Anomaly.SWALLOWED_ERROR})
_AFTER_STALE_CHECK = (Symptom.ACCEPTED_TWICE, Symptom.APPLIED_TWICE, Symptom.DUPLICATE_ROWS)
_EFFECT_KINDS = {
    Symptom.EFFECT_TWICE: Kind.DUPLICATE_EFFECT,
    Symptom.MAIL_TWICE: Kind.DUPLICATE_EFFECT,
    Symptom.EFFECT_BEFORE_COMMIT: Kind.ORPHANED_EFFECT,
    Symptom.EFFECT_LOST: Kind.LOST_EFFECT,
}


def conclude_race(
    run: RequestRun, serial: Sequence[RequestRun] = (), harm: Harm | None = None, window: ReadWindow | None = None
) -> Conclusion:
    """Name the anomaly of a race. A request may race on many tables, and only those that bear on the harm count."""
    relevant: set[str] = set()
    if harm and harm.symptom is Symptom.LOST_UPDATE:
        relevant = {harm.subject}
    elif harm and window and harm.symptom in _AFTER_STALE_CHECK:
        relevant = {harm.subject, *window.read.effects.tables}

    def matters(statement: Statement) -> bool:
        tables = statement.effects.tables
        return bool(tables & relevant) if relevant else tables.isdisjoint(SESSION_TABLES)

    verdict = ExecutionVerdict(Problem.NOT_SERIALIZABLE)
    refused = [each for each in run.statements if each.response.refusal and matters(each)]
    if harm and harm.symptom is Symptom.SERVER_ERROR and refused and (reason := refused[-1].response.refusal):
        verdict = ExecutionVerdict(Problem.FORBIDDEN_REFUSAL, refused[-1].actor, {refused[-1].actor: reason})
    orders = [each.observation for each in serial]
    return conclude(run.observation, verdict, run.testbed.seed.catalog, orders, matters)


def explain_race(
    race: HarmfulRace, scenario: Scenario, parts: Sequence[ActorPart], trials: LockTrials | None
) -> Finding:
    """Return the finding for a race.

    Call it while the testbed is still set, since it takes a few runs to find the stale read, and to try a lock.
    """
    harm, run = race.harm, race.run
    recordings = [part.replayer.recording for part in parts]
    failure = failure_of(run) if harm.is_exception else None
    lock_orders = failure.lock_orders if failure else ()
    window = None if lock_orders else find_window(race, scenario, parts)
    place = place_of_deadlock(lock_orders, race.baseline.alone) if lock_orders else place_of_race(race, window)
    conclusion = conclude_race(run, race.baseline.serial, harm, window)
    kind = _kind_of_race(race, conclusion)
    evidence = set() if conclusion.anomaly is Anomaly.UNKNOWN else race_evidence(conclusion)
    evidence |= {statement.began for order in lock_orders for statement in order}
    evidence |= _about(harm, run)
    timeline = RequestTimeline(run, race.baseline.serial)
    found = discrepancy_of_race(race)
    diagnostic = Diagnostic(
        kind=kind,
        trigger=Trigger.CONCURRENCY,
        message=headline_of_race(harm, timeline.secrets.conceal(found.phrase), failure, scenario, recordings),
        location=place.location,
        excerpts=place.excerpts,
        actors=actors_of_race(scenario, recordings),
        timeline=timeline.entries(evidence),
        difference=found.difference,
        notes=[
            *_notes_on_invariant(run.violations.get(harm.invariant)),
            *_notes_on_place(place),
            *_notes_on_overlap(*recordings),
        ],
        help=advice_for_race(race, scenario, kind, conclusion.anomaly, window, trials),
    )
    finding = _finding(harm, scenario, recordings, diagnostic, run, timeline.secrets, window)
    return replace(
        finding,
        consequence=found.consequence,
        short_timeline=timeline.short_entries(evidence | _stale_reads(window, run)),
        background=[one_line(timeline.secrets.conceal(note)) for note in _notes_on_cause(kind, conclusion)],
        former=_former_identities(harm, [*race.baseline.alone, run, *race.baseline.serial]),
        direct_calls=_direct_calls(recordings, race.baseline.alone, window),
        is_write_back=scenario is Scenario.PAIR and window is not None and is_unprotected_write_back(race, window),
    )


def explain_crash(crash: HarmfulCrash, recording: RecordedUnit) -> Finding:
    harm, run = crash.harm, crash.run
    kind = _EFFECT_KINDS.get(harm.symptom, Kind.PARTIAL_WRITE)
    reference = crash.reference or (crash.twice if harm.symptom is Symptom.BROKEN else crash.once)
    steps = steps_around(crash)
    place = place_of_crash(crash, steps)
    evidence = crash_evidence(run) | _about(harm, run)
    timeline = RequestTimeline(run, [crash.once, crash.twice], recording.delivery.retry)
    found = discrepancy(harm, run, reference, "a run without a crash")
    diagnostic = Diagnostic(
        kind=kind,
        trigger=Trigger.KILL,
        message=headline_of_crash(harm, timeline.secrets.conceal(found.phrase), recording),
        location=place.location,
        excerpts=place.excerpts,
        actors=[recording.kind.value, "retry"],
        timeline=timeline.entries(evidence),
        difference=found.difference,
        notes=_notes_on_invariant(crash.complaint) + _notes_on_place(place) + _notes_on_retry(recording.delivery),
        help=advice_for_crash(crash, kind, recording.orm),
    )
    finding = _finding(harm, Scenario.CRASH, [recording], diagnostic, run, timeline.secrets)
    return replace(
        finding,
        consequence=found.consequence,
        short_timeline=timeline.short_entries(evidence),
        former=_former_identities(harm, [crash.once, run]),
        direct_calls=_direct_calls([recording], [crash.once], window=None),
        lost_inserts=_lost_inserts(crash, recording),
    )


def explain_early_start(race: HarmfulRace, task: EarlyTask, recording: RecordedUnit) -> Finding:
    """Return the finding for a task that starts early. The line to fix is the one that enqueues the task."""
    harm, run = race.harm, race.run
    outcome = run.results[1].response
    error = outcome.error if outcome and harm.symptom is Symptom.SERVER_ERROR else ""
    place = place_of_early_start(task, race.baseline.alone[0])
    reads = [each.began for each in run.statements if each.actor == 1 and each.effects.regions]
    evidence = {task.steps - 1, *(reads[-1:] if error else reads[:1]), *_about(harm, run)}
    evidence |= {each.began for each in unseen_writes(task, run)[:1]}
    timeline = RequestTimeline(run, race.baseline.serial)
    found = discrepancy(harm, run, race.baseline.serial[0], "a later start")
    diagnostic = Diagnostic(
        kind=Kind.RACE_CONDITION,
        trigger=Trigger.CONCURRENCY,
        message=headline_of_early_start(
            harm, timeline.secrets.conceal(found.phrase), error, task.queued.name, recording
        ),
        location=place.location,
        excerpts=place.excerpts,
        actors=[recording.kind.value, "enqueued task"],
        timeline=timeline.entries(evidence),
        difference=found.difference,
        notes=[
            *_notes_on_invariant(run.violations.get(harm.invariant)),
            "a worker may start a task as soon as it is in the queue, and does not see what is not committed",
        ],
        help=advice_for_early_start(recording.orm),
    )
    finding = _finding(harm, Scenario.EARLY_START, [recording], diagnostic, run, timeline.secrets)
    return replace(finding, consequence=found.consequence, short_timeline=timeline.short_entries(evidence))


def with_notes_on_contention(finding: Finding, contention: Contention) -> Finding:
    """Say how the second request and the rows differ from those of the test."""
    notes = list(finding.diagnostic.notes)
    if contention.rival and contention.scenario is Scenario.TWO_USERS:  # the headline says that much
        finding = replace(finding, background=[*finding.background, contention.rival.description])
    elif contention.rival:
        notes.append(contention.rival.description)
    if contention.scarcity:
        notes.append(f"this ran with {contention.scarcity}, so that there is enough for only one request")
    if contention.scarcity and finding.consequence is not Consequence.STAYS_BROKEN:
        finding = replace(finding, consequence=Consequence.BEYOND_LOWERED_LIMIT)
    return replace(finding, contention=contention.name, diagnostic=replace(finding.diagnostic, notes=notes))


def with_note_on_rows(finding: Finding, parts: Sequence[ActorPart], host: Replayer) -> Finding:
    host_name = "A" if parts[0].replayer is host else "B"
    note = f"both ran on the rows that {host_name} has found in {host.recording.test}"
    return replace(finding, background=[*finding.background, note])


def _innermost_line(statement: Statement) -> Location | None:
    sites = application_sites(statement.request.stack)
    return location_of(sites[0]) if sites else None


def _notes_on_overlap(first: RecordedUnit, second: RecordedUnit) -> list[str]:
    rule = first.delivery.overlap_rule
    if not rule or first.endpoint != second.endpoint:
        return []
    return [f"{rule}; if this one never overlaps, add `{first.endpoint}` to the ini option fencepost_exclusive"]


def _notes_on_retry(delivery: Delivery) -> list[str]:
    if delivery.retry is Retry.AFTER_EXCEPTION:
        return ["the task is retried after an exception of any type, such as that of a lost connection"]
    return [delivery.retry_rule] if delivery.retry_rule else []


def _notes_on_invariant(complaint: str | None) -> list[str]:
    return [f"the invariant {complaint}"] if complaint else []


def _former_identities(harm: Harm, runs: Sequence[RequestRun]) -> list[FormerIdentity]:
    subject = harm.former_subject or harm.subject
    return [FormerIdentity(location, subject) for location in former_places(replace(harm, subject=subject), runs)]


def _direct_calls(
    recordings: Sequence[RecordedUnit], alone: Sequence[RequestRun], window: ReadWindow | None
) -> list[DirectCall]:
    stale_tables = {table.lower() for table in window.read.effects.tables} if window else set()
    calls = []
    for recording, run in zip(recordings, alone, strict=True):
        if recording.is_discovered:
            writes = frozenset(use for use, _ in writes_in(run))
            stale = frozenset(use for use in writes if use.table.lower() in stale_tables)
            calls.append(DirectCall(recording.endpoint, stale or writes))
    return calls


def _lost_inserts(crash: HarmfulCrash, recording: RecordedUnit) -> frozenset[Use]:
    missing = crash.harm.missing
    has_input = any(is_typed(*cell, recording.typed_words) for row in missing for cell in row.content.items())
    if crash.harm.extra or has_input or any(change.verb is not ChangeType.INSERT for change in missing):
        return frozenset()
    return frozenset(use.innermost for use, _ in writes_in(crash.once) if use.table in tables_of(missing))


def _notes_on_place(place: FixSite) -> list[str]:
    if place.location is not None:
        return []
    return ["only code of libraries takes part in this; override it, or wrap it, for this endpoint"]


def _finding(
    harm: Harm,
    scenario: Scenario,
    recordings: Sequence[RecordedUnit],
    diagnostic: Diagnostic,
    run: RequestRun,
    secrets: Secrets,
    window: ReadWindow | None = None,
) -> Finding:
    stale_read = _innermost_line(window.read) if window else None
    trail = _trail_of_window(window) if window else trail_of(diagnostic.location, _stacks_of(run))
    return Finding(
        symptom=harm.symptom,
        scenario=scenario,
        subject=harm.subject,
        affects=frozenset(map(one_line, harm.affects)),
        rule=harm.rule,
        evidence=harm.proof.evidence if harm.proof else None,
        is_exception=harm.is_exception,
        endpoints=list(dict.fromkeys(recording.endpoint for recording in recordings)),
        guilty_endpoint=recordings[window.actor].endpoint if window else "",
        test=recordings[0].test,
        other_test=next((each.test for each in recordings if each.test != recordings[0].test), ""),
        follower_test=harm.follower_test,
        diagnostic=secrets.conceal_in(diagnostic).printable(),
        stale_read=stale_read,
        trail=trail,
        schedule=run.execution.schedule,
    )


def _trail_of_window(window: ReadWindow) -> Trail:
    read = window.read
    steps = {"read": read.request.stack, "act": window.act.stack}
    trail = trail_of(window.place.location, _stacks_of(window.alone), **steps, tables=read.effects.tables)
    return replace(trail, former=_trail_of_window(window.former)) if window.former else trail


def _stacks_of(run: RequestRun) -> list[CallStack]:
    return [action.request.stack for action in run.execution.actions if action.request]


def _kind_of_race(race: HarmfulRace, conclusion: Conclusion) -> Kind:
    """Return the kind of bug behind a race.

    A request may have races that do no harm, so the symptom goes before the pattern of its statements.
    """
    symptom = race.harm.symptom
    if symptom is Symptom.LOST_UPDATE:
        return Kind.LOST_UPDATE
    # As in the gate, an effect is the cause only if the responses are correct.
    if symptom in _AFTER_STALE_CHECK or race.baseline.accepts_too_many(race.run):
        return Kind.CHECK_THEN_ACT
    if symptom in (Symptom.HALF_DONE, Symptom.LEFTOVERS):
        return Kind.PARTIAL_WRITE
    return _EFFECT_KINDS.get(symptom, Kind.RACE_CONDITION if conclusion.anomaly in _UNHELPFUL else conclusion.kind)


def _notes_on_cause(kind: Kind, conclusion: Conclusion) -> list[str]:
    if conclusion.anomaly in _UNHELPFUL:
        return []
    if conclusion.kind is kind and not kind.is_general:
        return [f"the cause is {kind}: {conclusion.sentence}"]
    return [conclusion.sentence]


def _about(harm: Harm, run: RequestRun) -> set[int]:
    """Return the indexes of the actions that make the effect, or else of each actor's first write of the table."""
    if harm.effect is not None:
        actions = enumerate(run.execution.actions)
        return {index for index, action in actions if action.request and action.request.stack == harm.effect.stack}
    writes = [each for each in run.statements if harm.subject in each.effects.written_tables]
    return set({statement.actor: statement.began for statement in reversed(writes)}.values())


def _stale_reads(window: ReadWindow | None, run: RequestRun) -> set[int]:
    """Return the index at which each actor first makes the read of a window."""
    if window is None:
        return set()
    stack = window.read.request.stack
    tables = window.read.effects.tables
    reads = [each for each in run.statements if each.request.stack == stack and each.effects.tables == tables]
    return set({statement.actor: statement.began for statement in reversed(reads)}.values())
