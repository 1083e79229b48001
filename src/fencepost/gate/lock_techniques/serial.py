"""``answers`` and ``programs`` for a lock: what the clients get if they make one call at a time."""

from collections.abc import Iterator, Sequence
from itertools import product

from fencepost.gate.building_blocks.random_programs import PROGRAMS
from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.lock_techniques.scripts import OBSERVER, model_of, starts, wait_of
from fencepost.gate.lock_techniques.trials import trial_after
from fencepost.gate.report.answers import RESULT_COLUMN_WIDTH, earlier_result_text, result_text, unmasked_result_text
from fencepost.gate.reproducer.names import letter_of
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.answers import ANSWERS, Answers, compare_or_keep
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.techniques.programs import Programs
from fencepost.gate.violations.problems import WrongResult
from fencepost.gate.violations.timeline import operations_in
from fencepost.model.base import WAIT
from fencepost.model.clients import KILL, ClientCall, Script
from fencepost.model.comparison import same_result
from fencepost.model.instances import in_earlier_form, spelled_out


class HolderAnswers(Technique):
    name = Answers.name
    summary = Answers.summary
    profile = Profile(injects_faults=False, needs_exploration=False)

    def parts(self, target: Target) -> Sequence[str]:  # noqa: ARG002 - the protocol passes it
        return ["all"]

    def run(self, context: CheckContext) -> None:
        model = model_of(context.target)
        with_pairs: list[str] = []
        with_earlier_slots: list[str] = []
        without_scalars: list[str] = []
        unmasked: list[str] = []
        for operation, calls in model.calls.items():
            for table in (context.output, with_pairs, with_earlier_slots, without_scalars, unmasked):
                table.append(f"{operation}:")
            for start, call in product(starts(context.target), calls[:1]):
                script = (*start.script, ClientCall(call, FIRST_CLIENT))
                result = model.result_of(script)
                context.output.append(_row(result_text(result), script))
                with_pairs.append(_row(earlier_result_text(result), script))
                with_earlier_slots.append(_row(unmasked_result_text(in_earlier_form(result)), script))
                without_scalars.append(_row(unmasked_result_text(spelled_out(result)), script))
                unmasked.append(_row(unmasked_result_text(result), script))
                context.stats[ANSWERS] += 1
        compare_or_keep(context, lambda: [with_pairs, with_earlier_slots, without_scalars, unmasked])


def _row(result: str, script: Script) -> str:
    return f"  {result:<{RESULT_COLUMN_WIDTH}} after {_describe(script)}"


def _describe(script: Script) -> str:
    """Return a text such as "A.acquire(), A is killed, B.acquire()"."""
    clients = list(dict.fromkeys(call.client for call in script if call.function != WAIT))
    texts = []
    for call in script:
        if call.function == WAIT:
            texts.append(str(call))
        else:
            letter = letter_of(clients.index(call.client))
            texts.append(f"{letter} is killed" if call.function == KILL else f"{letter}.{call}")
    return ", ".join(texts)


class FormerHolders(Technique):
    """The one rule for serial runs: a client that no longer holds the lock cannot free it for a third one."""

    name = Programs.name
    summary = "Lets a client release a lock that it no longer holds, while another client holds it."
    profile = Profile(injects_faults=False, needs_exploration=False)

    def parts(self, target: Target) -> Sequence[str]:
        return ["former holder"] if any(_ways_to_lose(target)) else []

    def run(self, context: CheckContext) -> None:
        model = model_of(context.target)
        lock = model.lock
        attempt = ClientCall(lock.acquire, OBSERVER)
        with context.session as session:
            for losing in _ways_to_lose(context.target):
                held = (*lock.filling, *losing)
                if not same_result(model.result_of((*held, attempt)), lock.refused):
                    continue
                with trial_after(session, (*held, ClientCall(lock.release, FIRST_CLIENT), attempt)) as trial:
                    *earlier, _, last = operations_in(trial.steps)
                    was_taken_over = any(
                        each.client == SECOND_CLIENT and not same_result(each.result, lock.refused) for each in earlier
                    )
                    context.stats[PROGRAMS] += 1
                    if was_taken_over and not same_result(last.result, lock.refused):
                        raise trial.violation(WrongResult(last, (lock.refused,)))


def _ways_to_lose(target: Target) -> Iterator[Script]:
    """Yield scripts after which the second client holds the lock, although the first one has asked for it."""
    lock = model_of(target).lock
    first = ClientCall(lock.acquire, FIRST_CLIENT)
    second = ClientCall(lock.acquire, SECOND_CLIENT)
    if wait_s := target.options.wait_s:
        yield (first, wait_of(wait_s, SECOND_CLIENT), second)
    if lock.has_owner:  # otherwise, the lock does not promise that such a release is harmless
        yield (first, ClientCall(lock.release, FIRST_CLIENT), second)
        yield (second, first)
