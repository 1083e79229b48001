"""The import paths that release 0.6 has named still work."""

import subprocess
import sys

import pytest

pytestmark = [pytest.mark.integration, pytest.mark.essential]


@pytest.mark.parametrize(
    ("old", "new", "name"),
    [
        ("engine.exploration", "gate.engine.exploration", "operation_parts"),
        ("engine.trial", "gate.engine.trial", "Trial"),
        ("errors", "base.errors", "ConfigError"),
        ("failpoints", "storage.interception.failpoints", "on_failpoint"),
        ("model.worker", "gate.exercises.model.worker", "Lease"),
        ("stats", "gate.stats", "Stat"),
        ("techniques.base", "gate.techniques.base", "Technique"),
    ],
)
def test_an_old_path_leads_to_the_same_object(old, new, name):
    program = f"from fencepost.{old} import {name} as old; from fencepost.{new} import {name}; print(old is {name})"
    assert output_of(program) == "True\n"


def test_a_reproducer_can_import_a_class_of_a_reference_model():
    assert output_of("from fencepost.exercises.model.worker import Lease; print(Lease.__name__)") == "Lease\n"


def output_of(program):
    return subprocess.check_output([sys.executable, "-c", program], text=True)  # noqa: S603 - our own program
