"""Access to the state of a target that bypasses the code under test."""

from typing import Protocol


class StateReader(Protocol):
    """A connection that stays open to read the state repeatedly."""

    def read(self) -> object:
        """Return the committed state, as a state of the model."""

    def close(self) -> None: ...


class DirectState(Protocol):
    """Maps the states of a model to stored rows, and back.

    This saves most of the time of a trial: the engine writes the state in which a scenario starts instead of running
    the calls that lead there, and reads the state while handles stay open. An implementation must guarantee that the
    rows are the entire state, that reading changes nothing, and that neither is announced as a failpoint.
    """

    def write(self, address: str, state: object) -> bool:
        """Replace the stored state. Return False if the schema of the code under test rejects the rows."""

    def open_reader(self, address: str) -> StateReader: ...

    def partial_schema(self, address: str) -> tuple[str, ...]:
        """If only some of the tables exist, return their names. If all or none exist, return an empty tuple."""
