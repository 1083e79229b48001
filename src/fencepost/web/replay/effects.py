"""Reports what a replay does outside of the database: mails, tasks, outgoing calls and logins."""

import functools
import importlib
import sys
from collections.abc import Mapping
from typing import Any

from fencepost.program.effect_log import describe_arguments
from fencepost.traces import EffectCall
from fencepost.web.replay.link import Link
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.stacks import request_stack


def report_effects(link: Link) -> None:
    def report(kind: EffectKind, name: str, arguments: Mapping[str, Any]) -> None:
        link.ask(Effect(kind, EffectCall(name, tuple(describe_arguments(arguments))), request_stack()))

    def report_login(*_: object, **__: object) -> None:
        report(EffectKind.LOGIN, "log in", {})

    if "django.conf" in sys.modules:
        messages = importlib.import_module("django.core.mail").EmailMessage
        send = messages.send

        @functools.wraps(send)
        def report_mail(message: Any, *arguments: Any, **options: Any) -> Any:
            report(EffectKind.MAIL, "send mail", {"to": list(map(str, message.recipients()))})
            return send(message, *arguments, **options)

        messages.send = report_mail
    for module in ("django.contrib.auth.signals", "flask_login"):
        if module in sys.modules:
            sys.modules[module].user_logged_in.connect(report_login, weak=False)
