"""Write the reproducer of a violation that gives its program line by line, such as a clause of a contract."""

import ast

from fencepost.gate.reproducer.calls import print_expected, print_value, with_comment
from fencepost.gate.reproducer.dependencies import Import
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.expectation import ACTUAL, EXPECTED, UNCAUGHT, Expectation, Outcome, Printed, Thrown
from fencepost.gate.reproducer.imports import import_by_file_name, sorted_imports
from fencepost.gate.reproducer.lines import ENTER_TEMPORARY_DIRECTORY, paragraphs, parse, unparse
from fencepost.gate.violations.timeline import format_result
from fencepost.gate.violations.violation import Listing
from fencepost.model.base import Raised


def write_listing(listing: Listing) -> Draft:
    """Move the program into a temporary directory, and make it show the outcome of its last statement."""
    if listing.actual is None:
        return Draft(lines=listing.lines, obstacle="it has no outcome that could be compared with the finding")

    *statements, last = parse(["import os, tempfile", *listing.lines]).body
    for statement in statements:
        match statement:
            case ast.Import(names=[ast.alias(name=name, asname=None)]) if name.isidentifier():
                statement.names = [import_by_file_name(name)]

    ending = unparse([last])
    outcome: Outcome
    if isinstance(listing.actual, Raised):
        outcome = Thrown(UNCAUGHT, (listing.actual.error,))
        ending[-1] = with_comment(ending[-1], format_result(listing.actual))
    else:
        outcome = Printed(ACTUAL, listing.actual)
        value = last.value if isinstance(last, ast.Expr | ast.Assign) else last
        ending = [print_value(ACTUAL, ast.unparse(value), listing.actual)]

    lines = paragraphs(
        sorted_imports(statement for statement in statements if isinstance(statement, Import)),
        [ENTER_TEMPORARY_DIRECTORY],
        unparse(statement for statement in statements if not isinstance(statement, Import)),
        [*print_expected(listing.expected), *ending],
    )
    return Draft(lines=tuple(lines), expectation=Expectation((Printed(EXPECTED), outcome)))
