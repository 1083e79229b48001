"""Reports mail instead of sending it."""

import functools
import sys
from collections.abc import Callable, Iterable
from typing import Any

from fencepost.web.replay.effects.reporter import Reporter, on_import, replace_method
from fencepost.web.replay.messages import EffectKind

DATABASE_QUEUES = frozenset({"django_mail_admin", "django_yubin", "mailer", "mailqueue", "post_office"})
"""These packages store mail in the database of the application, so a rollback takes it back."""

_SMTP_REPLIES = {"connect": 220, "helo": 250, "ehlo": 250, "starttls": 220, "login": 235, "noop": 250, "rset": 250}
_SMTP_GOODBYE = 221

Send = Callable[[Iterable[object]], None]
"""Reports one mail to these recipients."""


def stub(reporter: Reporter) -> None:
    def send(recipients: Iterable[object]) -> None:
        reporter.report(EffectKind.MAIL, "send mail", {"to": sorted(map(str, recipients))})

    on_import("django.core.mail.backends.base", functools.partial(_stub_backends, send))
    on_import("flask_mailman.backends.base", functools.partial(_stub_backends, send))  # a port of Django's
    on_import("flask_mail", functools.partial(_stub_flask_mail, send))
    on_import("fastapi_mail.fastmail", functools.partial(_stub_fastapi_mail, send))
    on_import("smtplib", functools.partial(_stub_smtplib, send))


def _stub_backends(send: Send, module: Any) -> None:
    def send_messages(_backend: object, email_messages: Iterable[Any]) -> int:
        addressed = [message for message in email_messages if message.recipients()]
        for message in addressed:
            send(message.recipients())
        return len(addressed)

    def stub_backend(backend: Any) -> None:
        if not _stores_in_database(backend):
            replace_method(backend, "send_messages", send_messages)
            replace_method(backend, "open", lambda _backend: False)
            replace_method(backend, "close", lambda _backend: None)
        for subclass in backend.__subclasses__():
            stub_backend(subclass)

    stub_backend(module.BaseEmailBackend)
    module.BaseEmailBackend.__init_subclass__ = classmethod(stub_backend)  # a backend is imported on first use


def _stores_in_database(backend: type) -> bool:
    """A backend whose module has a model is taken for an outbox. If it does send, the sandbox stops it."""
    if backend.__module__.partition(".")[0] in DATABASE_QUEUES:
        return True
    models = sys.modules.get("django.db.models.base")
    namespace = getattr(sys.modules.get(backend.__module__), "__dict__", {})
    return models is not None and any(issubclass(type(value), models.ModelBase) for value in namespace.values())


def _stub_flask_mail(send: Send, module: Any) -> None:
    replace_method(module.Connection, "send", lambda _connection, message, *_, **__: send(message.send_to))


def _stub_fastapi_mail(send: Send, module: Any) -> None:
    async def send_message(_mail: object, message: Any, *_: object, **__: object) -> None:
        for each in message if isinstance(message, list) else [message]:
            send([*each.recipients, *each.cc, *each.bcc])

    replace_method(module.FastMail, "send_message", send_message)


def _stub_smtplib(send: Send, smtplib: Any) -> None:
    def replying(code: int) -> Callable[..., tuple[int, bytes]]:
        return lambda *_, **__: (code, b"")

    def sendmail(_client: object, from_addr: str, to_addrs: Any, *_: object, **__: object) -> dict[str, object]:  # noqa: ARG001 - it may be passed by name
        send([to_addrs] if isinstance(to_addrs, str) else to_addrs)
        return {}

    for name, code in _SMTP_REPLIES.items():
        replace_method(smtplib.SMTP, name, replying(code))
    replace_method(smtplib.SMTP, "docmd", replying(_SMTP_GOODBYE))  # only QUIT is left to use it
    replace_method(smtplib.SMTP, "sendmail", sendmail)
