"""A change leaves nothing unchecked: each function is an operation, and each operation has a declaration and a rule."""

import pytest

from stateful_tests import test_client, test_worker
from stateful_tests.reports import omissions

each_machine = pytest.mark.parametrize(
    "test", [test_worker.TestLeaseQueue, test_client.TestReceiver], ids=lambda test: test.target.name
)


@each_machine
def test_no_function_is_unchecked(programs, test):
    program = programs[test.target.name]
    if not program.target.is_shipped:
        pytest.skip("another implementation may have public helpers")
    omissions.check_functions(program, test)


def test_each_operation_of_the_worker_is_declared():
    omissions.check_declarations()


def test_the_model_of_the_worker_heeds_each_argument():
    omissions.check_arguments_matter()


@each_machine
def test_each_operation_has_a_rule(test):
    omissions.check_rules(test.machine, test.target)
