"""Every technique, with what one has to know of it: here is where a new one is entered."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from importlib import import_module
from operator import itemgetter
from typing import NamedTuple

from fencepost.engine.context import Explored, Work, by_operation
from fencepost.exercises import clauses, tidy
from fencepost.model.explore import Scenario
from fencepost.program.deployment import EVENTS
from fencepost.techniques import (
    answers,
    atomicity,
    blocked,
    crowd,
    forks,
    interleave,
    interrupt,
    kill,
    power_cut,
    programs,
    replay,
    server,
    syscalls,
    threads,
)
from fencepost.techniques.cancel import CANCELLED, cancel, coroutines
from fencepost.workers import checks as workers
from fencepost.workers.target import Jobs


class Technique(NamedTuple):
    """A function that makes one check; and the parts of its work, each a check, which may run beside the others.

    ``explores``: it needs all states of the model. ``sequential``: it makes one call after another. The others ask what
    goes wrong beyond that: if the system does not do what its model says, they judge it by the variant that it follows.
    ``races``: several connections use the system at the same time. ``first``: it is quick, and shows a bug by the
    simplest programs. ``prepare``: what takes long, and is done once for all its checks.
    ``whole``: it is for whole workers, and the others are not. ``by_luck``: what it finds need not come again.
    ``in_scene``: what it does to one call; its part ``CANCELLED`` does that to calls whose tasks are cancelled, too.
    """

    run: Callable[[Work], None]
    parts: Callable[[Explored], Iterable[str]] = by_operation
    explores: bool = True
    sequential: bool = False
    races: bool = False
    first: bool = False
    prepare: Callable[[Explored], object] = id
    whole: bool = False
    by_luck: bool = False
    in_scene: Callable[[Work, Scenario], object] | None = None
    injects: bool = True  # whether its calls get a fault or a rival
    adds_waits: bool = False  # a call that it disturbs may wait more often, as when it tries again


_drawn = partial(Technique, injects=False, prepare=lambda _: import_module("hypothesis"))
_whole = partial(Technique, explores=False, whole=True)
TECHNIQUES: Mapping[str, Technique] = {
    "answers": Technique(answers.answers, answers.parts, injects=False),
    "blocked": Technique(blocked.blocked, in_scene=blocked.in_scene, adds_waits=True),
    "cancel": Technique(cancel, coroutines),
    "clauses": Technique(clauses.clauses, clauses.parts, explores=False, first=True, injects=False),
    "interleave": Technique(interleave.interleave, races=True, in_scene=interleave.in_scene, adds_waits=True),
    "interrupt": Technique(interrupt.interrupt, interrupt.parts),
    "programs": _drawn(programs.programs, lambda _: [*"1234"], sequential=True),
    "replay": Technique(replay.replay, lambda _: replay.PARTS, sequential=True, first=True, injects=False),
    "threads": Technique(threads.threads, threads.parts),
    "tidy": Technique(tidy.tidy, tidy.parts, injects=False),
    "versions": _drawn(programs.versions, programs.pairs),
    "crowd": Technique(crowd.crowd, lambda _: [*"1234"], races=True, by_luck=True, in_scene=crowd.in_scene),
    "forks": Technique(forks.forks, forks.parts),
    "kill": Technique(kill.kill, atomicity.parts, in_scene=kill.in_scene),
    "power_cut": Technique(power_cut.power_cut, lambda _: ["1"], in_scene=power_cut.in_scene),
    "server": Technique(server.server, server.parts, in_scene=server.in_scene, adds_waits=True),
    "syscalls": Technique(syscalls.syscalls, atomicity.parts, in_scene=syscalls.in_scenes),
    **{it: _whole(partial(workers.disturb, it), partial(workers.parts, it), first=it == "stopped") for it in EVENTS},
    "together": _whole(workers.together, lambda _: ["1"]),
}


def in_turn(explored: Explored) -> list[tuple[str, str]]:
    """Each check: those that need no search, then a part of each technique in turn, as each finds other bugs."""
    checks = [
        (technique.explores, turn, not technique.first, name, part)
        for name, technique in TECHNIQUES.items()
        if technique.whole == isinstance(explored.system.model, Jobs)
        if not (technique.races and explored.system.alone)
        if not (technique.sequential and explored.system.plain)  # ``repeat`` does that
        if (parts := [*technique.parts(explored)])
        for turn, part in enumerate([*parts, CANCELLED] if technique.in_scene and coroutines(explored) else parts)
    ]
    return [(name, part) for *_, name, part in sorted(checks, key=itemgetter(0, 1, 2))]
