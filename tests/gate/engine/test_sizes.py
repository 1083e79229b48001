"""The limits on results and tickets."""

from types import SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox, Topic
from fencepost.gate.engine.normalization import normalize
from fencepost.gate.engine.sizes import check_result, check_ticket

FUNCTION = SimpleNamespace(name="read", line="mine.py:3")


def test_the_texts_of_a_result_are_added_up():
    check_result(FUNCTION, normalize({"rows": ["x" * 2**20] * 4}))
    with pytest.raises(ConfigError, match=r"^mine.py:3: read\(\) returns a result with 5,120 KiB of text or bytes, "):
        check_result(FUNCTION, normalize({"rows": ["x" * 2**20] * 5}))


def test_a_ticket_is_not_charged_with_what_its_client_holds():
    check_ticket(FUNCTION, SimpleNamespace(id=1, client=SimpleNamespace(cache=b"x" * 2**20)))
    with pytest.raises(ConfigError, match="a ticket with 1,024 KiB"):
        check_ticket(FUNCTION, SimpleNamespace(id=1, body=b"x" * 2**20))


@pytest.mark.parametrize(("count", "gaps"), [(999, 0), (5000, 1)])
def test_a_list_that_is_cut_off_is_a_gap(count, gaps, tmp_path, monkeypatch):
    inbox = Inbox(str(tmp_path))
    monkeypatch.setenv(*inbox.environment.popitem())
    check_result(FUNCTION, normalize({"rows": list(range(count))}))
    assert [notice.topic for notice in inbox.receive()] == [Topic.GAP] * gaps
    inbox.close()
