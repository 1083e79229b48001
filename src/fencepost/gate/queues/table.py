"""Puts a survey into words: what was measured and searched, why a guarantee was not tried, and what to warn of."""

from collections.abc import Iterator

from fencepost.base.text import counted
from fencepost.gate.queues.discrepancies import attempts_text, discrepancies
from fencepost.gate.queues.search import Findings
from fencepost.gate.queues.survey import Survey
from fencepost.gate.results import GuaranteeTable
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.guarantees import (
    AS_STATED,
    CRASH_USES_ATTEMPT,
    EXTEND_HOLDS,
    FENCED,
    GUARANTEES,
    LEASE_ENDS,
    NOT_REACHED,
    STALE_ACK,
)
from fencepost.model.queues.habits import MIN_LEASE_S, Habits
from fencepost.model.queues.options import guarantees_named, names_in
from fencepost.model.queues.roles import missing_role
from fencepost.model.queues.terms import Terms


def table_of(survey: Survey) -> GuaranteeTable:
    options = survey.terms.options
    findings = survey.findings or Findings()
    waived = {each for name in names_in(options.waive) for each in guarantees_named(name)}
    untried = [each for each in GUARANTEES if each not in waived and not findings.tested[each.name]]
    return GuaranteeTable(
        measured=_measured(survey.terms),
        searched=_searched(survey.findings),
        broken=sorted({witness.guarantee.name for witness in findings.witnesses}),
        waived=sorted(each.name for each in waived),
        tested=dict(findings.tested),
        untried={each.name: why_not_tried(each, survey) for each in untried},
        contradicted={each.guarantee.name: each.text for each in reversed(discrepancies(survey.terms))},
    )


def warnings_of(survey: Survey) -> Iterator[str]:
    """Yield the discrepancies that no check demonstrates, and the options that have no effect."""
    terms = survey.terms
    yield from (each.text for each in discrepancies(terms) if each.demonstration is None)
    for name in names_in(terms.options.require):
        reasons = [why_impossible(guarantee, terms) for guarantee in guarantees_named(name)]
        if all(reasons):
            yield f'require="{name}" has no effect, since {reasons[0]}'
        elif name != STALE_ACK.name:
            yield f'require="{name}" has no effect, since only "{STALE_ACK.name}" is not checked by default'
    for name in names_in(terms.options.waive):
        roles = [missing_role(guarantee, terms) for guarantee in guarantees_named(name)]
        if all(roles):
            yield f'waive="{name}" has no effect, since there is no {roles[0]}()'
        elif name == STALE_ACK.name:
            yield f'waive="{name}" has no effect, since a late ack is allowed by default'


def why_impossible(guarantee: Guarantee, terms: Terms) -> str:
    """Return why no calls at all could break a guarantee, or an empty string if some might."""
    options = terms.options
    if role := missing_role(guarantee, terms):
        return f"there is no {role}()"
    if guarantee == STALE_ACK and guarantee in options.waived:
        return f'a late ack is allowed, unless you write require="{STALE_ACK.name}"'
    if guarantee in (EXTEND_HOLDS, LEASE_ENDS, STALE_ACK, *FENCED) and not terms.habits.has_takeovers:
        return "no job is taken away from a worker that is alive"
    if guarantee == CRASH_USES_ATTEMPT and not terms.limits_failures:
        return "a job that fails is not retried a limited number of times"
    if guarantee == AS_STATED and not (options.lease_s or options.attempts):
        return "neither lease_s nor attempts is stated"
    return ""


def why_not_tried(guarantee: Guarantee, survey: Survey) -> str:
    """Return why no sequence of the search could have broken a guarantee."""
    if survey.findings is None:
        return "a call did not return"
    if reason := why_impossible(guarantee, survey.terms):
        return reason
    if (guarantee.untried == NOT_REACHED or guarantee in FENCED) and survey.findings.moves_left:
        return "the search was cut short before it came that far"
    return guarantee.untried


def _searched(findings: Findings | None) -> str:
    if findings is None:
        return "until a call did not return"
    extent = (
        f"{counted(len(findings.paths), 'state')} of up to two jobs, with {counted(findings.sequences, 'sequence')}"
    )
    if findings.moves_left:
        return f"{extent}; cut short with {counted(findings.moves_left, 'move')} left, for a higher --effort"
    return f"all {extent}"


def _measured(terms: Terms) -> str:
    """Return the measurements as a phrase, such as "a lease of 60 s, a backoff of 5 s, 3 attempts"."""
    habits = terms.habits
    phrases = list(_about_the_lease(habits))
    if habits.after_nack is not None:
        phrases.append(f"a backoff of {habits.backoff_s:g} s" if habits.backoff_s else "no backoff")
    crashes = attempts_text(habits.crash_attempts)
    failures = attempts_text(habits.failure_attempts)
    if terms.has_nack and crashes != failures:
        phrases.append(f"{failures} if a job fails, {crashes} if its worker dies")
    else:
        phrases.append(crashes)
    if habits.life_s:
        phrases.append(f"a job expires after {habits.life_s:g} s")
    if habits.empty_error:
        phrases.append(f"claim() raises {habits.empty_error} if there is no job")
    return ", ".join(phrases)


def _about_the_lease(habits: Habits) -> Iterator[str]:
    if habits.lease_s is None:
        yield "no lease"
    else:
        yield f"a lease of {'at most ' if habits.lease_s == MIN_LEASE_S else ''}{habits.lease_s:g} s"
    if habits.extension_s:
        yield f"{habits.extension_s:g} s after an extend"
    if habits.lease_s and habits.grace_s:
        yield f"the job is back after {habits.lease_s + habits.grace_s:g} s"
    if habits.restart_ends_leases:
        yield "a restart ends each claim"
    elif habits.sweeps_in_open:
        yield "open() looks for expired leases"
