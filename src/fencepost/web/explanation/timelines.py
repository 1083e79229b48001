"""The timeline of a finding. A request has dozens of statements, so it shows only those that bear on the harm."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from fencepost.base.text import shorten
from fencepost.findings.diagnostics import Entry, Role
from fencepost.findings.sql_text import outline
from fencepost.races.anomalies import Conclusion
from fencepost.races.secrets import secrets_of
from fencepost.races.statements import Statement
from fencepost.races.timelines import Timeline
from fencepost.schedules.executions import Response
from fencepost.storage.postgres.backend import CLOSED_IN_TRANSACTION
from fencepost.storage.sql.effects import ControlVerb
from fencepost.web.data.units import Retry
from fencepost.web.execution.testbed import RequestRun

LATER_REQUEST = 2
"""The actor that shows an endpoint to be broken. Only its response matters, so it gets no column."""
MAX_STATEMENTS = 4  # of one actor, apart from its commits
MAX_LASTING_WRITES = 3
"""How many of the writes that were committed before a crash its timeline shows."""
STATEMENT_WIDTH = 90
SHORT_ENTRY_WIDTH = 80
SUMMARY_WIDTH = 30
"""The longest row that is shown. A longer one is hard to read, and may hold a password hash or a token."""


class RequestTimeline(Timeline):
    """The timeline of a run, with only the statements that bear on the harm, and without secrets."""

    def __init__(self, run: RequestRun, correct: Sequence[RequestRun] = (), retry: Retry = Retry.BY_USER) -> None:
        # Only a correct run may have stored what this one has tried to write.
        secrets = secrets_of(run.testbed.seed, [each.observation for each in (run, *correct)])
        super().__init__(run.observation, secrets)
        self._fault = "gets an exception, and gives up" if retry is Retry.AFTER_EXCEPTION else "the process dies"
        self._run = run
        self._results = dict(zip(sorted(run.execution.outcomes), run.results, strict=True))

    def entries(self, evidence: Collection[int]) -> list[Entry]:
        entries = [entry for entry in super().entries(evidence) if entry.actor != LATER_REQUEST]
        if LATER_REQUEST in self._results:
            result = self.result_of(LATER_REQUEST)
            entries.append(replace(result, text=f"a later request {result.text}", actor=None))
        return [replace(entry, text=self.secrets.conceal(entry.text)) for entry in entries]

    def short_entries(self, evidence: Collection[int]) -> list[Entry]:
        """Return only the evidence, the errors, the commits that come too late, and the failures."""
        actions = self._run.execution.actions
        statements = [each for each in self._run.statements if each.actor != LATER_REQUEST]
        shown = {index for index in evidence if actions[index].actor != LATER_REQUEST}
        chosen = [each for each in statements if each.began in shown or each.response.error]
        shown |= {time for each in chosen for time in (each.began, each.ended)}
        for write in chosen:
            is_overtaken = any(
                each.actor != write.actor and write.ended < each.began < write.committed for each in chosen
            )
            if write.has_committed_writes and is_overtaken:
                shown.add(int(write.committed))
        has_crashed = any(result.response is None for result in self._run.results)
        last_of = {action.actor: index for index, action in enumerate(actions)}
        entries = []
        for index, action in enumerate(actions):
            if index in shown and (parts := list(self._entries_of(index))):
                entries.append(self._joined(parts))
            is_notable = has_crashed or self._results[action.actor].has_failed
            if index == last_of[action.actor] and is_notable and action.actor != LATER_REQUEST:
                entries.append(self._joined([self.result_of(action.actor)]))
        later = [entry for entry in self.entries(evidence) if entry.actor is None]
        return [entry.printable() for entry in entries + later]

    def _joined(self, parts: Sequence[Entry]) -> Entry:
        """Put a statement and its result or its wait into one short entry."""
        statement, *rest = (self.secrets.conceal(part.text.strip()) for part in parts)
        suffix = " -> " + shorten(rest[-1].removeprefix("-> "), SHORT_ENTRY_WIDTH // 2) if rest else ""
        return replace(parts[0], text=shorten(statement, SHORT_ENTRY_WIDTH - len(suffix)) + suffix)

    def choose(self, evidence: Collection[int]) -> set[int]:
        statements = self._run.statements
        tables = {table for each in statements if each.began in evidence for table in each.effects.written_tables}
        chosen = set(evidence)
        for actor in self._results:
            own = [each for each in statements if each.actor == actor]
            related = [
                each for each in own if each.response.error or each.began in evidence or tables & each.effects.tables
            ]
            related.sort(key=lambda each: _irrelevance(each, evidence))
            for statement in related[:MAX_STATEMENTS]:
                chosen |= {statement.began, statement.ended}
            commits = {each.committed for each in own if each.began in chosen and each.has_committed_writes}
            chosen |= {each.ended for each in own if each.ended in commits and each.effects.has(ControlVerb.COMMIT)}
            if any(each.is_abandoned and each.effects.writes for each in own):
                chosen |= {each.ended for each in own if each.request.text == CLOSED_IN_TRANSACTION}
        return chosen

    def describe_request(self, text: str) -> str:
        return shorten(outline(self.secrets.conceal(text)), STATEMENT_WIDTH)

    def describe_response(self, response: Response) -> str:
        is_long_row = len(response.summary) > SUMMARY_WIDTH
        return super().describe_response(replace(response, summary="1 row") if is_long_row else response)

    def result_of(self, actor: int) -> Entry:
        response = self._results[actor].response
        if response is None:
            return Entry(Role.FAULT, self._fault, actor)
        entry = Entry(Role.RESULT, response.says(response.outline), actor)
        if not response.error:
            return entry
        exception = response.error.partition(":")[0]
        error = response.error.removeprefix(exception) if entry.text.endswith(exception) else f": {response.error}"
        text = self._shortened(entry.text + error)
        return replace(entry, text=text, location=self.locate(response.error_stack))


def race_evidence(conclusion: Conclusion) -> set[int]:
    """Return the indexes of the actions that the timeline of a race must show."""
    return {time for statement in conclusion.evidence for time in (statement.began, statement.ended)}


def crash_evidence(run: RequestRun) -> set[int]:
    """Return the indexes of the last action before a crash, and of the last writes that it leaves."""
    last_step = max(index for index, action in enumerate(run.execution.actions) if action.actor == 0)
    lasting = [each.began for each in run.statements if each.actor == 0 and each.has_committed_writes]
    return {last_step, *lasting[-MAX_LASTING_WRITES:]}


def _irrelevance(statement: Statement, evidence: Collection[int]) -> tuple[bool, bool, bool, int]:
    distance = min((abs(statement.began - index) for index in evidence), default=0)
    return distance > 0, not statement.response.error, not statement.effects.writes, distance
