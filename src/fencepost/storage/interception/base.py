"""The interface between Fencepost and a driver that the code under test uses."""

from contextlib import AbstractContextManager
from typing import Protocol


class Interceptor(Protocol):
    """Stands between the code under test and one driver, or one part of the standard library.

    An implementation must guarantee:

    - Importing its module and constructing it patch nothing.
    - It calls ``failpoints.announce`` before an operation takes effect, in the thread that makes the call, and in the
      same order each time that the same call starts from the same state. A proxy calls ``announce_for`` instead.
    - It never lets a call block silently on another client, since that client may be paused at a failpoint. The wait
      either times out or calls ``failpoints.report_blocked``.
    - Fencepost's own use of the storage is not announced.
    - Apart from that, the driver behaves as it does without the interceptor.
    """

    def installed(self) -> AbstractContextManager[None]:
        """Patch the driver within the context, and restore it afterwards.

        The context is entered before the code under test is imported, because ``from time import sleep`` keeps
        whatever it finds. For the same reason, a replacement must keep working after the context has ended. Forked
        processes inherit the patches.
        """
