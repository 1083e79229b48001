"""A power loss in a queue. Unless the check file says what must survive one, a put that has returned must."""

from dataclasses import replace

from fencepost.base.patching.attributes import patched
from fencepost.gate.engine.context import CheckContext, CheckCoverage
from fencepost.gate.queues.judges import judge_of, judged_by
from fencepost.gate.target.options import PowerCut
from fencepost.gate.techniques.power_cut.technique import LOST_CALLS, PowerLoss
from fencepost.gate.violations.violation import Violation
from fencepost.model.queues.guarantees import GUARANTEES, NO_JOB_LOST

WAIVER = 'if a power loss may undo the latest puts, write POWER_CUT = "atomic" in the check file'


class QueuePowerLoss(PowerLoss):
    """An undone claim or ack only repeats a job, which a queue that delivers at least once may well accept."""

    def run(self, context: CheckContext) -> None:
        super().run(context)
        target = context.target
        if not context.stats[LOST_CALLS] or target.options.power_cut is not PowerCut.ATOMIC:
            return
        if "POWER_CUT" in target.options.promises:
            return
        # Demand that every call survives, but let the judge object only to a lost job.
        judge = judge_of(target).waiving(each for each in GUARANTEES if each != NO_JOB_LOST)
        durable = replace(target.options, power_cut=PowerCut.DURABLE)
        # The first pass has already counted the crash states, so this one must not add to the report.
        uncounted = patched(context, "coverage", CheckCoverage())
        try:
            with judged_by(target, judge), patched(target, "options", durable), uncounted:
                super().run(context)
        except Violation as violation:
            violation.notes = [*violation.notes, WAIVER]
            raise
