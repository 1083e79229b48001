"""Patches that find the modules through the garbage collector."""

import _io
import builtins
import gc
import os
import posix
from os import listdir as alias

from fencepost.base.heap import patch_all_modules
from tests.web.replays import in_replay


def test_each_global_is_patched_except_in_the_modules_that_the_import_system_uses():
    def patched(_link):
        table = {"listdir": alias}
        gc.freeze()
        patch_all_modules({alias: None, open: None})
        return [os.listdir, alias, builtins.open], all([posix.listdir, _io.open, table["listdir"]])

    assert in_replay(patched).value == ([None] * 3, True)
