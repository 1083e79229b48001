"""The label of a statement is the same in every run."""

from hypothesis import given
from hypothesis import strategies as st

from fencepost.deployment.statement_labels import TransactionLabels, statement_label


@given(st.uuids(), st.integers(), st.floats(0, 2e9), st.datetimes())
def test_a_label_has_no_ids_or_times(uuid, count, timestamp, day):
    assert statement_label(f"ZADD rq:wip {timestamp} {uuid} {count} '{day}' rq:job:{uuid}") == "ZADD rq:wip"


@given(st.text().filter(lambda text: "*/" not in text), st.integers(0, 4))
def test_a_comment_does_not_change_a_label(text, position):
    words = ["DELETE", "FROM", "jobs", "WHERE"]
    words.insert(position, f"/* {text} */")
    assert statement_label(" ".join(words)) == "DELETE FROM jobs WHERE"


def test_the_commit_of_a_read_only_transaction_has_a_label_of_its_own():
    labels = TransactionLabels()
    writer = object()
    reader = object()
    labels.label("DELETE FROM jobs", writer)
    labels.label("SELECT id FROM later", reader)
    assert labels.label("commit", reader) == "COMMIT of SELECT id FROM later"
    assert labels.label("COMMIT;", writer) == "COMMIT"
