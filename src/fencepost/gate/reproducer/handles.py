"""Tracks which handles are open at the current line of a program."""

from collections.abc import Iterable

from fencepost.gate.reproducer.calls import CallWriter


class HandleWriter:
    """Opens and closes handles where the check did. The methods return lines, and note their effect.

    A trial starts on a storage that was opened once before, unless ``is_new_storage``.
    """

    def __init__(self, calls: CallWriter, *, is_new_storage: bool) -> None:
        self._calls = calls
        self._open: dict[str, int] = {}  # the clients by the names of their handles, since clients may share one
        self._assigned: set[str] = set()
        self._must_create_storage = not is_new_storage

    def open(self, clients: Iterable[int]) -> list[str]:
        """Open the handles of these clients, unless they are open."""
        lines = []
        for client in clients:
            if self._calls.names.handle(client) not in self._open:
                lines += self._calls.as_client(client, self._calls.open(client))
                self.note_opened(client)
        return lines

    def note_opened(self, client: int) -> None:
        """Record that a line from elsewhere has opened this handle."""
        name = self._calls.names.handle(client)
        self._open[name] = client
        self._assigned.add(name)
        self._must_create_storage = False

    def close_all(self) -> list[str]:
        """Close the open handles, last opened first."""
        return [line for client in reversed(list(self._open.values())) for line in self.close(client)]

    def close(self, client: int) -> list[str]:
        """Close the handle of a client, if it is open."""
        opener = self._open.pop(self._calls.names.handle(client), None)
        return [] if opener is None else self._calls.as_client(opener, self._calls.close(opener))

    def create_storage(self) -> list[str]:
        """Open the first handle if no handle has been opened yet, which creates the files or tables."""
        return self.open([0]) if self._must_create_storage else []

    def declare(self, client: int) -> list[str]:
        """Make sure that the variable of a handle exists, so that a nested function can assign it."""
        name = self._calls.names.handle(client)
        return [] if name in self._assigned else [f"{name} = None"]
