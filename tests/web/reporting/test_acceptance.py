"""The file of accepted findings."""

import os
import random
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.findings.accepted import AcceptedEndpoint, Sighting, parse, read_accepted, render, write_accepted
from fencepost.findings.diagnostics import Location
from fencepost.findings.kinds import Symptom
from fencepost.findings.paths import portable_path
from fencepost.web.data.findings import FormerIdentity, Scenario
from fencepost.web.data.obstacles import Blocked, FailsAlone, NotExamined, UnsupportedStack
from fencepost.web.data.results import Edits, EndpointResult, Results
from fencepost.web.data.rules import Evidence, Rule
from fencepost.web.data.shards import Shard
from fencepost.web.reporting.causes import key_of
from fencepost.web.reporting.files import accept_findings
from fencepost.web.reporting.reach import Effort
from tests.web.reporting.samples import (
    ENTRY,
    TEST,
    accepting,
    blocked,
    crash,
    examined,
    race,
    report_of,
    results_of,
    text_of,
    trail,
    whole_suite,
)

FILE = Path("accepted.toml")
OTHER_TEST = "test_shop.py::test_other"
UNSUPPORTED = {"PUT /report": blocked(UnsupportedStack("uses several databases"))}


def accept(results, scope=None, **options):
    return accept_findings(report_of(results, scope=scope, **options))


def of_release_0_6(*findings):
    return [replace(entry, affects=()) for entry in accepting(*findings)]


def with_reason(*findings, **changes):
    write_accepted(FILE, [replace(entry, reason="only a statistic", **changes) for entry in accepting(*findings)])


def test_accepting_writes_the_findings_but_not_the_notes_and_passes():
    report = accept(results_of(race(), race("tag", Symptom.SERVER_ERROR, line=3)))
    assert FILE.read_text().endswith(f"\n\n{ENTRY}")
    assert len(read_accepted(FILE)) == 1
    assert report.status.exit_status == 0
    assert "no new findings, 1 accepted, 1 note" in text_of(report)
    assert "accepted: added 1 in accepted.toml" in text_of(report)


@pytest.mark.parametrize("verbose", [False, True])
def test_a_survey_shows_each_error_that_it_accepts_once(verbose):
    with_reason(race("old"))
    text = text_of(accept(results_of(race("old"), race()), verbose=verbose))
    assert text.count("error[lost-update]") == text.count("POST /buy shows") == text.count("help: lock the row") == 1


def test_an_entry_does_not_depend_on_the_line_the_scenario_or_the_test():
    other = race(symptom=Symptom.APPLIED_TWICE, line=99, scenario=Scenario.TWO_USERS, test=OTHER_TEST)
    with_reason(race())
    FILE.write_text(before := FILE.read_text() + "# a comment\n")
    assert accept(results_of(other), whole_suite(outcomes={OTHER_TEST: True}, has_whole_files=False)).accepted
    assert FILE.read_text() == before


def test_a_key_does_not_depend_on_where_the_code_is(tmp_path):
    (tmp_path / "sibling/shop").mkdir(parents=True)
    (tmp_path / "sibling/shop/__init__.py").touch()
    directories = ["root", "root/src", "root/.venv/lib/python3.13/site-packages", "sibling"]
    paths = {portable_path(str(tmp_path / each / "shop/views.py"), tmp_path / "root") for each in directories}
    assert paths == {"shop/views.py"}


def test_a_finding_without_a_location_has_its_endpoint_as_its_place():
    finding = replace(race(), diagnostic=replace(race().diagnostic, location=None))
    assert key_of(finding, Path.cwd()).place == "POST /buy"


@pytest.mark.parametrize(
    ("accepted", "new"),
    [
        (race(), race(symptom=Symptom.ACCEPTED_TWICE)),
        (race(symptom=Symptom.ACCEPTED_TWICE, rule=Rule.NO_EVIDENCE), race()),
        (race(), race(subject="voucher")),
        (race(), race("sell")),
        (race(), race(endpoints=["PUT /a"])),
        (race(), race(affects=frozenset({"product.price"}))),
        (race(), race(symptom=Symptom.HALF_DONE, affects=frozenset({"product.stock", "voucher"}))),
        (race(symptom=Symptom.DUPLICATE_ROWS), race(symptom=Symptom.DUPLICATE_ROWS, rule=Rule.CHECKED_DUPLICATE)),
        (race(symptom=Symptom.BROKEN), crash("buy")),
    ],
)
def test_an_entry_hides_nothing_worse_and_nothing_else(accepted, new):
    report = report_of(results_of(accepted, new), accepting(accepted))
    assert [cause.worst for cause in report.failing] == [new]


def test_each_part_of_a_finding_is_accepted_by_itself():
    old = [race(symptom=Symptom.BROKEN), crash("buy")]
    new = crash("helper", endpoints=["POST /buy"])
    report = report_of(results_of(*old, new), accepting(*old))
    assert len(report.entries) == 2
    assert [cause.findings for cause in report.failing] == [[new]]


def test_an_entry_has_the_worst_symptom_whichever_has_the_best_evidence():
    findings = [race(evidence=Evidence.WRONG_VALUE), race(symptom=Symptom.HALF_DONE, evidence=Evidence.DOUBLE_GAIN)]
    assert accept(results_of(*findings)).failing == []


def test_a_worse_symptom_is_explained_and_keeps_the_reason():
    with_reason(race())
    results = results_of(race(symptom=Symptom.ACCEPTED_TWICE))
    text = text_of(report_of(results, read_accepted(FILE)))
    assert "note: only lost-update is accepted here, and accepted-twice is worse" in text
    accept(results)
    assert [(each.symptom, each.reason) for each in read_accepted(FILE)] == [("accepted-twice", "only a statistic")]


@pytest.mark.parametrize(
    ("before", "scope", "after"),
    [
        (("product.stock",), {}, ("product.price",)),
        (("product.stock",), {"has_all_requests": False}, ("product.price", "product.stock")),
        ((), {}, ("product.price",)),
        ((), {"has_all_files": False}, ()),
    ],
)
def test_only_a_run_that_has_looked_narrows_an_entry(before, scope, after):
    with_reason(race(), affects=before)
    report = accept(results_of(race(affects=frozenset({"product.price"}))), whole_suite(**scope))
    assert [(entry.affects, entry.reason) for entry in read_accepted(FILE)] == [(after, "only a statistic")]
    assert report.status.exit_status == 0


def test_an_old_entry_of_a_pair_is_stale_only_in_a_full_run():
    entries = parse(render(of_release_0_6(race(endpoints=["POST /buy", "PUT /a"]))))
    results = results_of(endpoints={"PUT /a": examined()})
    assert report_of(results, entries, whole_suite(has_all_files=False)).acceptance.stale_entries() == []
    assert report_of(results, entries).acceptance.stale_entries() == entries


def through_helper(name):
    """Return a finding that release 0.6 has placed in ``save``."""
    return race(name, former=[FormerIdentity(Location("shop/views.py", 3, "save"), "product")])


def test_an_entry_at_a_former_place_accepts_what_it_did_until_it_is_split():
    with_reason(race("save", endpoints=["POST /buy"]), affects=())
    results = results_of(through_helper("buy"), through_helper("sell"))
    report = report_of(results, read_accepted(FILE))
    assert (report.failing, report.acceptance.stale_entries()) == ([], [])
    assert "2 accepted (1 only through a helper shared with another endpoint;" in text_of(report)

    accept(results_of(through_helper("buy")), whole_suite(has_whole_files=False))
    assert report_of(results, read_accepted(FILE)).failing == []

    accept(results)
    entries = read_accepted(FILE)
    assert {each.key.place: each.reason for each in entries} == {
        "shop/views.py::buy": "only a statistic",
        "shop/views.py::sell": "only a statistic",
    }
    assert len(report_of(results_of(*results.findings, through_helper("new")), entries).failing) == 1


def test_an_entry_at_a_former_place_applies_if_its_own_test_has_not_run():
    entries = of_release_0_6(race("save", endpoints=["POST /buy"]))
    scope = whole_suite(outcomes={OTHER_TEST: True}, has_whole_files=False)
    assert report_of(results_of(through_helper("sell")), entries, scope).failing == []
    current = accepting(race("save", endpoints=["POST /buy"]))
    assert len(report_of(results_of(through_helper("sell")), current, scope).failing) == 1


@pytest.mark.parametrize("findings", [[], [race("save", endpoints=["POST /buy"])]], ids=["fixed", "in the helper"])
def test_an_entry_hides_no_other_function_unless_its_own_finding_has_moved(findings):
    entries = of_release_0_6(race("save", endpoints=["POST /buy"]))
    report = report_of(results_of(*findings, through_helper("sell")), entries)
    assert [cause.endpoints for cause in report.failing] == [["POST /sell"]]


@pytest.mark.parametrize(
    "now",
    [
        race(rule=Rule.NO_EVIDENCE),
        race(subject="voucher"),
        race("pay", endpoints=["POST /pay", "POST /buy"]),
        race("pay", endpoints=["POST /buy"], rule=Rule.NO_EVIDENCE),
    ],
    ids=["a note", "another subject", "another place", "a note at another place"],
)
def test_an_old_entry_follows_its_finding(now):
    with_reason(race(), affects=())
    report = report_of(results_of(now), read_accepted(FILE), strict=True)
    assert (report.failing, report.acceptance.stale_entries()) == ([], [])
    accept(results_of(now))
    assert [(each.key, each.reason) for each in read_accepted(FILE)] == [(key_of(now, Path.cwd()), "only a statistic")]


@pytest.mark.parametrize(
    "findings",
    [
        [race(subject="voucher"), race()],
        [race("pay", subject="voucher", endpoints=["POST /buy"])],
        [race("pay")],
        [crash("buy")],
    ],
    ids=["still in place", "another place and subject", "another endpoint", "another hazard"],
)
def test_an_old_entry_follows_no_other_finding(findings):
    report = report_of(results_of(*findings), of_release_0_6(race()))
    assert [cause.worst for cause in report.failing] == findings[:1]


def moved(name="purchase", **changes):
    return race(name, **{"endpoints": ["POST /buy"], **changes})


def called(name, test=TEST):
    return race(name, endpoints=[f"function shop.{name}"], test=test, trail=trail("same code"))


PRICE = frozenset({"product.price"})
ON_PRICE = race(symptom=Symptom.APPLIED_TWICE, affects=PRICE)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ([race()], [moved()]),
        ([race()], [moved(test=OTHER_TEST)]),
        ([race(), ON_PRICE], [race(), moved(affects=PRICE)]),
        ([race(), race(endpoints=["POST /cart"])], [race(), moved(endpoints=["POST /cart"])]),
        ([race(), moved("helper")], [race(), moved()]),
        ([called("pay")], [called("settle")]),
        ([called("pay")], [called("settle", OTHER_TEST)]),
    ],
    ids=["renamed", "with its test", "in part", "for one endpoint", "beside its like", "a function", "with that test"],
)
def test_an_entry_follows_a_refactoring_and_keeps_its_reason(before, after):
    scope = whole_suite(outcomes={finding.test: True for finding in after})
    with_reason(*before)
    report = report_of(results_of(*after), read_accepted(FILE), scope)
    assert report.failing == report.acceptance.stale_entries() == []
    assert "(1 in code that has moved; --fencepost-accept updates the place)" in text_of(report)
    assert "give each entry a reason" not in accept(results_of(*after), scope).update
    expected = {(key_of(finding, Path.cwd()), "only a statistic") for finding in after}
    assert {(entry.key, entry.reason) for entry in read_accepted(FILE)} == expected


@pytest.mark.parametrize(
    ("findings", "changes"),
    [
        ([race(), moved()], {}),
        ([moved("one"), moved("two")], {}),
        ([moved(affects=PRICE)], {}),
        ([moved(symptom=Symptom.ACCEPTED_TWICE)], {}),
        ([moved(subject="voucher")], {}),
        ([moved(scenario=Scenario.CRASH)], {}),
        ([race("sell")], {}),
        ([moved(test=OTHER_TEST)], {"edits": Edits(unaffected={"POST /buy"})}),
    ],
    ids=["beside it", "twice", "column", "symptom", "table", "hazard", "endpoint", "its request is left out"],
)
def test_a_second_bug_is_no_refactoring(findings, changes):
    assert [
        len(cause.findings) for cause in report_of(results_of(*findings, **changes), accepting(race())).failing
    ] == [1]


@pytest.mark.parametrize(("fingerprint", "is_accepted"), [("old", True), ("new", False)])
def test_a_shard_takes_a_pair_for_a_move_only_if_the_code_is_the_same(fingerprint, is_accepted):
    found = moved(scenario=Scenario.PAIR, trail=trail(fingerprint))
    report = report_of(results_of(found), accepting(race(trail=trail("old"))), effort=Effort(shard=Shard(1, 2)))
    assert report.acceptance.accepts(found) == is_accepted


def test_no_entry_is_stale_in_a_shard_or_after_a_lack_of_memory():
    entries = accepting(race())
    assert report_of(results_of(), entries).acceptance.stale_entries() == entries
    assert report_of(results_of(), entries, effort=Effort(shard=Shard(1, 2))).acceptance.stale_entries() == []
    assert report_of(results_of(omissions={"the reader GET /"}), entries).acceptance.stale_entries() == []


def test_the_entry_of_a_deleted_url_does_not_accept_the_bug_of_a_new_one():
    new = race("sell")
    assert [cause.worst for cause in report_of(results_of(new), accepting(race("rent"))).failing] == [new]


def test_an_accepted_obstacle_follows_a_renamed_function():
    def results(name):
        endpoint = replace(blocked(UnsupportedStack("uses several databases")), test_to_accept=TEST)
        return results_of(endpoints={f"function {name}": endpoint})

    entries = accept(results("pay")).entries
    assert report_of(results("settle"), entries).status.exit_status == 0
    assert [entry.endpoint for entry in accept(results("settle")).entries] == ["function settle"]


def test_one_finding_asks_for_one_reason_and_a_later_one_for_its_own():
    parts = [race(), race(subject="voucher"), crash("buy")]
    assert accept(results_of(*parts)).update.startswith("added 1 in")
    assert FILE.read_text().count("reason =") == 1
    FILE.write_text(FILE.read_text().replace('reason = ""', 'reason = "staff only"'))

    accept(results_of(*parts[1:], race(subject="basket")))
    reasons = {(entry.key.subject, entry.key.hazard): entry.reason for entry in read_accepted(FILE)}
    assert reasons == {("voucher", "race"): "staff only", ("product", "crash"): "staff only", ("basket", "race"): ""}
    assert FILE.read_text().count("reason =") == 2


@pytest.mark.parametrize(
    ("results", "scope"),
    [
        (results_of(), {"has_all_files": False, "has_whole_files": False}),
        (results_of(race(symptom=Symptom.SERVER_ERROR)), {}),
        (results_of(), {"outcomes": {OTHER_TEST: True}, "has_all_files": False}),
    ],
    ids=["fixed", "only a note is left", "fixed, and the test is renamed"],
)
def test_a_stale_entry_is_reported_and_removed(results, scope):
    with_reason(race())
    report = report_of(results, read_accepted(FILE), whole_suite(**scope))
    assert "  - POST /buy no longer shows lost-update of product in shop/views.py::buy" in text_of(report)
    assert report.status.exit_status == 0
    assert "removed 1" in accept(results, report.scope).update
    assert read_accepted(FILE) == []


@pytest.mark.parametrize(
    ("results", "scope"),
    [
        (Results(1, {"POST /other": examined()}), {}),
        (results_of(endpoints={"POST /buy": EndpointResult(writing_requests=1)}), {}),
        (results_of(endpoints={"POST /buy": examined(NotExamined("writes a file"))}), {}),
        (results_of(unfinished=1), {}),
        (results_of(failures=["the service has died"]), {}),
        (results_of(), {"is_finished": False}),
        (results_of(), {"outcomes": {TEST: False}}),
        (results_of(), {"outcomes": {OTHER_TEST: True}, "has_whole_files": False}),
        (results_of(), {"outcomes": {"test_other.py::test": True}, "has_all_files": False}),
    ],
)
def test_what_a_run_has_not_looked_for_is_neither_stale_nor_dropped(results, scope):
    with_reason(race())
    entries = read_accepted(FILE)
    assert report_of(results, entries, whole_suite(**scope)).acceptance.stale_entries() == []
    accept(results, whole_suite(**scope))
    assert read_accepted(FILE) == entries


def test_an_accepted_note_stays_without_strict():
    note = race(symptom=Symptom.SERVER_ERROR)
    assert accept(results_of(note), strict=True).status.exit_status == 0
    accept(results_of(note))
    assert [entry.is_note for entry in read_accepted(FILE)] == [True]


@pytest.mark.parametrize("symptom", [Symptom.SERVER_ERROR, Symptom.LEFTOVERS])
def test_an_exception_stays_accepted_if_it_was_as_a_note(symptom):
    with_reason(race(symptom=symptom), affects=())
    exception = race(symptom=Symptom.SERVER_ERROR, rule=Rule.EXCEPTION, is_exception=True)
    assert report_of(results_of(exception), entries=read_accepted(FILE)).status.exit_status == 0


def test_an_unsupported_endpoint_can_be_accepted_until_it_is_examined():
    results = results_of(endpoints=UNSUPPORTED)
    results.attribute_to(TEST)
    assert accept(results).status.exit_status == 0
    supported = results_of(endpoints={"PUT /report": examined()})
    accept(supported, whole_suite(outcomes={OTHER_TEST: True}, has_whole_files=False))
    assert read_accepted(FILE) == [
        AcceptedEndpoint(endpoint="PUT /report", obstacles=("unsupported-stack",), test=TEST)
    ]
    accept(supported)
    assert read_accepted(FILE) == []


def test_if_most_replays_fail_their_endpoints_can_be_accepted():
    failing = {name: blocked(Blocked("writes a file")) for name in ("PUT /a", "PUT /b")}
    report = accept(results_of(endpoints=failing))
    assert [entry.endpoint for entry in report.entries] == ["PUT /a", "PUT /b"]
    assert report.status.exit_status == 0
    assert report_of(Results(2, failing), report.entries).status.exit_status == 2


def test_an_accepted_obstacle_hides_none_of_another_kind():
    entries = accept(results_of(endpoints=UNSUPPORTED)).entries
    results = results_of(endpoints={"PUT /report": blocked(FailsAlone("raises"))})
    assert report_of(results, entries).status.exit_status == 2
    assert [entry.obstacles for entry in accept(results).entries] == [("fails-alone", "unsupported-stack")]


def test_a_stack_that_is_wholly_unsupported_cannot_be_accepted():
    assert accept(Results(1, UNSUPPORTED)).status.exit_status == 2
    assert not FILE.exists()


def test_any_text_survives_in_any_order():
    generator = random.Random(1)
    (template,) = accepting(race())

    def text():
        return "".join(generator.choices("a \n\r\t\"'\\#[]=\x00\x7fé\u2028😀", k=generator.randrange(8)))

    for _ in range(200):
        sighting = Sighting(endpoints=(text(), text()), tests=(text(), text()), is_pair=True, budget=30)
        entries = [
            AcceptedEndpoint(endpoint=text(), test=text(), reason=text()),
            replace(template, key=template.key._replace(subject=text()), sighting=sighting, reason=text()),
        ]
        entries.append(replace(entries[1], key=template.key._replace(place=text()), part_of=entries[1].key))
        assert set(parse(render(entries))) == set(entries)
        assert render(entries) == render(reversed(entries))


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (f"<<<<<<< HEAD\n{ENTRY}", "line 1"),
        (ENTRY.replace("reason", "raeson"), r"\[\[finding\]\] number 1 has the unknown key 'raeson'"),
        (ENTRY.replace('subject = "product"', ""), "needs 'subject', as a string"),
        (ENTRY.replace('["POST /buy"]', "[]"), "needs 'endpoints', as a list of strings"),
        (ENTRY.replace('"race"', '"fire"'), "has the hazard 'fire', which is not one of race, crash"),
        (ENTRY.replace("[[finding]]", "[finding]"), r"expected \[\[finding\]\]"),
        (f"{ENTRY}also = 1", "needs 'also' as tables"),
        (ENTRY + ENTRY.replace("finding", "finding.also"), "number 1 repeats an earlier entry"),
        ("finding = [1]", "is not a table"),
        (ENTRY + ENTRY, "number 2 repeats an earlier entry"),
    ],
)
def test_a_malformed_file_is_an_error_and_is_never_overwritten(text, error):
    FILE.write_text(text)
    with pytest.raises(ConfigError, match=f"accepted.toml is malformed: .*{error}"):
        read_accepted(FILE)
    assert accept(results_of()).status.exit_status == 2
    assert FILE.read_text() == text


def test_a_failed_write_leaves_the_old_file(monkeypatch):
    def fail(_descriptor):
        raise OSError("disk full")

    FILE.write_text(ENTRY)
    monkeypatch.setattr(os, "fsync", fail)
    report = accept(results_of(race(), crash()))
    assert report.problems == ["cannot update accepted.toml: disk full"]
    assert FILE.read_text() == ENTRY
    assert sorted(path.name for path in Path.cwd().iterdir()) == ["accepted.toml", "test_shop.py"]


def test_an_entry_without_the_operation_still_accepts_its_endpoint():
    entries = [AcceptedEndpoint(endpoint="POST /graphql", test=TEST)]
    now = results_of(endpoints={"POST /graphql (pay)": blocked(UnsupportedStack("uses MySQL"))})
    assert (report_of(now).status.exit_status, report_of(now, entries).status.exit_status) == (2, 0)
    assert report_of(now, entries).acceptance.stale_entries() == []
    assert report_of(results_of(endpoints={"POST /graphql (pay)": examined()}), entries).acceptance.stale_entries()
