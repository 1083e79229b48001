"""An audit hook leaves no trace once its context has ended."""

import sys

from fencepost.base.patching.builtins import audit_hook


def test_an_audit_hook_gets_only_its_events_and_only_within_its_context():
    events = []
    with audit_hook(lambda event, _arguments: events.append(event), ["test.inside", "test.outside"]):
        sys.audit("test.inside")
        sys.audit("test.other")
    sys.audit("test.outside")
    assert events == ["test.inside"]
