"""The results as JSON. Its keys are public."""

from typing import Any

from fencepost.web.results import EndpointResult, Finding, Results


def as_json(results: Results) -> dict[str, Any]:
    return {
        "requests": results.requests,
        "findings": [_finding(finding) for finding in results.findings],
        "endpoints": {name: _endpoint(endpoint) for name, endpoint in sorted(results.endpoints.items())},
        "caveats": sorted(results.caveats),
    }


def _finding(finding: Finding) -> dict[str, Any]:
    return {
        "symptom": finding.symptom.value,
        "scenario": finding.scenario.name.lower(),
        "subject": finding.subject,
        "harmful": finding.is_harmful,
        "endpoints": list(finding.endpoints),
        "test": finding.test,
        "message": finding.diagnostic.message,
    }


def _endpoint(endpoint: EndpointResult) -> dict[str, Any]:
    return {"examined_requests": endpoint.examined_requests, "obstacles": list(map(str, endpoint.obstacles))}
