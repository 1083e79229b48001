"""Reports mail instead of sending it."""

import functools
import io
import re
import sys
from collections.abc import Callable, Iterable
from typing import Any

from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.replay.effects.reporter import EffectReporter, patch_unless_mocked
from fencepost.web.replay.messages import EffectKind

DATABASE_QUEUES = frozenset({"django_mail_admin", "django_yubin", "mailer", "mailqueue", "post_office"})
"""Packages that store mail in the database of the application, so that a rollback takes it back."""

Send = Callable[[Iterable[object]], None]
"""Reports one mail to these recipients."""

_FEATURES = ("localhost", "8BITMIME", "SMTPUTF8", "STARTTLS", "AUTH PLAIN LOGIN XOAUTH2")
_HELLO = "".join(f"250-{feature}\r\n" for feature in _FEATURES) + "250 SIZE"
_PATH = re.compile(r"[^:]*:\s*<?([^<>\s]*)")


def stub(reporter: EffectReporter) -> None:
    def send(recipients: Iterable[object]) -> None:
        reporter.report(EffectKind.MAIL, "send mail", {"to": sorted(map(str, recipients))})

    reporter.link.on_import("django.core.mail.backends.base", functools.partial(_stub_backends, send))
    reporter.link.on_import("flask_mailman.backends.base", functools.partial(_stub_backends, send))  # as in Django
    reporter.link.on_import("flask_mail", functools.partial(_stub_flask_mail, send))
    reporter.link.on_import("fastapi_mail.fastmail", functools.partial(_stub_fastapi_mail, send))
    reporter.link.on_import("smtplib", functools.partial(_stub_smtplib, send))


def _stub_backends(send: Send, module: Any) -> None:
    def send_messages(_backend: object, email_messages: Iterable[Any]) -> int:
        addressed = [message for message in email_messages if message.recipients()]
        for message in addressed:
            send(message.recipients())
        return len(addressed)

    def stub_backend(backend: Any) -> None:
        if not _stores_in_database(backend):
            patch_unless_mocked(module, backend, "send_messages", send_messages)
            patch_unless_mocked(module, backend, "open", lambda _backend: False)
            patch_unless_mocked(module, backend, "close", lambda _backend: None)
        for subclass in backend.__subclasses__():
            stub_backend(subclass)

    stub_backend(module.BaseEmailBackend)
    # A backend is imported on first use.
    patch_permanently(module.BaseEmailBackend, "__init_subclass__", classmethod(stub_backend))


def _stores_in_database(backend: type) -> bool:
    """Return whether a mail backend is an outbox.

    A backend whose module has a model is taken for an outbox. If it does send, the sandbox stops it.
    """
    if backend.__module__.partition(".")[0] in DATABASE_QUEUES:
        return True
    models = sys.modules.get("django.db.models.base")
    namespace = getattr(sys.modules.get(backend.__module__), "__dict__", {})
    return models is not None and any(issubclass(type(value), models.ModelBase) for value in namespace.values())


def _stub_flask_mail(send: Send, module: Any) -> None:
    patch_unless_mocked(module, module.Connection, "send", lambda _connection, message, *_, **__: send(message.send_to))


def _stub_fastapi_mail(send: Send, module: Any) -> None:
    async def send_message(_mail: object, message: Any, *_: object, **__: object) -> None:
        for each in message if isinstance(message, list) else [message]:
            send([*each.recipients, *each.cc, *each.bcc])

    patch_unless_mocked(module, module.FastMail, "send_message", send_message)


def _stub_smtplib(send: Send, smtplib: Any) -> None:
    """Replace smtplib's socket with an SMTP server in memory. Every way to use smtplib ends there."""
    clients = _original(smtplib, "SMTP")
    send_bytes = clients.send
    inherited = []  # a socket that is garbage-collected would be closed

    def attach(client: Any) -> None:
        inherited.append((client.sock, client.file))
        client.sock = _SmtpServer(send)
        client.file = None

    def connect(client: Any, *_: object, **__: object) -> tuple[int, bytes]:
        attach(client)
        return 220, b"localhost"

    def send_to_memory(client: Any, data: str | bytes) -> None:
        if client.sock and not isinstance(client.sock, _SmtpServer):  # it has connected before the request
            attach(client)
        send_bytes(client, data)

    def sendmail(_client: object, from_addr: str, to_addrs: Any, *_: object, **__: object) -> dict[str, object]:  # noqa: ARG001 - it may be passed by name
        send([to_addrs] if isinstance(to_addrs, str) else to_addrs)
        return {}

    patch_unless_mocked(smtplib, clients, "connect", connect)
    patch_unless_mocked(smtplib, _original(smtplib, "LMTP"), "connect", connect)
    patch_unless_mocked(smtplib, clients, "send", send_to_memory)
    patch_unless_mocked(smtplib, clients, "starttls", lambda *_, **__: (220, b"ready"))
    if smtplib.SMTP is not clients:  # a fake of the test uses no socket
        patch_unless_mocked(smtplib, smtplib.SMTP, "sendmail", sendmail)


def _original(smtplib: Any, name: str) -> Any:
    """Return a class as smtplib has defined it.

    A test may have replaced a class of the module, while its subclasses or a library still use the real one.
    """
    bases = [each for each in object.__subclasses__() if each.__qualname__ == "SMTP" and each.__module__ == "smtplib"]
    classes = [*bases, *(subclass for base in bases for subclass in base.__subclasses__())]
    return next((each for each in classes if each.__name__ == name), getattr(smtplib, name))


class _SmtpServer:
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

    def makefile(self, *_: object) -> _SmtpServer:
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
