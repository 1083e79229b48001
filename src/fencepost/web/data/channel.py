"""Pickled messages between the processes of one run. A message can carry other channels along."""

import _socket
import array
import contextlib
import pickle
import struct
from collections.abc import Iterator, Sequence
from posix import close, pipe  # tests may replace those of `os`
from select import POLLIN, poll
from typing import Any, Self

from fencepost.base.host.sockets import LOSES_SOCKETS_IN_TRANSIT

MAX_ATTACHMENTS = 64
RECEIPT_TIMEOUT_S = 30
"""How long a sender waits for a receipt. If the receiver hangs, the sender's wait for a response finds that out."""

_HEADER = struct.Struct("!Q")
_DESCRIPTOR_TYPE = "i"


class Channel:
    """One end of a connection. ``receive`` raises ``EOFError`` once the other end is closed.

    This uses ``_socket`` because tests replace or forbid ``socket``.
    """

    def __init__(self, descriptor: int) -> None:
        self._socket = _socket.socket(fileno=descriptor)
        self._socket.settimeout(None)

    @classmethod
    def pair(cls) -> tuple[Self, Self]:
        one, other = _socket.socketpair()
        return cls(one.detach()), cls(other.detach())

    @classmethod
    def connect(cls, path: str) -> Self:
        channel = cls(_socket.socket(_socket.AF_UNIX).detach())
        try:
            channel._socket.connect(path)
        except OSError:
            channel.close()
            raise
        return channel

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, message: object, attachments: Sequence[Channel] = ()) -> None:
        """Send a message. The attached channels stay open here, too, and may be closed at once."""
        payload = pickle.dumps(message)
        header = _HEADER.pack(len(payload))
        if not attachments:
            self._socket.sendall(header + payload)
            return
        descriptors = [channel.fileno() for channel in attachments]
        with _awaiting_receipt() as receipt:
            rights = array.array(_DESCRIPTOR_TYPE, descriptors + receipt)
            self._socket.sendmsg([header], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, rights)])
            self._socket.sendall(payload)

    def receive(self) -> Any:
        message, _ = self.receive_with_attachments()
        return message

    def receive_with_attachments(self) -> tuple[Any, list[Channel]]:
        descriptors = array.array(_DESCRIPTOR_TYPE)
        room = _socket.CMSG_SPACE((MAX_ATTACHMENTS + 1) * descriptors.itemsize)
        try:
            header, ancillary, _, _ = self._socket.recvmsg(_HEADER.size, room)
            for _, _, data in ancillary:
                descriptors.frombytes(data)
            if descriptors and LOSES_SOCKETS_IN_TRANSIT:
                close(descriptors.pop())  # the receipt
            (size,) = _HEADER.unpack(header + self._read(_HEADER.size - len(header)))
            payload = self._read(size)
        except ConnectionResetError:  # the other end was closed before it had read everything
            raise EOFError from None
        message = pickle.loads(payload)  # noqa: S301 - only the processes of this run can reach a channel
        return message, [Channel(descriptor) for descriptor in descriptors]

    def is_ready(self, timeout_s: float) -> bool:
        """Wait until a message arrives or the other end is closed. The kernel measures the time."""
        return _is_readable(self.fileno(), timeout_s)

    def ask(self, message: object, attachments: Sequence[Channel] = ()) -> Any:
        self.send(message, attachments)
        return self.receive()

    def close(self) -> None:
        self._socket.close()

    def _read(self, size: int) -> bytes:
        chunks = []
        while size:
            chunk = self._socket.recv(size)
            if not chunk:
                raise EOFError
            chunks.append(chunk)
            size -= len(chunk)
        return b"".join(chunks)


@contextlib.contextmanager
def _awaiting_receipt() -> Iterator[list[int]]:
    """Where that is necessary, yield one more descriptor to attach, and then wait until the receiver has closed it."""
    if not LOSES_SOCKETS_IN_TRANSIT:
        yield []
        return
    ours, theirs = pipe()
    try:
        try:
            yield [theirs]
        finally:
            close(theirs)
        _is_readable(ours, RECEIPT_TIMEOUT_S)
    finally:
        close(ours)


def _is_readable(descriptor: int, timeout_s: float) -> bool:
    waiting = poll()
    waiting.register(descriptor, POLLIN)
    return bool(waiting.poll(timeout_s * 1000))
