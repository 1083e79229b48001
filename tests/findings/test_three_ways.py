"""The same race gets the same cause from the plugin, from ``race`` and from the gate.

The last two also give the same advice. The plugin gives one of the steps in that advice.
"""

import json
import shutil
import sys

import pytest

from tests.cli.helpers import COMMAND, run, written
from tests.web.conftest import PROJECTS, Project

pytestmark = pytest.mark.slow

CAUSES = {
    "deposit": ("lost-update", "or update it with a SQL expression"),
    "admit": ("check-then-act", "a conditional update"),
    "spend": ("check-then-act", "a conditional update"),
    "overdraw": ("check-then-act", "a conditional update"),
    "redeem": ("check-then-act", "a conditional update"),
    "book": ("check-then-act", "add a constraint"),
    "register": ("check-then-act", "catch the IntegrityError"),
}
"""The kind of each function's bug, and a part of the advice."""
MEANS = ("with_for_update", "catch the IntegrityError")
"""What tells the steps apart."""


def from_the_plugin(directory):
    findings = Project(directory).run().report["findings"]
    races = [each for each in findings if each["scenario"] == "double_submit"]
    return {each["endpoints"][0].removeprefix("POST /"): [each["kind"], each["help"]] for each in reversed(races)}


def from_race(directory):
    process = run(directory, sys.executable, "race_functions.py")
    assert process.returncode == 0, process.stderr
    return json.loads(process.stdout)


def from_the_gate(directory, function):
    arguments = ["gate", "check_function.py", "-k", "interleave", "-x", "-n1", "--seed", "1"]
    output = run(directory, *COMMAND, *arguments, FUNCTION=function).stdout
    help_line = next(line for line in output.splitlines() if line.startswith("  help: "))
    kind = written(directory)["failures"][0]["kind"]
    return [kind, help_line.removeprefix("  help: ").removesuffix(f" (fencepost explain {kind})")]


@pytest.mark.timeout(900)  # it starts PostgreSQL nine times
def test_the_three_ways_in_agree(tmp_path):
    directory = shutil.copytree(PROJECTS / "three_ways", tmp_path / "project")
    by_plugin = from_the_plugin(directory)
    by_race = from_race(directory)
    by_gate = {function: from_the_gate(directory, function) for function in CAUSES}

    assert by_race == by_gate
    assert by_plugin.keys() == by_race.keys()
    for function, (kind, advice) in CAUSES.items():
        assert by_plugin[function][0] == by_race[function][0] == kind
        (means,) = [each for each in MEANS if each in by_plugin[function][1]]
        assert means in by_race[function][1]
        assert advice in by_race[function][1]
