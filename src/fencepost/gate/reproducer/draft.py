"""A reproducer as the writer returns it: not yet formatted, and not yet run."""

from dataclasses import dataclass

from fencepost.gate.reproducer.expectation import Expectation


@dataclass(frozen=True, kw_only=True)
class Draft:
    """It holds only plain values, so it can leave the process of the check and serve as the key of a cache."""

    lines: tuple[str, ...]
    expectation: Expectation | None = None
    """What the program does if it shows the bug. None if there is an ``obstacle``."""
    obstacle: str = ""
    """Why running the program cannot show the bug, as a clause that starts with "it"."""
    url: str = ""
    """The server that the program opens, if it needs one."""
    file_name: str = ""
    """Otherwise, the name of the file that it passes to ``open``."""
    server_instructions: tuple[str, ...] = ()
    """Lines of the docstring that say how to provide the server."""
    timed_server: str = ""
    """The kind of that server, if the program sets its clock. The self-checking form then starts one itself."""
    normalizes: bool = False
    """Whether the check has normalized the results, as it does for a file without a model."""
    has_fault: bool = False
    restores_files: bool = False
    """Whether the program starts from the files that a power loss has left."""
    depends_on_timing: bool = False
    adds_recovery: bool = False
    """Whether the program may run the recovery in ``open`` where the check has undone it."""
    waits_forever: bool = False
    """Whether the check has shown that the call which hangs still does so after a day."""
    sleep_s: float = 0
    """How long the program sleeps, where the check only advanced a virtual clock."""
    skips_time: bool = False
    """Whether the program sets the clock forward instead."""
    import_roots: frozenset[str] = frozenset()
    """The directories from which the check imported its modules."""

    @property
    def repeats_check_exactly(self) -> bool:
        """Whether each run of the program should show the bug.

        Restored files lack their times and hard links, and the times of files do not follow a clock that skips.
        """
        return not (self.depends_on_timing or self.adds_recovery or self.restores_files or self.skips_time)
