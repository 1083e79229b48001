"""Runs the example programs in an exercise's contract, which ``fencepost.gate.exercises.contract`` describes."""

import contextlib
from collections.abc import Sequence

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.fork import TEMPORARY_DIRECTORY
from fencepost.gate.exercises.contract import Contract
from fencepost.gate.exercises.contract_program import ContractProgram
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.violations.violation import Violation

PROGRAMS = Stat("programs of the contract", plural="contract programs", singular="contract program")


class Clauses(Technique):
    """Runs each program once, as one part. Its clause decides whether a violation is a failure or a warning."""

    name = "clauses"
    summary = "Runs each program in the contract once. Violating a 'should' clause is only a warning."
    profile = Profile(injects_faults=False, needs_exploration=False, runs_first=True)

    def __init__(self, contract: Contract) -> None:
        self._contract = contract
        self._programs = contract.programs

    def parts(self, target: Target) -> Sequence[str]:  # noqa: ARG002 - the contract decides
        return list(self._programs)

    def run(self, context: CheckContext) -> None:
        clause, program = self._programs[context.part]
        context.import_code()
        name = context.target.name
        solution = getattr(context.target.module, name)
        try:
            # A program creates its files in the working directory, and expects that to be empty.
            with context.activity.running("the contract program"), contextlib.chdir(TEMPORARY_DIRECTORY):
                ContractProgram(program, self._contract, {name: solution}).run()
        except Violation as violation:
            violation.clauses = [clause]
            raise
        context.stats[PROGRAMS] += 1
