"""Chooses the one observation that shows a harm best, and says how much it is likely to matter."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from fencepost.base.text import counted
from fencepost.findings.diagnostics import Difference
from fencepost.findings.kinds import Symptom
from fencepost.findings.traces import EffectCall
from fencepost.web.data.findings import Consequence
from fencepost.web.data.units import UnitKind
from fencepost.web.execution.changes import DATE, NULL, NUMBER, Change, ChangeType, inserted_tables
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage import values
from fencepost.web.triage.harm import Harm, first_written, writes_of

WITHOUT_RACE = "a run without the race"

IsAmount = Callable[[Change], bool]
"""Tells whether the code computes a number, as it does a balance. A status that is a number is only set."""


@dataclass(frozen=True)
class Discrepancy:
    """How a run differs from a correct one."""

    difference: Difference | None = None
    phrase: str = ""
    """The same for a headline, such as "wallet.balance is 95, not 140". If it is empty, the symptom says enough."""
    consequence: Consequence = Consequence.OTHER


def discrepancy_of_race(race: HarmfulRace) -> Discrepancy:
    harm, run, baseline = race.harm, race.run, race.baseline
    reference = race.reference or baseline.nearest(run.changes)
    shows_in_rows = harm.symptom is not Symptom.ACCEPTED_TWICE or (harm.proof and harm.proof.change)
    if not shows_in_rows and (found := _in_responses(race, reference)):
        return found
    has_correct_rows = harm.symptom is Symptom.NOT_SERIALIZABLE and not (harm.extra or harm.missing)
    if has_correct_rows and sorted(run.outlines) != sorted(reference.outlines):
        return Discrepancy(_between_outlines(run, reference), f"the answers are not those of {WITHOUT_RACE}")

    def is_amount(change: Change) -> bool:
        if values.is_computed(change, baseline.alone, [run, *baseline.serial]):
            return True
        return harm.proof is not None and values.is_computed(change, baseline.alone, baseline.repeats.values())

    found = discrepancy(harm, run, reference, WITHOUT_RACE, is_amount)
    if harm.symptom is Symptom.MAIL_TWICE and harm.effect and _happens_once(harm.effect.call, run):
        return replace(found, phrase=f"a mail is sent that {WITHOUT_RACE} does not send")
    if harm.symptom is Symptom.ACCEPTED_TWICE and not found.phrase:
        return replace(found, phrase=f"{_what_both_do(harm, run)}, although one should be refused")
    return found


def _what_both_do(harm: Harm, run: RequestRun) -> str:
    """Return what two accepted requests have in common. Only one may write the subject, as when a deletion cascades."""
    ours, theirs = (
        {table for each in writes_of(run, actor) for table in each.effects.written_tables} for actor in (0, 1)
    )
    is_written_by_one = (harm.subject in ours) != (harm.subject in theirs)
    table = first_written(run, ours & theirs & run.data_tables) if is_written_by_one else harm.subject
    return f"both change {table}" if table else "both succeed"


def _happens_once(call: EffectCall, run: RequestRun) -> bool:
    """Return whether a run has no second call with these arguments, such as the recipients of a mail."""
    stable = run.testbed.effect_rules.stable_arguments
    calls = [stable(each) for of_actor in run.effect_calls for each in of_actor]
    return calls.count(stable(call)) == 1


def discrepancy(
    harm: Harm, run: RequestRun, reference: RequestRun, without: str, is_amount: IsAmount | None = None
) -> Discrepancy:
    """Compare a run with a correct one, which ``without`` names."""
    if amount := harm.wrong_amount:
        subject = f"{harm.follower} reports {amount.name}".rstrip()
        difference = Difference(subject, amount.actual, f"{without} gives", (amount.expected,))
        return Discrepancy(difference, f"{subject} {amount.actual}, not {amount.expected}", Consequence.STAYS_BROKEN)
    if harm.symptom is Symptom.BROKEN:
        is_response = all(each.results[-1].response and each.results[-1].response.verb for each in (run, reference))
        subject, other = ("the last request gets", f"{without} gets") if is_response else ("the last run", without)
        difference = Difference(subject, run.outlines[-1], other, (reference.outlines[-1],))
        return Discrepancy(difference, consequence=Consequence.STAYS_BROKEN)
    if harm.effect is not None:
        actual, expected = (
            counted(sum(result.effect_names.count(harm.subject) for result in each.results), "time")
            for each in (run, reference)
        )
        difference = Difference(f"`{harm.subject}` happens", actual, f"{without} does that", (expected,))
        is_repeated_call = harm.symptom is Symptom.EFFECT_TWICE
        return Discrepancy(difference, consequence=Consequence.REPEATED_CALL if is_repeated_call else Consequence.OTHER)
    found = _in_rows(harm, run, reference, without, is_amount)
    if harm.symptom is Symptom.BROKEN_INVARIANT:
        return Discrepancy(found.difference, consequence=Consequence.STAYS_BROKEN)
    return found


def _in_responses(race: HarmfulRace, reference: RequestRun) -> Discrepancy | None:
    """Describe two successes where one should be a refusal, unless only the rows tell those apart."""
    harm, run = race.harm, race.run
    kind = race.baseline.recording.kind
    wrong = [each for each in zip(sorted(run.outlines), sorted(reference.outlines), strict=True) if each[0] != each[1]]
    if kind is UnitKind.REQUEST and wrong:
        difference = _between_outlines(run, reference)
        statuses = [each for each in reference.outlines if each.startswith("4")]  # a page or a redirect says too little
        refusal = f"get {statuses[0]}" if statuses else "be refused"
        phrase = f"{_what_both_do(harm, run)}, although one should {refusal}"
    elif harm.is_only_in_responses and race.baseline.accepts_too_many(run):
        expected = "another answer to the second one, which then writes nothing"
        difference = Difference(
            f"both {kind.noun}s get", "the answer of a success", f"{WITHOUT_RACE} gives", (expected,)
        )
        phrase = f"{_what_both_do(harm, run)}, although one should be refused"
    else:
        return None
    return Discrepancy(difference, phrase, Consequence.TWO_SUCCESSES)


def _between_outlines(run: RequestRun, reference: RequestRun) -> Difference:
    expected = " and ".join(reference.outlines)
    return Difference("the responses are", " and ".join(run.outlines), f"{WITHOUT_RACE} gives", (expected,))


def _in_rows(
    harm: Harm, run: RequestRun, reference: RequestRun, without: str, is_amount: IsAmount | None
) -> Discrepancy:
    proven = harm.proof.change if harm.proof else None
    table = proven.table if proven else harm.subject
    changes = [proven] if proven else [change for change in harm.extra + harm.missing if change.table == table]
    for change in sorted(changes, key=lambda each: (not each.is_quantity, each.is_timestamp, each)):
        if change.verb is ChangeType.UPDATE:
            return _in_cell(harm, change, without, is_amount)
        if change.verb is ChangeType.DELETE:
            actual, expected = ("deleted", "in place") if change in harm.extra else ("in place", "deleted")
            difference = Difference(
                f"the row of {table} with {change.row} is", actual, f"{without} leaves it", (expected,)
            )
            return Discrepancy(
                difference, f"{table} {'loses a row' if change in harm.extra else 'keeps a deleted row'}"
            )
        count, usual = (inserted_tables(each.with_logs().changes)[table] for each in (run, reference))
        if count != usual:
            return _in_number_of_rows(table, count, usual, without)
    rows = [[change for change in side if change.table == table] for side in (harm.extra, harm.missing)]
    return _in_new_row(rows[0][0], rows[1][0], without) if all(rows) else Discrepancy()


def _in_cell(harm: Harm, change: Change, without: str, is_amount: IsAmount | None) -> Discrepancy:
    actual, expected = (
        next((each.after for each in side if each.cell == change.cell), change.before)
        for side in (harm.extra, harm.missing)
    )
    subject = f"{change.table}.{change.column} of the row with {change.row} is"
    difference = Difference(subject, actual, f"{without} leaves", (expected,))
    is_short = all(values.is_state(replace(change, after=value)) for value in (actual, expected))
    if not is_short:  # a long text or a key says nothing in a headline
        is_lost = harm.symptom is Symptom.LOST_UPDATE or actual == NULL
        phrase = f"an update of {change.name} is lost" if is_lost else f"{change.name} has the wrong value"
        return Discrepancy(difference, phrase)
    is_added_to = is_amount(change) if is_amount and change.is_quantity else harm.symptom is Symptom.APPLIED_TWICE
    consequence = Consequence.WRONG_NUMBER if change.is_quantity and is_added_to else Consequence.OTHER
    return Discrepancy(difference, f"{change.name} is {_spelled(actual)}, not {_spelled(expected)}", consequence)


def _in_number_of_rows(table: str, count: int, usual: int, without: str) -> Discrepancy:
    difference = Difference(f"{table} gets", counted(count, "new row"), f"{without} adds", (str(usual),))
    if count < usual:
        return Discrepancy(difference, f"{table} lacks a row")
    phrase = f"{table} gets a second row" if (count, usual) == (2, 1) else f"{table} gets a row too many"
    return Discrepancy(difference, phrase, Consequence.SECOND_ROW)


def _in_new_row(actual: Change, expected: Change, without: str) -> Discrepancy:
    table = actual.table
    difference = Difference(f"{table} gets the row", f"({actual.after})", f"{without} adds", (f"({expected.after})",))
    columns = [name for name in actual.content if actual.content[name] != expected.content.get(name)]
    for name in columns:
        if name in actual.numbers & expected.numbers:
            phrase = f"{table}.{name} of a new row is {actual.content[name]}, not {expected.content[name]}"
            return Discrepancy(difference, phrase, Consequence.WRONG_NUMBER)
    name = f"{table}.{columns[0]} of a new row" if columns else f"a new row of {table}"
    consequence = Consequence.WRONG_NUMBER if values.has_serial_number(actual, columns) else Consequence.OTHER
    return Discrepancy(difference, f"{name} has the wrong value", consequence)


def _spelled(value: str) -> str:
    if value == NULL or NUMBER.fullmatch(value) or DATE.fullmatch(value):
        return value
    return {"t": "true", "f": "false"}.get(value, f"'{value}'")
