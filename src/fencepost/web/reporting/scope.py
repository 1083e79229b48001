"""Which tests a run has covered. An accepted finding can be stale only if the run has looked for it."""

from dataclasses import dataclass, field
from pathlib import Path


@dataclass(kw_only=True)
class Scope:
    root: Path
    """pytest's rootdir, to which node ids are relative."""
    outcomes: dict[str, bool] = field(default_factory=dict)
    """For the node id of each test that was started or skipped, whether it has passed."""
    has_all_files: bool = False
    has_whole_files: bool = False
    """Whether each file that was collected has contributed all of its tests."""
    has_all_requests: bool = True
    """False if ``--fencepost-changed`` has left some out."""
    is_finished: bool = True
    """False after Ctrl-C, ``-x`` or an error during collection."""

    def covers(self, test: str) -> bool:
        """Return whether the test has passed, or else is gone, and the tests that may have replaced it have run."""
        if not self.has_all_requests:
            return False
        if test in self.outcomes:
            return self.outcomes[test]
        file, _, _ = test.partition("::")
        return self.is_gone(test) and self.has_whole_files and (self.has_all_files or (self.root / file).exists())

    def is_gone(self, test: str) -> bool:
        """Return whether the test is known to have been deleted or renamed."""
        file, _, _ = test.partition("::")
        if test in self.outcomes:
            return False
        if not (self.root / file).exists():
            return True
        return self.has_whole_files and any(other.startswith(f"{file}::") for other in self.outcomes)
