"""The label of a statement is the same in every run."""

from hypothesis import given
from hypothesis import strategies as st

from fencepost.deployment.statement_labels import TransactionLabels, statement_label


@given(st.uuids(), st.integers(), st.floats(0, 2e9), st.datetimes())
def test_a_label_has_no_ids_or_times(uuid, count, timestamp, day):
    assert statement_label(f"ZADD rq:wip {timestamp} {uuid} {count} '{day}' rq:job:{uuid}") == "ZADD rq:wip"


def test_the_commit_of_a_read_only_transaction_has_a_label_of_its_own():
    labels = TransactionLabels()
    writer = object()
    reader = object()
    labels.label("DELETE FROM jobs", writer)
    labels.label("SELECT id FROM later", reader)
    assert labels.label("commit", reader) == "COMMIT of SELECT id FROM later"
    assert labels.label("COMMIT;", writer) == "COMMIT"
