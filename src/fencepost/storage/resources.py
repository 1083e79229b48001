"""The servers, directories and helper processes that live as long as a loaded target."""

from contextlib import ExitStack


class Resources(ExitStack):
    """What is shared by all checks of a target, and released when the target is unloaded.

    Only the process that created it closes it, because forks exit with ``os._exit``.
    """

    def __init__(self) -> None:
        super().__init__()
        self.services: set[int] = set()
        """The ids of the processes that outlive a check. Any other child process is killed when a check ends."""

    def keep_between_checks(self, pid: int) -> None:
        """Exempt a child process from being killed when a check ends."""
        self.services.add(pid)
