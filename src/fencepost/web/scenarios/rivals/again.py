"""Sets up the contention of a finding again, in a later run of the test and perhaps after a fix."""

import contextlib
from collections.abc import Iterator

from fencepost.web.data.findings import Scenario
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.scenarios.rivals.contentions import (
    Contention,
    PreparedContention,
    UnfitContention,
    plan_contentions,
    prepared_contention,
)
from fencepost.web.scenarios.rivals.worklist import refuses_second


def scarce_column(contention: Contention) -> str | None:
    """The row and the value may differ in each run of a test, so a regression test names only the column."""
    scarcity = contention.scarcity
    return f"{scarcity.row.table}.{scarcity.column}" if scarcity else None


@contextlib.contextmanager
def contention_again(
    copy: Copy, part: ActorPart, once: RequestRun, scenario: Scenario, scarce: str | None
) -> Iterator[PreparedContention]:
    """Raise ``NotExamined`` if there is no such contention."""
    reason = "nothing that it writes is shared" if scarce is None else f"no value of {scarce} is enough for just one"
    # A fix may have replaced the read with a conditional write, for which the examiner would plan no contention.
    for contention in [*plan_contentions(once), *plan_contentions(once, includes_blind_writes=True)]:
        if contention.scenario is not scenario or scarce_column(contention) != scarce:
            continue
        with contextlib.ExitStack() as stack:
            try:
                prepared = stack.enter_context(prepared_contention(copy, part, contention))
            except UnfitContention as unfit:
                reason = str(unfit)
                continue
            if scarce is None or refuses_second(
                prepared.testbed.run(*prepared.parts), prepared.alone[1], contention.contended
            ):
                yield prepared
                return
    raise UnfitContention(f"cannot be made to compete, because {reason}")
