"""Calls that say which client makes them, for a target whose handles hold a lock."""

from typing import Self

from fencepost.model.base import Call

KILL = "<kill>"
"""Stands for the death of a client's process where a sequence needs a call. No function can have this name."""
LONGEST_LEASE_S = 7 * 86_400
"""A wait that outlasts the lock of any dead client."""


class ClientCall(Call):
    """A call of one client. It differs from the same call of another client."""

    client: int
    is_cleanup: bool
    """Whether only its effect matters, as for a release in a ``finally`` block. Any result is then correct."""

    def __new__(cls, call: Call, client: int, is_cleanup: bool = False) -> Self:  # noqa: FBT001, FBT002 - for pickle
        """Copy the fields of ``call``. ``Call`` is public, so it cannot get further fields."""
        self = super().__new__(cls, *call)
        self.client = client
        self.is_cleanup = is_cleanup
        return self

    @property
    def plain(self) -> Call:
        return Call(*self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ClientCall) and self.client == other.client and self.plain == other.plain

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash((self.plain, self.client))

    def __reduce__(self) -> tuple[type[Self], tuple[Call, int, bool]]:
        return type(self), (self.plain, self.client, self.is_cleanup)

    def __str__(self) -> str:
        return "killed by SIGKILL" if self.function == KILL else super().__str__()


Script = tuple[ClientCall, ...]
"""Calls that are made one after another on a new storage, on handles that stay open."""


def kill_of(client: int) -> ClientCall:
    return ClientCall(Call(KILL), client)
