"""Random programs, longer than those of the explorer, on two handles that stay open; Hypothesis draws them.

Nothing else happens. Or each handle belongs to another version of a library, as at a deployment: what one of them
leaves, the other must understand.

If the state is in tables, two of three programs are quick: on used handles, without operations that commit twice.
"""

import os
import struct
import sys
from collections.abc import Sequence
from itertools import chain
from typing import Any

from fencepost.engine.context import Explored, Work
from fencepost.engine.trial import Trial, shortest
from fencepost.engine.versions import Versions
from fencepost.errors import DeadlineExceeded, Unsupported, Violation
from fencepost.model.base import Operation, allowed, first

PROGRAMS, STEPS = 100, 30
MIX = 12  # so many operations are drawn for each program, with repetition: it calls some often, and others never
NUMBERS = struct.Struct(f"<{MIX + STEPS}I")  # drawn at once: from a list, Hypothesis makes many almost equal copies
ALONE = 0.1  # so much effort goes into each version alone: if one is wrong there, there is nothing to compare


def pairs(explored: Explored) -> list[str]:
    """Each version with the next one."""
    return [str(number) for number in range(1, len(explored.system.versions))]


def versions(work: Work) -> None:
    system, effort = work.explored.system, work.effort
    both = system.versions[int(work.part) - 1 :][:2]
    work.effort = effort * ALONE
    for one in both:
        work.instance = Versions(system, work.folder, [one, one])
        try:
            programs(work)
        except Violation as wrong:
            work.did.clear()
            raise Unsupported(f"version {one or 'installed'!r} is wrong alone: {wrong.headline}") from None
    work.effort = effort
    work.instance = Versions(system, work.folder, both)
    programs(work)


def programs(work: Work) -> None:
    """Wrong if one of them goes wrong, with as few calls as can be."""
    import hypothesis  # noqa: PLC0415 - it takes long, and no other technique needs it

    @hypothesis.given(hypothesis.strategies.binary(min_size=NUMBERS.size, max_size=NUMBERS.size))
    def run(drawn: bytes) -> None:
        try:
            quick = bool(instance.system.tables) and sum(drawn) % 3 > 0
            operations = simple if quick and simple else model.operations
            instance.on_open_handles(_run, work, operations, NUMBERS.unpack(drawn), known=quick)
        except Violation as wrong:
            found.append(wrong)
            raise

    providers = sys.modules.get("hypothesis.internal.conjecture.providers", hypothesis)
    vars(providers)["is_local_module_file"] = lambda _: False  # it would read all our files for constants to draw
    phases, found, model = hypothesis.Phase, list[Violation](), work.explored.system.model.large
    several = {scene.call.function for scene in work.explored.kinds if model.between(scene.before, scene.call)}
    simple = [name for name in model.operations if name not in several]  # they commit once
    with work.instance as instance:
        setting = hypothesis.settings(
            max_examples=round(PROGRAMS * work.effort),
            deadline=None,
            derandomize=False,  # as it would be in CI: the seed decides
            database=_examples(instance.system.name),
            phases=[phases.reuse, phases.generate],  # not to shrink: ``shortest`` is quicker
            suppress_health_check=list(hypothesis.HealthCheck),
        )
        try:
            setting(hypothesis.seed(work.chance.getrandbits(64))(run))()
        except Violation as wrong:
            raise shortest(instance, wrong.calls) or wrong from None
        except (
            Enough,
            DeadlineExceeded,
            hypothesis.errors.Flaky,
        ) as error:  # no time to repeat a wrong program, or it was right
            if found or not work.warnings:
                raise found[0] if found else error from None
            work.stopped_early = True


def _examples(system: str) -> Any:
    from fencepost.techniques.example_database import example_database  # noqa: PLC0415 - it imports Hypothesis

    return example_database(os.environ.get("FENCEPOST_EXAMPLES", ""), system)


class Enough(KeyboardInterrupt):
    """Ends the search: Hypothesis lets an interrupt through, and no other exception."""


def _run(work: Work, operations: list[str], numbers: Sequence[int]) -> bool:
    """Each number stands for an operation, a call and a handle: so what is drawn does not depend on the replies."""
    if work.warnings:
        raise Enough
    trial, model = Trial(instance := work.instance), instance.system.model.large
    work.did["programs"] += 1
    work.progress = f"program {work.did['programs']} of {round(PROGRAMS * work.effort)}"
    for number in numbers[MIX:]:
        choice, handle = divmod(number, 2)
        choice, operation = divmod(choice, MIX)
        names = _from(operations, numbers[operation])  # or the next that has a call
        calls = (_from(allowed(model, first(trial.states)).get(name, []), choice) for name in names)
        if call := next(filter(instance.can, chain.from_iterable(calls)), None):
            work.did["calls"] += 1
            trial.judge(Operation(call, instance.call(call, handle), handle))
    trial.end()
    return True


def _from(choices: list[Any], number: int) -> list[Any]:
    """All of them, beginning with the one of this number; after the last comes the first."""
    return choices and choices[(start := number % len(choices)) :] + choices[:start]
