"""Takes one request through all scenarios, or races two requests of a test."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence

from fencepost.web.examination.actors import Part
from fencepost.web.examination.copies import Copy
from fencepost.web.examination.crashes import explore_crashes
from fencepost.web.examination.explanation import explain_crash, explain_race
from fencepost.web.examination.first_use import does_the_same, first_use_rows
from fencepost.web.examination.harm import Baseline
from fencepost.web.examination.races import RequestRace
from fencepost.web.examination.replayer import Replayer
from fencepost.web.examination.stage import Run, Stage
from fencepost.web.options import Options
from fencepost.web.records import NotExamined, TableRows
from fencepost.web.results import Results, Scenario

Rows = Mapping[str, TableRows]


class Examination:
    """Adds to ``results`` as it goes, so that they keep what was found before an obstacle."""

    def __init__(self, copy: Copy, options: Options, results: Results) -> None:
        self._copy = copy
        self._options = options
        self._results = results

    def examine(self, replayer: Replayer) -> None:
        part = Part(replayer)
        with self._usual_stage(part) as (stage, once):
            baseline = self._race(stage, [part, part], [once, once], Scenario.DOUBLE_SUBMIT)
            self._crash(stage, part, once, baseline.serial[0])
        self._results.endpoint(replayer.recording.endpoint).examined_requests += 1

    def examine_pair(self, later: Replayer, earlier: Replayer) -> None:
        """Race two requests on the rows that the later one has found, or else on those that the earlier one has."""
        parts = [Part(later), Part(earlier)]
        for replayer in (later, earlier):
            with self._stage(replayer.recording.snapshot.tables) as stage:
                alone = [stage.run(part) for part in parts]
                if all(_obstacle(run, part) is None for run, part in zip(alone, parts, strict=True)):
                    self._race(stage, parts, alone, Scenario.PAIR)
                    return

    @contextlib.contextmanager
    def _stage(self, rows: Rows) -> Iterator[Stage]:
        self._copy.load(rows)
        with self._copy.database.seed() as seed:
            yield Stage(seed)

    @contextlib.contextmanager
    def _usual_stage(self, part: Part) -> Iterator[tuple[Stage, Run]]:
        """Yield a stage with the rows of the test and those that are created on first use, and a run of the request."""
        rows = part.replayer.recording.snapshot.tables
        with self._stage(rows) as stage:
            once = stage.run(part)
            if obstacle := _obstacle(once, part):
                raise obstacle
            singletons = first_use_rows(once)
            if not singletons:
                yield stage, once
                return
        with self._stage({**rows, **singletons}) as stage:
            with_singletons = stage.run(part)
            if does_the_same(once, with_singletons, singletons):
                yield stage, with_singletons
                return
        with self._stage(rows) as stage:
            yield stage, stage.run(part)

    def _race(self, stage: Stage, parts: Sequence[Part], alone: Sequence[Run], scenario: Scenario) -> Baseline:
        recordings = [part.replayer.recording for part in parts]
        with stage.executor(parts) as executor:
            race = RequestRace(stage, parts, executor, scenario)
            baseline = race.calibrate(alone)
            found, exploration = race.explore(baseline, self._options.budget)
        self._results.endpoint(recordings[0].endpoint).explorations.append(exploration)
        self._results.findings += [explain_race(each, scenario, recordings) for each in found]
        return baseline

    def _crash(self, stage: Stage, part: Part, once: Run, twice: Run) -> None:
        recording = part.replayer.recording
        found, exploration = explore_crashes(stage, part, once, twice)
        self._results.endpoint(recording.endpoint).explorations.append(exploration)
        self._results.findings += [explain_crash(each, recording) for each in found]


def _obstacle(alone: Run, part: Part) -> NotExamined | None:
    """A replay that misses its purpose would pass every scenario, so it must do what it did in the test."""
    response = alone.results[0].response
    status = part.replayer.recording.status
    if response is not None and response.error:
        return NotExamined(f"fails on the copy ({response.error})")
    if response is not None and response.status != status:
        return NotExamined(f"responds {status} in its test, but {response.status} on the copy")
    if not alone.observation.changed_tables:
        return NotExamined("changes no rows on the copy")
    return None
