"""Measures what a further function with a ticket does to the job: it ends it, gives it back, or keeps it.

A release with a long backoff looks much like a lease that goes on. So a function counts as keeping its job only if the
job stays away for a whole lease, the ticket still works for every role, and no attempt is used. Anything else that
brings the job back counts as a release, which promises its caller the least.
"""

from dataclasses import replace
from functools import partial

from fencepost.gate.queues.experiments import Experiment, Laboratory
from fencepost.model.queues.behavior import UNLIMITED, Effect, FurtherRole
from fencepost.model.queues.calls import wait
from fencepost.model.queues.features import roles_of
from fencepost.model.queues.roles import ACK, NACK, ROLES, Role
from fencepost.model.queues.terms import SURE_SHARE

SHARES_LEFT = (1 / 3, 2 / 3)
"""How much of a lease is left when a renewal is tried. Its end may be a grace period, which allows none."""


def measure_further_roles(lab: Laboratory) -> None:
    roles = roles_of(lab.behavior)
    further = tuple(_Inquiry(lab, roles[each.name]).measure() for each in lab.behavior.further_roles)
    lab.learn(further_roles=further)


class _Inquiry:
    def __init__(self, lab: Laboratory, role: Role) -> None:
        self._lab = lab
        self._role = role

    def measure(self) -> FurtherRole:
        lab = self._lab
        effect = self._effect()
        # A function that changes no lease may return anything, such as a number of attempts.
        has_answer = effect is not Effect.KEEPS and lab.held().answer(self._role) is not False
        further = FurtherRole(self._role.name, effect, has_answer)
        if effect is Effect.FINISHES:
            return further
        delays = lab.delays(ending=self._role)
        lab.cover(delays)
        if effect is not Effect.RELEASES:
            return further
        recipe = lab.recipe(self._called, needs_time=False)
        return replace(further, attempts=len(delays) + 1, recipe=recipe, backoff_s=lab.backoff_s(self._called, recipe))

    def _called(self, *, after_s: float = 0, times: int = 1) -> Experiment:
        experiment = self._lab.held().follow([wait(after_s)] if after_s else [])
        for _ in range(times):
            experiment.answer(self._role)
        return experiment

    def _comes_back(self, experiment: Experiment) -> bool:
        return experiment.seconds_until_claimed(self._lab.behavior.chores) is not None

    def _effect(self) -> Effect:
        behavior = self._lab.behavior
        if not self._comes_back(self._called()):
            # If no dead worker's job comes back either, only a nack shows that the job is still there.
            needs_nack = behavior.after_crash is None and behavior.after_nack is not None
            return Effect.KEEPS if needs_nack and self._comes_back(self._called().after(NACK)) else Effect.FINISHES
        if behavior.after_crash is None or not self._ticket_still_works():
            return Effect.RELEASES
        if behavior.lease_s is None:  # only a restart ends a claim
            return Effect.KEEPS if self._called().seconds_until_claimed(behavior.sweeps) is None else Effect.RELEASES

        extension_s = behavior.extension_s or behavior.lease_s
        ages_s = [behavior.lease_s - share * extension_s for share in SHARES_LEFT]
        if self._stays_away(extension_s) and any(self._stays_away(extension_s, after_s=age_s) for age_s in ages_s):
            return Effect.RENEWS
        return Effect.KEEPS if self._stays_away(behavior.lease_s) else Effect.RELEASES

    def _stays_away(self, seconds: float, *, after_s: float = 0) -> bool:
        behavior = self._lab.behavior
        start = partial(self._called, after_s=after_s)
        return self._lab.stays_away(start, behavior.after_crash, SURE_SHARE * seconds + behavior.grace_s)

    def _ticket_still_works(self) -> bool:
        lab = self._lab
        declared = [ROLES[name] for name in lab.behavior.roles if ROLES[name].effect]
        for role in [*declared, self._role]:
            if lab.held().is_accepted(role) and not self._called().is_accepted(role):
                return False
        is_ack_ignored = self._comes_back(self._called().after(ACK)) and not self._comes_back(lab.held().after(ACK))
        return not is_ack_ignored and self._comes_back(self._called(times=UNLIMITED))
