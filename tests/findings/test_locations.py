"""A diagnostic points to the user's own code before a library, and to a library before the check file."""

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.findings.locations import Locator

CHECK_FILE = CallSite("/project/check_shop.py", 5, "buy")
VIEW = CallSite("/project/views.py", 20, "checkout")
MODEL = CallSite("/project/models.py", 30, "Order.save.<locals>.write")
LIBRARY = CallSite("/venv/site-packages/cache/core.py", 40, "Cache.set")


@pytest.mark.parametrize(
    ("stack", "line"),
    [((LIBRARY, MODEL, VIEW, CHECK_FILE), 30), ((LIBRARY, CHECK_FILE), 40), ((CHECK_FILE,), 5)],
)
def test_the_innermost_line_of_the_most_relevant_code_is_chosen(stack, line):
    assert Locator(CHECK_FILE.path).locate(stack).line == line


def test_the_callers_are_those_within_the_users_code():
    locator = Locator(CHECK_FILE.path)
    stack = (LIBRARY, MODEL, VIEW, CHECK_FILE)
    assert locator.locate(stack).function == "Order.save.write"
    assert [caller.line for caller in locator.callers(stack)] == [20]


def test_an_empty_stack_has_no_location():
    assert Locator(CHECK_FILE.path).locate(()) is None
