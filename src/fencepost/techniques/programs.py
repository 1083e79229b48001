"""Makes long random sequences of calls on two handles that stay open, without any fault."""

from collections.abc import Sequence

from fencepost.engine.context import CheckContext
from fencepost.target.target import Target
from fencepost.techniques.base import Profile, Technique
from fencepost.techniques.random_programs import run_random_programs

PARTS = ("1", "2", "3", "4")  # they differ only in their random choices


class Programs(Technique):
    name = "programs"
    summary = (
        "Random programs, longer than those of the explorer, on two handles that stay open; Hypothesis draws them."
    )
    profile = Profile(injects_faults=False, checks_the_model=True, slow_imports=("hypothesis",))

    def parts(self, target: Target) -> Sequence[str]:
        if target.is_inferred:  # there is no model to check; ``repeat_baseline`` compares the target with itself
            return []
        return PARTS

    def run(self, context: CheckContext) -> None:
        run_random_programs(context, context.session, context.effort)
