"""Lets two versions of a library share one storage, as during an upgrade. Each must read the other's data."""

from collections.abc import Sequence

from fencepost.base.errors import ConfigError
from fencepost.gate.building_blocks.random_programs import MAX_PROGRAMS, run_random_programs
from fencepost.gate.diagnosis.diagnose import diagnose
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.session import Session
from fencepost.gate.target.environment import STORAGE_DIRECTORY
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.techniques.versions.process import VersionHandles
from fencepost.gate.violations.violation import AcrossVersions, Violation

SOLO_PROGRAMS = 10
"""The number of programs with which each version is first tried alone.

If a version fails alone, a failure of the pair would say nothing about their compatibility.
"""


class Versions(Technique):
    """The part "1" pairs the first of the check file's ``VERSIONS`` with the second, and so on."""

    name = "versions"
    summary = "Runs two versions of the code on one storage, each in its own process."
    profile = Profile(injects_faults=False, slow_imports=("hypothesis",))

    def parts(self, target: Target) -> Sequence[str]:
        return [str(number) for number in range(1, len(target.options.versions))]

    def run(self, context: CheckContext) -> None:
        number = int(context.part)
        old = context.target.options.versions[number - 1]
        new = context.target.options.versions[number]
        for version in (old, new):
            try:
                _run_pair(context, (version, version), SOLO_PROGRAMS)
            except Violation as violation:
                context.stats.clear()  # the pair has not been tried
                diagnostic = diagnose(violation, context.target)
                name = f"version {version!r}" if version else "the installed version"
                problem = diagnostic.difference or diagnostic.message
                raise ConfigError(f"{name} fails by itself: {problem}; fix it, or remove it from VERSIONS") from None
        _run_pair(context, (old, new), MAX_PROGRAMS)


def _run_pair(context: CheckContext, versions: tuple[str, str], programs: int) -> None:
    target = context.target
    with VersionHandles(target, context.scratch / STORAGE_DIRECTORY, versions, context.settings.database) as handles:
        session = Session(target, context.scratch, context.activity, handles=handles, layout=AcrossVersions(versions))
        context.current_session = session
        run_random_programs(context, session, programs)
