"""A lost row is only a note if every reader creates it on demand."""

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.storage.sql.summary import Verb
from fencepost.web.data.rules import Evidence
from fencepost.web.data.writes import Use
from fencepost.web.service.on_demand import lowered_if_made_on_demand
from tests.web.reporting.samples import crash

INSERT = Use(Verb.INSERT, "profile", (CallSite("app.py", 2, "profile_of"),))
LOOKUP = INSERT._replace(verb=Verb.SELECT)
PLAIN_READ = LOOKUP._replace(stack=(CallSite("app.py", 9, "page"),))


@pytest.mark.parametrize(
    ("uses", "is_error"),
    [([LOOKUP, INSERT], False), ([LOOKUP, INSERT, PLAIN_READ], True), ([LOOKUP], True), ([INSERT], True), ([], True)],
)
def test_each_get_must_use_the_function_that_creates_the_row(uses, is_error):
    finding = crash(evidence=Evidence.LOST_DATA, lost_inserts=frozenset({INSERT}))
    assert lowered_if_made_on_demand(finding, uses).is_harmful == is_error
