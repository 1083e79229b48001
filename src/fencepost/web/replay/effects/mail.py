"""Reports mail instead of sending it."""

import functools
import sys
from collections.abc import Iterable
from typing import Any

from fencepost.web.replay.effects.reporter import Reporter, on_import, replace_method
from fencepost.web.replay.effects.smtp import Send, stub_smtplib
from fencepost.web.replay.messages import EffectKind

DATABASE_QUEUES = frozenset({"django_mail_admin", "django_yubin", "mailer", "mailqueue", "post_office"})
"""These packages store mail in the database of the application, so a rollback takes it back."""


def stub(reporter: Reporter) -> None:
    def send(recipients: Iterable[object]) -> None:
        reporter.report(EffectKind.MAIL, "send mail", {"to": sorted(map(str, recipients))})

    on_import("django.core.mail.backends.base", functools.partial(_stub_backends, send))
    on_import("flask_mailman.backends.base", functools.partial(_stub_backends, send))  # a port of Django's
    on_import("flask_mail", functools.partial(_stub_flask_mail, send))
    on_import("fastapi_mail.fastmail", functools.partial(_stub_fastapi_mail, send))
    on_import("smtplib", functools.partial(stub_smtplib, send))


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
