"""A trial: calls that are made on an instance and judged by the model; and how a wrong one is told."""

import inspect
from collections.abc import Callable, Iterable, Sequence
from itertools import combinations, zip_longest
from typing import Any

from fencepost.engine.instance import BUSY, Instance
from fencepost.errors import ConfigError, DeadlineExceeded, Violation
from fencepost.failpoints import watched
from fencepost.model.base import ANYTHING, INDETERMINATE, Call, Operation, Raised, first, follow, one_by_one, steps
from fencepost.model.explore import Scenario
from fencepost.reproducer import render as story
from fencepost.reproducer.render import Cut, Step


class Trial:
    """Begins where the scene begins. ``states`` are all those that the system may be in, by what is known so far.

    ``rounds``: the calls that were made at the same time, and whether others were at work too.
    """

    latest: "Trial | None" = None

    def __init__(self, instance: Instance, scene: Scenario | None = None) -> None:
        Trial.latest = self
        self.instance, self.model, self.subject = instance, instance.system.model, instance.system.subject
        made = instance.go(scene)
        self.story, self.rounds = list[Step](made), one_by_one(made)
        if (program := scene.program if scene else ()) not in instance.states:
            instance.states[program] = follow(self.model, self.rounds)
        self.states = instance.states[program]

    def judge(self, *made: Operation, concurrent: bool = False, cut: Step | None = None) -> None:
        """Calls of the same time: Wrong unless some order explains every reply. ``concurrent``: so were others.

        ``cut``: what stands for them in the program.
        """
        self.story += [cut] if cut else made
        before, now = self.states, (made, concurrent or len(made) > 1)
        self.rounds.append(now)
        self.states = follow(self.model, [now], before)
        if self.states:
            self.states = set() if ANYTHING in self.states else self.states  # then nothing more can be judged
            return
        if len(made) > 1:
            replies = "; ".join(story.told(self.subject, done) for done in made)
            raise self.wrong(f"no order of these calls explains their replies: {replies}")
        right = {shown(reply) for state in before for _, reply in steps(self.model, state, made[0].call)}
        raise self.wrong(f"{story.told(self.subject, made[0])}, must be {' or '.join(sorted(right))}")

    def go_on(self, handles: Iterable[int]) -> None:
        """Each of these handles makes one more call, a change if there is one: it must be answered, and kept."""
        for handle in handles if self.states else ():
            for call in self.next_call():
                self.judge(Operation(call, self.instance.call(call, handle), handle))
        self.end()

    def next_call(self) -> list[Call]:
        """One call that may be made in each of the states, or none."""
        state, *others = sorted(self.states, key=repr)
        possible = [*filter(self.instance.can, self.model.actions(state))]
        elsewhere = [set(self.model.actions(other)) for other in others]
        same = [call for call in possible if all(call in calls for calls in elsewhere)]
        operations = [{call.function for call in calls} for calls in elsewhere]
        possible = same or [call for call in possible if all(call.function in names for names in operations)]
        changes = ([call] for call in possible for after, _ in steps(self.model, state, call) if after != state)
        return next(changes, possible[:1])

    def end(self) -> None:
        """Wrong unless what is there now is right in one of the states; nothing is asked after a wrong reply."""
        self._see(self.instance.observe)

    def look(self) -> None:
        """The same of tables while the handles are open, as the next change could hide a fault. They may be locked."""
        if self.instance.system.tables:
            self._see(self.instance.look, locked=True)

    def _see(self, observe: Callable[[], Any], *, locked: bool = False) -> None:
        if not self.states:
            return
        try:
            seen, views = observe(), [view for state in self.states for view in self.instance.views(state)]
        except ConfigError:
            raise
        except Exception as error:  # noqa: BLE001 - whatever it is, nobody is at work who could be its reason
            if locked and BUSY.search(str(error)):
                return
            cause = error.__cause__ or error
            raise self.wrong(f"afterwards it cannot be read: {type(cause).__name__}: {cause}") from None
        if seen in views:
            return
        if self.instance.observes:
            raise self.wrong(f"afterwards {difference(seen, first(views))}", seen, first(views), looks=True)
        # Up to the first answer that is right in none of the states.
        count = next(count for count in range(1, len(seen) + 1) if all(view[:count] != seen[:count] for view in views))
        asked = [Operation(*each) for each in zip(self.model.probes, seen[:count], strict=False)]
        self.story += ["and now:", *asked]
        self.rounds += one_by_one(asked)
        expected = {shown(view[count - 1]) for view in views if view[: count - 1] == seen[: count - 1]}
        raise self.wrong(f"{story.told(self.subject, asked[-1])}, must be {' or '.join(sorted(expected))}")

    def unfinished(self) -> list[str]:
        """The program up to the call that is being made."""
        return self.instance.tells(self.subject, [*(self.story or self.instance.way), *self.instance.making])

    def wrong(self, headline: str, found: object = (), expected: object = (), *, looks: bool = False) -> Violation:
        """What differs, with the program that was made so far, which then looks what is there, if that is ``found``."""
        own = looks and inspect.isfunction(self.subject.observe) and self.subject.observe.__name__ == "observe"
        call = f"observe({story.where(self.subject)!r})"
        call = f"asyncio.run({call})" if self.instance.system.waits("observe") else call
        last = [f"{call}  # {found!r}"] if own else []
        cuts = [step for step in self.story if isinstance(step, Cut) and step.others]
        if any(inspect.iscoroutinefunction(cut.tool) for cut in cuts):
            headline += "; SHARED = False says that a handle is for one task"
        wrong = Violation(headline, self.instance.tells(self.subject, self.story, last=last, prints=True))
        steps = [step for step in self.story if not isinstance(step, str)]
        wrong.calls = [done for step in steps for done in ((step,) if isinstance(step, Operation) else step.calls)]
        wrong.operation = next((step.call.function for step in reversed(steps) if isinstance(step, Operation)), "open")
        wrong.variants = [repr(model) for model in self.model.variants if follow(model, self.rounds)]
        wrong.lanes = list(story.lanes(self.subject, self.story))
        wrong.rows = list(zip_longest(_rows(found), _rows(expected), fillvalue=""))
        return wrong


def look_ahead(instance: Instance, scene: Scenario, look: Callable[[str], Any] = str) -> list[Any]:
    """Make the call of the scene once, undisturbed; what ``look`` says at each place that it reaches."""
    Trial(instance, scene).instance.open_two()
    found = list[Any]()
    with watched(lambda place: found.append(look(place))):
        instance.call(scene.call)
    return found


def shortest(instance: Instance, calls: Sequence[Operation]) -> Violation | None:
    """Make these calls again on an empty file. If they go wrong: with as few calls and handles as can be."""
    wrong = _made_again(instance, calls)
    if not wrong:
        return None
    before = 0
    try:
        while len(calls) != before:
            before, earlier = len(calls), calls[-2::-1]
            # Some only go together: put and take.
            for gone in (*combinations(earlier, 1), *combinations(earlier[:6], 2)):
                tickets = [done.call.ticket or INDETERMINATE for done in gone]  # whoever shows one has to go, too
                rest = (done for done in calls if all(done is not each for each in gone))
                fewer = [done for done in rest if not any(ticket in done.call.arguments for ticket in tickets)]
                if len(fewer) <= len(calls) - len(gone) and (shorter := _made_again(instance, fewer)):
                    calls, wrong = fewer, shorter
        return _made_again(instance, [done._replace(client=0) for done in calls]) or wrong
    except DeadlineExceeded:  # a long finding is better than none
        return wrong


def _made_again(instance: Instance, calls: Sequence[Operation]) -> Violation | None:
    trial = Trial(instance)
    try:
        for call, _, handle in calls:
            if not (instance.can(call) and _may_be_asked(trial, call)):
                return None
            trial.judge(Operation(call, instance.call(call, handle), handle))
        trial.end()
    except Violation as wrong:
        if wrong.is_late:  # the code under test has swallowed the deadline, which may be what went wrong
            raise DeadlineExceeded from None
        return wrong
    return None


def _may_be_asked(trial: Trial, call: Call) -> bool:
    """Whether the model allows this call now, in one of its worlds; it need not be right elsewhere."""
    worlds = (*trial.model.worlds, trial.model.large)
    allowed = (each for world in worlds for state in trial.states for each in world.actions(state))
    return any(each._replace(ticket=call.ticket) == call for each in allowed)


def _rows(state: object) -> list[str]:
    """A state as lines: each row of each of its tables, or whatever it consists of."""
    if isinstance(state, tuple):
        return [line for part in state for line in (_rows(part) if type(part) is tuple else [repr(part)])]
    return [repr(state)]


def shown(reply: object) -> str:
    return f"an error, {reply.error}" if isinstance(reply, Raised) else repr(reply)


def differs(instance: Instance, seen: Any, must: Any) -> str:
    """How what was seen is wrong: the first value, or the first answer to a probe."""
    if instance.observes:
        return difference(seen, must)
    probes = zip(instance.system.model.probes, seen, must, strict=True)
    call, got, right = next((call, got, right) for call, got, right in probes if got != right)
    return f"{story.told(instance.system.subject, Operation(call, got))}, must be {shown(right)}"


def difference(got: Any, expected: Any, where: str = "") -> str:
    """The first value that differs, and where it stands."""
    if isinstance(got, tuple) and isinstance(expected, tuple) and len(got) == len(expected):
        names = getattr(got, "_fields", range(len(got)))
        for name, one, other in zip(names, got, expected, strict=True):
            if one != other:
                return difference(one, other, f"{where}.{name}" if isinstance(name, str) else f"{where}[{name}]")
    return f"{where.lstrip('.') or 'there'} is {got!r}, must be {expected!r}"
