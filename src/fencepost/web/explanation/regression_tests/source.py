"""Lays out the source of a regression test."""

import keyword
import re
from collections.abc import Mapping, Sequence

from fencepost.findings.formatting import docstring_lines, formatted
from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.production_settings import is_secret
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.units import UnitKind
from fencepost.web.explanation.regression_tests.probes import Probe

FIXTURE = "fencepost_replay"
INDENT = "    "

_RESERVED = frozenset(
    {
        "actual",
        "allowed",
        "check",
        "crash",
        "crashed",
        "error",
        "expected",
        "fencepost",
        "first",
        "retried",
        "retry",
        "second",
    }
)
_FIXED_SEGMENT = re.compile(r"(?<=/)[A-Za-z][\w.-]*(?=/| \(|$)|(?<= \()[A-Za-z][\w.-]*(?=[,)])")
_PROMISES = {
    Symptom.BROKEN_INVARIANT: "keeps_the_invariant",
    Symptom.BROKEN: "keeps_working",
    Symptom.ACCEPTED_TWICE: "is_accepted_once",
    Symptom.EFFECT_TWICE: "has_its_effect_once",
    Symptom.LOST_UPDATE: "loses_no_update",
    Symptom.APPLIED_TWICE: "is_applied_once",
    Symptom.DUPLICATE_ROWS: "creates_no_duplicate",
    Symptom.HALF_DONE: "is_atomic",
    Symptom.EFFECT_BEFORE_COMMIT: "commits_before_its_effect",
    Symptom.SERVER_ERROR: "does_not_fail",
}
_OCCASIONS = {
    Scenario.DOUBLE_SUBMIT: "if_sent_twice",
    Scenario.TWO_USERS: "with_two_users",
    Scenario.PAIR: "during_another_request",
    Scenario.EARLY_START: "if_its_task_starts_at_once",
    Scenario.CRASH: "despite_a_crash",
}
_USAGE = (
    "Copy this file into your tests as test_NAME.py, and run it with plain pytest, or with manage.py test"
    " --testrunner fencepost.django.Runner. The test that the marker names runs first, with its fixtures and mocks."
    " Its requests are then replayed on a copy of its database, in PostgreSQL."
)


class Source:
    """Collects the statements of the test function."""

    def __init__(self, finding: Finding, settings: Mapping[str, object]) -> None:
        self._finding = finding
        self._settings = settings
        self._names = set(_RESERVED)
        self._body: list[str] = []

    def add(self, *lines: str) -> None:
        self._body += lines

    def add_request(self, recording: RecordedUnit, scarce: str | None = None) -> str:
        """Return the name of its variable."""
        name = self._new_name("_".join(_words_for(recording.endpoint, 1)))
        self._add_lookup(name, "request", recording, scarce)
        return name

    def add_two_users(self, recording: RecordedUnit, scarce: str | None) -> list[str]:
        """Return the names of their variables."""
        names = [self._new_name("user_a"), self._new_name("user_b")]
        self.add("# User B is a copy of the user in the test.")
        self._add_lookup(", ".join(names), "two_users", recording, scarce)
        return names

    def add_pair(self, recordings: Sequence[RecordedUnit]) -> list[str]:
        """Return the names of their variables."""
        names = [self._new_name("_".join(_words_for(recording.endpoint, 1))) for recording in recordings]
        lookups = []
        for recording in recordings:
            test = [f"test={recording.test!r}"] if recording.test != self._finding.test else []
            lookups.append(f"{FIXTURE}.recorded({', '.join(_arguments_for(recording) + test)})")
        self.add("# The rows of one request stand for those of the other.")
        self.add(f"{', '.join(names)} = {FIXTURE}.pair({', '.join(lookups)})")
        return names

    def add_probe(self, probe: Probe) -> str:
        """Return the name of its variable."""
        name = self._new_name(probe.name)
        self.add(f"{name} = {FIXTURE}.{'has_changed' if probe.is_volatile else 'query'}({probe.sql!r})")
        return name

    def add_invariant(self, invariant: str) -> str:
        """Return the name of the variable that tells how it fails."""
        name = self._new_name("violation")
        self.add(f"{name} = {FIXTURE}.violation({invariant!r})")
        return name

    def add_check(self, parameters: str, statements: Sequence[str], condition: str = "") -> None:
        if condition:
            statements = [f"if {condition}:", *_indented(statements)]
        self.add("", f"def check({parameters}):", *_indented(statements), "")

    def text(self) -> str:
        finding = self._finding
        marker = [repr(test) for test in (finding.test, finding.other_test) if test]  # the check needs no follower
        secrets = [name for name, value in self._settings.items() if is_secret(name, value)]
        if settings := {name: value for name, value in self._settings.items() if name not in secrets}:
            marker.append(f"settings={settings!r}")
        words = _words_for(finding.endpoints[0], 2)
        words += [_PROMISES.get(finding.symptom, "is_serializable"), _OCCASIONS[finding.scenario]]
        summary, *more = docstring_lines(f"Regression test for this bug: {finding.diagnostic.message}.")
        lines = [
            f'"""{summary}',
            *more,
            "",
            *docstring_lines(_USAGE),
            '"""',
            "",
            "import pytest",
            "",
            "import fencepost" if any("fencepost." in line for line in self._body) else "",
            *(f"# The setting {name} may be secret, so it is taken from fencepost_settings." for name in secrets),
            f"@pytest.mark.{FIXTURE}({', '.join(marker)})",
            f"def test_{_identifier('_'.join(words))}({FIXTURE}):",
            *_indented(self._body),
        ]
        return "\n".join(formatted(lines)) + "\n"

    def _add_lookup(self, target: str, method: str, recording: RecordedUnit, scarce: str | None) -> None:
        arguments = _arguments_for(recording)
        if scarce:
            self.add("# What is scarce is set up so that there is enough for only one request.")
            arguments.append(f"scarce={scarce!r}")
        self.add(f"{target} = {FIXTURE}.{method}({', '.join(arguments)})")

    def _new_name(self, wanted: str) -> str:
        name = _identifier(wanted)
        if not name.isidentifier() or keyword.iskeyword(name):
            name = f"value_{name}"
        while name in self._names:
            name = f"other_{name}"
        self._names.add(name)
        return name


def _arguments_for(recording: RecordedUnit) -> list[str]:
    arguments = [repr(recording.endpoint)]
    if recording.kind is UnitKind.REQUEST:
        arguments.append(f"status={recording.code}")
    if recording.ordinal > 1:
        arguments.append(f"ordinal={recording.ordinal}")
    return arguments


def _words_for(endpoint: str, segments: int) -> list[str]:
    first, _, rest = endpoint.partition(" ")
    if not rest.startswith(("/", "(")):  # it has a dotted path
        return [rest.rpartition(".")[2]]
    return [first, *_FIXED_SEGMENT.findall(endpoint)[-segments:]]


def _identifier(text: str) -> str:
    return re.sub(r"[^a-z0-9]+", "_", text.lower()).strip("_")


def _indented(lines: Sequence[str]) -> list[str]:
    return [INDENT + line if line else line for line in lines]
