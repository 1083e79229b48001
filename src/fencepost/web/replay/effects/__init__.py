"""Reports what a replay does outside of the database: mail, tasks, outgoing calls and logins."""

import sys
from collections.abc import Mapping

from fencepost.web.adapters.patchers import find_replacements
from fencepost.web.replay.effects import http, mail, mocks, named, tasks
from fencepost.web.replay.effects.reporter import EffectReporter
from fencepost.web.replay.link import Link
from fencepost.web.replay.messages import EffectKind


def report_effects(link: Link, named_effects: Mapping[str, object]) -> None:
    """Install the hooks for the rest of this process. ``named_effects`` is the ini option ``fencepost_effects``."""
    reporter = EffectReporter(link)
    replacements = find_replacements()
    functions = named.stub(reporter, named_effects)
    mocks.watch(reporter, replacements, functions)
    mail.stub(reporter)
    tasks.stub(reporter)
    http.watch(reporter)

    def report_login(*_: object, **__: object) -> None:
        reporter.report(EffectKind.LOGIN, "log in", {})

    for module in ("django.contrib.auth.signals", "flask_login"):
        if module in sys.modules:
            sys.modules[module].user_logged_in.connect(report_login, weak=False)
