"""Lets the connection to a database server fail in the middle of a call, or crashes the server.

A request is lost, or its response; the server terminates the session; or it crashes and recovers from its log. After
an error, the call must have happened completely or not at all. A call that returns must have done what it says.
"""

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.base.errors import NotApplicable
from fencepost.base.text import shorten
from fencepost.findings.kinds import Trigger
from fencepost.gate.building_blocks.atomicity import check_failed_call
from fencepost.gate.engine.clients import FIRST_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, ScenarioTechnique
from fencepost.gate.violations.faults import Fault, RequestLost, ResponseLost
from fencepost.model.explore import Scenario
from fencepost.storage.base import ConnectionFaultKind, ServerStorage
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, on_failpoint
from fencepost.storage.interception.tracing import append_fault, record_fault

MAX_SCENARIOS = 6
STATEMENT_WIDTH = 60  # in the remark of a reproducer

BROKEN_CALLS = Stat("broken calls", plural="connection faults", singular="connection fault")


@dataclass(frozen=True)
class _Failure:
    """A fault of the server or of a connection."""

    description: str
    inject: Callable[[], bool]
    """Returns False if the connection is gone already."""
    reproduce_at: Callable[[int], Fault]
    """Returns the fault that does the same, or the closest thing to it, at the statement with this number."""


class ServerFaults(ScenarioTechnique):
    name = "server"
    summary = "Loses a request or a response, terminates the session, or crashes the server during a call."
    profile = Profile(runs_in_chaos=True)
    adds_waits = True

    def parts(self, target: Target) -> Sequence[str]:
        return operation_parts(target) if isinstance(target.storage, ServerStorage) else []

    def run(self, context: CheckContext) -> None:
        storage = _server_of(context.target)
        may_crash = storage.is_ours
        with context.session:
            for scenario in context.scenarios(MAX_SCENARIOS):
                self.run_scenario(context, scenario)
                if may_crash and scenario.changes_state:
                    may_crash = False  # a recovery takes long, so only one scenario gets crashes
                    _fail_at_each_request(context, scenario, _crash(storage))

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        for fault in _server_of(context.target).connection_faults:
            reproduce_at = ResponseLost if fault.kind is ConnectionFaultKind.RESPONSE_LOST else RequestLost
            _fail_at_each_request(context, scenario, _Failure(fault.description, fault.inject, reproduce_at))


def _server_of(target: Target) -> ServerStorage[Any]:
    if not isinstance(target.storage, ServerStorage):
        raise NotApplicable("the storage is not a server")
    return target.storage


def _crash(storage: ServerStorage[Any]) -> _Failure:
    def inject() -> bool:
        storage.crash()
        return True

    return _Failure("the server crashes", inject, RequestLost)


def _fail_at_each_request(context: CheckContext, scenario: Scenario, failure: _Failure) -> None:
    for number in context.points(itertools.count()):
        if not _fail_at(context, scenario, failure, number):
            return


def _fail_at(context: CheckContext, scenario: Scenario, failure: _Failure, number: int) -> bool:
    """Run one trial with the failure before the request with this number, and return whether the call made it.

    If the call makes fewer requests, the failure is injected after the call.
    """
    session = context.session
    trial = Trial(session, scenario)
    session.clients.open()
    requests: list[Failpoint] = []

    def inject(*, during_call: bool) -> None:
        if failure.inject():
            context.count_fault(scenario.call, BROKEN_CALLS, during_call=during_call)

    def count_request(failpoint: Failpoint) -> None:
        if failpoint.kind is FailpointKind.REQUEST:
            requests.append(failpoint)
            if len(requests) == number + 1:
                record_fault(Trigger.CONNECTION_LOSS, failure.description)
                inject(during_call=True)

    with on_failpoint(count_request):
        operation = trial.call(scenario.call)
    was_reached = number < len(requests)
    if not was_reached:
        if operation.trace:
            append_fault(operation.trace, Trigger.CONNECTION_LOSS, f"{failure.description} after the call")
        inject(during_call=False)
    _recover(session)

    if was_reached:
        remark = f"{failure.description} at {shorten(requests[number].text, STATEMENT_WIDTH)}"
        check_failed_call(trial, scenario, operation, remark=remark, fault=failure.reproduce_at(number + 1))
    else:
        check_failed_call(trial, scenario, operation, remark=f"{failure.description} after this call")
    trial.check_recovery(clients=[FIRST_CLIENT])
    return was_reached


def _recover(session: Session) -> None:
    """Drop the broken handle, and wait until the server is ready for a new one."""
    session.clients.close_broken()
    session.storage.wait_until_available()
    session.storage.wait_until_idle(session.directory)
