"""The sandbox of a replay. In front of it, ``files`` redirects most writes to a private copy."""

import os
import tempfile
from collections.abc import Callable
from typing import NoReturn

from fencepost.program.postgres_connect import Destination, intercept_connects
from fencepost.sandbox.audit import Sandbox
from fencepost.sandbox.descriptors import address_text
from fencepost.sandbox.permit import Permit
from fencepost.web.adapters.orms.base import Address


class ReplaySandbox(Sandbox):
    """A sandbox in which only ``scratch`` can be written, and only the copy at ``address`` can be reached."""

    def __init__(self, address: Address, scratch: str, block: Callable[[str], NoReturn]) -> None:
        self._address = address
        tempfile.tempdir = os.environ["TMPDIR"] = scratch
        self._drivers = intercept_connects(self._check_postgres)
        self._drivers.__enter__()
        permit = Permit(
            paths=[scratch], allows_address=lambda each: each == address.socket_path, socket_paths=[address.host]
        )
        super().__init__(permit, block)

    def _check_postgres(self, destination: Destination) -> None:
        address = self._address
        is_proxy = destination.host == address.host or destination.socket_path == address.socket_path
        if not is_proxy or destination.hostaddr or destination.service:
            server = destination.hostaddr or destination.host or destination.socket_path or "the default address"
            self._block(f"connects to PostgreSQL at {address_text((server, destination.port))}")
        if destination.database != address.database:  # the server may be the user's
            self._block(f"connects to the database {destination.database}, which is not Fencepost's copy")
