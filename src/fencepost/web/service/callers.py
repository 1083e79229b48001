"""Asks the callers of a function that a test calls directly whether they protect it, as with a lock or a transaction.

A *caller* is any examined unit that makes a write of the function through the same lines. It says nothing about the
other branches of the function. And that it has passed its own scenarios proves little: a view that locks one harvest
and then fills a drum survives a double submit, while two harvests still lose an update of the drum.

So a finding of the function is

- dismissed if each caller certainly protects the writes on which the finding rests;
- a note if each caller may do so, or if the user has excluded the only callers;
- unchanged otherwise, and in particular if one of those writes has no caller, or if a caller's own race does the
  same harm, even as a note.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.obstacles import Unrecorded
from fencepost.web.data.results import Results
from fencepost.web.data.rules import EXCUSES, Rule
from fencepost.web.data.writes import DirectCall, ExaminedRun, ExaminedWrite, Protection, Use

_OF_EFFECTS = (Symptom.EFFECT_TWICE, Symptom.EFFECT_BEFORE_COMMIT, Symptom.EFFECT_LOST, Symptom.MAIL_TWICE)


def leave_to_callers(results: Results) -> None:
    """Revise what the results say about each discovered function, as far as its callers vouch for it."""
    _forget_covered_obstacles(results)
    findings = []
    for finding in results.findings:
        protections = [_protection_of(call, finding, results) for call in finding.direct_calls]
        protection = max(protections, default=Protection.NONE)
        if protection is Protection.CERTAIN:
            results.endpoint(finding.endpoints[0]).dismissals[Rule.SAFE_CALLER] += 1
        elif protection is Protection.POSSIBLE and finding.is_harmful:
            findings.append(replace(finding, rule=Rule.CALLER, regression_test=""))
        else:
            findings.append(finding)
    results.findings = findings


def _forget_covered_obstacles(results: Results) -> None:
    """Drop the obstacle "not recorded" from a function whose unrecorded writes were all examined in other calls.

    A test may call ``Cake.save`` where no checkpoint can be made. If an examined view makes the same writes through
    that method, nothing is missing. A function that has no examined call of its own then leaves the results.
    """
    examined = {write.use for run in results.examined_runs for write in run.writes}
    examined.update(*(endpoint.examined_writes for endpoint in results.endpoints.values()))
    for name, endpoint in list(results.endpoints.items()):
        if endpoint.discovered is None or not endpoint.missed_writes:
            continue
        endpoint.missed_writes = {use for use in endpoint.missed_writes if not any(map(use.is_part_of, examined))}
        if endpoint.missed_writes:
            continue
        endpoint.obstacles = [each for each in endpoint.obstacles if not isinstance(each, Unrecorded)]
        if not endpoint.is_examined:
            del results.endpoints[name]


def _protection_of(call: DirectCall, finding: Finding, results: Results) -> Protection:
    """Return how well the callers of a function protect the writes on which a finding rests.

    In a race, the weakest caller decides: if one view locks the account before it calls ``withdraw``, and another one
    does not, there is no protection.
    """
    others = [run for run in results.examined_runs if run.endpoint != call.endpoint]
    if not call.writes:
        return Protection.NONE
    each_write_has_caller = all(_outermost_calls(use, others) for use in call.writes)
    if not each_write_has_caller:
        is_excluded = all(any(map(use.is_part_of, results.excluded_writes)) for use in call.writes)
        return Protection.POSSIBLE if is_excluded else Protection.NONE
    if finding.scenario is Scenario.CRASH:
        return _against_crash(call, finding, others)

    writes = {write for use in call.writes for write in _outermost_calls(use, others)}
    callers = {run.endpoint for run in others if not writes.isdisjoint(run.writes)}
    if any(callers.issuperset(each.endpoints) and _does_same_harm(each, finding) for each in results.findings):
        return Protection.NONE
    protection = min(write.protection for write in writes)
    if finding.scenario in (Scenario.PAIR, Scenario.RIVAL):  # a lock keeps out only the requests that ask for it
        return min(protection, Protection.POSSIBLE)
    if finding.is_exception:  # a caller may catch it, and try again
        return max(protection, Protection.POSSIBLE)
    return protection


def _does_same_harm(of_caller: Finding, finding: Finding) -> bool:
    """Return whether a race of a caller leaves the same rows wrong as that of its function, or repeats its effect."""
    if of_caller.scenario is Scenario.CRASH or of_caller.is_exception or of_caller.rule in EXCUSES:
        return False
    return not of_caller.affects.isdisjoint(finding.affects)


def _outermost_calls(use: Use, runs: Sequence[ExaminedRun]) -> list[ExaminedWrite]:
    """Return the writes of callers that run through the lines of this write.

    If a view calls ``checkout``, which calls ``withdraw``, and a test also calls ``checkout`` directly, only the view
    counts as a caller of ``withdraw``. The lock that ``checkout`` lacks may be in the view.
    """
    found = [(run, write) for run in runs for write in run.writes if use.is_part_of(write.use)]

    def has_caller(write: ExaminedWrite) -> bool:
        return any(write.use != other.use and write.use.is_part_of(other.use) for _, other in found)

    return [write for run, write in found if not (run.is_discovered and has_caller(write))]


def _against_crash(call: DirectCall, finding: Finding, runs: Sequence[ExaminedRun]) -> Protection:
    """Return how well the callers that make all writes of a function protect it against a crash between those.

    The protection is certain if each caller commits the writes together, unless the finding is about an effect, which
    no rollback undoes. Otherwise it is possible: the caller's own crashes were tried, and are reported there.
    """
    commits_by_caller = []
    for run in runs:
        matches = [_outermost_calls(use, [run]) for use in call.writes]
        if all(matches):
            commits_by_caller.append({write.committed for writes in matches for write in writes})
    if not commits_by_caller:
        return Protection.NONE
    is_atomic = all(len(commits) == 1 for commits in commits_by_caller)
    return Protection.CERTAIN if is_atomic and finding.symptom not in _OF_EFFECTS else Protection.POSSIBLE
