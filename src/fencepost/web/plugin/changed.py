"""Installs the watch. ``_fencepost_pytest`` calls this early, while only a part of pytest's configuration is known."""

import contextlib

import pytest

from fencepost.base.errors import ConfigError
from fencepost.storage.scratch import sweep
from fencepost.web.plugin.base_revision.contacts import RECORDER, ContactRecorder
from fencepost.web.recording.edits.git import working_tree
from fencepost.web.recording.edits.impact import impact_of
from fencepost.web.recording.edits.watch import Watch

WATCH = pytest.StashKey[Watch]()


def start_watching(config: pytest.Config, revision: str) -> None:
    try:
        tree = working_tree(revision, config.rootpath)
        impact = impact_of(tree, config.getini("python_files"), config.getini("fencepost_functions"))
    except ConfigError as error:
        raise pytest.UsageError(str(error)) from None
    config.stash[WATCH] = Watch(tree.root, impact)
    config.pluginmanager.register(config.stash[WATCH], "fencepost-watch")
    resources = contextlib.ExitStack()
    resources.enter_context(config.stash[WATCH].installed())
    config.add_cleanup(resources.close)

    sweep()  # a run that was killed may have left a copy of the base revision, with the user's secrets
    config.stash[RECORDER] = ContactRecorder(config)
    if not config.stash[WATCH].is_idle:
        config.pluginmanager.register(config.stash[RECORDER], "fencepost-contacts")
        resources.enter_context(config.stash[RECORDER].watching())
