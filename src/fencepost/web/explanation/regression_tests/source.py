"""Lays out the source of a regression test."""

import keyword
import re
import textwrap
from collections.abc import Mapping, Sequence

from fencepost.findings.formatting import docstring_lines
from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.production_settings import is_secret
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.units import UnitKind
from fencepost.web.explanation.regression_tests.layout import INDENT, assertion_lines, expression_lines
from fencepost.web.explanation.regression_tests.probes import Probe
from fencepost.web.scenarios.rivals.rival import Rival, RivalKind

FIXTURE = "fencepost_replay"
MAX_NAME_LENGTH = 24
"""The longest name of a variable, so that two of them fit on a line that cannot be broken."""

_RESERVED = frozenset(
    {
        "actual",
        "allowed",
        "check",
        "complaint",
        "crash",
        "crashed",
        "error",
        "expected",
        "fencepost",
        FIXTURE,
        "first",
        "pytest",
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
    Scenario.RIVAL: "with_different_payloads",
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
    """Collects the statements of the test function. Each goes into the block that was begun last."""

    def __init__(self, finding: Finding, settings: Mapping[str, object]) -> None:
        self._finding = finding
        self._settings = settings
        self._names = set(_RESERVED)
        self._body: list[str] = []
        self._depth = 1
        self._imports = {"pytest"}

    def add(self, line: str) -> None:
        """Add a line that needs no breaking."""
        self._body.append(INDENT * self._depth + line)

    def add_expression(self, code: str, *, before: str = "") -> None:
        self._body += expression_lines(code, before=before, depth=self._depth)

    def assign(self, target: str, code: str) -> None:
        self.add_expression(code, before=f"{target} = ")

    def add_assertion(self, condition: str, message: str) -> None:
        self._body += assertion_lines(condition, message, self._depth)

    def add_race(self, arguments: str) -> None:
        self._imports.add("fencepost")
        self.add_expression(f"fencepost.race({arguments})")

    def begin_block(self, header: str) -> None:
        self.add(f"{header}:")
        self._depth += 1

    def begin_check(self, parameters: str, condition: str = "") -> None:
        self._body.append("")
        self.begin_block(f"def check({parameters})")
        if condition:
            self.begin_block(f"if {condition}")

    def end_check(self) -> None:
        self._body.append("")
        self._depth = 1

    def add_request(self, recording: RecordedUnit, scarce: str | None = None) -> str:
        """Return the name of its variable."""
        name = self._new_name("_".join(_words_for(recording.endpoint, 1)))
        self._add_lookup(name, "request", _arguments_for(recording), scarce)
        return name

    def add_rivals(self, recording: RecordedUnit, rival: Rival, scarce: str | None) -> list[str]:
        """Return the names of the variables for a request and its rival."""
        if rival.kind is RivalKind.USER:
            names = [self._new_name("user_a"), self._new_name("user_b")]
            self.add("# User B is a copy of the user in the test.")
            self._add_lookup(", ".join(names), "two_users", _arguments_for(recording), scarce)
        else:
            names = [self._new_name("request_a"), self._new_name("request_b")]
            self.add("# Request B is made up from the one in the test.")
            arguments = [*_arguments_for(recording), f"kind={rival.kind.value!r}"]
            self._add_lookup(", ".join(names), "rivals", arguments, scarce)
        return names

    def add_pair(self, recordings: Sequence[RecordedUnit]) -> list[str]:
        """Return the names of their variables."""
        names = [self._new_name("_".join(_words_for(recording.endpoint, 1))) for recording in recordings]
        lookups = []
        for recording in recordings:
            test = [f"test={recording.test!r}"] if recording.test != self._finding.test else []
            lookups.append(f"{FIXTURE}.recorded({', '.join(_arguments_for(recording) + test)})")
        self.add("# The rows of one request stand for those of the other.")
        self.assign(", ".join(names), f"{FIXTURE}.pair({', '.join(lookups)})")
        return names

    def add_probe(self, probe: Probe) -> str:
        """Return the name of its variable."""
        name = self._new_name(probe.name)
        self.assign(name, f"{FIXTURE}.{'has_changed' if probe.is_volatile else 'query'}({probe.sql!r})")
        return name

    def add_invariant(self, invariant: str) -> str:
        """Return the name of the variable that tells how it fails."""
        name = self._new_name("violation")
        self.assign(name, f"{FIXTURE}.violation({invariant!r})")
        return name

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
            *(f"import {module}" for module in sorted(self._imports)),
            "",
            "",
            *(f"# The setting {name} may be secret, so it is taken from fencepost_settings." for name in secrets),
            *expression_lines(f"pytest.mark.{FIXTURE}({', '.join(marker)})", before="@", depth=0),
            *expression_lines(f"test_{_identifier('_'.join(words))}({FIXTURE})", before="def ", after=":", depth=0),
            *self._body,
        ]
        return "\n".join(lines) + "\n"

    def _add_lookup(self, target: str, method: str, arguments: list[str], scarce: str | None) -> None:
        if scarce:
            self.add("# What is scarce is set up so that there is enough for only one request.")
            arguments.append(f"scarce={scarce!r}")
        self.assign(target, f"{FIXTURE}.{method}({', '.join(arguments)})")

    def _new_name(self, wanted: str) -> str:
        name = _shortened(_identifier(wanted))
        if not name.isidentifier() or keyword.iskeyword(name) or len(name) == 1:  # linters object to `l`
            name = _shortened(f"value_{name}")
        while name in self._names:
            name = f"other_{name}"
        self._names.add(name)
        return name


def examination_lines(known: Sequence[str]) -> list[str]:
    """Return the end of a test. It is added last, when the other errors of its endpoints are known."""
    arguments = f"known={list(known)!r}" if known else ""
    comment = f"{INDENT}# The fix must not cause another error, such as a deadlock."
    return ["", comment, *expression_lines(f"{FIXTURE}.examine({arguments})")]


def _arguments_for(recording: RecordedUnit) -> list[str]:
    arguments = [repr(recording.endpoint)]
    if recording.kind is UnitKind.REQUEST:
        arguments.append(f"status={recording.code}")
    if recording.ordinal > 1:
        arguments.append(f"ordinal={recording.ordinal}")
    if recording.is_refused:
        arguments.append("refused=True")
    return arguments


def _words_for(endpoint: str, segments: int) -> list[str]:
    first, _, rest = endpoint.partition(" ")
    if not rest.startswith(("/", "(")):  # it has a dotted path
        return [rest.rpartition(".")[2]]
    return [first, *_FIXED_SEGMENT.findall(endpoint)[-segments:]]


def _identifier(text: str) -> str:
    return re.sub(r"[^a-z0-9]+", "_", text.lower()).strip("_")


def _shortened(name: str) -> str:
    lines = textwrap.wrap(name.replace("_", " "), MAX_NAME_LENGTH)
    return _identifier(lines[0]) if lines else ""
