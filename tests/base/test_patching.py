"""A patch leaves no trace once its context has ended."""

import sys

import pytest

from fencepost.base.patching import audit_hook, patched

pytestmark = pytest.mark.unit


def test_an_attribute_is_restored_after_an_exception():
    class Owner:
        value = "original"

    with pytest.raises(KeyError, match="patched"), patched(Owner, "value", "patched"):
        raise KeyError(Owner.value)
    assert Owner.value == "original"


def test_an_inherited_attribute_is_inherited_again():
    class Base:
        value = "original"

    class Derived(Base):
        pass

    with patched(Derived, "value", "patched"):
        assert Derived.value == "patched"
    assert "value" not in vars(Derived)


def test_a_static_method_stays_static():
    class Owner:
        @staticmethod
        def method():
            return "original"

    with patched(Owner, "method", None):
        pass
    assert Owner().method() == "original"


def test_a_misspelled_attribute_is_an_error():
    with pytest.raises(AttributeError), patched(sys, "no_such_attribute", None):
        pass


def test_an_audit_hook_gets_only_its_events_and_only_within_its_context():
    events = []
    with audit_hook(lambda event, _arguments: events.append(event), ["test.inside", "test.outside"]):
        sys.audit("test.inside")
        sys.audit("test.other")
    sys.audit("test.outside")
    assert events == ["test.inside"]
