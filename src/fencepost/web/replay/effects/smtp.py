"""An SMTP server in memory, which takes the place of smtplib's socket. Every way to use smtplib ends there."""

import io
import re
from collections.abc import Callable, Iterable
from typing import Any

from fencepost.web.replay.effects.reporter import replace_method

Send = Callable[[Iterable[object]], None]
"""Reports one mail to these recipients."""

_FEATURES = ("localhost", "8BITMIME", "SMTPUTF8", "STARTTLS", "AUTH PLAIN LOGIN XOAUTH2")
_HELLO = "".join(f"250-{feature}\r\n" for feature in _FEATURES) + "250 SIZE"
_PATH = re.compile(r"[^:]*:\s*<?([^<>\s]*)")


def stub_smtplib(send: Send, smtplib: Any) -> None:
    clients = _original(smtplib, "SMTP")
    send_bytes = clients.send
    inherited = []  # a socket that is garbage-collected would be closed

    def attach(client: Any) -> None:
        inherited.append((client.sock, client.file))
        client.sock = _Server(send)
        client.file = None

    def connect(client: Any, *_: object, **__: object) -> tuple[int, bytes]:
        attach(client)
        return 220, b"localhost"

    def send_to_memory(client: Any, data: str | bytes) -> None:
        if client.sock and not isinstance(client.sock, _Server):  # it has connected before the request
            attach(client)
        send_bytes(client, data)

    def sendmail(_client: object, from_addr: str, to_addrs: Any, *_: object, **__: object) -> dict[str, object]:  # noqa: ARG001 - it may be passed by name
        send([to_addrs] if isinstance(to_addrs, str) else to_addrs)
        return {}

    replace_method(clients, "connect", connect)
    replace_method(_original(smtplib, "LMTP"), "connect", connect)
    replace_method(clients, "send", send_to_memory)
    replace_method(clients, "starttls", lambda *_, **__: (220, b"ready"))
    if smtplib.SMTP is not clients:  # a fake of the test uses no socket
        replace_method(smtplib.SMTP, "sendmail", sendmail)


def _original(smtplib: Any, name: str) -> Any:
    """A test may have replaced a class of the module, while its subclasses or a library still use the real one."""
    bases = [each for each in object.__subclasses__() if each.__qualname__ == "SMTP" and each.__module__ == "smtplib"]
    classes = [*bases, *(subclass for base in bases for subclass in base.__subclasses__())]
    return next((each for each in classes if each.__name__ == name), getattr(smtplib, name))


class _Server:
    """The client's end of a connection to a server that accepts any login and any mail."""

    def __init__(self, send: Send) -> None:
        self._send = send
        self._unread = b""
        self._replies = io.BytesIO()
        self._recipients: list[str] = []
        self._is_in_message = False
        self._awaited_credentials = 0

    def sendall(self, data: bytes) -> None:
        *lines, self._unread = (self._unread + data).split(b"\r\n")
        replies = [self._reply_to(line.decode(errors="replace")) for line in lines]
        text = "".join(f"{reply}\r\n" for reply in replies if reply)
        self._replies = io.BytesIO(self._replies.read() + text.encode())

    def makefile(self, *_: object) -> "_Server":
        return self

    def readline(self, size: int = -1) -> bytes:
        return self._replies.readline(size)

    def settimeout(self, _seconds: float | None) -> None:
        """Do nothing: each reply is there at once."""

    def close(self) -> None:
        """Do nothing: there is no descriptor."""

    def _reply_to(self, line: str) -> str | None:
        if self._is_in_message:
            return self._accept_message() if line == "." else None
        if self._awaited_credentials:
            return self._authenticate(self._awaited_credentials - 1)
        return self._execute(line)

    def _execute(self, line: str) -> str:
        match line.upper().split():
            case ["EHLO" | "LHLO", *_]:
                return _HELLO
            case ["AUTH", mechanism, *given]:
                return self._authenticate((2 if mechanism == "LOGIN" else 1) - len(given))
            case ["MAIL" | "RSET", *_]:
                self._recipients = []
            case ["RCPT", *_] if path := _PATH.match(line):
                self._recipients.append(path[1])
            case ["DATA"]:
                self._is_in_message = bool(self._recipients)
                return "354 continue" if self._recipients else "554 no recipients"
            case ["QUIT"]:
                return "221 bye"
        return "250 OK"

    def _authenticate(self, missing: int) -> str:
        self._awaited_credentials = max(missing, 0)
        return "334 " if self._awaited_credentials else "235 accepted"

    def _accept_message(self) -> str:
        self._is_in_message = False
        self._send(self._recipients)
        return "250 OK"
