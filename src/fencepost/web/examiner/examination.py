"""Takes one request through all scenarios, or races two different requests.

That is done in stages, between which the examiner turns to other requests. The copy then has other rows, so a stage
never ends within the context of a testbed.
"""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from fencepost.base.text import one_line
from fencepost.races.secrets import secrets_of
from fencepost.schedules.executions import Inconclusive
from fencepost.web.data.edits import Remedy
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.jobs import NoteCause, Review
from fencepost.web.data.obstacles import InternalFailure, NotExamined, Unstaged
from fencepost.web.data.options import Options
from fencepost.web.data.results import Competition, EndpointResult, Exploration, Results, Skip, pair_of
from fencepost.web.data.retests import Conduct
from fencepost.web.data.rules import Rule
from fencepost.web.data.units import Retry
from fencepost.web.examiner.conduct import note_conduct
from fencepost.web.examiner.notes import Note, is_open
from fencepost.web.examiner.obstacles import as_obstacle
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.preparation import (
    hidden_commit_of,
    omission_of,
    omitted_writes,
    resuming,
    testbed_with,
    usual_testbed,
    wrong_types_of,
)
from fencepost.web.execution.replayer import Replayer
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.explanation.diagnostics import (
    explain_crash,
    explain_early_start,
    explain_race,
    with_note_on_rows,
    with_notes_on_contention,
)
from fencepost.web.explanation.fixes import proposals
from fencepost.web.explanation.fixes.trials import LockTrials
from fencepost.web.explanation.regression_tests.writer import Participants, RegressionTestWriter
from fencepost.web.scenarios.crashes import HarmfulCrash, explore_crashes
from fencepost.web.scenarios.early_starts import EarlyTask, early_tasks, start_early
from fencepost.web.scenarios.followers import Followers
from fencepost.web.scenarios.pairs.staging import require_rivalry, staged
from fencepost.web.scenarios.pairs.survey import footprint_of
from fencepost.web.scenarios.protection import examined_run
from fencepost.web.scenarios.races import HarmfulRace, RequestRace
from fencepost.web.scenarios.readers import Reader
from fencepost.web.scenarios.rivals.contentions import Contention, UnfitContention, prepared_contention
from fencepost.web.scenarios.rivals.worklist import Worklist

FIRST_SCHEDULES = 3
"""How many schedules a request gets before the others have had theirs."""


class Examination:
    """The scenarios of one job. It adds to ``results`` as it goes, so that an obstacle loses no finding."""

    def __init__(
        self, copy: Copy, options: Options, results: Results, followers: Followers, *, is_retest: bool = False
    ) -> None:
        self.footprint: Footprint | None = None
        """The footprint of the request, once its first stage has ended."""
        self.open_notes: dict[NoteCause, Note[Any]] = {}
        """The most promising note of each cause."""
        self.conduct = Conduct()
        self._copy = copy
        self._options = options
        self._results = results
        self._followers = followers
        is_reported = not is_retest and options.focus is None
        self._tests = RegressionTestWriter(copy, options, results) if is_reported else None
        self._trials = LockTrials(followers) if is_reported and not options.tries_fixes else None

    def examine(self, replayer: Replayer) -> Iterator[None]:
        """Take a request through all scenarios, and yield between the stages.

        A request that this run does not explore, such as one of another shard, gets the first stage without schedules.
        """
        part = ActorPart(replayer)
        participants = Participants([part, part], replayer)
        result = self._result_of(part)
        recording = replayer.recording
        explores = partial(self._options.explores, recording)
        has_races = explores(Scenario.DOUBLE_SUBMIT, Scenario.RIVAL)  # the rivals depend on what a double submit shows
        race = None
        with usual_testbed(self._copy, part, self._options.declarations) as (testbed, once):
            self._note_shortcomings(part, once)
            self.footprint = footprint_of(once)
            self._note_conduct(testbed, [part, part], Scenario.DOUBLE_SUBMIT)
            if self._options.focus is None or explores():  # otherwise its footprint and its writes are enough
                race = self._prepare_double_submit(testbed, part, once)
            if race and has_races:
                self._report(self._explore(race, part, FIRST_SCHEDULES), race.scenario, participants)
        result.examined_requests += 1
        result.examined_tests.add(one_line(recording.test))
        result.examined_writes |= recording.writes - omitted_writes(once, part)
        self._results.examined_runs.append(examined_run(once, recording))  # only now, since it vouches for its writes
        yield
        if not explores():
            return

        with resuming(self._copy, testbed):
            if race and has_races and not race.is_finished:
                result.explorations.pop()  # that of the first stage, which the next one includes
                self._report(self._explore(race, part), race.scenario, participants)
            if explores(Scenario.CRASH):
                self._crash(testbed, part, once, race.baseline.serial[0] if race else testbed.run(part, part))
            for task in early_tasks(once) if explores(Scenario.EARLY_START) else ():
                self._start_early(part, once, task)

        if race is not None and explores(Scenario.RIVAL):
            yield from self._race_on_other_rows(part, race)

    def survey(self, replayer: Replayer) -> Footprint:
        with usual_testbed(self._copy, ActorPart(replayer), self._options.declarations) as (testbed, once):
            self._note_conduct(testbed, [ActorPart(replayer)], Scenario.DOUBLE_SUBMIT)
            if replayer.recording.is_partner:  # it must still vouch for a function whose test has changed
                self._results.examined_runs.append(examined_run(once, replayer.recording))
            return footprint_of(once)

    def examine_pair(self, first: Replayer, second: Replayer, *, is_rivalry: bool = False) -> None:
        """Race two different requests. Raise ``Unstaged`` if they cannot be raced."""
        declarations = self._options.declarations
        delivery = declarations.delivery_of(first.recording)
        if first.recording.endpoint == second.recording.endpoint and not delivery.may_overlap:
            raise Unstaged(delivery.overlap_rule)
        with staged(self._copy, [ActorPart(first), ActorPart(second)], declarations) as pair:
            if is_rivalry:
                require_rivalry(pair)
            self._note_conduct(pair.testbed, pair.parts, Scenario.PAIR)
            race = self._race(pair.testbed, pair.parts, pair.alone, Scenario.PAIR)
            participants = Participants(pair.parts, pair.parts[pair.host].replayer, is_aligned=pair.is_aligned)
            examined = next(part for part in pair.parts if not part.replayer.recording.is_partner)
            self._report(self._explore(race, examined), race.scenario, participants)
        races = self._results.pairs.raced.setdefault(pair_of(first.recording.endpoint, second.recording.endpoint), [])
        races.append({one_line(each.recording.test) for each in (first, second)})

    def review(self, review: Review, replayers: Sequence[Replayer]) -> None:
        """Ask the readers about the open notes. If a reader shows harm, its finding supersedes the note."""
        readers = {
            each.recording.endpoint: Reader(each, self._copy, self._options.declarations, self._followers.prepare)
            for each in replayers
        }
        for cause, endpoints in review.endpoints.items():
            note = self.open_notes[cause]
            if finding := note.escalated_by([readers[endpoint] for endpoint in endpoints], self._copy):
                self._results.supersede(note.finding, finding)

    def _result_of(self, part: ActorPart) -> EndpointResult:
        return self._results.endpoint(part.replayer.recording.endpoint)

    def _note_conduct(self, testbed: Testbed, parts: Sequence[ActorPart], scenario: Scenario, name: str = "") -> None:
        if self._options.tries_fixes:
            note_conduct(self.conduct, (scenario, name), testbed, parts)

    def _with_remedies(self, finding: Finding, run: RequestRun, remedies: Iterator[Remedy]) -> Finding:
        """Return a finding with the remedies that ``--fencepost-try-fixes`` is to try.

        ``remedies`` is lazy, so that a run without that flag does not pay for them.
        """
        if not (self._options.tries_fixes and finding.has_consequence):
            return finding
        refusals = (each.response.refusal for each in reversed(run.statements))
        refusal = next(filter(None, refusals), None) if finding.is_exception else None
        return replace(finding, remedies=list(dict.fromkeys(remedies)), refusal=refusal)

    def _note_shortcomings(self, part: ActorPart, once: RequestRun) -> None:
        testbed = once.testbed
        columns = {name: table.stored_columns for name, table in testbed.seed.catalog.tables.items()}
        self._results.caveats.update(testbed.declarations.unmatched(columns))
        self._results.tables.update(columns)
        self._results.orms.add(part.replayer.recording.orm)
        for name in once.results[0].mocked_locks:
            caveat = f"a test has mocked the lock {name}, so the races behind it are only notes; let it use a real one"
            self._results.caveats.add(caveat)
        if part.replayer.needs_transaction:
            endpoint = part.replayer.recording.endpoint
            self._results.caveats.add(f"{endpoint} fails without a transaction, so it was given one, as in its test")
        if omission := omission_of(once, part):
            self._add_obstacle(part, omission)
            self._result_of(part).missed_writes |= omitted_writes(once, part)
        if hidden_commit := hidden_commit_of(once):
            self._add_obstacle(part, hidden_commit)
        if wrong_types := wrong_types_of(once, self._copy):
            self._add_obstacle(part, wrong_types)

    def _prepare_double_submit(self, testbed: Testbed, part: ActorPart, once: RequestRun) -> RequestRace | None:
        """Run the serial orders. Return None if the request never overlaps with itself."""
        delivery = self._options.declarations.delivery_of(part.replayer.recording)
        if delivery.may_overlap:
            return self._race(testbed, [part, part], [once, once], Scenario.DOUBLE_SUBMIT)
        self._result_of(part).skips.add(Skip(Competition.OVERLAP, delivery.overlap_rule))
        self._calibrate(testbed, part, once)
        return None

    def _calibrate(self, testbed: Testbed, part: ActorPart, once: RequestRun) -> None:
        """Learn what a race would have learned from its serial orders."""
        twice = testbed.run(part, part)
        testbed.learn(twice, testbed.run_anew(part, part))
        testbed.excuse_invariants(part, [once, twice])
        self._note_invariants(part, testbed)

    def _note_invariants(self, part: ActorPart, testbed: Testbed) -> None:
        recording = part.replayer.recording
        self._results.checked_invariants.update(set(recording.invariants) - testbed.excused.keys())
        for name, complaint in testbed.excused.items():
            secrets = secrets_of(testbed.seed, [])
            rows = "with rows that were changed for a race, " if testbed.contended else ""
            example = secrets.conceal(f"in {recording.test}, {rows}it {complaint}")
            self._results.excused_invariants.setdefault(name, example)

    @contextlib.contextmanager
    def _noting_obstacle(self, part: ActorPart) -> Iterator[None]:
        """Let the other scenarios run if this one cannot. It must be the last on its testbed, which restores rows."""
        try:
            yield
        except (NotExamined, Inconclusive) as error:
            self._add_obstacle(part, as_obstacle(error))

    def _add_obstacle(self, part: ActorPart, obstacle: NotExamined) -> None:
        self._result_of(part).add_obstacle(obstacle)
        self._results.attribute_to(part.replayer.recording.test)

    def _race_on_other_rows(self, part: ActorPart, race: RequestRace) -> Iterator[None]:
        """Run the stages that follow a double submit."""
        recording = part.replayer.recording
        result = self._result_of(part)
        if race.testbed.rows is not recording.snapshot.tables:
            yield
            with self._noting_obstacle(part):
                self._race_for_first_use(part, race)

        if not recording.kind.has_caller:  # nobody competes with a task for the last item
            return
        worklist = Worklist(race.baseline, race.found)
        for contention in worklist.contentions(self._copy):
            yield
            with self._noting_obstacle(part):
                self._compete(part, contention, worklist)
        result.skips |= worklist.skips
        result.dismissals += worklist.dismissals

    def _race_for_first_use(self, part: ActorPart, usual: RequestRace) -> None:
        """Race without the rows that ``usual_testbed`` has added, in case production lacks them, too."""
        with testbed_with(self._copy, part.replayer.recording.snapshot.tables, self._options.declarations) as testbed:
            once = testbed.run(part)
            found = self._explore(self._race(testbed, [part, part], [once, once], usual.scenario), part)
            new = [race for race in found if not any(known.harm.covers(race.harm) for known in usual.found)]
            notes = [replace(race, harm=replace(race.harm, rule=Rule.FIRST_USE)) for race in new]
            self._report(notes, usual.scenario, Participants([part, part], part.replayer))

    def _compete(self, part: ActorPart, contention: Contention, worklist: Worklist) -> None:
        """Race the request against a rival, or let there be enough for only one request."""
        try:
            with prepared_contention(self._copy, part, contention) as prepared:
                if worklist.admits(contention, prepared):
                    self._note_conduct(prepared.testbed, prepared.parts, contention.scenario, contention.name)
                    races = self._explore(self._race(*prepared, contention.scenario), part)
                    participants = Participants(prepared.parts, part.replayer, contention)
                    self._report(worklist.record(contention, races), contention.scenario, participants)
        except UnfitContention as reason:
            if contention.scarcity is None:
                worklist.skip(contention, str(reason))
            if not contention.is_guess:
                self._result_of(part).skips.add(Skip(Competition.TWO_USERS, str(reason)))
                self._add_obstacle(part, NotExamined("was not tried with two users"))

    def _race(
        self, testbed: Testbed, parts: Sequence[ActorPart], alone: Sequence[RequestRun], scenario: Scenario
    ) -> RequestRace:
        race = RequestRace(testbed, parts, alone, scenario, self._options.budget, self._followers)
        self._note_invariants(parts[0], testbed)
        return race

    def _explore(self, race: RequestRace, part: ActorPart, limit: int | None = None) -> list[HarmfulRace]:
        found = race.explore(limit)
        self._add_exploration(race.testbed, part, race.exploration)
        return found

    def _add_exploration(self, testbed: Testbed, part: ActorPart, exploration: Exploration) -> None:
        result = self._result_of(part)
        result.explorations.append(exploration)
        result.dismissals += testbed.dismissals
        testbed.dismissals.clear()
        while testbed.obstacles:
            self._add_obstacle(part, as_obstacle(testbed.obstacles.pop(0)))

    def _report(self, races: Sequence[HarmfulRace], scenario: Scenario, participants: Participants) -> None:
        def explain(race: HarmfulRace) -> Finding:
            finding = explain_race(race, scenario, participants.parts, self._trials)
            finding = self._with_remedies(finding, race.run, proposals.for_race(finding, race))
            if participants.contention:
                finding = with_notes_on_contention(finding, participants.contention)
            if participants.is_aligned:
                finding = with_note_on_rows(finding, participants.parts, participants.origin)
            return self._tests.for_race(finding, race, participants) if self._tests else finding

        if self._trials:
            self._trials.known += [race.harm for race in races]
        self._add_findings(races, explain)

    def _add_findings[HarmfulT: (HarmfulRace, HarmfulCrash)](
        self, found: Sequence[HarmfulT], explain: Callable[[HarmfulT], Finding]
    ) -> None:
        for harmful in found:
            finding = explain(harmful)
            if is_open(harmful.harm):
                self._keep_for_review(Note(harmful, finding, explain, self._followers))
            self._results.findings.append(finding)

    def _keep_for_review(self, note: Note[Any]) -> None:
        known = self.open_notes.get(note.summary.cause)
        if known is None or note.summary < known.summary:
            self.open_notes[note.summary.cause] = note

    def _crash(self, testbed: Testbed, part: ActorPart, once: RequestRun, twice: RequestRun) -> None:
        recording = part.replayer.recording
        delivery = recording.delivery
        if delivery.retry in (Retry.NEVER, Retry.AFTER_EXCEPTION):
            self._result_of(part).skips.add(Skip(Competition.REDELIVERY, delivery.retry_rule))
        if delivery.retry is Retry.NEVER:
            return
        found, exploration = explore_crashes(testbed, part, once, twice, self._options.budget.total, self._followers)
        self._add_exploration(testbed, part, exploration)

        def explain(crash: HarmfulCrash) -> Finding:
            finding = explain_crash(crash, recording)
            finding = self._with_remedies(finding, crash.run, proposals.for_crash(finding, crash))
            return self._tests.for_crash(finding, crash) if self._tests else finding

        self._add_findings(found, explain)

    def _start_early(self, part: ActorPart, once: RequestRun, task: EarlyTask) -> None:
        testbed = once.testbed
        try:
            start = start_early(part, once, task)
        except InternalFailure:
            raise
        except (NotExamined, Inconclusive) as error:  # the request itself has been examined in full
            testbed.recover([part])
            reason = once.secrets.conceal(f"the task {task.queued.name} {as_obstacle(error)}")
            self._result_of(part).skips.add(Skip(Competition.EARLY_START, reason))
            return
        exploration = Exploration(Scenario.EARLY_START, start.schedules, is_complete=False, covers_windows=True)
        self._add_exploration(testbed, part, exploration)
        if start.race is not None:
            finding = explain_early_start(start.race, task, part.replayer.recording)
            finding = self._with_remedies(finding, start.race.run, proposals.for_early_start(finding, part, once, task))
            if self._tests:
                finding = self._tests.for_early_start(finding, start.race, task)
            self._results.findings.append(finding)
