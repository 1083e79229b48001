"""A patch leaves no trace once its context has ended."""

import sys

import pytest

from fencepost.base.patching.attributes import patch_permanently, patched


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


def test_a_permanent_patch_creates_an_attribute_only_on_request():
    class Owner:
        pass

    with pytest.raises(AttributeError):
        patch_permanently(Owner, "value", "patched")
    patch_permanently(Owner, "value", "patched", create=True)
    assert Owner.value == "patched"


def test_the_call_of_a_metaclass_is_no_method_to_replace():
    class Owner:
        pass

    with pytest.raises(AttributeError), patched(Owner, "__call__", None):
        pass
