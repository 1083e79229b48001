"""Reports what a replay does outside of the database: mail, tasks, outgoing calls and logins."""

import sys
from collections.abc import Mapping

from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.adapters.patchers import find_replacements
from fencepost.web.replay.effects import http, mail, mocks, named, tasks
from fencepost.web.replay.effects.reporter import EffectReporter
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import EffectKind


def report_effects(link: ExaminerLink, named_effects: Mapping[str, object]) -> None:
    """Install the hooks for the rest of this process. ``named_effects`` is the ini option ``fencepost_effects``."""
    reporter = EffectReporter(link)
    replacements = find_replacements()
    functions = named.stub(reporter, named_effects)
    mocks.watch(reporter, replacements, functions)
    mail.stub(reporter)
    tasks.stub(reporter)
    http.watch(reporter)
    _watch_logins(reporter)


def _watch_logins(reporter: EffectReporter) -> None:
    def report_login(*_: object, **__: object) -> None:
        reporter.report(EffectKind.LOGIN, "log in", {})

    if signals := sys.modules.get("django.contrib.auth.signals"):
        signals.user_logged_in.connect(report_login, weak=False)
    if flask_login := sys.modules.get("flask_login"):
        send = flask_login.user_logged_in.send

        def reporting_send(*sender: object, **options: object) -> object:
            """Report a login. To connect to the signal would need blinker, which is optional before Flask 2.3."""
            results = send(*sender, **options)
            report_login()
            return results

        patch_permanently(flask_login.user_logged_in, "send", reporting_send)
