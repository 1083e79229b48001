"""Leaves a function that a test calls directly to its callers, which may hold a lock or a transaction for it.

A request, a task or a command shows how production calls the function, so the function is judged only there.

Another discovered function shows less: two such functions may call each other, or both be an interface. So it vouches
for the function only as far as it has passed itself. That needs no knowledge of the kind of its lock.
"""

from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.results import Results
from fencepost.web.data.rules import Rule


def leave_to_callers(results: Results) -> None:
    """Remove what the results say about a discovered function, as far as its callers say it better."""
    discovered = {name for name, endpoint in results.endpoints.items() if endpoint.discovered}
    examined = {name for name in discovered if results.endpoints[name].is_examined}
    callers = {}
    for name, endpoint in list(results.endpoints.items()):
        if endpoint.discovered is None:
            continue
        callers[name] = {caller for caller, function in results.calls if function == endpoint.discovered} - {name}
        if endpoint.discovered in results.reached or (callers[name] & examined and name not in examined):
            results.remove_endpoint(name)

    examined &= results.endpoints.keys()
    failed = {(each.endpoints[0], _kind_of(each)) for each in results.findings if _is_own_error(each)}
    for finding in list(results.findings):
        for name in finding.endpoints:
            if any((caller, _kind_of(finding)) not in failed for caller in callers.get(name, set()) & examined):
                results.findings.remove(finding)
                results.endpoint(name).dismissals[Rule.SAFE_CALLER] += 1
                break


def _is_own_error(finding: Finding) -> bool:
    return len(finding.endpoints) == 1 and (finding.is_harmful or finding.evidence is not None)


def _kind_of(finding: Finding) -> tuple[str, bool]:
    return finding.subject, finding.scenario is Scenario.CRASH
