"""The exceptions that end a check without a finding."""

from collections.abc import Iterator, Sequence


class ConfigError(Exception):
    """The check file or the options make checking impossible. The message is one line for the user.

    ``program`` holds lines of code that show the problem.
    """

    def __init__(self, message: str, program: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.program = program


class Unsupported(Exception):
    """A technique cannot be applied to this target or on this machine. The check is skipped with this message."""


class NotApplicable(Unsupported):
    """The fault of a technique cannot happen to this target, so skipping the check leaves nothing untried."""


def exception_chain(error: BaseException) -> Iterator[BaseException]:
    """Yield the error, then the exception that was being handled when it was raised, and so on."""
    current: BaseException | None = error
    while current is not None:
        yield current
        current = current.__context__
