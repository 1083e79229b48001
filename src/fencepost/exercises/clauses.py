"""Each program of the system's contract is run once; its clause says whether it must hold, or is advice."""

from contextlib import chdir

from fencepost.engine.context import Explored, Work
from fencepost.engine.stopwatch import under_way
from fencepost.errors import Clause, Violation
from fencepost.exercises.contract import Program, read


def parts(explored: Explored) -> dict[str, tuple[Clause, str]]:
    """Each program, by the name of its clause, and a number if that has several."""
    return {
        f"{clause.name}-{number}" if len(clause.programs) > 1 else clause.name: (clause, program)
        for clause in (read(explored.system.contract).clauses if explored.system.contract else ())
        for number, program in enumerate(clause.programs, 1)
    }


def clauses(work: Work) -> None:
    system = work.explored.system
    assert system.contract  # noqa: S101 - without one there are no parts
    clause, program = parts(work.explored)[work.part]
    system.begin()
    try:
        with under_way("this program"), chdir("tmp"):  # an empty folder
            Program(program, read(system.contract), {system.name: getattr(system.subject, system.name)}).run()
    except Violation as wrong:
        raise wrong.having(clauses=[clause]) from None
    work.did["programs of the contract"] += 1
