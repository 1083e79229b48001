"""An accepted race stays accepted through any harmless edits, and through no lost lock.

The source is generated, and its trails are the real ones. Only the examination is modelled.
"""

import itertools
import random
from dataclasses import dataclass, field, replace

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.findings.accepted import parse, render
from fencepost.findings.locations import location_of
from fencepost.web.data.results import Results
from fencepost.web.data.writes import DirectCall
from fencepost.web.explanation.trails import trail_of
from tests.web.reporting.samples import examined, race, report_of, whole_suite

TEMPLATE = """\
def {helper}({parameter}):
    '''{text}'''
    wallet = Wallet.get({parameter})
    wallet.save()

@app.post("{url}/<int:{parameter}>")
def {view}({parameter}{annotation}):
    {helper}({parameter})  # {text}
    return "{text}"

@app.post("/refund")
def refund():
    with {lock}:
        {helper}(-1)

def sweep():
    with {lock}:
        {helper}(-2)
"""
READ, WRITE = 3, 4
CALLS = {"view": 8, "refund": 14, "sweep": 18}
HARMS = [{"product.stock"}, {"product.stock", "product.sales"}, {"product.price"}]
"""What the race of the view does with the rows of each of its tests."""


@dataclass
class Project:
    """A view that calls a helper without a lock, and a view and a function that call it with one."""

    directory: object
    rng: random.Random
    names: dict = field(
        default_factory=lambda: {"helper": "debit", "view": "pay", "parameter": "key", "url": "/pay", "text": "Paid."}
    )
    annotation: str = ""
    tests: list = field(default_factory=lambda: [0, 1, 2])
    harm_of_unit_test: set = None
    unlocked: str = ""
    numbers: object = field(default_factory=itertools.count)

    def edit(self, kind):
        if kind == "order":
            self.rng.shuffle(self.tests)
        elif kind == "unit test":
            self.harm_of_unit_test = self.harm_of_unit_test or self.rng.choice(HARMS)
        elif kind == "annotation":
            self.annotation = ": int"
        else:
            self.names[kind] += str(next(self.numbers))

    def run(self, entries=()):
        root = self.directory / f"run{next(self.numbers)}"  # the source of a path is cached
        root.mkdir()
        self.path = root / "views.py"
        self.path.write_text(TEMPLATE.format(**self.names, annotation=self.annotation, lock="guard()"))
        results = Results(requests=9)
        own = [f"test_shop.py::test_pay{number}" for number in self.tests]
        view = f"POST {self.names['url']}/<int:{self.names['parameter']}>"
        self._examine(results, view, own, "view", HARMS[self.tests[0]])
        for name, endpoint in (("refund", "POST /refund"), ("sweep", "function views.sweep")):
            harm = HARMS[0] if name == self.unlocked else None
            self._examine(results, endpoint, [f"test_shop.py::test_{name}"], name, harm)
        if self.harm_of_unit_test:
            endpoint = f"function views.{self.names['helper']}"
            self._examine(results, endpoint, ["test_shop.py::test_unit"], None, self.harm_of_unit_test)
        outcomes = {test: True for endpoint in results.endpoints.values() for test in endpoint.writing_tests}
        (root / "test_shop.py").touch()
        return report_of(results, entries, whole_suite(root=root, outcomes=outcomes))

    def _examine(self, results, endpoint, tests, caller, harm):
        results.endpoints[endpoint] = replace(examined(), writing_tests=set(tests), examined_tests={tests[0]})
        if harm is None:
            return
        outer = [CallSite(str(self.path), CALLS[caller], self.names.get(caller, caller))] if caller else []
        read, write = ((CallSite(str(self.path), line, self.names["helper"]), *outer) for line in (READ, WRITE))
        place = location_of(write[0])
        finding = race(
            endpoints=[endpoint],
            test=tests[0],
            affects=frozenset(harm),
            trail=trail_of(place, [read, write], read=read, act=write, tables=["product"]),
            direct_calls=[DirectCall(endpoint, frozenset())] if endpoint.startswith("function") else [],
        )
        results.findings.append(replace(finding, diagnostic=replace(finding.diagnostic, location=place)))

    def accept(self, entries=()):
        return parse(render(self.run(entries).acceptance.updated_entries(with_notes=False)))


EDITS = ["url", "parameter", "view", "helper", "text", "annotation", "order", "unit test"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(150))
def test_no_harmless_edits_make_a_race_new_but_a_lost_lock_does(tmp_path, seed):
    rng = random.Random(seed)
    project = Project(tmp_path, rng)
    entries = [replace(entry, reason="known") for entry in project.accept()]
    for _ in range(5):
        for kind in rng.sample(EDITS, rng.randint(1, 3)):
            project.edit(kind)
        assert project.run(entries).failing == []
        if rng.random() < 0.3:
            entries = project.accept(entries)
            assert {entry.reason for entry in entries} == {"known"}

    project.unlocked = rng.choice(["refund", "sweep"])
    (cause,) = project.run(entries).failing
    assert [project.unlocked in endpoint for endpoint in cause.endpoints] == [True]


@pytest.mark.parametrize("kind", ["url", "parameter", "helper", "unit test"])
def test_an_entry_of_release_0_10_applies_after_an_edit(tmp_path, kind):
    project = Project(tmp_path, random.Random(1))
    (finding,) = project.run().results.findings
    entries = [replace(entry, functions=(), fingerprints=(finding.trail.former_hash,)) for entry in project.accept()]
    project.edit(kind)
    assert project.run(entries).failing == []
    project.unlocked = "refund"
    assert [cause.endpoints for cause in project.run(entries).failing] == [["POST /refund"]]


def test_an_entry_gets_the_new_url_in_place_of_the_old_one(tmp_path):
    project = Project(tmp_path, random.Random(0))
    entries = project.accept()
    project.names["url"] = "/api/pay"
    assert [entry.sighting.endpoints for entry in project.accept(entries)] == [("POST /api/pay/<int:key>",)]


SOURCE = """
def debit(amount):
    wallet = Wallet.objects.get(name=f"{USERS['ann']}'s")
    wallet.save(amount)
def pay(request):
    debit(30)
"""


@pytest.mark.parametrize(
    ("old", "new", "is_same"),
    [
        ("", "", True),
        ("debit", "withdraw", True),
        ("(30)", "( 30 )  # cents", True),
        ("30", "1", False),
        ("save", "delete", False),
    ],
)
def test_the_hashes_are_those_of_the_code_in_every_release(tmp_path, old, new, is_same):
    path = tmp_path / "views.py"
    path.write_text(SOURCE.replace(old, new))
    read, write, call = (CallSite(str(path), line, "") for line in (3, 4, 6))
    steps = {"read": (read, call), "act": (write, call)}
    trail = trail_of(location_of(write), steps.values(), **steps, tables=["wallet"])
    assert (trail.former_hash == "fe3505752f") == is_same
    assert ({*trail.hashes, trail.first_step} == {"28271e058e", "b170eca8bd", "c42571bdca"}) == is_same
