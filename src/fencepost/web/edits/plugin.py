"""Installs the watch. ``_fencepost_pytest`` calls this early, while only a part of pytest's configuration is known."""

import contextlib

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.edits.git import changed_files
from fencepost.web.edits.watch import Watch

WATCH = pytest.StashKey[Watch]()


def start_watching(config: pytest.Config, revision: str) -> None:
    try:
        files = changed_files(revision, config.rootpath)
    except ConfigError as error:
        raise pytest.UsageError(str(error)) from None
    config.stash[WATCH] = Watch(revision, files, config.getini("python_files"))
    resources = contextlib.ExitStack()
    resources.enter_context(config.stash[WATCH].installed())
    config.add_cleanup(resources.close)
