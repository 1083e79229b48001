"""Makes the survey of a queue in steps, each of which ends as soon as some check could fail.

The usual values are measured and searched first. Then all other values are measured, and each is searched. If the run
starts with saved sequences, there are two passes. The first makes only those, and the second is the real search.

All runners that go on from the same survey share the work, and get the same next one.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.engine.shared_work import SharedWork
from fencepost.gate.queues import saved
from fencepost.gate.queues.judges import judge_of
from fencepost.gate.queues.measurement import measure, measure_with_values
from fencepost.gate.queues.search import Findings, QueueSearch
from fencepost.gate.queues.survey import Survey
from fencepost.gate.results import Check, Result, Status
from fencepost.gate.settings import RunSettings
from fencepost.gate.target.target import Target
from fencepost.model.queues.calls import Calls
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.values import Value
from fencepost.storage.guard.rules import guard

# The shares of the usual effort that other values get.
SEARCH_WITH_A_VALUE = 0.5
SEARCH_WITH_A_COMBINATION = 0.2


@dataclass(frozen=True)
class Surveyor:
    target: Target
    settings: RunSettings
    directory: Path
    """That of the ``SharedWork``."""
    run: Callable[[Callable[[CheckContext], None], Check, Exploration], Result]
    """Runs a function like a check, in a process of its own."""

    def finish(self) -> Survey:
        survey = self.go_on(None)
        while not survey.is_final:
            survey = self.go_on(survey)
        return survey

    def go_on(self, survey: Survey | None) -> Survey:
        """Return the next survey that has more to show. Raise ``ConfigError`` if the file has a mistake."""
        if survey is None:
            (survey,) = self._measured([()], usual=None)
            if self.settings.starts_with_saved:
                survey = replace(survey, saved=saved.load(self.settings.examples, self.target.name))
        elif not survey.has_steps_left:  # the saved sequences have all been made, so the real search begins
            survey = replace(survey, findings=Findings(is_partial=True), others=(), saved={})

        witnesses = _count_witnesses(survey)
        survey = self._step(survey)
        while survey.has_steps_left and not survey.saved and _count_witnesses(survey) == witnesses:
            survey = self._step(survey)
        if survey.is_final and self.settings.examples:
            sequences = {each.value: self._worth_saving(each) for each in (survey, *survey.others)}
            saved.save(self.settings.examples, self.target.name, sequences)
        return survey

    def _step(self, survey: Survey) -> Survey:
        if survey.is_under_way:
            return self._searched(survey, survey.saved)
        others = list(survey.others) or self._measured(survey.terms.values.choices, survey)
        index = next(index for index, other in enumerate(others) if other.is_under_way)
        others[index] = self._searched(others[index].inheriting_from([survey, *others[:index]]), survey.saved)
        return replace(survey, others=others)

    def _measured(self, choices: Sequence[tuple[Value, ...]], usual: Survey | None) -> list[Survey]:
        shared = SharedWork(self.directory)
        tasks = [(tuple(value.label for value in each), partial(self._measure, each, usual)) for each in choices]
        return [shared.result_of_first(dict(tasks[start:])) for start in range(len(tasks))]

    def _measure(self, chosen: tuple[Value, ...], usual: Survey | None) -> Survey:
        terms = judge_of(self.target).terms
        values = replace(terms.values, chosen=chosen)
        unmeasured = Exploration(replace(self.target, model=QueueJudge(replace(terms, values=values))))
        result = self.run(partial(_measure_queue, usual), Check("measure", part=""), unmeasured)
        if not result.output:
            message = f"cannot measure the queue: {result.message}" if result.finding else result.message
            raise ConfigError(f"{message} (with {values.label})" if chosen else message)
        return Survey.decode(result.output[0])

    def _searched(self, survey: Survey, sequences: saved.SavedSequences) -> Survey:
        """Search up to the next witness. If some ``sequences`` are saved, make only those."""
        check = Check("search", part="", effort=self.settings.effort * share_of_search(survey))
        search = partial(_search_queue, survey, self.directory, sequences.get(survey.value, ()) if sequences else None)
        # The search starts over and reads its earlier results, so its judge must excuse only the inherited breaches.
        result = self.run(search, check, replace(survey, findings=None).exploration_of(self.target))
        if result.status is Status.ERROR and result.reproducer and not result.finding:  # a guarantee has raised
            raise ConfigError(result.message, result.reproducer)
        return Survey.decode(result.output[0]) if result.output else replace(survey, findings=None)

    def _worth_saving(self, survey: Survey) -> list[Calls]:
        if survey.findings is None:
            return []
        prefixes = [situation.prefix for situation in survey.exploration_of(self.target).situations]
        return [*survey.findings.breaking, *prefixes]


def share_of_search(survey: Survey) -> float:
    if survey.is_combination:
        return SEARCH_WITH_A_COMBINATION
    return SEARCH_WITH_A_VALUE if survey.value else 1


def _count_witnesses(survey: Survey) -> int:
    return sum(len(each.findings.witnesses) for each in (survey, *survey.others) if each.findings)


def _measure_queue(usual: Survey | None, context: CheckContext) -> None:
    """Output a survey whose search has not begun."""
    with context.session as session:
        behavior = measure_with_values(session, usual.terms.behavior) if usual else measure(session)
    recovered_parts = context.target.recovered_parts
    if usual and behavior.has_one_process:
        recovered_parts = recovered_parts or usual.recovered_parts
    terms = replace(judge_of(context.target).terms, behavior=behavior)
    context.output.append(Survey(terms, recovered_parts, Findings(is_partial=True)).encode())


def _search_queue(survey: Survey, directory: Path, sequences: Sequence[Calls] | None, context: CheckContext) -> None:
    """Output the survey with one more witness, or else with the whole search. What was done before is only read."""
    assert survey.findings
    # A background thread may finish an unobserved login between two sequences.
    with context.session as session, guard.allowing_unseen_drivers():
        search = QueueSearch(session, SharedWork(directory, context.activity.waiting_for_a_runner))
        for _ in search.run(context.effort) if sequences is None else search.retrace(sequences):
            if len(search.findings.witnesses) > len(survey.findings.witnesses):
                break
    context.output.append(replace(survey, findings=search.findings).encode())
