"""Chooses the invariant of a regression test. It covers only the harm of the finding, so that any usual fix passes."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from fencepost.findings.kinds import Symptom
from fencepost.races.pins import format_schedule
from fencepost.races.values import error_text
from fencepost.web.data.findings import Finding
from fencepost.web.data.options import Options
from fencepost.web.data.results import Results
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.replayer import Replayer
from fencepost.web.execution.testbed import Testbed
from fencepost.web.explanation.regression_tests.layout import quoted
from fencepost.web.explanation.regression_tests.probes import RunPlan, count_effects, find_probe, has_committed_all
from fencepost.web.explanation.regression_tests.source import FIXTURE, Source
from fencepost.web.scenarios.crashes import HarmfulCrash, correct_after_crash
from fencepost.web.scenarios.early_starts import EarlyTask
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.scenarios.rivals.contentions import Contention, scarce_name
from fencepost.web.triage.baseline import SerialBaseline

BUDGET = 100
"""The schedules of a regression test. Each costs two processes, so the default of ``race`` would take too long."""

Order = tuple[int, ...]

_CONDITIONS = (
    "not first.is_accepted and not second.is_accepted",
    "first.is_accepted != second.is_accepted",
    "first.is_accepted and second.is_accepted",
)
"""The condition of a check, by the number of requests that are accepted."""


@dataclass(frozen=True)
class Participants:
    """The two requests of a race, and where its rows come from."""

    parts: Sequence[ActorPart]
    origin: Replayer
    """The request that has found those rows in its test."""
    contention: Contention | None = None
    is_aligned: bool = False
    """Whether those rows stand for others that the other request has found."""


class NoInvariant(Exception):
    """Nothing simple tells the harmful run from the correct ones."""


class RegressionTestWriter:
    """Attaches regression tests to findings. Call its methods while the testbed of the finding is still set."""

    def __init__(self, copy: Copy, options: Options, results: Results) -> None:
        self._copy = copy
        self._options = options
        self._results = results

    def for_race(self, finding: Finding, race: HarmfulRace, participants: Participants) -> Finding:
        return self._attach(finding, race.run.testbed, lambda source: self._write_race(source, race, participants))

    def for_crash(self, finding: Finding, crash: HarmfulCrash) -> Finding:
        return self._attach(finding, crash.run.testbed, lambda source: self._write_crash(source, crash))

    def for_early_start(self, finding: Finding, race: HarmfulRace, task: EarlyTask) -> Finding:
        def write(source: Source) -> None:
            name = source.add_request(race.baseline.recording)
            source.add_expression(f"{FIXTURE}.check_early_start({name}, {task.queued.name!r})")

        return self._attach(finding, race.run.testbed, write)

    def _attach(self, finding: Finding, testbed: Testbed, write: Callable[[Source], None]) -> Finding:
        if not finding.is_harmful:
            return finding
        source = Source(finding, self._options.settings)
        try:
            write(source)
            return replace(finding, regression_test=source.text())
        except NoInvariant:
            note = "this has no regression test, because no simple query or count tells its outcome from a correct one"
            return replace(finding, background=[*finding.background, note])
        except Exception as error:  # noqa: BLE001 - a finding must not be lost over its test
            reason = f"writing that test has failed ({error_text(error)})"
            testbed.seed.restore(testbed.seed.contents)
        self._results.caveats.add(f"a finding at {finding.endpoints[0]} has no regression test, because {reason}")
        return finding

    def _write_race(self, source: Source, race: HarmfulRace, participants: Participants) -> None:
        names = _add_requests(source, participants)
        schedule = tuple(actor for actor in race.run.execution.schedule if actor < len(names))
        if race.harm.invariant:
            violation = source.add_invariant(race.harm.invariant)
            source.begin_check("")
            source.assign("complaint", f"{violation}()")
            source.add_assertion("complaint is None", "complaint")
        elif race.harm.is_exception:
            source.begin_check("first, second")
            source.assign("error", "first.error or second.error")
            source.add_assertion("not error", "error")
        elif race.harm.effect is not None:
            _check_effects_of_race(source, race)
        else:
            self._check_rows_of_race(source, race, RunPlan(participants.parts, schedule), names)
        source.end_check()
        arguments = f"check=check, schedule={format_schedule(schedule)!r}, budget={BUDGET}"
        source.add_race(f"{', '.join(names)}, {arguments}")

    def _check_rows_of_race(self, source: Source, race: HarmfulRace, harmful: RunPlan, names: Sequence[str]) -> None:
        baseline = race.baseline.literal
        accepted = sum(baseline.accepted(race.run))
        orders = _correct_orders(baseline, accepted)
        if names[0] == names[1]:
            orders = list(dict.fromkeys((0,) * len(order) for order in orders))
        correct = [RunPlan([harmful.parts[actor] for actor in order]) for order in orders]
        if probe := find_probe(self._copy, race.harm, race.run, harmful, correct):
            query = source.add_probe(probe)
            serial = [[names[actor] for actor in order] for order in orders]
            _check_query(source, query, serial, "first, second", _CONDITIONS[accepted])
        elif accepted == len(names) and baseline.refuses_second:
            source.begin_check("first, second")
            source.add_assertion(f"not ({_CONDITIONS[accepted]})", quoted("accepted twice"))
        else:
            raise NoInvariant

    def _write_crash(self, source: Source, crash: HarmfulCrash) -> None:
        crashing, retry = crash.parts
        name = retry_name = source.add_request(crashing.replayer.recording)
        if retry.delay_s:
            retry_name = "retry"
            source.assign("retry", f"{name}.later(seconds={retry.delay_s:g})")
        if crash.harm.invariant:
            violation = source.add_invariant(crash.harm.invariant)
            source.begin_block(f"for crash in {name}.crashes()")
            source.add(f"assert {violation}.after(crash) is None")
            source.add(f"assert {violation}.after(crash, {retry_name}) is None")
            return
        if crash.harm.effect is not None:
            _check_effects_of_crash(source, crash)
        else:
            self._check_rows_of_crash(source, crash, name)
        source.end_check()
        source.begin_block(f"for crash in {name}.crashes()")
        source.add_race(f"crash, retry={retry_name}, check=check")

    def _check_rows_of_crash(self, source: Source, crash: HarmfulCrash, name: str) -> None:
        part = ActorPart(crash.parts[0].replayer)
        correct = [RunPlan(parts) for parts in correct_after_crash(part)]
        if probe := find_probe(self._copy, crash.harm, crash.run, RunPlan(crash.parts), correct):
            query = source.add_probe(probe)
            _check_query(source, query, [[name] * len(plan.parts) for plan in correct], "crashed, retried")
        elif crash.run.outlines[1] not in crash.twice.outlines:
            usual = list(dict.fromkeys(crash.twice.outlines))
            source.begin_check("crashed, retried")
            source.add_expression(repr(usual), before="assert retried.response in ")
        else:
            raise NoInvariant


def _add_requests(source: Source, participants: Participants) -> list[str]:
    """Return the variable of each part."""
    recording = participants.origin.recording
    if contention := participants.contention:
        if contention.rival:
            return source.add_rivals(recording, contention.rival, scarce_name(contention))
        return [source.add_request(recording, scarce_name(contention))] * 2
    recordings = [part.replayer.recording for part in participants.parts]
    if participants.is_aligned or any(each.is_refused for each in recordings):
        return source.add_pair(recordings)
    replayers = dict.fromkeys([participants.origin, *(part.replayer for part in participants.parts)])
    if len(replayers) > 1:
        source.add("# The race begins with the rows that the first of these requests has found.")
    names = {replayer: source.add_request(replayer.recording) for replayer in replayers}
    return [names[part.replayer] for part in participants.parts]


def _correct_orders(baseline: SerialBaseline, accepted: int) -> list[Order]:
    """Return the serial runs that may explain a race in which so many requests are accepted."""
    both: list[Order] = [(0, 1), (1, 0)]
    if accepted == 0:
        return [()]
    if accepted == 1:
        return [(0,), (1,), *(both if baseline.refuses_second else [])]
    return both


def _check_query(
    source: Source, query: str, orders: Sequence[Sequence[str]], parameters: str, condition: str = ""
) -> None:
    """Add a variable with the correct values of a query, and a check that compares with it."""
    values = [f"{query}.after({', '.join(order)})" for order in orders]
    if len(values) == 1:
        source.assign("expected", values[0])
        comparison, wanted = "actual == expected", "{expected}"
    else:
        source.assign("allowed", f"[{', '.join(values)}]")
        comparison, wanted = "actual in allowed", "in {allowed}"
    source.begin_check(parameters, condition)
    source.assign("actual", f"{query}()")
    source.add_assertion(comparison, f'f"{query} is {{actual}}, not {wanted}"')


def _check_effects_of_race(source: Source, race: HarmfulRace) -> None:
    name, baseline = race.harm.subject, race.baseline
    actual = count_effects(name, race.run.effect_calls)
    serial = max(count_effects(name, run.effect_calls) for run in baseline.serial)
    alone = max(count_effects(name, run.effect_calls) for run in baseline.alone)
    if actual > serial:
        source.begin_check("first, second")
        _assert_at_most(source, serial, name, "first, second")
    elif actual > alone and sum(baseline.accepted(race.run)) == 1:
        source.begin_check("first, second", _CONDITIONS[1])
        _assert_at_most(source, alone, name, "first, second")
    else:
        raise NoInvariant


def _check_effects_of_crash(source: Source, crash: HarmfulCrash) -> None:
    name = crash.harm.subject
    if crash.harm.symptom is Symptom.EFFECT_BEFORE_COMMIT:
        source.begin_check("crashed, retried", "crashed.was_rolled_back")
        _assert_at_most(source, 0, name, "crashed", "before the commit")
        return
    limit = count_effects(name, crash.once.effect_calls)
    if count_effects(name, crash.run.effect_calls) <= limit:
        raise NoInvariant
    # After the last commit, the retry may count as a second request, as it would if only the response had been lost.
    crashing, _ = crash.parts
    is_automatic = crashing.replayer.recording.delivery.retry.is_automatic
    applies_to_all = is_automatic or has_committed_all(crash.once, crashing.crashes_after or 0)
    condition = "" if applies_to_all else "not crashed.has_committed_all"
    source.begin_check("crashed, retried", condition)
    _assert_at_most(source, limit, name, "crashed, retried")


def _assert_at_most(source: Source, limit: int, name: str, results: str, complaint: str = "too often") -> None:
    source.assign("count", f"{FIXTURE}.count_effects({name!r}, {results})")
    source.add_assertion(f"count <= {limit}" if limit else "count == 0", quoted(f"`{name}` happens {complaint}"))
