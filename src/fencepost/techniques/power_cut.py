"""The machine loses its power. What can be on its disk then, and what does the system make of it?

SIGKILL cannot show this, as what a dead process has written is still there. So some calls are made once, and watched:
what do they write and sync, and in which order? From that follow the disks that a power cut could leave at each moment.
The system opens each of them: every call must be there whole or not at all, and what the system promises to keep must
be there.
"""

import itertools
import math
import stat
from collections.abc import Iterator, Sequence
from multiprocessing.connection import Connection
from typing import Any, NamedTuple

from fencepost.engine.context import Work
from fencepost.engine.instance import Instance, Snapshot
from fencepost.engine.process import Process
from fencepost.engine.trial import Trial, differs
from fencepost.errors import ConfigError, Unsupported, Violation
from fencepost.model.base import INDETERMINATE, Call, Operation, follow, one_by_one
from fencepost.model.explore import Scenario, changing
from fencepost.reproducer.render import Cancelled, told
from fencepost.storage.files import Image, fault
from fencepost.techniques.disk import recorder as writes
from fencepost.techniques.disk import strace
from fencepost.techniques.disk.simulator import Disk
from fencepost.text import shorten

CALLS, DRAWN, FEW = 10, 20, 2
"""So many calls are made. At each moment, so many more disks are drawn by lot; few if a task is cancelled."""


def power_cut(work: Work) -> None:
    strace.check(work)
    with work.instance as instance:
        calls = itertools.islice(changing(instance.system.model.large, work.chance.choice), CALLS)
        _judge(work, *_run(instance, [*calls]))


def in_scene(work: Work, scene: Scenario) -> None:
    """The power is cut in this call, whose task is cancelled, or in the next one on the same handle."""
    strace.check(work)
    (trial := Trial(work.instance, scene)).judge(Operation(scene.call, INDETERMINATE))
    _judge(work, *_run(work.instance, [*scene.program, scene.call, *trial.next_call()]), len(scene.program) + 1)


def _run(instance: Instance, calls: Sequence[Call]) -> tuple[Sequence[Operation], Sequence[float], writes.Watcher]:
    """Make the calls on a new file, under strace. Returns them, the clock before and after each, and the watcher."""
    instance.load(Snapshot())

    def make_calls(pipe: Connection) -> None:
        strace.wait_for_strace(pipe)
        instance.handle()
        done, times = list[Operation](), [instance.clock.now()]
        pipe.send("returned")
        for call in filter(instance.can, calls):
            done.append(Operation(call, instance.call(call)))
            times.append(instance.clock.now())
            pipe.send("returned")
        instance.close()
        pipe.send("returned")
        pipe.send(writes.OVER)
        pipe.recv()
        pipe.send((done, times))

    with Process(make_calls) as process:
        watcher = writes.Watcher(instance.folder)
        with strace.traced(process, writes.CALLS, *writes.OPTIONS) as lines:
            watcher.watch(process, lines)
        said = process.hear()
    if said is None:
        raise Trial(instance).wrong("ends its process")
    done, times = said
    if not follow(instance.system.model, one_by_one(done)):
        trial = Trial(instance)
        for each in done if instance.system.model.variants or Cancelled in map(type, calls) else ():
            trial.judge(each)  # Wrong, so that it is judged by the variant that it follows, or with more patience
        raise Unsupported("a call returns what is wrong: replay says more")
    return done, times, watcher


class Outage(NamedTuple):
    """A disk after a power cut: how many calls had returned and begun before, and what is missing on it."""

    returned: int
    begun: int
    missing: str
    files: Image
    key: int


def _outages(work: Work, watcher: writes.Watcher, calls: int, since: int) -> Iterator[Outage]:
    """Each disk that a power cut could leave just before a sync or a return; earlier, it could leave no others."""
    disk, returned, drawn = Disk(watcher.disk.began_ns), -1, round((FEW if since else DRAWN) * work.effort)
    for what, arguments in watcher.changes:
        returned = min(returned + (what == "returned"), calls)  # at the end, also the handle is closed
        begun = min(returned + (what != "returned"), calls)
        if what in ("sync", "sync_range", "sync_all", "returned") and begun >= since:
            known = set[int]()
            for missing, reached in disk.cuts(work.chance, drawn, few=since > 0):
                files = disk.files(reached)
                if (key := _key(files)) not in known:
                    known.add(key)
                    yield Outage(returned, begun, missing, files, key)
        disk.apply(what, arguments)


def _key(files: Image) -> int:
    """Disks with the same key are the same for a program: of the times, only the order counts."""
    by_time = sorted(files.items(), key=lambda each: each[1].changed_ns)
    return hash(tuple((name, kept.mode, kept.content) for name, kept in by_time))


def _judge(
    work: Work, done: Sequence[Operation], times: Sequence[float], watcher: writes.Watcher, since: int = 0
) -> None:
    """Wrong if a part of a call is there, or a call is lost against the promise. ``since``: the first call to cut."""
    instance, promise = work.instance, work.explored.system.power_cut
    versions = [*_versions(instance, done)]
    looked: dict[tuple[int, int], Any] = {}
    lost, worst = 0, None
    for outage in _outages(work, watcher, len(done), since):
        if work.warnings and worst and promise == "durable":
            break  # report this loss, before the end of the time makes it a pass
        work.progress = f"call {outage.begun} of {len(done)}"
        work.did["disks after a power cut"] += 1
        if outage.begun > max(outage.returned, 0):
            work.disturbed.add(done[outage.begun - 1].call.function)
        snapshot = Snapshot(outage.files, times[max(outage.returned, 0)])
        if (key := (outage.key, int(snapshot.time))) not in looked:  # many come again later
            looked[key] = _look(instance, snapshot)
        seen = looked[key]
        there = max((count for count, views in versions if count <= outage.begun and seen in views), default=None)
        work.did["of them broken"] += there is None
        if there is None and promise != "nothing":
            must = next(views[0] for count, views in versions if count == outage.begun)
            headline = seen.headline if isinstance(seen, Violation) else differs(instance, seen, must)
            raise _wrong(instance, done[: outage.begun], outage, f"after a power cut, {headline}")
        if there is not None and outage.returned - there > lost:
            lost, worst = math.ceil(outage.returned - there), outage
    if worst:
        work.did["calls that a cut can take back"] = 0 if since else lost  # the table adds up all checks
        first = told(instance.system.subject, done[worst.returned - lost])
        headline = f"a power cut takes back what had returned: {first}"
        if promise == "durable":  # one call is what SQLite's usual settings can lose
            raise _wrong(instance, done[: worst.returned], worst, headline).having(must=lost > 1)


def _versions(instance: Instance, done: Sequence[Operation]) -> Iterator[tuple[float, Sequence[Any]]]:
    """What may be seen after so many calls. After 2.5, the third has committed a part, if the model allows that."""
    model = instance.system.model
    states = {model.empty}
    yield 0, instance.views(model.empty)
    for count, made in enumerate(done, 1):
        between = [each for state in states for each in model.between(state, made.call)]
        yield count - 0.5, [view for state in between for view in instance.views(state)]
        states = follow(model, one_by_one([made]), states)
        yield count, [view for state in states for view in instance.views(state)]


def _look(instance: Instance, snapshot: Snapshot) -> Any:
    """What the system makes of such a disk once the power is back; Wrong if nobody can read it."""
    instance.load(snapshot)
    try:
        instance.handle()
        if found := fault(instance.path):
            return Violation(f"SQLite finds a fault in the file: {found}", [])
        return instance.observe() if instance.observes else instance.look()  # its handle is a new one
    except Violation as wrong:
        return wrong
    except ConfigError:
        raise
    except Exception as error:  # noqa: BLE001 - whatever it is, nobody is at work who could be its reason
        return Violation(f"it cannot be read: {type(error).__name__}: {shorten(str(error), 200)}", [])


def _wrong(instance: Instance, done: Sequence[Operation], outage: Outage, headline: str) -> Violation:
    """With the calls that were made, and what is missing on the disk."""
    trial = Trial(instance)
    trial.story += [*done, f"the power is cut here; missing on the disk: {outage.missing}"]
    files = {name: kept.content for name, kept in outage.files.items() if stat.S_ISREG(kept.mode)}
    return trial.wrong(headline).having(files=files, must=True)
