"""Sets up the contest of a finding again, in a later run of the test and perhaps after a fix."""

import contextlib
from collections.abc import Iterator

from fencepost.web.examination.actors import Part
from fencepost.web.examination.copies import Copy
from fencepost.web.examination.rivals.agenda import refuses_second
from fencepost.web.examination.rivals.contests import (
    Contest,
    StagedContest,
    UnfitContest,
    plan_contests,
    staged_contest,
)
from fencepost.web.examination.stage import Run
from fencepost.web.results import Scenario


def scarce_column(contest: Contest) -> str | None:
    """The row and the value may differ in each run of a test, so a regression test names only the column."""
    scarcity = contest.scarcity
    return f"{scarcity.row.table}.{scarcity.column}" if scarcity else None


@contextlib.contextmanager
def contest_again(copy: Copy, part: Part, once: Run, scenario: Scenario, scarce: str | None) -> Iterator[StagedContest]:
    """Raise ``NotExamined`` if there is no such contest."""
    reason = "nothing that it writes is shared" if scarce is None else f"no value of {scarce} is enough for just one"
    # A fix may have replaced the read with a conditional write, for which the examiner would plan no contest.
    for contest in [*plan_contests(once), *plan_contests(once, includes_blind_writes=True)]:
        if contest.scenario is not scenario or scarce_column(contest) != scarce:
            continue
        with contextlib.ExitStack() as stack:
            try:
                staged = stack.enter_context(staged_contest(copy, part, contest))
            except UnfitContest as unfit:
                reason = str(unfit)
                continue
            if scarce is None or refuses_second(staged.stage.run(*staged.parts), staged.alone[1], contest.contested):
                yield staged
                return
    raise UnfitContest(f"cannot be made to compete, because {reason}")
