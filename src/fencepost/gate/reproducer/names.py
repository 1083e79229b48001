"""The names that a reproducer gives to its own variables and functions."""

from string import ascii_uppercase

from fencepost.gate.reproducer.check_file import CheckFile
from fencepost.gate.reproducer.renaming import unused_name
from fencepost.model.base import Ticket


def letter_of(client: int) -> str:
    """Return "A" for the first client, "B" for the second, and so on. After "Z" comes "AA"."""
    rounds, index = divmod(client, len(ascii_uppercase))
    return (letter_of(rounds - 1) if rounds > 0 else "") + ascii_uppercase[index]


class Names:
    """Chooses names that clash neither with the check file nor with each other.

    With ``several_handles``, each handle has the letter of its client. Otherwise all clients share one handle.
    """

    def __init__(self, check_file: CheckFile, *, several_handles: bool) -> None:
        self._handle = check_file.handle_name
        self.has_several_handles = several_handles
        self._taken = set(check_file.taken_names)
        self._chosen: dict[tuple[str, str], str] = {}

    def variable(self, wanted: str) -> str:
        """Return the name for one of the writer's own variables or functions, such as ``main``."""
        return self._choose("variable", wanted)

    def handle(self, client: int) -> str:
        """Return the variable that holds a client's handle: ``shop``, or ``shop_a``, ``shop_b`` and so on."""
        if self.has_several_handles:
            return self._choose("handle", f"{self._handle}_{letter_of(client).lower()}")
        return self._choose("handle", self._handle, otherwise=f"{self._handle}_handle")

    def ticket(self, ticket: Ticket) -> str:
        """Return the variable that holds the object behind a ticket."""
        return self._choose("ticket", repr(ticket))

    def _choose(self, purpose: str, wanted: str, otherwise: str = "") -> str:
        if (purpose, wanted) not in self._chosen:
            name = otherwise if otherwise and wanted in self._taken else wanted
            self._chosen[purpose, wanted] = unused_name(name, self._taken)
            self._taken.add(self._chosen[purpose, wanted])
        return self._chosen[purpose, wanted]
