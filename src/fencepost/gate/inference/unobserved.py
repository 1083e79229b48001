"""Finds the stored data that no probe depends on. Whatever a fault or a race does to it, every trial passes.

The test is an experiment in the baseline: undo a write in one table, key or file only, and make the probes again.
"""

import glob
import re
from collections.abc import Iterator
from dataclasses import replace
from fnmatch import fnmatchcase

from fencepost.base.errors import ConfigError
from fencepost.gate.inference.inferred import InferredModel
from fencepost.gate.inference.learned import LearnedStep
from fencepost.gate.target.target import Target
from fencepost.model.base import WAIT, Call
from fencepost.storage.files.trace import display_name
from fencepost.storage.parts import Part, PartKind

MAX_EXPERIMENTS_PER_STEP = 8
MAX_SUSPECT_PARTS = 8  # that get further experiments; a store may have a file for each key
MAX_FURTHER_EXPERIMENTS = 12  # for each of those
MAX_NAMED_PARTS = 3

_AUXILIARY_NAME = re.compile(
    r"(?<![a-z])(locks?|lockfile|mutex|pid|tmp|temp|bak|backup|wal|seq|sequences?|cache|migrations?)(?![a-z])",
    re.IGNORECASE,
)
"""Data with such a name only serves the other data, so nobody expects an operation to return it."""
_GENERATED = re.compile(r"\b(?=[a-f-]*\d)[\da-f-]+\b")
"""A number, a hash or a UUID within a name. It only shapes the pattern that a message suggests."""


def unobserved_data_gaps(target: Target, model: InferredModel) -> Iterator[str]:
    """Yield a gap for each operation that writes such data. With ``observe``, the user has chosen what matters."""
    if target.observer:
        return
    for name, parts in _unobserved_parts(target, model).items():
        shown = [str(_as_shown(part)) for part in parts[:MAX_NAMED_PARTS]]
        if len(parts) > MAX_NAMED_PARTS:
            shown.append(f"{len(parts) - MAX_NAMED_PARTS} more")
        patterns = [*target.options.unchecked, *dict.fromkeys(map(_pattern_for, parts))]
        yield (
            f"{target.function(name).line}: {name}() changes {' and '.join(shown)}, but no result depends on that;"
            f" add an operation that returns it, or if it does not matter, write UNCHECKED = {patterns}"
        )


def _as_shown(part: Part) -> Part:
    """A file has the same name as in a timeline."""
    return part._replace(name=display_name(part.name)) if part.kind is PartKind.FILE else part


def _pattern_for(part: Part) -> str:
    """Return a pattern that also matches the namesakes of other runs, such as "seen:*" for "seen:5f3a-17"."""
    pattern = glob.escape(_as_shown(part).name)
    return pattern if part.kind is PartKind.TABLE else _GENERATED.sub("*", pattern)


def _is_declared(target: Target, part: Part) -> bool:
    return any(fnmatchcase(_as_shown(part).name, pattern) for pattern in target.options.unchecked)


def _unobserved_parts(target: Target, model: InferredModel) -> dict[str, list[Part]]:
    observed: set[Part] = set()
    suspects: dict[str, set[Part]] = {}
    for step in model.search.kept.values():
        parts = [part for part in step.imprint.changed_data if not (part in observed or _is_declared(target, part))]
        for part in parts[:MAX_EXPERIMENTS_PER_STEP]:
            if _is_observed(target, model, step, part):
                observed.add(part)
            elif not _is_auxiliary(part, step):
                suspects.setdefault(step.call.function, set()).add(part)
    for part in sorted(set().union(*suspects.values()) - observed)[:MAX_SUSPECT_PARTS]:
        if any(_is_observed(target, model, step, part) for step in _changes_in_rich_states(model, part)):
            observed.add(part)
    return {name: sorted(parts - observed) for name, parts in sorted(suspects.items()) if parts - observed}


def _changes_in_rich_states(model: InferredModel, part: Part) -> list[LearnedStep]:
    """Return further steps that change a part, after as many other operations as possible.

    The search keeps only the first step of each behavior. But a reader may show the data only along with that of
    another operation, as it shows the comments of a post only if the post exists.
    """
    steps = [step for step in model.machine.steps.values() if part in step.imprint.changed_data]
    steps.sort(key=lambda step: -len({call.function for call in step.before} - {step.call.function}))
    return steps[:MAX_FURTHER_EXPERIMENTS]


def _is_auxiliary(part: Part, step: LearnedStep) -> bool:
    # A file or key that is called "journal" serves recovery, but such a table holds the entries of a ledger.
    if part.kind is not PartKind.TABLE and (part in step.stamps or "journal" in part.name.lower()):
        return True
    return not step.writes or bool(_AUXILIARY_NAME.search(part.name))


def _is_observed(target: Target, model: InferredModel, step: LearnedStep, part: Part) -> bool:
    probes = model.probes_for([step.after], model.tickets_in(step.after))
    variants = [probes]
    if wait_s := target.options.wait_s:
        variants.append(replace(probes, calls=(Call(WAIT, (wait_s,)), *probes.calls)))
    prefix = (*step.before, step.call)
    try:
        for variant in variants:
            results = model.baseline.observation_without_change(prefix, variant, part)
            if results is None or results != model.observation(step.after, variant):  # when in doubt, do not warn
                return True
    except ConfigError:  # a probe hangs or fails without that part, so it does depend on it
        return True
    return False
