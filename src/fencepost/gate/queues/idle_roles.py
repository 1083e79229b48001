"""Finds the roles that never work, such as a ``nack`` with an empty body, or a ``cancel`` that always raises.

Such a role breaks nothing, since a queue may refuse a cancel, and an expired lease looks like a release with a long
backoff. But nothing about it can be checked either. So each gets one trial in the state that is easiest for it. The
other roles need none: a put, a claim, an ack or an extend that does nothing is a mistake or a breach.
"""

from collections.abc import Iterator

from fencepost.base.errors import ConfigError
from fencepost.findings.traces import Access
from fencepost.gate.diagnosis.impacts import impact_of
from fencepost.gate.queues.experiments import JOB, Laboratory
from fencepost.gate.violations.timeline import format_result
from fencepost.model.base import Call, Raised
from fencepost.model.history import Operation
from fencepost.model.queues.behavior import Effect, IdleRole
from fencepost.model.queues.calls import wait
from fencepost.model.queues.features import feature_with, roles_of
from fencepost.model.queues.features.base import Experiment, Feature
from fencepost.model.queues.roles import NACK, SWEEP, Role


def measure_idle_roles(lab: Laboratory) -> None:
    lab.learn(idle_roles=tuple(_idle_roles(lab)))


def _idle_roles(lab: Laboratory) -> Iterator[IdleRole]:
    for role in roles_of(lab.behavior).values():
        if feature := feature_with(role.name, lab.behavior):
            operation = _idle_use_of_name(lab, role, feature)
        elif role is SWEEP:
            operation = _idle_sweep(lab)
        elif role is NACK or role.effect is Effect.KEEPS:
            operation = _idle_use_of_ticket(lab, role)
        else:
            continue
        if operation:
            error = f" and {format_result(operation.result)}" if isinstance(operation.result, Raised) else ""
            yield IdleRole(role.name, f"changes nothing{error}")


def _idle_use_of_name(lab: Laboratory, role: Role, feature: Feature) -> Operation | None:
    operation = None
    for experiment in feature.starts(lab):
        if not (operation := _without_change(experiment, role(JOB), lab)):
            break
    return operation


def _idle_sweep(lab: Laboratory) -> Operation | None:
    """A sweep may have other work than expired leases, so it is enough if it looks at the storage."""
    operation = _without_change(lab.held().follow([wait(lab.behavior.long_s)]), SWEEP(), lab)
    return operation if operation and not _accesses_of(operation) else None


def _idle_use_of_ticket(lab: Laboratory, role: Role) -> Operation | None:
    experiment = lab.held()
    operation = _without_change(experiment, role(experiment.latest), lab)
    if operation is None or (role is not NACK and _only_reads(operation)):  # as "how many attempts are left?" does
        return None
    # A lease may be the time of a file, or a lock of a session, which are no stored data.
    chores = lab.behavior.chores
    return operation if experiment.seconds_until_claimed(chores) == lab.held().seconds_until_claimed(chores) else None


def _without_change(experiment: Experiment, call: Call, lab: Laboratory) -> Operation | None:
    """Make a call, and return its operation if it has stored nothing."""
    before = lab.stored()
    operation = experiment.call(call)
    try:
        return operation if lab.stored() == before else None
    except ConfigError:  # it has created a table, and PostgreSQL cannot copy a database that is in use
        return None


def _accesses_of(operation: Operation) -> list[Access]:
    events = operation.trace.events if operation.trace else ()
    return [event.what for event in events if isinstance(event.what, Access)]


def _only_reads(operation: Operation) -> bool:
    impacts = list(map(impact_of, _accesses_of(operation)))
    return bool(impacts) and not (isinstance(operation.result, Raised) or any(impact.writes for impact in impacts))
